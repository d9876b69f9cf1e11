"""A cluster at a tenth of the pace behaves the same per second of lab time."""

from __future__ import annotations

import pytest

from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.telemetry.events import ClockGap, NodeState, RoleReported, SuspicionChanged
from cluster.telemetry.freeze import lab_us
from cluster.telemetry.roster import find_running_leader
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.view import ClusterView
from tests.cluster.supervisor.labs import Labs, Listener, standing

pytestmark = pytest.mark.processes


def states(view: ClusterView) -> dict[NodeId, NodeState]:
    return {node: seen.state for node, seen in view.nodes.items() if seen.state is not None}


async def message_rate(lab: Listener, for_us: Micros) -> float:
    """Return the messages sent per second of lab time: heartbeats, gossip and their responses.

    Measured between two states of each node, because at a slow pace a state arrives sooner in lab time.
    """
    before = states(await lab.until(lambda view: states(view).keys() == view.nodes.keys()))
    began_us = lab_us(lab.view, lab.view.now_us)
    after = await lab.until(lambda view: lab_us(view, view.now_us) - began_us >= for_us)
    return sum(
        (state.sent - before[node].sent) * SECOND / (lab_us(after, state.at_us) - lab_us(after, before[node].at_us))
        for node, state in states(after).items()
    )


async def measure_failover(lab: Listener) -> tuple[Micros, Micros]:
    """Return the failover time, and the silence before a conviction, both in lab time."""
    since = len(lab.heard)
    old = find_running_leader(lab.view)
    cut = await lab.fault("cut leader,followers.1 | rest")

    def happened() -> tuple[RoleReported, SuspicionChanged] | None:
        events = lab.heard[since:]
        leaders = [
            event
            for event in events
            if isinstance(event, RoleReported) and event.role == "leader" and event.node != old
        ]
        verdicts = [event for event in events if isinstance(event, SuspicionChanged) and event.is_suspected]
        return (leaders[0], verdicts[0]) if leaders and verdicts else None

    await lab.until(lambda _: happened())
    found = happened()
    assert found is not None
    elected, verdict = found
    return lab_us(lab.view, elected.at_us) - lab_us(lab.view, cut.at_us), verdict.silence_us


async def heal(lab: Listener) -> None:
    await lab.order("heal")
    await lab.until(standing)
    await lab.until(lambda view: view.acked is not None)


@pytest.mark.exhaustive
async def test_slowed_cluster_behaves_the_same_in_lab_time(labs: Labs) -> None:
    lab = await labs.open(LabSpec(nodes=5, seed=17, workload_rate=0))
    usual = await message_rate(lab, 3 * SECOND)
    before = len(lab.heard)
    await lab.order("pace 1/10")
    assert await message_rate(lab, SECOND) == pytest.approx(usual, rel=0.1)
    assert not [
        event for event in lab.heard[before:] if isinstance(event, RoleReported | ClockGap | SuspicionChanged)
    ], "a change of pace is no fault"
    elected_us, silence_us = await measure_failover(lab)
    # One timeout of 150 to 300 ms from the last heartbeat, up to 50 ms before the partition; two after a split vote.
    assert 100 * MS <= elected_us <= 630 * MS
    before = len(lab.heard)
    await lab.order("pace 1")
    await heal(lab)
    assert not [event for event in lab.heard[before:] if isinstance(event, ClockGap)]
    # At full speed, scheduling delays weigh ten times more in lab time. They only add, so take the minimum.
    silences_us = []
    for _ in range(3):
        silences_us.append((await measure_failover(lab))[1])
        await heal(lab)
    assert silence_us == pytest.approx(min(silences_us), rel=0.1)
    assert {light.state for light in lab.view.checks.values()} == {"ok"}
