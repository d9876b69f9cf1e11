"""A simulation that the caller advances by any number of steps at a time.

A run has three phases. It first runs `Setup.steps` steps with random faults. It then continues until the user's script
of commands has finished, if there is one. The last phase is *recovery*: all faults are healed, and the cluster must
elect a leader and respond to the final reads, which must find every acknowledged write. In a run with gossip checks,
the gossip state must then converge.

Invariants:
- The sizes of the `advance` calls do not affect the run or the step at which it ends.
- An override is applied just before its step, even if that is the first step of recovery.
"""

import gc
from collections import deque
from collections.abc import Iterable, Iterator

from cluster.check.violation import Violation
from cluster.core.errors import UsageError
from cluster.core.types import Micros
from cluster.sim.auditor import Auditor
from cluster.sim.checking.run_checker import RunListener, ViolationFound
from cluster.sim.run_policy import uses_live_gossip_rate
from cluster.sim.scripting.no_effect import NoEffect
from cluster.sim.scripting.overrides import Override, Reseed, apply_step_action, format_override, parse_override
from cluster.sim.setup import STEPS_MAX, Setup, runs_gossip_checks
from cluster.sim.turn_recorder import TurnRecorder
from cluster.sim.world import World
from cluster.telemetry.events import CheckStatusChanged, LabClosed

# A healed cluster must serve requests within this many steps, which is about half a minute of simulated time.
RECOVERY_STEPS_MAX = 200_000
# The gc threshold during a run. A run allocates almost no reference cycles, so rare collections make it faster.
_GC_THRESHOLD = 50_000
_STEPS_BETWEEN_CHECKS = 20  # how often to check whether the script or the recovery has finished


class SteppedRun:
    """A run that starts at step 0. Call `advance` until it is `is_finished`, then read `violation`.

    `run_listener` receives the events that a live lab would emit. `turn_recorder` traces every node input.

    Attributes:
        violations: The first violation of each check, with its step. Only `Setup.keep_going` allows more than one.
        no_effect: Why the override that was applied last had no effect, or None.
    """

    def __init__(
        self, setup: Setup, run_listener: RunListener | None = None, turn_recorder: TurnRecorder | None = None
    ) -> None:
        self.world = World(setup, run_listener, turn_recorder)
        self.violations: list[tuple[int, Violation]] = []
        self.is_finished = False
        self._phases = self._run_phases()
        self._steps_to_next_phase = 0  # steps before the next decision
        self.recovery_began_us: Micros | None = None
        self.no_effect: NoEffect | None = None
        self._overrides = deque[Override]()
        self.add_overrides(setup.overrides)
        self._advance(0)

    def add_overrides(self, lines: Iterable[str]) -> None:
        """Continue as if `Setup.overrides` ended with these lines, whose steps must not have run yet."""
        overrides = [*self._overrides, *map(parse_override, lines)]
        self._overrides = deque(sorted(overrides, key=lambda override: override.before))

    @property
    def is_recovering(self) -> bool:
        return self.recovery_began_us is not None

    @property
    def violation(self) -> Violation | None:
        """The first violation."""
        return self.violations[0][1] if self.violations else None

    def advance(self, steps: int) -> None:
        """Run `steps` steps, or fewer if the run ends first."""
        thresholds = gc.get_threshold()
        gc.set_threshold(_GC_THRESHOLD, *thresholds[1:])
        try:
            self._advance(steps)
        finally:
            gc.set_threshold(*thresholds)

    def _advance(self, steps: int) -> None:
        world = self.world
        if self.is_finished:
            return
        try:
            if not world.steps:
                # Start the first phase at once. Later phases start only when one of their steps is requested.
                self._steps_to_next_phase = self._steps_to_next_phase or next(self._phases)
            while steps:
                if not self._steps_to_next_phase:
                    self._steps_to_next_phase = next(self._phases, 0)
                    if not self._steps_to_next_phase:
                        self._end_run()
                        if self._overrides:
                            raise UsageError(
                                f"{format_override(self._overrides[0])}: the run ended at step {world.steps}"
                            )
                        return
                chunk = min(steps, self._steps_to_next_phase, self._apply_overrides())
                steps_before = world.steps
                try:
                    self._run_steps(chunk)
                except ViolationFound as found:
                    if not (found.can_continue and world.setup.keep_going):
                        raise
                    self._record_violation(found.violation)
                    chunk = world.steps - steps_before
                self._steps_to_next_phase -= chunk
                steps -= chunk
        except ViolationFound as found:
            self._record_violation(found.violation)
            if world.turn_recorder is not None:
                world.turn_recorder.end_run()
            self._end_run()
        finally:
            if world.turn_recorder is not None:
                world.turn_recorder.flush()

    def record_deferred_violations(self) -> None:
        """Record the violations found so far in the current step, instead of waiting for their own steps."""
        for violation in self.world.checker.deferred_violations:
            self._record_violation(violation)

    def _record_violation(self, violation: Violation) -> None:
        world = self.world
        if any(known.check_name == violation.check_name for _, known in self.violations):
            return
        self.violations.append((world.steps, violation))
        event = CheckStatusChanged(world.now, violation.check_name, "violated", violation.evidence, 1, violation.detail)
        world.checker.notify_listener(event)
        if world.turn_recorder is not None:
            world.turn_recorder.record_external_event(event)

    def _apply_overrides(self) -> int:
        """Apply the debugger overrides that are due, and return the number of steps until the next.

        Raise `UsageError` if an override does not apply.
        """
        world = self.world
        overrides = self._overrides
        while overrides and overrides[0].before == world.steps + 1:
            if world.turn_recorder is not None:
                world.turn_recorder.begin_actions_before_step(world.steps + 1, world.now)
            action = overrides.popleft().action
            if not isinstance(action, Reseed):  # it ends the steering itself
                world.end_steering()
            self.no_effect = apply_step_action(world, action)
        return overrides[0].before - world.steps - 1 if overrides else STEPS_MAX

    def _end_run(self) -> None:
        self.is_finished = True
        self.world.checker.notify_listener(LabClosed(self.world.now, True, "the run finished"))

    def _run_steps(self, steps: int) -> None:
        world = self.world
        turn_recorder = self.world.turn_recorder
        if turn_recorder is None:
            world.run(steps)
            return
        for _ in range(steps):
            at_us, callback_id, _, _ = world.callback_queue[0]
            turn_recorder.begin_step(world.steps + 1, callback_id, at_us)
            world.run(1)

    def _run_phases(self) -> Iterator[int]:
        """Drive the phases, yielding the number of steps to run before continuing.

        Raise `ViolationFound` if a check fails.
        """
        world = self.world
        world.begin()
        yield world.setup.steps
        while world.script_run is not None and not world.script_run.is_finished:
            yield _STEPS_BETWEEN_CHECKS
        while world.now < world.earliest_recovery_us:
            yield _STEPS_BETWEEN_CHECKS
        self.recovery_began_us = world.now
        if world.turn_recorder is not None:
            world.turn_recorder.begin_actions_before_step(world.steps + 1, world.now)
        auditor = _start_recovery(world)
        # Gossip at the live rate does not count against the limit: tuned up, it alone could exhaust it.
        is_gossip_exempt = world.setup.gossip_revision > 1 and uses_live_gossip_rate(world.setup)
        steps_left = RECOVERY_STEPS_MAX
        while not auditor.finished and steps_left > 0:
            gossip_before = world.gossip_count
            yield _STEPS_BETWEEN_CHECKS
            steps_left -= _STEPS_BETWEEN_CHECKS - (world.gossip_count - gossip_before if is_gossip_exempt else 0)
        if not auditor.finished:
            evidence = f"{RECOVERY_STEPS_MAX} steps after all faults were healed, {auditor.pending_description}"
            raise ViolationFound(Violation("a healed cluster serves", world.now, evidence))
        # The checker reports a violation if a node stops making progress. After any violation, it may never converge.
        while not (world.gossip_checker.is_converged or self.violations):
            yield _STEPS_BETWEEN_CHECKS
        world.checker.finish()
        # Raised last, so that a run that also fails another check keeps the violation that its repro names.
        if auditor.violation is not None:
            raise ViolationFound(auditor.violation)


def _start_recovery(world: World) -> Auditor:
    """Stop the clients, heal all faults, and start the auditor, which is the client that sends the final reads."""
    for client in (*world.clients, world.housekeeper):
        client.stopped = True
    world.stop_fault_injection()
    if runs_gossip_checks(world.setup):
        world.tuner.stop_key_workload()
        world.gossip_checker.begin_convergence_check()
    auditor = Auditor(world)
    auditor.start_next_operation()
    return auditor
