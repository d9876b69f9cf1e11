"""Dropped messages between sides are counted from the start of the current partition."""

from cluster.faults.plan import FaultPlan
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold_all
from cluster.telemetry.reducers.partition_sides import dropped_between_sides
from cluster.telemetry.view import EMPTY, ClusterView
from tests.cluster.telemetry.sample_events import NODES, opened, process, state, up

CUT, WHOLE = (("n1", "n2"), ("n3",)), (NODES,)


def _plan(at_us: int, sides: tuple[tuple[str, ...], ...], version: int = 0) -> e.FaultPlanChanged:
    return e.FaultPlanChanged(at_us, FaultPlan(version), sides)


def _second_cut(*later: e.Event) -> ClusterView:
    """An earlier partition dropped 90 messages from n1 to n3 and 40 from n3 to n1."""
    first = (
        _plan(10, CUT),
        state("n1", 20, dropped=(("n3", 90),)),
        state("n3", 20, dropped=(("n1", 40),)),
        _plan(30, WHOLE),
    )
    return fold_all(EMPTY, [opened(), *up(), *first, _plan(40, CUT), *later])


def test_partition_counts_only_its_own_drops() -> None:
    assert dropped_between_sides(_second_cut()) == {}
    assert dropped_between_sides(_second_cut(state("n1", 50, dropped=(("n2", 5), ("n3", 97))))) == {(0, 1): 7}


def test_another_fault_does_not_reset_the_count() -> None:
    view = _second_cut(state("n1", 50, dropped=(("n3", 97),)), _plan(60, CUT[::-1], 2))
    assert dropped_between_sides(view) == {(1, 0): 7}


def test_restarted_process_counts_from_zero() -> None:
    again = (
        process("n1", "down", 50),
        process("n1", "up", 51, epoch=2),
        state("n1", 60, epoch=2, dropped=(("n3", 3),)),
    )
    assert dropped_between_sides(_second_cut(*again)) == {(0, 1): 3}
