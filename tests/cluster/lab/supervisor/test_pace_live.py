"""A cluster behaves the same per second of lab time at any pace.

Nothing is measured at full speed. There, a busy machine stalls a node for longer than its timeouts, and the node
rightly reports a clock gap or starts an election.
"""

from itertools import pairwise
from statistics import median

import pytest

from cluster.core.policy import DetectPolicy, Policy, RaftPolicy
from cluster.core.types import MS, SECOND, Micros
from cluster.telemetry.events import ClockGap, NodeState, RoleReported, SuspicionChanged
from cluster.telemetry.queries.roster import find_running_leader
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.specs import LabSpec
from tests.cluster.lab.supervisor.labs import Labs, Listener, standing

pytestmark = pytest.mark.processes

# At 1/4 speed, only a stall of about three seconds causes an election, a suspicion or a clock gap.
POLICY = Policy(
    raft=RaftPolicy(election_min_us=750 * MS, election_max_us=900 * MS, storage_stall_us=2 * SECOND),
    detect=DetectPolicy(acceptable_pause_us=600 * MS),
    freeze_gap_us=750 * MS,
)


async def message_rate(lab: Listener, for_us: Micros) -> float:
    """Return the messages sent per second of lab time: heartbeats, gossip and their responses.

    Measured between the states that each node reports. A node sends nothing while the host stalls, so an interval
    that ends with an overdue report does not count.
    """
    since = len(lab.heard)
    await run_for(lab, for_us)
    rate = 0.0
    for node in lab.view.nodes:
        states = [event for event in lab.heard[since:] if isinstance(event, NodeState) and event.node == node]
        intervals = [
            (after.sent - before.sent, lab_us(lab.view, after.at_us) - lab_us(lab.view, before.at_us))
            for before, after in pairwise(states)
        ]
        overdue_us = 3 * median(length_us for _, length_us in intervals)
        on_time = [(sent, length_us) for sent, length_us in intervals if length_us < overdue_us]
        rate += SECOND * sum(sent for sent, _ in on_time) / sum(length_us for _, length_us in on_time)
    return rate


async def run_for(lab: Listener, for_us: Micros) -> None:
    began_us = lab_us(lab.view, lab.view.now_us)
    await lab.until(lambda view: lab_us(view, view.now_us) - began_us >= for_us)


async def measure_failover(lab: Listener) -> tuple[Micros, Micros, Micros]:
    """Return the lab time from a partition to the election and to the first conviction, and the reported silence."""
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
    cut_us = lab_us(lab.view, cut.at_us)
    return lab_us(lab.view, elected.at_us) - cut_us, lab_us(lab.view, verdict.at_us) - cut_us, verdict.silence_us


@pytest.mark.exhaustive
async def test_slowed_cluster_behaves_the_same_in_lab_time(labs: Labs) -> None:
    lab = await labs.open(LabSpec(nodes=5, seed=17, workload_rate=0, policy=POLICY))
    await lab.order("pace 1/10")
    await run_for(lab, POLICY.gossip.interval_us)  # lets the cluster recover from any stall at full speed
    await lab.until(lambda view: standing(view) and not any(verdict.is_suspected for verdict in view.verdicts))
    before = len(lab.heard)
    await lab.order("pace 1/4")
    usual = await message_rate(lab, 2 * SECOND)
    await lab.order("pace 1/10")
    assert await message_rate(lab, SECOND) == pytest.approx(usual, rel=0.1)
    assert not [
        event for event in lab.heard[before:] if isinstance(event, RoleReported | ClockGap | SuspicionChanged)
    ], "a change of pace is no fault"
    elected_us, convicted_us, silence_us = await measure_failover(lab)
    # One timeout of 750 to 900 ms from the last heartbeat, up to 50 ms before the partition; two after a split vote.
    assert 700 * MS <= elected_us <= 1_830 * MS
    # The silence began with the last gossip heartbeat: in the round before the partition, or relayed just after it.
    assert silence_us == pytest.approx(convicted_us, abs=2 * POLICY.gossip.interval_us)
    assert silence_us > POLICY.detect.acceptable_pause_us
    await lab.order("pace 1")
    await lab.order("heal")
    await lab.until(lambda view: standing(view) and view.acked is not None)
    assert {light.state for light in lab.view.checks.values()} == {"ok"}
