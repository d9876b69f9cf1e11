"""A run in pieces: as many steps at a time as whoever plays it likes.

Law 1: chaos first, and a person's script to its end; then peace: everything heals, a leader must be found, and what clients were
       promised is looked for again.
Law 2: the pieces make no difference: however a run is cut, it is the same run, and ends at the same step.
Law 3: what a person does at a step is done before it, also where it is the first one of the peace.
"""

from __future__ import annotations

import gc
from collections import deque
from collections.abc import Iterator

from cluster.check.violation import Violation
from cluster.core.errors import UsageError
from cluster.sim.auditor import Auditor
from cluster.sim.judge import RunListener, Violated
from cluster.sim.overrides import apply_step_action, override_of, written
from cluster.sim.setup import STEPS_MAX, Setup
from cluster.sim.turn_recorder import TurnRecorder
from cluster.sim.world import World
from cluster.telemetry.events import LabClosed, LightChanged

# Until a healed cluster serves again. Elections take a few hundred milliseconds; this is half a minute of them.
PEACE_STEPS_MAX = 200_000
# Objects between two searches for cycles. Almost all that a run makes is values, which have none: a run is quicker with few searches.
_COLLECT_AFTER = 50_000
_STEPS_BETWEEN = 20  # two looks at whether a script is over, or the cluster serves again


class SteppedRun:
    """`advance` until it is `over`; then `violation` says what was found, if anything was. A new one stands at step 0.

    `run_listener` hears what a lab would tell of the run, `turn_recorder` writes down every turn.
    """

    def __init__(
        self, setup: Setup, run_listener: RunListener | None = None, turn_recorder: TurnRecorder | None = None
    ) -> None:
        self.world = World(setup, run_listener, turn_recorder)
        self.violation: Violation | None = None
        self.over = False
        self._phases = self._play_phases()
        self._steps_to_next_phase = 0  # steps before the next decision
        self._overrides = deque(sorted(map(override_of, setup.overrides), key=lambda override: override.before))
        self._play(0)

    def advance(self, steps: int) -> None:
        """Let so many things happen, or fewer if the run is over before."""
        collects = gc.get_threshold()
        gc.set_threshold(_COLLECT_AFTER, *collects[1:])
        try:
            self._play(steps)
        finally:
            gc.set_threshold(*collects)

    def _play(self, steps: int) -> None:
        world = self.world
        if self.over:
            return
        try:
            if not world.steps:
                self._steps_to_next_phase = self._steps_to_next_phase or next(
                    self._phases
                )  # it begins at once; peace is made when somebody goes on to it
            while steps:
                if not self._steps_to_next_phase:
                    self._steps_to_next_phase = next(self._phases, 0)
                    if not self._steps_to_next_phase:
                        self._end_run()
                        if self._overrides:
                            raise UsageError(f"{written(self._overrides[0])}: the run ended at step {world.steps}")
                        return
                piece = min(steps, self._steps_to_next_phase, self._apply_overrides())
                self._run_steps(piece)
                self._steps_to_next_phase -= piece
                steps -= piece
        except Violated as found:
            self.violation = found.violation
            broken = LightChanged(
                world.now, found.violation.light, "violated", found.violation.evidence, 1, found.violation.detail
            )
            world.judge.tell(broken)
            if world.turn_recorder is not None:
                world.turn_recorder.add_happening(broken)
            self._end_run()
        finally:
            if world.turn_recorder is not None:
                world.turn_recorder.flush()

    def _apply_overrides(self) -> int:
        """Do what a person wants to be done now; returns how many steps may follow. Raises `UsageError` for what means nothing."""
        world = self.world
        overrides = self._overrides
        while overrides and overrides[0].before == world.steps + 1:
            if world.turn_recorder is not None:
                world.turn_recorder.begin_step(world.steps + 1, 0, world.now)
            apply_step_action(world, overrides.popleft().deed)
        return overrides[0].before - world.steps - 1 if overrides else STEPS_MAX

    def _end_run(self) -> None:
        self.over = True
        self.world.judge.tell(LabClosed(self.world.now, True, "the run finished"))

    def _run_steps(self, steps: int) -> None:
        world = self.world
        turn_recorder = self.world.turn_recorder
        if turn_recorder is None:
            world.run(steps)
            return
        for _ in range(steps):
            at_us, number, _, _ = world.heap[0]
            turn_recorder.begin_step(world.steps + 1, number, at_us)
            world.run(1)

    def _play_phases(self) -> Iterator[int]:
        """Law 1. So many steps may happen before it goes on. Raises `Violated`."""
        world = self.world
        world.begin()
        yield world.setup.steps
        while world.drill is not None and not world.drill.over:
            yield _STEPS_BETWEEN
        if world.turn_recorder is not None:
            world.turn_recorder.begin_step(world.steps + 1, 0, world.now)
        auditor = _make_peace(world)
        for _ in range(PEACE_STEPS_MAX // _STEPS_BETWEEN):
            if auditor.finished:
                break
            yield _STEPS_BETWEEN
        if not auditor.finished:
            evidence = f"{PEACE_STEPS_MAX} steps after all faults were healed, {auditor.waits_for}"
            raise Violated(Violation("a healed cluster serves", world.now, evidence))
        world.judge.finish()


def _make_peace(world: World) -> Auditor:
    for client in (*world.clients, world.housekeeper):
        client.stopped = True
    world.heal()
    auditor = Auditor(world)
    auditor.begin()
    return auditor
