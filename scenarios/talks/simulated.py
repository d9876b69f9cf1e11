"""`SimulatedPerformance`: runs a talk's steps in the simulator.

Each step runs on a fork of the previous step's run. A scene's trace therefore ends at its stop, and its frames do not
depend on the steps that have run since.
"""

import asyncio
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import Final

from cluster.commands import model
from cluster.commands.dialect import zoned_dialect
from cluster.core.errors import UsageError
from cluster.core.types import SECOND, Micros
from cluster.debugger.debug_commands import DelayMessage, Drop, LabCommand
from cluster.debugger.picture.clip import Footage
from cluster.debugger.search.patterns import matches_message
from cluster.lab.supervisor.profiles import voters_of
from cluster.scripts.expectation import ExpectationCheck
from cluster.sim.branches.branch import RECORDED_STEPS_MAX
from cluster.sim.branches.staged_run import StagedRun, StepListener, start_staged_run
from cluster.telemetry.queries.roster import build_roster
from scenarios.talks.conditions import Condition
from scenarios.talks.directions import MessageRule, parse_direction
from scenarios.talks.scenes import (
    STEP_TIMEOUT_S,
    Scene,
    check_rejection,
    collect_values,
    compose_scene,
    describe_instead,
)
from scenarios.talks.talk import Step, Talk
from scenarios.talks.values import Lookup, fill

_SETTLING_US: Final[Micros] = SECOND  # for the first election, and for every node to hear from every other


class SimulatedPerformance:
    """Calls of `perform` must not overlap, but can be cancelled. `progress` describes the running one."""

    def __init__(self, talk: Talk) -> None:
        self.progress = ""
        self._talk = talk
        self._sequence: CommandSequence | None = None  # of the running step
        self._scenes_by_part: dict[int, list[Scene]] = {}

    async def perform(self, index: int) -> Sequence[Scene]:
        """Return the scenes of a step's part, up to that step. Raise `UsageError` if one goes wrong."""
        start = self._talk.start_of_part(index)
        scenes = self._scenes_by_part.setdefault(start, [])
        for step in self._talk.steps[start + len(scenes) : index + 1]:
            scenes.append(await self.simulate(partial(self._run_step, step, start, tuple(scenes))))
        return scenes[: index - start + 1]

    async def simulate(self, work: Callable[[StepListener], Scene]) -> Scene:
        """Run `work` in a thread, which ends at its next step if this call is cancelled."""

        def on_step(run: StagedRun) -> None:
            if not is_awaited:
                raise asyncio.CancelledError
            if (sequence := self._sequence) is not None and sequence.awaited:
                activity = f"waiting up to {STEP_TIMEOUT_S} s for {sequence.awaited}"
            else:
                activity = f"event {run.steps_available:,} of at most {RECORDED_STEPS_MAX:,}"
            self.progress = f"at {run.now_us / SECOND:.1f} s, {activity}"

        is_awaited = True
        try:
            return await asyncio.to_thread(work, on_step)
        finally:
            is_awaited = False
            self.progress = ""

    def _run_step(self, step: Step, part_start: int, earlier: Sequence[Scene], on_step: StepListener) -> Scene:
        if earlier:
            run = fork_scene(earlier[-1], earlier[-1].footage.last_step, on_step)
        else:
            run = self._start_cluster(part_start, on_step)
        values = collect_values(earlier)
        peer = fill(step.peer, values).lower()
        self._sequence = sequence = CommandSequence(run, values, peer, step.view)
        sequence.play(step.prepare)
        first_step = run.steps_available
        self._sequence = sequence = CommandSequence(run, values, peer, step.view)
        sequence.follow(step.accepted_commands)
        rejection = check_rejection(step, values, sequence.try_command(step.do[-1], on_step) if step.rejection else "")
        sequence.play((), step.until)
        run.check_states()
        scene = compose_scene(step, values, run, cut_footage(run, first_step), run.read_view())
        return scene._replace(drops=run.list_drops(), rejection=rejection)

    def _start_cluster(self, part_start: int, on_step: StepListener) -> StagedRun:
        talk = self._talk
        voters = voters_of(talk.build_lab_spec())
        zones = talk.build_zones()
        run = start_staged_run(talk.seed, talk.nodes, len(voters), talk.build_policy(part_start), zones, on_step)
        run.act(LabCommand(model.Timeout(voters[:1])))
        for _ in run.run_for(_SETTLING_US + zones.request_allowance_us):
            pass
        return run


def fork_scene(scene: Scene, step: int, on_step: StepListener | None = None) -> StagedRun:
    assert isinstance(scene.run, StagedRun), "the scene is simulated"
    return scene.run.fork(step, on_step)


def cut_footage(run: StagedRun, first_step: int) -> Footage:
    return Footage(run.trace, run.nodes, run.at_us, first_step, run.steps_available)


class CommandSequence:
    """Plays one list of commands. Its `drop` and `delay` rules last until its end."""

    def __init__(self, run: StagedRun, values: Mapping[str, Lookup], peer: str, view: str = "raft") -> None:
        self.awaited = ""  # the condition that the run is waiting for
        self._run = run
        self._values = values
        self._peer = peer
        self._view = view
        self._first_step = run.steps_available
        self._resumed_step = run.steps_available  # where the last `to` stopped
        self._matched: dict[MessageRule, set[int]] = {}  # the ids of the messages that each rule has affected

    def follow(self, lines: Sequence[str]) -> None:
        for line in lines:
            try:
                self._follow(line)
            except UsageError as error:
                raise UsageError(f"{line}: {error}") from None

    def try_command(self, line: str, on_step: StepListener) -> str:
        """Return why the cluster would reject a command now, or "". The run does not change."""
        trial = CommandSequence(self._run.fork(self._run.steps_available, on_step), self._values, self._peer)
        try:
            trial._follow(line)
        except UsageError as error:
            return str(error)
        return ""

    def play(self, lines: Sequence[str], until: str = "") -> None:
        """Follow the last lines of the list, and run to its stop."""
        self.follow(lines)
        try:
            if until:
                self._run_to(Condition(until, self._values))
        except UsageError as error:
            raise UsageError(f"until: {error}") from None
        for rule, numbers in self._matched.items():
            if not numbers:
                raise UsageError(
                    f"no message matched '{rule.pattern.text}', either in flight or sent later in the step"
                )

    def _follow(self, line: str) -> None:
        direction = parse_direction(line, self._values, zoned_dialect(self._run.setup.zones))
        if isinstance(direction, Condition):
            self._run_to(direction)
        elif isinstance(direction, MessageRule):
            self._matched.setdefault(direction, set())
        elif isinstance(direction, LabCommand) and isinstance(direction.command, model.Expect):
            self._await_expectation(direction.command)
        else:
            self._run.act(direction)
        self._apply_rules()

    def _run_to(self, condition: Condition) -> None:
        run = self._run
        if condition.duration_us is not None:
            for _ in self._run_for(condition.duration_us):
                pass
        elif not condition.holds(cut_footage(run, self._resumed_step), self._peer):
            self._await_condition(condition)
        self._resumed_step = run.steps_available

    def _await_condition(self, condition: Condition) -> None:
        run = self._run
        self.awaited = condition.text
        try:
            for _ in self._run_for(STEP_TIMEOUT_S * SECOND):
                if condition.is_reached(cut_footage(run, self._resumed_step), self._peer):
                    return
            when = "before a node failed" if run.has_failed else f"after {STEP_TIMEOUT_S} s"
        except UsageError as error:  # a large cluster reaches the limit of events first
            when = f"yet, and {error}"
        finally:
            self.awaited = ""
        miss = condition.describe_miss(cut_footage(run, self._resumed_step), self._peer)
        instead = describe_instead(condition, cut_footage(run, self._first_step), self._peer, self._view)
        raise UsageError(f"{miss} {when}. {instead}")

    def _await_expectation(self, expect: model.Expect) -> None:
        run = self._run
        run.check_states()
        check = ExpectationCheck(expect, build_roster(run.read_view()), run.now_us)
        results = (check.evaluate(run.read_view(), run.now_us) for _ in self._run_for(expect.window_us))
        result = next(filter(None, results), None) or check.conclude(run.read_view())
        if not result.outcome.succeeded:
            raise UsageError(result.detail)
        self._resumed_step = run.steps_available

    def _run_for(self, duration_us: Micros) -> Iterator[int]:
        for step in self._run.run_for(duration_us):
            self._apply_rules()
            yield step

    def _apply_rules(self) -> None:
        run = self._run
        for rule, numbers in self._matched.items():
            for sent in run.list_in_flight():
                if sent.number not in numbers and matches_message(run.trace, sent, rule.pattern) and not run.has_failed:
                    numbers.add(sent.number)
                    run.act(DelayMessage(sent.number, rule.delay_us) if rule.delay_us else Drop(sent.number))
