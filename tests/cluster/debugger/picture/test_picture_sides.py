"""Which faults divide the moving picture into sides."""

import pytest

from cluster.debugger.picture.frames import find_sides
from cluster.sim.setup import Setup
from cluster.telemetry.events import FaultBegan, FaultEnded
from tests.cluster.debugger.runs import traced_run

NODES = ("n1", "n2", "n3")


@pytest.mark.parametrize(
    ("fault", "sides"),
    [
        ("partition n1 | n2,n3", (("n1",), ("n2", "n3"))),
        ("isolate n2", (("n1", "n3"), ("n2",))),
        ("partition n1 > n2,n3", (NODES,)),
        ("partition n1 | n2", (NODES,)),  # n3 reaches both
    ],
)
def test_only_a_complete_partition_has_sides_and_only_while_it_lasts(fault, sides):
    schedule = (f"at 0.1 {fault} for 50ms",)
    trace, _ = traced_run(Setup(seed=1, nodes=3, clients=1, steps=200, fault_kinds=(), schedule=schedule))
    began, ended = (record.step for record in trace.events if isinstance(record.event, FaultBegan | FaultEnded))
    assert [find_sides(trace, NODES, step) for step in (began - 1, began, ended)] == [(NODES,), sides, (NODES,)]
