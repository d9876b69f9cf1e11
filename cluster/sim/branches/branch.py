"""One branch of a simulated run in the debugger, simulated lazily and traced as it advances.

The trace is kept for all simulated steps, so moving back costs nothing. `RECORDED_STEPS_MAX` bounds the memory.
"""

from bisect import bisect_right
from collections.abc import Iterator
from typing import Final

from cluster.check.violation import Violation
from cluster.commands import display_command
from cluster.core.errors import UsageError
from cluster.core.policy import Policy
from cluster.core.types import Micros, NodeId
from cluster.debugger.built_in.protocols import find_protocols
from cluster.debugger.built_in.step_views import StepViews
from cluster.debugger.debug_commands import ALIASES
from cluster.debugger.search.patterns import Match, Pattern, find_matches
from cluster.debugger.traces.trace import RunTrace, TracedMessage
from cluster.reports.skips import Skips
from cluster.sim.branches.lab_reporter import LabReporter
from cluster.sim.checking.run_checker import RunListener
from cluster.sim.run import Outcome, build_outcome
from cluster.sim.scripting.no_effect import NoEffect
from cluster.sim.setup import Setup
from cluster.sim.stepped_run import SteppedRun
from cluster.sim.turn_recorder import TurnRecorder
from cluster.sim.world import World
from cluster.telemetry.events import Event

RECORDED_STEPS_MAX: Final = 200_000  # about 120 MB
_STEPS_PER_SEARCH_CHECK = 1_000  # steps to simulate at a time while searching, for example for a message


class Branch:
    """A simulated run that implements the `DebuggableRun` protocol.

    Attributes:
        name: "a" for the original run, and "b", "c" and so on for its variants.
        parent: The name of the branch that this one forked from, or "".
        fork_step: The step of the parent at which this branch forked.
        asked_at_us: For the branch of a question, when the fault that it is about begins. It forks a little earlier.
        trace: The trace of the steps simulated so far.
        step_views: The dashboard's view at each of those steps.
        client_log: The clients' operations in those steps.
    """

    def __init__(
        self, name: str, setup: Setup, parent: str = "", fork_step: int = 0, run_listener: RunListener | None = None
    ) -> None:
        if setup.steps > RECORDED_STEPS_MAX:
            raise UsageError(
                f"a run of {setup.steps:,} steps is too long to debug: the limit is {RECORDED_STEPS_MAX:,} steps"
            )
        self.name = name
        self.setup = setup
        self.parent = parent
        self.fork_step = fork_step
        self.asked_at_us: Micros = 0
        self.trace = RunTrace(find_protocols(setup.zones))
        self._turn_recorder = TurnRecorder(self.trace.add, LabReporter(self._add_event))
        self.step_views = StepViews(self.trace, self._turn_recorder.step_times_us)
        self._stepped_run = SteppedRun(setup, run_listener, self._turn_recorder)
        self.trace.start_policy = self._stepped_run.world.policy
        self.client_log = self._turn_recorder.client_log

    def _add_event(self, event: Event) -> None:
        self.step_views.add(self._turn_recorder.step, event)

    @property
    def nodes(self) -> tuple[NodeId, ...]:
        return self.setup.members

    @property
    def injected_bugs(self) -> tuple[str, ...]:
        return self.setup.injected_bugs

    @property
    def steps_available(self) -> int:
        """The number of steps simulated so far."""
        return len(self._turn_recorder.step_times_us) - 1

    @property
    def over(self) -> bool:
        return self._stepped_run.is_finished

    @property
    def end_us(self) -> Micros | None:
        """When the run stopped or began its final checks, or None if the steps simulated so far do not get there."""
        if self._stepped_run.recovery_began_us is None and self.over:
            return self.at_us(self.steps_available)
        return self._stepped_run.recovery_began_us

    @property
    def violation(self) -> Violation | None:
        """The first violation, or None if none has been found yet. It ends the run, unless `Setup.keep_going`."""
        return self._stepped_run.violation

    @property
    def violation_step(self) -> int:
        violations = self._stepped_run.violations
        return violations[0][0] if violations and self.setup.keep_going else self.steps_available

    @property
    def skips(self) -> Skips:
        """The skips in the steps simulated so far."""
        return self._stepped_run.world.checker.skips

    @property
    def branch_command(self) -> str:
        """The command that created this branch, as it is displayed, or "" for the original run."""
        if not self.parent:
            return ""
        _, _, command = self.setup.overrides[-1].split(" ", 2)
        verb, space, arguments = command.partition(" ")
        return display_command(f"{ALIASES.get(verb, verb)}{space}{arguments}")

    @property
    def no_effect(self) -> NoEffect | None:
        """Why the last override in the steps simulated so far had no effect, or None."""
        return self._stepped_run.no_effect

    def at_us(self, step: int) -> Micros:
        """Return the time of a step that has been simulated."""
        return self._turn_recorder.step_times_us[step]

    def step_at(self, at_us: Micros) -> int | None:
        """Return the last step at or before a time, or None if the run ends earlier."""
        while not self.over and self._turn_recorder.step_times_us[-1] <= at_us:
            self._stepped_run.advance(_STEPS_PER_SEARCH_CHECK)
        return (
            None
            if self._turn_recorder.step_times_us[-1] < at_us
            else bisect_right(self._turn_recorder.step_times_us, at_us, lo=1) - 1
        )

    def advance_to(self, step: int) -> bool:
        """Simulate up to `step`. Return False if the run ends earlier."""
        if step > self.steps_available and not self.over:
            self._stepped_run.advance(step - self.steps_available)
        return step <= self.steps_available

    def world_at(self, step: int) -> World:
        """Replay the run up to `step`, and return the simulated cluster. It is a separate copy that the caller owns."""
        simulation = SteppedRun(self.setup)
        simulation.advance(step)
        return simulation.world

    def policy_at(self, step: int) -> Policy:
        """Return the settings that were in force at a step that has been simulated."""
        return self._stepped_run.world.tuner.policy_at(self.at_us(step))

    def finish(self) -> None:
        """Simulate to the end of the run."""
        while not self.over:
            self._stepped_run.advance(RECORDED_STEPS_MAX)

    def outcome(self) -> Outcome:
        """Finish the run and return its outcome."""
        self.finish()
        return build_outcome(self._stepped_run)

    def find_answer(self) -> str:
        """Simulate until the `get` that created this branch has a result, and return it in words."""
        answers = self.client_log.answers
        position = len(answers) - 1
        while not self.over and not answers[position]:
            self._stepped_run.advance(_STEPS_PER_SEARCH_CHECK)
        return answers[position] or "the run ends before the response arrives"

    def find_message(self, message_id: int) -> TracedMessage | None:
        """Simulate until a message is received or lost, and return it. Return None if no message has this id."""
        while not self.over and not self._is_received_or_lost(message_id):
            self._stepped_run.advance(_STEPS_PER_SEARCH_CHECK)
        return self.trace.find_message(message_id)

    def _is_received_or_lost(self, number: int) -> bool:
        message = self.trace.find_message(number)
        return (
            self._stepped_run.world.last_callback_id >= number
            if message is None
            else bool(message.received or message.lost)
        )

    def find_matches(self, pattern: Pattern, after: int) -> Iterator[Match]:
        """Yield each occurrence of `pattern` after step `after`, simulating further steps on demand."""
        while True:
            known = self.steps_available
            yield from find_matches(self.trace, pattern, after)
            if self.over:
                return
            after = max(after, known)
            self._stepped_run.advance(_STEPS_PER_SEARCH_CHECK)
