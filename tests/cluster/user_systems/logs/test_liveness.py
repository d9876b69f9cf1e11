"""The explanation of a failed test that violated no invariant."""

import re

import pytest

from cluster.user_systems.logs.checking import check_log
from tests.cluster.user_systems.logs.timed import Timed, build_starved_election, build_stuck_follower


def read(lines):
    report = check_log("log", (f"{line}\n" for line in lines))
    assert not report.violated_count, report.shown.story.headline
    return report.shown


def find(test, at_s=12):
    """Return the kind and the nodes of the finding, after wording it."""
    journal = read(test.fail(at_s=at_s))
    finding = journal.document_stall()
    if finding is None:
        assert journal.describe().headline.startswith("The state lines do not show why")
        return None
    assert journal.describe().headline == finding["summary"]
    return finding["kind"], finding["nodes"]


def test_starved_election_names_the_terms_the_node_and_the_outdated_leader():
    story = read(build_starved_election().fail()).describe()
    assert story.headline == (
        "Terms 2 to 7 had no winner: S1, the only node in contact that could win, never became a candidate. "
        "S0 was an outdated leader of term 1, which is normal for a disconnected node."
    )
    assert "election timer" in story.remark


def test_starved_election_is_found_without_times():
    lines = [re.sub(r"^10:\S+ ", "", line) for line in build_starved_election().fail()]
    finding = read(lines).document_stall()
    assert (finding["kind"], finding["duration_us"]) == ("starved_election", None)


def test_log_that_begins_late_claims_nothing_about_earlier_terms():
    lines = build_starved_election(life=0).fail()[-9:]
    assert read(lines).document_stall()["terms_without_winner"] == [5, 7]


def test_disconnected_candidate_with_a_good_log_does_not_hide_the_starved_node():
    test = Timed(5).replicate(1, [1, 1], 0, 1, 2)
    for term in range(2, 8):
        test.campaign(term * 1.5, 3, term, 4).change(term * 1.5, 2, term=term, vote=-1)
        test.campaign(term * 1.5 + 0.5, 1, term)
    assert find(test) == ("starved_election", ["S2"])


def test_node_that_has_just_been_a_candidate_is_not_starved():
    assert find(build_starved_election().campaign(11, 1, 8)) == ("no_winner", [])


@pytest.mark.parametrize(("gap_s", "expected"), [(0.002, ("split_votes", ["S1", "S2"])), (0.2, ("no_winner", []))])
def test_votes_split_only_if_the_candidates_start_together(gap_s, expected):
    test = Timed()
    for term in range(2, 12):
        test.campaign(term, 1, term).campaign(term + gap_s, 2, term)
    assert find(test) == expected


def test_repeated_majority_for_one_candidate_is_uncounted():
    test = Timed()
    for term in range(2, 12):
        test.campaign(term, 1, term, 2)
    assert find(test) == ("uncounted_votes", ["S1"])


def test_election_that_has_just_begun_is_no_finding():
    assert find(Timed().campaign(11.5, 1, 2).campaign(11.5, 2, 2)) is None


@pytest.mark.parametrize(("killed", "expected"), [([0], ("no_candidate", [])), ([0, 1], None)])
def test_missing_election_counts_only_if_a_majority_is_running(killed, expected):
    assert find(Timed().change(2, *killed, faultline_killed=True)) == expected


@pytest.mark.parametrize(("delay_s", "expected"), [(0, ("leader_changes", [])), (0.5, None)])
def test_leader_changes_count_only_if_the_old_leaders_were_connected(delay_s, expected):
    test = Timed()
    for term in range(2, 12):
        test.elect(term, (term - 1) % 3, term, term % 3)
        test.change(term + delay_s, (term - 2) % 3, role="follower", term=term, vote=-1)
    assert find(test) == expected


def test_stuck_follower_is_named_with_its_entry():
    story = read(build_stuck_follower().fail()).describe()
    assert story.headline == "S0 kept a conflicting entry 2 for the last 8.0 s, while S1 led term 2."
    assert "nextIndex" in story.remark


def test_follower_that_lacks_an_entry_is_stuck():
    assert find(Timed(behind=[2])) == ("missing_entry", ["S2"])


def test_follower_behind_the_leaders_snapshot_needs_the_snapshot():
    test = Timed(behind=[2]).change(1, 0, log={"first": 2, "entries": []})
    assert find(test) == ("missing_snapshot", ["S2"])


def test_lagging_follower_that_times_out_is_not_blamed():
    test = Timed(behind=[2]).campaign(1, 2, 2).campaign(11, 2, 3)
    assert find(test) == ("other_term", ["S2"])
    assert "nextIndex" not in read(test.fail()).describe().remark


def test_killed_follower_is_not_blamed():
    assert find(Timed(behind=[2]).change(1, 2, faultline_killed=True)) is None


def test_follower_that_is_catching_up_is_not_blamed():
    assert find(Timed().replicate(1, [1, 1, 1], 0, 1).change(11, 2, log=[1, 1])) is None


@pytest.mark.parametrize(("timeout_s", "expected"), [(0.3, ("missing_entry", ["S2"])), (1.5, None)])
def test_follower_is_not_blamed_before_it_could_time_out(timeout_s, expected):
    assert find(Timed(timeout_s=timeout_s).replicate(10, [1, 1], 0, 1)) == expected


def test_leader_that_reaches_no_follower_may_be_the_disconnected_node():
    assert (
        "disconnected S0, check the election timer" in read(Timed().change(1, 0, log=[1, 1]).fail()).describe().remark
    )


def test_followers_that_miss_the_commit_index_are_named():
    test = Timed().change(10, 0, 1, 2, log=[1, 1]).change(10, 0, commit=2)
    assert find(test) == ("stale_commit", ["S1", "S2"])


def test_leader_must_commit_only_an_entry_of_its_own_term():
    test = Timed().change(1, 0, 1, 2, log=[1, 1])
    assert find(test) == ("uncommitted_entry", ["S0"])
    assert find(test.elect(2, 1, 2, 0, 2)) is None


def test_outdated_leader_is_not_called_the_cause():
    test = Timed().elect(2, 1, 2, 2)
    assert find(test) == ("outdated_leader", ["S0"])
    assert read(test.fail()).describe().headline.startswith("The state lines do not show why")


def test_passed_test_has_no_finding():
    journal = read([*build_starved_election().fail()[:-1], "--- PASS: TestA (12.00s)"])
    assert journal.document_stall() is None
    assert journal.describe().headline.startswith("At its end, no node led the latest term.")


@pytest.mark.parametrize(
    ("message", "is_explained"),
    [("panic: runtime error: index out of range", False), ("panic: test timed out after 10s", True)],
)
def test_stall_explains_a_hang_but_not_a_crash(message, is_explained):
    journal = read([*build_starved_election().fail()[:-1], message])
    assert (journal.document_stall() is not None) == is_explained


def test_test_with_two_clusters_is_explained_by_the_last():
    first = Timed().change(10, 0, 1, 2, log=[1, 1]).lines
    second = [line.replace("10:00:", "10:01:") for line in Timed(behind=[2], life=2).lines]
    names = ['faultline-state {"faultline_test": "a"}', 'faultline-state {"faultline_test": "b"}']
    journal = read(["=== RUN   TestA", names[0], *first, names[1], *second, "--- FAIL: TestA (15.00s)"])
    assert journal.describe().headline == "S2 lacked entry 1 for the last 4.6 s, while S0 led term 1."
