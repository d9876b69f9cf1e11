"""The leader is the running node with the highest term that has not stepped down."""

import pytest

from cluster.core.types import NodeId
from cluster.faults.plan import FaultPlan, LinkFault
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold_all
from cluster.telemetry.queries.roster import build_roster, find_running_leader
from cluster.telemetry.view import EMPTY, ClusterView
from tests.cluster.telemetry.sample_events import fault, opened, process, role, state, up


def _view(*events: e.Event) -> ClusterView:
    return fold_all(EMPTY, [opened(), *up(), *events])


@pytest.mark.parametrize(
    ("events", "leader"),
    [
        ([], None),
        ([role("n1", "leader", 1, 10)], "n1"),
        ([role("n1", "leader", 1, 10), role("n2", "leader", 2, 20)], "n2"),
        # Events from two nodes arrive in any order.
        ([role("n2", "leader", 2, 20), role("n1", "leader", 1, 10)], "n2"),
        ([role("n2", "leader", 2, 20), role("n1", "leader", 1, 10), role("n1", "follower", 2, 30)], "n2"),
        ([role("n1", "leader", 1, 10), role("n1", "follower", 2, 20)], None),
        ([role("n1", "leader", 1, 10), process("n1", "down", 20)], None),
        ([role("n1", "leader", 1, 10), process("n1", "paused", 20)], None),
        ([role("n1", "leader", 1, 10), process("n1", "paused", 20), process("n1", "up", 30)], "n1"),
        (
            [
                role("n1", "leader", 1, 10),
                process("n1", "paused", 20),
                role("n2", "leader", 2, 25),
                process("n1", "up", 30),
            ],
            "n2",
        ),
        # A role event may be lost; a state event also carries the role.
        ([state("n3", 10, role="leader", term=4)], "n3"),
        ([state("n3", 10, role="leader", term=4), role("n1", "leader", 5, 20)], "n1"),
        ([role("n1", "leader", 3, 5), state("n3", 10, role="leader", term=4)], "n3"),
        # The leader's last state is older than its step-down event.
        ([role("n1", "leader", 3, 5), state("n1", 8, role="leader", term=3), role("n1", "follower", 4, 9)], None),
        ([role("n1", "leader", 3, 5), role("n1", "follower", 3, 9), state("n1", 12, role="leader", term=3)], "n1"),
        ([state("n3", 10, role="leader", term=4), process("n3", "down", 20)], None),
        ([state("n3", 10, role="leader", term=4), process("n3", "down", 20), process("n3", "up", 30, epoch=2)], None),
    ],
)
def test_leader_is_derived_from_events(events: list[e.Event], leader: NodeId | None) -> None:
    assert find_running_leader(_view(*events)) == leader


def test_roster_tracks_processes_faults_and_partitions() -> None:
    plan = FaultPlan(1, (LinkFault("n1", "n2", cut=True, fault_id=3), LinkFault("n2", "n1", loss=1.0, fault_id=4)))
    roster = build_roster(
        _view(
            process("n2", "down", 5),
            process("n3", "paused", 6),
            role("n1", "leader", 1, 7),
            fault(3, "cut n1 > n2", 8),
            e.FaultPlanChanged(8, plan, (("n1", "n2", "n3"),)),
        ),
        draw=11,
    )
    assert (roster.nodes, roster.voters, roster.down, roster.paused) == (
        ("n1", "n2", "n3"),
        ("n1", "n2", "n3"),
        ("n2",),
        ("n3",),
    )
    assert (roster.leader, roster.faults, roster.severed, roster.draw) == ("n1", (3,), (("n1", "n2"),), 11)
    assert roster.running == ("n1",)


def test_roster_is_empty_before_the_lab_opens() -> None:
    roster = build_roster(EMPTY)
    assert (roster.nodes, roster.voters, roster.leader) == ((), (), None)
