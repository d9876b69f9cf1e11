"""A run has the same outcome whether it is advanced in batches, traced, or run at once."""

import msgspec
import pytest

from cluster.commands.settings import bug_settings
from cluster.sim.run import Outcome, build_outcome, run
from cluster.sim.setup import Setup
from cluster.sim.stepped_run import SteppedRun
from cluster.sim.turn_recorder import TurnRecorder
from tests.marks import slow_except

pytestmark = pytest.mark.exhaustive

SCRIPTED = Setup(seed=5, fault_kinds=(), steps=1, script=("at 1 crash leader for 300ms", "at 2 put colour blue"))
OVERRIDDEN = Setup(seed=6, steps=1_500, overrides=("before 700 crash n2 for 300ms", "before 1501 pause n3 for 100ms"))
RANDOM_SETUPS = [Setup(seed=seed, steps=2_000) for seed in range(12)]


def run_in_batches(setup: Setup, batch_steps: int, turn_recorder: TurnRecorder | None = None) -> Outcome:
    stepped = SteppedRun(setup, turn_recorder=turn_recorder)
    while not stepped.is_finished:
        stepped.advance(batch_steps)
    return build_outcome(stepped)


@pytest.mark.parametrize(
    "setup",
    [*slow_except(RANDOM_SETUPS, RANDOM_SETUPS[:2]), SCRIPTED, OVERRIDDEN],
    ids=lambda setup: f"{setup.seed}{' with a script' * bool(setup.script)}{' by hand' * bool(setup.overrides)}",
)
def test_outcome_is_independent_of_the_batch_size(setup: Setup) -> None:
    whole = run(setup)
    assert run_in_batches(setup, 1) == whole
    assert run_in_batches(setup, 77) == whole
    assert run_in_batches(setup, 1_000, TurnRecorder([].append)) == whole


def test_scripted_run_is_the_same_in_traced_batches() -> None:
    assert run_in_batches(SCRIPTED, 77, TurnRecorder([].append)) == run(SCRIPTED)


@pytest.mark.parametrize("mistake", slow_except(bug_settings(), ("pre_vote", "apply_before_commit", "check_quorum")))
def test_violation_ends_a_stepped_run_at_the_same_step(mistake: str) -> None:
    setup = Setup(seed=3, steps=3_000, injected_bugs=(mistake,))
    assert run_in_batches(setup, 13, TurnRecorder([].append)) == run(setup)


def test_advance_stops_at_the_requested_step_or_the_end() -> None:
    stepped = SteppedRun(Setup(seed=1, steps=500))
    assert stepped.world.steps == 0
    assert all(host.replica is not None for host in stepped.world.hosts.values())
    stepped.advance(123)
    assert (stepped.world.steps, stepped.is_finished) == (123, False)
    stepped.advance(1_000_000)
    end = stepped.world.steps
    stepped.advance(5)
    assert (stepped.world.steps, stepped.is_finished) == (end, True)


def test_faults_are_healed_only_when_advancing_past_the_last_step() -> None:
    setup = Setup(seed=1, steps=800, fault_kinds=(), schedule=("at 0.001 crash n2 for 1h",))
    stepped = SteppedRun(setup)
    stepped.advance(800)
    assert stepped.world.hosts["n2"].replica is None
    stepped.advance(1)
    assert stepped.world.hosts["n2"].replica is not None
    assert stepped.world.steps == 801
    assert msgspec.structs.replace(run(setup), steps=0).violation is None
