"""The shrinker's edits of a setup."""

import pytest
from msgspec.structs import replace

from cluster.core.types import MS, SECOND
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.sim.search import edits
from cluster.user_systems.sim.setup import CrashPoint, PlannedOperation, ProgramSetup

SETUP = ProgramSetup(
    seed=0,
    nodes=("n1", "n2", "n3"),
    clients=1,
    options=UserNodeOptions(command=(), workload="lin-kv"),
    duration_us=5 * SECOND,
    operations=(PlannedOperation(2_020 * MS, 0, 0),),
)


@pytest.mark.parametrize(
    ("fault", "rounds", "expected"),
    [
        ("at 0.653409 pause n1 for 3522.591ms", True, "at 0.7 pause n1 for 3.5s"),
        ("at 0.653409 pause n1 for 45s", False, "at 0.653409 pause n1 for 4.4s"),
        pytest.param("at 2.0231 pause n1 for 1s", True, "at 2.023 pause n1 for 1s", id="stays after the operation"),
        pytest.param("at 1 pause n1 for 1ms", True, "at 1 pause n1 for 1ms", id="does not become endless"),
        ("at 1.01 pause n1", True, "at 1 pause n1"),
    ],
)
def test_fault_times_are_tidied(fault, rounds, expected):
    assert edits.tidy_faults(replace(SETUP, faults=(fault,)), rounds=rounds).faults == (expected,)


def test_crash_point_follows_its_fault():
    point = CrashPoint(at_us=3_123 * MS, for_us=55 * MS, node="n1", after="", before="write log")
    setup = replace(SETUP, faults=("at 3.123 crash n1 for 55ms",), crash_points=(point,))
    moved = edits.tidy_faults(edits.start_at(setup, point.at_us), rounds=True)
    assert (moved.faults, moved.crash_points) == (("at 0.123 crash n1 for 55ms",), (replace(point, at_us=123 * MS),))
    assert not edits.end_at(setup, 3 * SECOND).crash_points


def test_partition_is_tried_around_each_other_node():
    setups = edits.rotate_partition(replace(SETUP, faults=("at 1 partition n1 | n2,n3",)))
    assert [each.faults for each in setups] == [("at 1 partition n2 | n3,n1",), ("at 1 partition n3 | n1,n2",)]
