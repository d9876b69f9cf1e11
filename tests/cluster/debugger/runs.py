"""Cached simulated runs that several test modules share."""

from functools import cache

from cluster.debugger.built_in.protocols import PROTOCOLS
from cluster.debugger.traces.trace import RunTrace
from cluster.sim.setup import Setup
from cluster.sim.stepped_run import SteppedRun
from cluster.sim.turn_recorder import TurnRecorder
from cluster.telemetry.tracing.turns import Turn

# The leader and one follower are partitioned at 1 s, and the majority elects a new leader.
PARTITIONED = Setup(
    seed=4,
    uniform_environment=True,
    clients=1,
    fault_kinds=(),
    steps=3_000,
    schedule=("at 1 cut leader,followers.1 | rest for 420ms",),
)


@cache
def traced_run(setup: Setup) -> tuple[RunTrace, SteppedRun]:
    trace = RunTrace(PROTOCOLS)
    course = SteppedRun(setup, turn_recorder=TurnRecorder(trace.add))
    while not course.is_finished:
        course.advance(10_000)
    return trace, course


def election_wins(trace: RunTrace) -> list[Turn]:
    """Return the turns in which a node became leader."""
    return [turn for turn in trace.turns if (role := turn.change("role")) is not None and role.after == "leader"]


def stored_bytes(step_times):
    """Return the size of the data that a `StepTimes` holds."""
    return sum(column.itemsize * len(column) for column in step_times._columns)
