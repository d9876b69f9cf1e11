"""The explanations in the WHY pane."""

import pytest

from cluster.core.raft.reasons import VoteReason, VoteRule
from cluster.faults.plan import FaultPlan, NodeFault
from cluster.telemetry.fold import fold, fold_all
from cluster.telemetry.view import ClusterView
from tests.tui import sample_raft_gossip as sample
from tests.tui.row_text import joined_text, lines
from tui.modes.lab.panes import why
from tui.state import UiState

SECOND, MS = sample.SECOND, sample.MS


def told(view: ClusterView, height: int = 60) -> str:
    return joined_text(why.rows(view, UiState(), 100, height))


def test_healthy_cluster_reports_no_problems() -> None:
    rows = why.rows(sample.healthy(), UiState(), 200, 10)
    assert lines(rows) == [
        "No problems: n3 is the leader in term 8, 5 of 5 voters are running, and the commit index is 1204. "
        "No votes were rejected "
        "in the last minute."
    ]


def test_entries_in_flight_are_not_a_problem() -> None:
    view = sample.healthy()
    state = view.nodes["n3"].state
    assert state is not None
    assert "1204 (2 more in flight)" in told(fold(view, sample.replace(state, last_index=1206)))


# ---- no leader ----------------------------------------------------------------------------------------------------


def test_too_few_voters_run() -> None:
    text = told(sample.no_leader())
    assert "Why is there no leader? The last leader was lost 2.4 s ago." in text
    assert "n3 has been down for 2.4 s, n4 has been down for 2.4 s and n5 has been paused for 2.4 s." in text
    assert "At most 2 voters are connected (n1 and n2), and a quorum is 3 of 5" in text


def test_no_side_of_a_cut_has_a_quorum() -> None:
    view = sample.healthy()
    now = view.now_us
    sides = (("n1", "n2"), ("n3", "n4"), ("n5",))
    state = view.nodes["n3"].state
    assert state is not None
    resigned = sample.replace(state, role="follower", leader=None, progress=(), quorum_age_us=-1)
    resigns = sample.e.RoleReported("n3", now, "follower", 8, None, "hears no quorum")
    text = told(
        fold_all(view, [*sample.cut(now, 1, *sides), resigned, resigns, sample.e.SupervisorTick(now + SECOND, 1)])
    )
    assert "2 on side A, 2 on side B and 1 on side C; a quorum is 3 of 5." in text


def test_election_names_candidate_and_rejections() -> None:
    view = sample.healthy()
    now = view.now_us
    events = [
        sample.e.ProcessChanged(now, "n3", "down", 1, 1, "SIGKILL"),
        sample.state("n1", now + SECOND, 5, role="candidate", term=9, vote="n1", leader=None),
        sample.e.VoteReported("n2", now + SECOND, "n1", 9, False, True, "fine"),
        sample.e.VoteReported("n4", now + SECOND, "n1", 9, False, False, "my log is newer"),
    ]
    text = told(fold_all(view, events))
    assert "n1, n2, n4 and n5 can elect a leader: 4 of 5 voters are connected, 3 needed." in text
    assert "n1 is a candidate for term 9: granted by n2, rejected by n4 (3 needed" in text


def test_next_election_timeout_is_named() -> None:
    view = sample.healthy()
    now = view.now_us
    events: list[sample.e.Event] = [sample.e.ProcessChanged(now, "n3", "down", 1, 1, "SIGKILL")]
    events += [sample.state(node, now, 5, election_in_us=200 * MS) for node in ("n1", "n2", "n4")]
    events.append(sample.state("n5", now, 5, election_in_us=90 * MS))
    assert "n5's election timeout expires first, in 90 ms." in told(fold_all(view, events))


def test_paused_leader_is_not_a_working_leader() -> None:
    view = sample.healthy()
    frozen = fold(view, sample.e.ProcessChanged(view.now_us, "n3", "paused", 1, 1, "SIGSTOP"))
    text = told(frozen)
    assert "Why is there no working leader? Leader n3 (term 8) is paused." in text
    assert "n1, n2, n4 and n5 form a quorum (4 of 5)" in text


def test_before_the_first_election() -> None:
    text = told(sample.fresh())
    assert "Why is there no leader yet? The lab started 0 ms ago." in text
    assert "All voters are still starting." in text


# ---- not committed ------------------------------------------------------------------------------------------------


def test_stale_leaders_entry_lacks_a_quorum() -> None:
    text = told(sample.split_brain())
    assert "Why has n4 (term 7) not committed entry 1162 (and 4 more after it)?" in text
    assert "The entry must reach 5 of 9 voters; only n4 and n9 have it." in text
    assert "n1, n2, n3, n5, n6 and 2 more: partitioned (#17)." in text
    assert (
        "n4 reaches 2 voters, and n3 is now the leader in term 8. n4's entries from 1162 on will be overwritten."
        in text
    )


def test_a_slow_disk_is_named_and_so_is_the_leaders_own() -> None:
    view = sample.healthy()
    now = view.now_us
    state = view.nodes["n3"].state
    assert state is not None
    table = sample.progress({"n1": 1204, "n2": 1204, "n4": 1205, "n5": 1204}, 1205)
    slow = tuple(NodeFault(node, disk="slow", disk_delay_us=200 * MS) for node in ("n1", "n2", "n5"))
    waiting = sample.replace(state, last_index=1205, progress=table)
    view = fold_all(view, [waiting, sample.e.FaultPlanChanged(now, FaultPlan(nodes=slow), (sample.names(5),))])
    assert "The entry must reach 3 of 5 voters; only n3 and n4 have it. n1, n2 and n5: disk adds 200 ms" in told(view)
    hung = FaultPlan(nodes=(*slow, NodeFault("n3", disk="hang")))
    view = fold(view, sample.e.FaultPlanChanged(now, hung, (sample.names(5),)))
    assert "only n4 has it. n3's own disk hangs" in told(view)


def test_minority_leaders_entry_is_pending_in_newest_term() -> None:
    view = sample.healthy()
    now = view.now_us
    state = view.nodes["n3"].state
    assert state is not None
    alone = sample.replace(state, last_index=1207, quorum_age_us=700 * MS)
    text = told(fold_all(view, [*sample.cut(now, 1, ("n1", "n2", "n4", "n5"), ("n3",)), alone]))
    assert "n3 reaches 1 of the 3 voters it needs. The entry is pending, not lost." in text


def test_stale_leaders_are_listed() -> None:
    text = told(sample.split_brain())
    assert "n4 (term 7) reaches 2 voters including itself and needs 5." in text


# ---- refused ------------------------------------------------------------------------------------------------------


def test_rejections_are_grouped_newest_first() -> None:
    view = sample.healthy()
    now = view.now_us
    events: list[sample.e.Event] = [
        sample.e.VoteReported(
            "n2",
            now - 2 * SECOND,
            "n1",
            9,
            True,
            False,
            "n3 leads: heard 20 ms ago",
            VoteReason(VoteRule.LEADER_LEASE, "n3", age_ms=20),
        ),
        sample.e.VoteReported(
            "n2",
            now - SECOND,
            "n1",
            9,
            True,
            False,
            "n3 leads: heard 30 ms ago",
            VoteReason(VoteRule.LEADER_LEASE, "n3", age_ms=30),
        ),
        sample.e.VoteReported("n4", now - 500 * MS, "n1", 9, False, False, "I voted for n5 in term 9"),
        sample.e.VoteReported("n5", now - 400 * MS, "n1", 9, False, True, "fine"),
    ]
    rows = lines(why.rows(fold_all(view, events), UiState(), 120, 9))
    assert rows[0].startswith("No problems: n3 is the leader in term 8")
    assert rows[1:] == [
        "Why were votes rejected?",
        "  500 ms ago: n4 rejected n1's vote request for term 9: “I voted for n5 in term 9”",
        "  1.0 s ago, 2 times: n2 rejected n1's pre-vote request for term 9: “n3 leads: heard 30 ms ago”",
    ]


def test_old_rejections_are_omitted() -> None:
    view = sample.healthy()
    refused = sample.e.VoteReported("n2", view.now_us - why.REJECTION_AGE_MAX_US - 1, "n1", 9, True, False, "n3 leads")
    assert told(fold(view, refused)).startswith("No problems")


def test_rejections_with_same_reason_share_a_line() -> None:
    view = sample.healthy()
    refused = [
        sample.e.VoteReported(node, view.now_us, "n4", 9, False, False, "I voted for n1 in term 9")
        for node in ("n2", "n5", "n1")
    ]
    assert "0 ms ago: n2, n5 and n1 rejected n4's vote request for term 9: “I voted for n1 in term 9”" in told(
        fold_all(view, refused)
    )


# ---- left behind --------------------------------------------------------------------------------------------------


def test_lagging_followers_are_named_with_cause() -> None:
    view = sample.healthy()
    now = view.now_us
    state = view.nodes["n3"].state
    assert state is not None
    behind = sample.replace(state, progress=sample.progress({"n1": 1204, "n2": 1204, "n4": 1100, "n5": 1204}, 1204))
    events = [*sample.cut(now, 1, ("n1", "n2", "n3", "n5"), ("n4",)), behind]
    text = told(fold_all(view, events))
    assert "Which followers are lagging? n4: partitioned (#1)." in text
    assert "n3 (term 8) has committed up to entry 1204." in text
    assert "No problems" not in text


def test_uncommitted_entry_names_voters_that_lack_it() -> None:
    assert why.explain_lagging_followers(sample.split_brain()) not in why.explain_problems(sample.split_brain())


@pytest.mark.parametrize("height", range(4, 16))
def test_short_pane_leaves_out_whole_answers(height: int) -> None:
    *shown, note = lines(why.rows(sample.split_brain(), UiState(), 46, height))
    assert note.strip() == "… more"
    assert shown[-1].endswith((".", "?", "”"))
