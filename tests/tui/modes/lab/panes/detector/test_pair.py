from cluster.telemetry import events as e
from tests.tui.builders import ui_state
from tests.tui.sample_heartbeats import at, conviction, process, view_of
from tests.tui.sample_raft_gossip import cut
from tui.modes.lab.panes.detector.pair import selected_pair

AUTO = ui_state(selected_node="n2")


def test_quiet_cluster_shows_the_selected_node_as_the_peer() -> None:
    assert selected_pair(view_of([]), AUTO) == ("n1", "n2")


def test_single_node_has_no_pair() -> None:
    assert selected_pair(view_of([], nodes=1), AUTO) is None


def test_active_outage_returns_after_a_newer_one_has_been_read() -> None:
    events = [process(1000, "n1", "down"), process(2000, "n3", "paused"), process(3000, "n3", "up")]
    assert selected_pair(view_of([*events, e.SupervisorTick(at(12_900), 0)]), AUTO) == ("n2", "n3")
    assert selected_pair(view_of([*events, e.SupervisorTick(at(13_000), 0)]), AUTO) == ("n2", "n1")


def test_ended_outage_is_followed_until_the_next_episode() -> None:
    pause = [process(1000, "n3", "paused"), process(2000, "n3", "up")]
    assert selected_pair(view_of([*pause, e.SupervisorTick(at(600_000), 0)]), AUTO) == ("n1", "n3")
    assert selected_pair(view_of([*pause, conviction(3000, "n2", "n1")]), AUTO) == ("n1", "n3")
    assert selected_pair(view_of([*pause, conviction(18_000, "n2", "n1")]), AUTO) == ("n2", "n1")


def test_stuttering_node_does_not_switch_the_pair() -> None:
    events = [process(500, "n3", "down"), process(1000, "n1", "paused"), process(1600, "n1", "up")]
    for change in (process(2000, "n1", "paused"), process(2600, "n1", "up")):
        events.append(change)
        assert selected_pair(view_of(events), AUTO) == ("n2", "n3")


def test_partition_is_seen_from_the_largest_side() -> None:
    assert selected_pair(view_of(cut(at(1000), 1, ("n2", "n3"), ("n1",))), AUTO) == ("n2", "n1")


def test_burst_of_false_suspicions_does_not_switch_the_pair() -> None:
    burst = [conviction(1000, "n3", "n1"), conviction(1100, "n2", "n3"), conviction(4000, "n2", "n1")]
    assert selected_pair(view_of(burst), AUTO) == ("n3", "n1")
    assert selected_pair(view_of([*burst, conviction(6000, "n2", "n3")]), AUTO) == ("n2", "n3")


def test_manual_selection_ignores_outages_and_never_pairs_a_node_with_itself() -> None:
    view = view_of([process(1000, "n3", "paused")])
    assert selected_pair(view, ui_state(selected_node="n1", observer_node="n2")) == ("n2", "n1")
    assert selected_pair(view, ui_state(selected_node="n2", observer_node="n2")) == ("n1", "n2")
    assert selected_pair(view, ui_state(selected_node="n2", observer_node="n9")) == ("n1", "n2")
