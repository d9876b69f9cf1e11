"""However a run is cut into pieces, and whoever writes it down: it is the same run."""

from __future__ import annotations

import msgspec
import pytest

from cluster.commands.toggles import mistakes
from cluster.sim.run import Outcome, outcome_of, run
from cluster.sim.setup import Setup
from cluster.sim.stepped_run import SteppedRun
from cluster.sim.turn_recorder import TurnRecorder
from tests.marks import exhaustive_except

SCRIPTED = Setup(seed=5, faults=(), steps=1, script=("at 1 crash leader for 300ms", "at 2 put colour blue"))
TOUCHED = Setup(seed=6, steps=1_500, overrides=("before 700 crash n2 for 300ms", "before 1501 pause n3 for 100ms"))
SETUPS = [*(Setup(seed=seed, steps=2_000) for seed in range(12)), SCRIPTED, TOUCHED]


def in_pieces(setup: Setup, piece: int, turn_recorder: TurnRecorder | None = None) -> Outcome:
    course = SteppedRun(setup, turn_recorder=turn_recorder)
    while not course.over:
        course.advance(piece)
    return outcome_of(course)


@pytest.mark.parametrize(
    "setup",
    exhaustive_except(SETUPS, (SETUPS[0], SCRIPTED, TOUCHED)),
    ids=lambda setup: f"{setup.seed}{' with a script' * bool(setup.script)}{' by hand' * bool(setup.overrides)}",
)
def test_pieces_make_no_difference(setup: Setup) -> None:
    whole = run(setup)
    assert in_pieces(setup, 1) == whole
    assert in_pieces(setup, 77) == whole
    assert in_pieces(setup, 1_000, TurnRecorder([].append)) == whole


@pytest.mark.parametrize("mistake", exhaustive_except(mistakes(), ("pre_vote", "apply_before_commit", "check_quorum")))
def test_a_broken_law_ends_it_at_the_same_step(mistake: str) -> None:
    setup = Setup(seed=3, steps=3_000, mistakes=(mistake,))
    assert in_pieces(setup, 13, TurnRecorder([].append)) == run(setup)


def test_it_stands_where_it_was_told_to_and_does_not_go_on_after_the_end() -> None:
    course = SteppedRun(Setup(seed=1, steps=500))
    assert course.world.steps == 0
    assert all(host.replica is not None for host in course.world.hosts.values())
    course.advance(123)
    assert (course.world.steps, course.over) == (123, False)
    course.advance(1_000_000)
    end = course.world.steps
    course.advance(5)
    assert (course.world.steps, course.over) == (end, True)


def test_faults_stand_until_somebody_goes_on_to_peace() -> None:
    setup = Setup(seed=1, steps=800, faults=(), schedule=("at 0.001 crash n2 for 1h",))
    course = SteppedRun(setup)
    course.advance(800)
    assert course.world.hosts["n2"].replica is None
    course.advance(1)
    assert course.world.hosts["n2"].replica is not None
    assert course.world.steps == 801
    assert msgspec.structs.replace(run(setup), steps=0).violation is None
