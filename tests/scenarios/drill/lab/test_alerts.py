"""The conditions under which a lab drill raises alerts."""

import pytest

from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold_all
from cluster.telemetry.view import EMPTY, ClusterView
from scenarios.drill.lab.alerts import LabAlert, LabAlertMonitor
from tests.cluster.telemetry.sample_events import opened, role, state, up

NODES = ("n1", "n2", "n3", "n4", "n5")
LAB = fold_all(EMPTY, [opened(nodes=NODES), *up(*NODES), role("n1", "leader", 1, 2)])


def believed(node: NodeId, alive: bool) -> e.PeerStatus:
    return e.PeerStatus(node, 10, alive, 1, 1, 1, 0)


def looked(
    alarms: LabAlertMonitor, view: ClusterView, at_us: Micros, *events: e.Event
) -> tuple[ClusterView, list[LabAlert]]:
    view = fold_all(view, [*events, e.SupervisorTick(at_us, 0)])
    return view, alarms.evaluate(view)


def through(*seconds: list[e.Event]) -> list[str]:
    """Feed one list of events per second, and return the names of the alerts raised in each."""
    alarms, view, found = LabAlertMonitor(), LAB, []
    for number, events in enumerate(seconds, 1):
        view, raised = looked(alarms, view, number * SECOND, *events)
        found.append(",".join(alarm.name for alarm in raised))
    return found


def answers(second: int, ok: int, p99_ms: int = 20) -> e.OpsCounted:
    return e.OpsCounted(second * SECOND, 40 * second, ok, 0, 0, 9 * MS, p99_ms * MS, 40)


def test_alert_fires_when_most_requests_fail() -> None:
    asked_and_answered = (40, 80, 120, 160, 165, 165, 205, 245)
    found = through(*([answers(second, ok)] for second, ok in enumerate(asked_and_answered, 1)))
    assert found == ["", "", "", "", "", "HighErrorRate", "HighErrorRate", ""]


def test_election_raises_no_alert() -> None:
    assert (
        through(*([answers(second, ok)] for second, ok in enumerate((40, 80, 120, 125, 165, 205, 245), 1))) == [""] * 7
    )


def test_stopped_workload_raises_no_alert() -> None:
    off = [e.OpsCounted(second * SECOND, 0, 0, 0, 0, 0, 0, 0) for second in range(1, 6)]
    assert through(*([one] for one in off)) == [""] * 5


def test_latency_alert_requires_sustained_slowness() -> None:
    found = through(*([answers(second, 40 * second, p99_ms=300 if second > 1 else 20)] for second in range(1, 7)))
    assert found == ["", "", "", "", "HighLatency", "HighLatency"]


def test_latency_threshold_is_relative_to_the_baseline() -> None:
    alarms = LabAlertMonitor()
    view, _ = looked(alarms, LAB, SECOND, answers(1, 40, p99_ms=120))
    alarms.update_baseline(view)
    for second in range(2, 9):
        view, raised = looked(alarms, view, second * SECOND, answers(second, 40 * second, p99_ms=300))
        assert not raised


def test_throughput_drop_raises_an_alert() -> None:
    """On a busy machine the baseline latency is high too, so only the throughput changes."""
    alarms, view, found = LabAlertMonitor(), LAB, []
    for second in range(1, 20):
        asked = 40 * min(second, 10) + 12 * max(0, second - 10)
        samples = e.OpsCounted(second * SECOND, asked, asked - 4, 0, 0, 9 * MS, 300 * MS, 40)
        view, raised = looked(alarms, view, second * SECOND, samples)
        found.append(",".join(alarm.name for alarm in raised))
        if second <= 10:
            alarms.update_baseline(view)
    assert found[:12] == [""] * 12
    assert found[-1] == "LowThroughput"


@pytest.mark.parametrize(("suspicious", "raised"), [(1, False), (2, True), (4, True)])
def test_suspicion_by_a_single_node_is_not_enough(suspicious: int, raised: bool) -> None:
    def second(number: int) -> list[e.Event]:
        others = [node for node in NODES if node != "n3"]
        return [
            state(node, number * SECOND, peer_statuses=(believed("n3", alive=i >= suspicious),))
            for i, node in enumerate(others)
        ]

    assert through(*map(second, range(1, 5)))[-1] == ("MemberSuspected" if raised else "")


def test_follower_that_acks_nothing_is_lagging() -> None:
    def second(number: int, matched: int) -> list[e.Event]:
        progress = (
            e.PeerProgress("n2", 1, matched, "replicate", 0),
            e.PeerProgress("n3", 1, 40 * number, "replicate", 0),
        )
        return [state("n1", number * SECOND, role="leader", last_index=40 * number, progress=progress)]

    assert through(*(second(number, 0) for number in range(1, 7)))[-1] == "ReplicationLag"
    assert through(*(second(number, 40 * number) for number in range(1, 7)))[-1] == ""


def test_stale_node_state_is_ignored() -> None:
    told = [state(node, SECOND, peer_statuses=(believed("n3", alive=False),)) for node in ("n1", "n2")]
    assert through(told, [], [], [], [])[-1] == ""


def test_cleared_alerts_show_their_worst_values() -> None:
    monitor, view, total = LabAlertMonitor(), LAB, 0
    healthy = [(40, 20)] * 6
    for second, (count, p99_ms) in enumerate([*healthy, *[(5, 900)] * 8, *[(20, 200)] * 4, *healthy], 1):
        total += count
        ops = e.OpsCounted(second * SECOND, total, total, 0, 0, 9 * MS, p99_ms * MS, 40)
        view, _ = looked(monitor, view, second * SECOND, ops)
        if second <= len(healthy):
            monitor.update_baseline(view)
    assert [alert.describe() for alert in monitor.states] == [
        "was: p99 latency 900 ms (baseline 20 ms)",
        "was: 15 successful requests in 3 s (baseline 120)",
    ]
