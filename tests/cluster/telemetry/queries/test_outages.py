"""The periods in which a peer could not send heartbeats to an observer."""

from cluster.faults.plan import FaultPlan, LinkFault
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold_all
from cluster.telemetry.queries.outages import Outage, peer_outages
from cluster.telemetry.view import EMPTY, PROCESS_CHANGES_MAX
from tests.cluster.telemetry.sample_events import NODES, opened, process, up


def view_of(*events):
    return fold_all(EMPTY, [opened(), *up(), *events])


def blocked(at_us, *links, sides=(NODES,)):
    return e.FaultPlanChanged(at_us, FaultPlan(at_us, tuple(LinkFault(*link, cut=True) for link in links)), sides)


def test_pause_and_crash_last_until_the_node_is_up():
    states = [("paused", 10), ("up", 20), ("paused", 30), ("down", 40), ("starting", 50), ("up", 60), ("down", 70)]
    view = view_of(*(process("n2", state, at_us) for state, at_us in states))
    expected = [Outage("paused", 10, 20), Outage("paused", 30, 40), Outage("down", 40, 60), Outage("down", 70, 0)]
    assert (peer_outages(view, "n1", "n2"), peer_outages(view, "n2", "n1")) == (expected, [])


def test_partition_separates_only_nodes_on_different_sides():
    links = [pair for peer in ("n1", "n2") for pair in (("n3", peer), (peer, "n3"))]
    view = view_of(blocked(10, *links, sides=(("n1", "n2"), ("n3",))), blocked(20))
    assert peer_outages(view, "n1", "n3") == peer_outages(view, "n3", "n1") == [Outage("partitioned", 10, 20)]
    assert peer_outages(view, "n1", "n2") == []


def test_blocked_link_counts_only_if_no_relay_remains():
    view = view_of(blocked(10, ("n2", "n1")), blocked(20, ("n2", "n1"), ("n2", "n3")))
    assert peer_outages(view, "n1", "n2") == peer_outages(view, "n2", "n1") == [Outage("partitioned", 20, 0)]


def test_outage_older_than_the_history_is_still_reported():
    churn = [process("n3", ("paused", "up")[step % 2], 20 + step) for step in range(PROCESS_CHANGES_MAX)]
    view = view_of(process("n2", "down", 10), *churn)
    assert len(view.process_changes) == PROCESS_CHANGES_MAX
    assert peer_outages(view, "n1", "n2") == [Outage("down", 10, 0)]
