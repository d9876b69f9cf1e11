"""Leaders, quorums and reachability."""

from msgspec.structs import replace

from cluster.telemetry.fold import fold
from cluster.telemetry.queries.quorum import (
    blocked_links,
    current_leader,
    has_quorum_contact,
    largest_voter_group,
    quorum_size,
    reachable_voters,
)
from tests.tui import sample_raft_gossip as sample
from tui.widgets.drawing.node_glyphs import display_states


def test_the_present_leader_is_that_of_the_highest_term() -> None:
    view = sample.split_brain()
    leader, stale = current_leader(view), view.nodes["n4"].state
    assert leader is not None
    assert stale is not None
    assert (leader.node, leader.term) == ("n3", 8)
    assert (stale.node, stale.term) == ("n4", 7)
    assert has_quorum_contact(view, leader)
    assert not has_quorum_contact(view, stale)


def test_leader_that_has_just_committed_has_quorum_contact() -> None:
    view = sample.healthy()
    before = current_leader(view)
    assert before is not None
    silent = replace(before, at_us=before.at_us + 100_000, quorum_age_us=10_000_000)
    committing = replace(silent, commit=silent.commit + 1)
    assert has_quorum_contact(fold(view, committing), committing)
    later = replace(committing, at_us=committing.at_us + 10_000_000)
    assert not has_quorum_contact(fold(fold(view, committing), later), later)


def test_crashed_leader_is_dropped_and_paused_leader_is_kept() -> None:
    view = sample.healthy()
    frozen = fold(view, sample.e.ProcessChanged(view.now_us, "n3", "paused", 1, 1, "SIGSTOP"))
    dead = fold(view, sample.e.ProcessChanged(view.now_us, "n3", "down", 1, 1, "SIGKILL"))
    leader = current_leader(frozen)
    assert leader is not None
    assert leader.node == "n3"
    assert not has_quorum_contact(frozen, leader)
    assert current_leader(dead) is None


def test_reach_counts_running_voters_in_both_directions() -> None:
    view = sample.split_brain()
    cuts = blocked_links(view)
    assert quorum_size(view) == 5
    assert reachable_voters(view, cuts, "n4") == ["n4", "n9"]
    assert largest_voter_group(view, cuts) == ["n1", "n2", "n3", "n5", "n6", "n7", "n8"]
    one_way = {("n3", "n1"): 1}
    assert "n1" not in reachable_voters(view, one_way, "n3")
    assert "n3" not in reachable_voters(view, one_way, "n1")


def test_states_put_the_process_before_the_role() -> None:
    states = display_states(sample.split_brain())
    assert states == {
        "n1": "follower",
        "n2": "follower",
        "n3": "leader",
        "n4": "stale",
        "n5": "follower",
        "n6": "follower",
        "n7": "follower",
        "n8": "follower",
        "n9": "follower",
        "n10": "observer",
        "n11": "paused",
        "n12": "dead",
    }
    assert set(display_states(sample.fresh()).values()) == {"starting"}
    view = sample.no_leader()
    assert display_states(view)["n2"] == "candidate"
    assert display_states(replace(view, nodes={})) == {}
