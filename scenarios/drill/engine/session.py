"""Runs an on-call drill from start to end. User interfaces observe and control the drill through `DrillSession`.

While the batches run, the session accepts the trainee's actions, such as `mitigate fencing on`, from a user interface
or a script. A `Driver` runs the service, a `Console` performs the actions, and a `Journal` records what happens. The
result is a `DrillLog`, a snapshot of the journal that is scored and saved.

The score needs one batch that shows the incident without any mitigation. If the trainee acts too early for that, the
session runs an extra batch at the end, the *unmitigated rerun*.

If the host is overloaded, `overload` slows the drill down. If it cannot, and the load keeps the trainee from resolving
the incident, the drill ends without a score.
"""

import asyncio
import time
from collections.abc import Callable, Mapping, Sequence

from msgspec import UNSET
from msgspec.structs import replace

from scenarios.drill.engine import host_access
from scenarios.drill.engine.console import RERUN_NOTICE, Console
from scenarios.drill.engine.driver import Driver, ResultCallback
from scenarios.drill.engine.host_load import LoadProbes
from scenarios.drill.engine.journal import Journal
from scenarios.drill.engine.member_limits import enforce_member_limits
from scenarios.drill.engine.overload import OverloadWatch
from scenarios.drill.engine.script_player import ScriptPlayer
from scenarios.drill.engine.state import DrillState
from scenarios.drill.model.action_records import last_action
from scenarios.drill.model.actions import DrillAction, Verb
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.log import DrillLog, Rubric
from scenarios.drill.model.plan import LEVELS, Batch, Plan
from scenarios.drill.model.questions import QUESTION_LEVEL_MIN, next_question
from scenarios.drill.model.recovery import is_recovery_hidden
from scenarios.drill.model.team import Member, Team
from scenarios.drill.saved.resumable import ClaimedCheckpoint, ResumeState
from scenarios.drill.scoring.scorer import CURRENT_RULES_VERSION

WAIT_POLL_INTERVAL_S = 0.5
SAVED_TIME_MIN_S = 0.5  # less is the jitter of the timers


class DrillSession(DrillState):
    """Runs the batches and the scripted actions until the incident is resolved or no batch is left.

    Create a session with `scenarios.drill.launch.factory.create_session`.

    Args:
        plan: The batches to run, and the root causes from which the trainee chooses.
        rubric: The incident's target times and known fixes, for the score.

    Attributes:
        interactive: Whether a trainee is present. If not, the drill does not wait for a `resolve` command: it ends
            once the service has recovered and the script has finished.
        are_settings_a_fix: Returns whether the given settings are known to fix the incident. If a batch fails despite
            such settings, the session checks whether the host was short of CPU time.
        was_ended_early: Whether `end_early` cut the drill short.
        instructors: The `Instructor` objects that control the drill at present. They add and remove themselves.
    """

    def __init__(
        self,
        plan: Plan,
        script: tuple[DrillAction, ...],
        scale: float,
        journal: Journal,
        driver: Driver,
        console: Console,
        rubric: Rubric,
    ) -> None:
        super().__init__(plan, scale, journal, driver, console, rubric)
        self._player = ScriptPlayer(script, journal, console)
        self._overload_watch = OverloadWatch(self, plan.slug, journal, driver)
        self.interactive = False
        self.load_probes = LoadProbes()
        self.are_settings_a_fix: Callable[[Mapping[str, str]], bool] = lambda settings: False
        self.instructors: set[object] = set()
        self._end_requested = asyncio.Event()
        self.was_ended_early = False

    # ---- running the drill

    async def run(self) -> DrillLog:
        """Run the drill to its end, or until `end_early` is called, and return its log."""
        self._journal.host_actor = host_access.OPERATOR if self.has_operator else ""
        async with self._driver.start():
            async with asyncio.TaskGroup() as tasks:
                script_task = tasks.create_task(self._player.perform_timed(lambda: self.scale))
                batches_task = tasks.create_task(self._run_batches(script_task))
                end_task = tasks.create_task(self._end_requested.wait())
                endings = [batches_task, end_task]
                if self.pace.is_responsive:
                    endings.append(tasks.create_task(self._announce_waits_until_resolved()))
                try:
                    ended, _ = await asyncio.wait(endings, return_when=asyncio.FIRST_COMPLETED)
                    self.was_ended_early = ended == {end_task}
                finally:
                    self._has_ended = True
                    for task in (script_task, *endings):
                        task.cancel()
            self._journal.is_batch_running = False
            self._driver.finish()
            if self.servers is not None:
                await self.servers.conclude(inspects=not self.was_ended_early)
            if self.was_ended_early:
                return self.log()
            if self._driver.needs_unmitigated_rerun:
                self.is_rerunning_unmitigated = True
                self._journal.announce(f"drill finished; {RERUN_NOTICE}")
            return self.log(await self._driver.measure_unmitigated_violations())

    def end_early(self) -> None:
        """Make `run` return now, without the running batch and without the unmitigated rerun."""
        self._end_requested.set()

    def restore(self, checkpoint: ClaimedCheckpoint) -> None:
        """Continue an interrupted drill under the current rules. The batch that was interrupted will run again."""
        observations = [self._driver.load_observation(batch) for batch in checkpoint.log.batches]
        self._journal.restore(checkpoint.log, self._plan, observations)
        self.pace.is_responsive = checkpoint.resume_state.is_responsive
        if checkpoint.log.members:
            self.team = Team(checkpoint.log.members)
        self._console.restore_from_journal()
        self._driver.restore(checkpoint)

    def build_resume_state(self) -> ResumeState | None:
        """Return the state, besides the log, that is needed to resume the drill; None if it cannot be resumed."""
        state = self._driver.build_resume_state() if self.interactive else None
        return None if state is None else replace(state, is_responsive=self.pace.is_responsive)

    def log(self, unmitigated_violations: int | None = None) -> DrillLog:
        """Build the `DrillLog` so far. `unmitigated_violations` defaults to the violation count of the worst batch."""
        journal = self._journal
        if unmitigated_violations is None:
            unmitigated_violations = max((batch.violations for batch in journal.valid_affected_batches), default=0)
        scale = max([self.scale, *(run.scale for run in journal.batches)])
        return DrillLog(
            plan=self._plan,
            batches=tuple(journal.batches),
            actions=tuple(journal.actions),
            alerts=tuple(journal.alerts),
            unmitigated_violations=unmitigated_violations,
            target_multiplier=LEVELS[self._plan.level].target_multiplier * scale,
            remarks=tuple(journal.remarks),
            rules_version=CURRENT_RULES_VERSION,
            rubric=self._rubric,
            pauses=journal.pauses,
            team=self.team.members or UNSET,
            skipped_script_lines=self._player.list_skipped_lines(),
            questions=tuple(journal.questions),
            servers=self.servers.outcome if self.servers is not None else None,
        )

    async def _run_batches(self, script_task: asyncio.Task[None]) -> None:
        completed = self.batches[-1].number if self.batches else 0
        while completed < len(self._plan.batches):
            batch = self._plan.batches[completed]
            completed += 1
            began_s = time.monotonic()
            self._player.perform_before(batch)
            await self._may_start_batch.wait()
            if self._is_finished(script_task):
                return
            await self._run_batch(batch)
            if self._is_finished(script_task):
                return
            due_s = began_s + self.batch_interval_s
            if completed == len(self._plan.batches) and not self.pace.skips_gap():
                return
            self._ask_question()
            if not self.pace.skips_gap():
                await self._wait_for_next_batch(due_s)
            if batch.affected and self.pace.is_responsive:
                self._keep_time_limit(due_s - time.monotonic())

    def _keep_time_limit(self, saved_s: float) -> None:
        """Add a batch if needed, so that starting the next one `saved_s` early does not shorten the drill."""
        self._saved_s += max(0.0, saved_s)
        if self._saved_s > SAVED_TIME_MIN_S:
            self._saved_s -= self.batch_interval_s
            self._plan = self._plan.add_batch()

    async def _announce_waits_until_resolved(self) -> None:
        """Announce the start of each wait, for the text prompt and the shell."""
        announced = None
        while not await _wait_for_any([self._console.resolved_event], WAIT_POLL_INTERVAL_S):
            wait = self.wait
            if wait is not None and wait.awaited != announced:
                self._journal.announce(wait.describe())
            announced = None if wait is None else wait.awaited

    def _ask_question(self) -> None:
        """Let the stakeholder ask a question, if the batch that has just ended prompts one."""
        journal = self._journal
        if self._plan.level < QUESTION_LEVEL_MIN:
            return
        if journal.alerts and not journal.batches[-1].invalid:
            batches = [batch for batch in journal.valid_affected_batches if batch.ended_s >= journal.alerts[0].at_s]
            if question := next_question(journal.questions, batches, self._rubric.impact_unit, self._plan.seed):
                journal.add_question(question)

    def _is_finished(self, script_task: asyncio.Task[None]) -> bool:
        if self._console.resolved or self._is_resolve_blocked_by_host():
            return True
        return self._journal.recovered and script_task.done() and not self.interactive

    def _is_resolve_blocked_by_host(self) -> bool:
        """Return whether only overloaded batches stand against the trainee's `resolve`, and slowing down has failed."""
        request = last_action(self.actions, Verb.RESOLVE)
        if request is None or not is_recovery_hidden(self.batches) or self.scale > self.batches[-1].scale:
            return False
        return all(batch.clean or batch.ended_s <= request.at_s for batch in self._journal.valid_affected_batches)

    async def _wait_for_next_batch(self, until_s: float) -> None:
        """Sleep until the next batch is due, the trainee resolves the incident, or a change ends the gap."""
        events = [self._console.resolved_event]
        if self.pace.is_responsive:
            self._console.change_event.clear()
            events.append(self._console.change_event)
        await _wait_for_any(events, max(0.0, until_s - time.monotonic()))

    async def _run_batch(self, batch: Batch) -> None:
        """Run a batch, and retry it once if it has no valid result and the incident is still open."""
        self._journal.current_batch = batch
        for _ in range(2):
            self._journal.is_batch_running = True
            result = await self._run_batch_and_sample_load(batch)
            self._journal.add_batch(result, self._driver.observe())
            self._overload_watch.adapt_scale(result)
            if not result.invalid or self._console.resolved:
                return

    async def _run_batch_and_sample_load(self, batch: Batch) -> BatchResult:
        return await self._overload_watch.run_batch(batch, self.load_probes, self.are_settings_a_fix)

    # ---- commands of the trainee and the instructor

    def perform(self, action: DrillAction) -> str:
        """Perform an action and return its result, if it has one. Raise `UsageError` if it is not possible now."""
        return self._console.perform(action, self._journal.host_actor)

    def authorize(self, member: Member, verb: str) -> None:
        """Raise `NotPermitted` unless `member` may perform the action `verb` in this drill."""
        if self.servers is not None:
            host_access.authorize_action(verb)
        self.team.authorize(member, verb)

    def perform_as(self, member: Member, action: DrillAction) -> str:
        """Perform an action of a team member, like `perform`. Raise `NotPermitted` if the member's role forbids it."""
        self.authorize(member, action.verb)
        if action.verb != Verb.STATUS:
            enforce_member_limits(member, action, self._journal, self._console, has_ended=self._has_ended)
        return self._console.perform(action, member.name)

    def add_remark(self, kind: str, text: str, actor: str = "") -> None:
        """Record an instructor's remark. The trainee sees a hint at once, and a note only in the debrief."""
        self._journal.add_remark(kind, text, actor)

    def inject(self, line: str, on_result: ResultCallback, actor: str = "") -> str:
        """Inject an instructor's fault command and describe when it will run. The result goes to `on_result`."""
        if actor and self.servers is not None:  # only an instructor in a browser has a name
            host_access.authorize_fault(line)
        return self._driver.inject(line, on_result, actor)

    def set_paused(self, paused: bool, actor: str = "") -> None:
        """Pause (True) or resume (False) the drill on behalf of the instructor `actor`.

        No batch starts during a pause, and the pause does not count towards the trainee's response times.
        """
        self._journal.set_paused(paused, actor)
        if paused:
            self._may_start_batch.clear()
        else:
            self._may_start_batch.set()


async def _wait_for_any(events: Sequence[asyncio.Event], timeout_s: float) -> bool:
    """Return whether one of the events is set within the timeout."""
    async with asyncio.TaskGroup() as tasks:
        waiters = [tasks.create_task(event.wait()) for event in events]
        done, pending = await asyncio.wait(waiters, timeout=timeout_s, return_when=asyncio.FIRST_COMPLETED)
        for waiter in pending:
            waiter.cancel()
    return bool(done)
