"""Runs an on-call drill from start to end. User interfaces observe and control the drill through `DrillSession`.

While the batches run, the session accepts the trainee's actions, such as `mitigate fencing on`, from a user interface
or a script. A `Driver` runs the service, a `Console` performs the actions, and a `Journal` records what happens. The
result is a `DrillLog`, a snapshot of the journal that is scored and saved.

The score needs one batch that shows the incident without any mitigation. If the trainee acts too early for that, the
session runs an extra batch at the end, the *unmitigated rerun*.

If the host is overloaded during a batch, the session raises the time scale, and lowers it again when the load has gone.
If it cannot, and the load keeps the trainee from resolving the incident, the drill ends without a score.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Mapping, Sequence

from msgspec import UNSET
from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.server_file.passwords import mask_credentials
from scenarios.drill.engine import host_access
from scenarios.drill.engine.action_records import ActionOutcome, ActionRecord, answers_to, current_pins, last_action
from scenarios.drill.engine.batch_result import CANNOT_SLOW_DOWN, BatchResult, describe_scale_change
from scenarios.drill.engine.driver import APPLIED_IMMEDIATELY, Driver, ResultCallback
from scenarios.drill.engine.host_load import LoadProbes, LoadSamples
from scenarios.drill.engine.journal import Journal, Listener
from scenarios.drill.engine.log import DrillLog, Remark, Rubric
from scenarios.drill.engine.plan import BASELINE_BATCHES_MAX, LEVELS, Batch, Plan
from scenarios.drill.engine.questions import QUESTION_LEVEL_MIN, Question, next_question
from scenarios.drill.engine.recovery import is_recovery_hidden
from scenarios.drill.engine.resumable import ClaimedCheckpoint, ResumeState
from scenarios.drill.engine.setting_change import setting_name
from scenarios.drill.engine.team import Member, Team
from scenarios.drill.engine.waits import estimate_batch_end_s, find_incident_wait, find_steady_wait
from scenarios.drill.lab.faults import LAB
from scenarios.drill.scoring.scorer import CURRENT_RULES_VERSION
from scenarios.drill.trainee.actions import (
    TEXT_CHARS_MAX,
    DrillAction,
    Verb,
    format_script_line,
    is_v1_script,
    is_v2_script,
    to_display_name,
)
from scenarios.drill.trainee.console import RERUN_NOTICE, Console
from scenarios.drill.trainee.countdown import Awaited, Precision, Wait
from scenarios.drill.trainee.observations import AlertState, BatchObservation, Change
from scenarios.records.outcome import AlertFired

_BATCH_STARTUP_S = 2.0  # each batch of an incident starts its processes anew
ALERT_DELAY_S = 8.0  # most alerts fire within this time after the incident begins
# The usual times until the first batch, on an idle host.
LAB_STARTUP_S = 4.0
SERVERS_STARTUP_S = 10.0
WAIT_POLL_INTERVAL_S = 0.5
SAVED_TIME_MIN_S = 0.5  # less is the jitter of the timers
MEMBER_ACTIONS_MAX = 500  # per responder in a team drill, not counting the commander's final `resolve`


class DrillSession:
    """Runs the batches and the scripted actions until the incident is resolved or no batch is left.

    Create a session with `scenarios.drill.engine.factory.create_session`.

    Args:
        plan: The batches to run, and the root causes from which the trainee chooses.
        rubric: The incident's target times and known fixes, for the score.

    Attributes:
        interactive: Whether a trainee is present. If not, the drill does not wait for a `resolve` command: it ends
            once the service has recovered and the script has finished.
        are_settings_a_fix: Returns whether the given settings are known to fix the incident. If a batch fails despite
            such settings, the session checks whether the host was short of CPU time.
        scale: The present time scale. It is never below the one that the drill started with.
        pace: Decides when the batches start and end.
        is_rerunning_unmitigated: Whether the unmitigated rerun has started.
        was_ended_early: Whether `end_early` cut the drill short.
        rules_version: The version of the scoring rules: 2 if an earlier release could have run this drill and script,
            so that the script keeps its score, and otherwise the latest. Change it only before the drill runs.
        servers: Set only in a server drill.
        team: The participants of a team drill; empty in a solo drill.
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
        self._plan = plan
        self._script = script
        self._unattempted_actions = list(script)
        self._rejected_lines: list[str] = []
        self.scale = self._initial_scale = scale
        self._journal = journal
        self._driver = driver
        self._console = console
        self.servers = console.servers
        self._rubric = rubric
        self.rules_version = 2 if is_v2_script(script) and not plan.cause else CURRENT_RULES_VERSION
        self._may_start_batch = asyncio.Event()  # cleared while the drill is paused
        self._may_start_batch.set()
        self.interactive = False
        self.pace = console.pace
        self._saved_s = 0.0  # the trainee's time that short batches have left over; negative after adding a batch
        self.load_probes = LoadProbes()
        self._load_samples = LoadSamples()  # of the latest batch
        self.are_settings_a_fix: Callable[[Mapping[str, str]], bool] = lambda settings: False
        self.is_rerunning_unmitigated = False
        self.team = Team()
        self.instructors: set[object] = set()
        self._has_ended = False
        self._end_requested = asyncio.Event()
        self.was_ended_early = False

    # ---- running the drill

    async def run(self) -> DrillLog:
        """Run the drill to its end, or until `end_early` is called, and return its log."""
        self._journal.host_actor = host_access.OPERATOR if self.has_operator else ""
        async with self._driver.start():
            async with asyncio.TaskGroup() as tasks:
                script_task = tasks.create_task(self._run_script())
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
        """Restore an interrupted drill from its saved state. The batch that was interrupted will run again."""
        observations = [self._driver.load_observation(batch) for batch in checkpoint.log.batches]
        self._journal.restore(checkpoint.log, self._plan, observations)
        self.rules_version = checkpoint.log.rules_version
        self._rubric = checkpoint.log.rubric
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
        is_earlier_script = self.rules_version == 2 and not self.interactive and is_v2_script(self._script)
        scale = max([self.scale, *(run.scale for run in journal.batches)])
        return DrillLog(
            plan=self._plan,
            batches=tuple(journal.batches),
            actions=tuple(journal.actions),
            alerts=tuple(journal.alerts),
            unmitigated_violations=unmitigated_violations,
            target_multiplier=LEVELS[self._plan.level].target_multiplier * scale,
            remarks=tuple(journal.remarks),
            rules_version=self.rules_version,
            rubric=self._rubric,
            pauses=journal.pauses,
            is_v1_script=is_earlier_script and is_v1_script(self._script),
            team=self.team.members or UNSET,
            skipped_script_lines=self._list_skipped_script_lines(),
            questions=tuple(journal.questions),
            is_v2_script=is_earlier_script,
            servers=self.servers.outcome if self.servers is not None else None,
        )

    def _list_skipped_script_lines(self) -> tuple[str, ...]:
        never_ran = (
            f"{format_script_line(action)}: "
            + ("the drill ended first" if action.batch or self._journal.paged.is_set() else "no alert fired")
            for action in self._unattempted_actions
        )
        return tuple(map(mask_credentials, (*self._rejected_lines, *never_ran)))

    def _perform_scripted(self, action: DrillAction) -> None:
        self._unattempted_actions.remove(action)
        if error := self._console.perform_scripted(action):
            self._rejected_lines.append(f"{format_script_line(action)}: {error}")

    async def _run_script(self) -> None:
        """Wait until the trainee is first paged, then perform each timed action of the script after its delay."""
        await self._journal.paged.wait()
        due_s = time.monotonic()
        previous_at_s = 0.0
        for action in self._script:
            if not action.batch:
                due_s += (action.at_s - previous_at_s) * self.scale
                previous_at_s = action.at_s
                await asyncio.sleep(max(0.0, due_s - time.monotonic()))
                self._perform_scripted(action)
                if self.servers is not None:
                    await self.servers.wait_for_commands()

    async def _run_batches(self, script_task: asyncio.Task[None]) -> None:
        completed = self.batches[-1].number if self.batches else 0
        while completed < len(self._plan.batches):
            batch = self._plan.batches[completed]
            completed += 1
            began_s = time.monotonic()
            for action in self._script:
                if action.batch == batch.number:
                    self._perform_scripted(action)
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
        if self.rules_version < 3 or self._plan.level < QUESTION_LEVEL_MIN:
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
            self._adapt_scale(result)
            if not result.invalid or self._console.resolved:
                return

    def _adapt_scale(self, result: BatchResult) -> None:
        samples = self._load_samples
        scale = self.scale
        if result.host_overloaded or samples.were_timers_delayed(scale):
            scale = samples.raise_scale(scale)
        elif not result.invalid and samples.has_room_to_halve(scale):
            scale = max(self._initial_scale, scale / 2)
        if scale != self.scale and self._driver.rescale(scale):
            notice = describe_scale_change(self.scale, scale)
            self.scale = scale
            self._journal.announce(notice)
        elif result.host_overloaded:
            self._journal.announce(CANNOT_SLOW_DOWN)

    async def _run_batch_and_sample_load(self, batch: Batch) -> BatchResult:
        """Run a batch while sampling the load on the host. Mark the result invalid if the load may have changed it."""
        if self.servers is not None:  # their timeouts are long, and the load may come from the trainee's commands
            return replace(await self._driver.run_batch(batch), scale=self.scale)
        if self.pace.short_baseline_batch_s and not batch.affected:  # one or two samples cannot show an overload
            return replace(await self._driver.run_batch(batch), scale=self.scale)
        samples = self._load_samples = LoadSamples()
        has_fix = batch.affected and self.are_settings_a_fix(self._driver.settings)
        is_repaired = any(record.outcome == ActionOutcome.REPAIRED for record in self.actions)
        expects_clean = has_fix or is_repaired or not batch.affected
        # No table says which of the lab's operations end its fault, but only an operation can.
        has_operated = self._plan.slug == LAB and any(
            record.action.verb in (Verb.RESTART, Verb.MITIGATE) for record in self.actions
        )
        interventions = self._count_interventions()
        self._journal.is_host_overloaded = lambda: samples.were_timers_delayed(self.scale)
        with_core_share = expects_clean or has_operated or self.scale > self._initial_scale
        async with asyncio.TaskGroup() as tasks:
            sampler = tasks.create_task(samples.collect(self.load_probes, with_core_share=with_core_share))
            try:
                result = await self._driver.run_batch(batch)
            finally:
                sampler.cancel()
        result = replace(result, scale=self.scale)
        if (has_fix or has_operated) and result.clean:  # an idle host would have given the same result
            return result
        # If an undisturbed batch that should be clean failed while the host was busy, the service may have lacked CPU
        # time. That counts as overload too.
        expects_clean |= has_operated and result.has_no_violations  # no alert fired, so it lacks only throughput
        failed_unexpectedly = expects_clean and not result.clean and self._count_interventions() == interventions
        was_starved = failed_unexpectedly and samples.was_cpu_busy()
        return replace(result, host_overloaded=was_starved or samples.were_timers_delayed(self.scale))

    def _count_interventions(self) -> int:
        """Count the restarts, immediate setting changes and injected faults, each of which can disturb a batch."""
        restarts = sum(record.action.verb == Verb.RESTART for record in self.actions)
        changes = sum(
            record.action.verb == Verb.MITIGATE and record.result == APPLIED_IMMEDIATELY for record in self.actions
        )
        return restarts + changes + sum(remark.kind == "inject" for remark in self.remarks)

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
            self._enforce_member_limits(member, action)
        return self._console.perform(action, member.name)

    def _enforce_member_limits(self, member: Member, action: DrillAction) -> None:
        """Raise `UsageError` if a team member's action comes too late or exceeds a resource limit."""
        command = to_display_name(action.verb)
        if self._has_ended and action.verb != Verb.NOTE:  # the summary is written during the unmitigated rerun
            raise UsageError(f"{command}: the drill has ended")
        if action.verb == Verb.NOTE and (length := len(action.argument)) > TEXT_CHARS_MAX:
            raise UsageError(f"{command}: the text has {length:,} characters; shorten it to {TEXT_CHARS_MAX}")
        if action.verb in (Verb.PIN, Verb.UNPIN) and " " in action.argument:
            # Finding a phrase can read every batch, which would stop all consoles for seconds.
            raise UsageError(f"{command}: in a team drill, search with /, then select the line and press e")
        if sum(record.actor == member.name for record in self.actions) < MEMBER_ACTIONS_MAX:
            return
        if action.verb != Verb.RESOLVE:
            raise UsageError(f"{command}: you have reached the limit of {MEMBER_ACTIONS_MAX} actions in one drill")
        # Only the commander can end the drill, so `resolve` must still work. To keep the log bounded, let through only
        # the one that will be accepted.
        if self._console.has_accepted_resolve:
            raise UsageError(f"{command}: already accepted; the drill ends once the recovery is confirmed")
        if not self._console.would_accept_resolve:
            raise UsageError(f"{command}: the service has not recovered yet; wait until it shows no impact")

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

    # ---- state for display

    @property
    def has_operator(self) -> bool:
        """Whether this is a team's server drill."""
        return self.servers is not None and bool(self.team.members)

    @property
    def listeners(self) -> list[Listener]:
        """The callbacks that receive a line of text for each event. Callers may add and remove entries."""
        return self._journal.listeners

    @property
    def batches(self) -> list[BatchResult]:
        return self._journal.batches

    @property
    def actions(self) -> list[ActionRecord]:
        return self._journal.actions

    @property
    def alerts(self) -> list[AlertFired]:
        return self._journal.alerts

    @property
    def alert_states(self) -> tuple[AlertState, ...]:
        """The present state of each alert that has fired."""
        return self._driver.alert_states

    @property
    def remarks(self) -> list[Remark]:
        return self._journal.remarks

    @property
    def now_s(self) -> float:
        """The seconds since the drill started, including pauses."""
        return self._journal.now_s()

    @property
    def pins(self) -> dict[str, str]:
        """The log lines and files that the trainee has pinned, oldest first.

        A line's id, such as `4:ledger/payd:12` (batch:file:line), maps to its text. A file's name maps to "".
        """
        return {target: record.result for target, record in current_pins(self.actions).items()}

    @property
    def severity(self) -> int | None:
        """The severity that the trainee set last."""
        record = last_action(self.actions, Verb.SEVERITY)
        return int(record.action.argument) if record is not None else None

    @property
    def status_updates(self) -> list[ActionRecord]:
        """The trainee's status updates, oldest first."""
        return [record for record in self.actions if record.action.verb == Verb.UPDATE]

    @property
    def detail_question(self) -> str:
        """The question that asks for the detail; "" if there is none."""
        return self._rubric.detail_question

    @property
    def detail_answer(self) -> str:
        """The trainee's last answer to `detail_question`, or ""."""
        record = last_action(self.actions, Verb.DETAIL)
        return record.action.argument if record is not None else ""

    @property
    def current_batch(self) -> Batch | None:
        """The batch that is running, or the last one that ran."""
        return self._journal.current_batch

    @property
    def batch_interval_s(self) -> float:
        """The time between the starts of two batches at the present time scale."""
        return LEVELS[self._plan.level].batch_interval_s * self.scale

    @property
    def page_wait_s(self) -> float:
        """Roughly the longest time until the first page; 0 if it is overdue."""
        journal = self._journal
        # Where the baseline's length varies, assume the longest: the trainee must find out when the incident began.
        is_length_known = self.pace.short_baseline_batch_s or self.servers is not None
        baseline_batches = self._plan.baseline_batches if is_length_known else BASELINE_BATCHES_MAX
        interval_s = self.pace.short_baseline_batch_s or self.batch_interval_s
        if self.pace.is_responsive and not self.pace.has_steady_traffic:
            interval_s = self._estimate_baseline_batch_s()
        wait_s = baseline_batches * interval_s + ALERT_DELAY_S * self.scale
        if self.current_batch is not None and self.batch_began_monotonic_s:
            wait_s -= (self.current_batch.number - 1) * interval_s + self.now_s - journal.batch_offset_s
        elif self.pace.has_steady_traffic:
            startup_s = LAB_STARTUP_S if self.servers is None else SERVERS_STARTUP_S
            wait_s += max(0.0, startup_s - self.now_s)
        return max(0.0, wait_s)

    def _estimate_baseline_batch_s(self) -> float:
        """Return the time that a healthy batch of an incident takes, without the gap after it."""
        if self.batches:
            return self.batches[0].ended_s - self.batches[0].began_s
        if not self.pace.typical_workload_s:
            return self.batch_interval_s
        return (self.pace.typical_workload_s + _BATCH_STARTUP_S) * self.scale

    @property
    def wait(self) -> Wait | None:
        """What the trainee is waiting for after the page; None while the next step is the trainee's."""
        journal = self._journal
        if self.is_rerunning_unmitigated:
            return Wait(Awaited.RERUN, estimate_batch_end_s(journal) - self.now_s, Precision.ESTIMATE)
        if self._has_ended or self.is_paused or not self.alerts:
            return None
        is_resolving = self.has_accepted_resolve
        if self.pace.has_steady_traffic:
            return find_steady_wait(journal, self.pace, self.batch_interval_s, is_resolving=is_resolving)
        return find_incident_wait(journal, self.next_batch_in_s, is_resolving=is_resolving)

    @property
    def next_batch_in_s(self) -> float:
        """Roughly the time until the next batch of an incident would apply a change that is made now."""
        if not self.pace.is_responsive:
            return self._interval_left_s
        if not self._journal.is_batch_running:
            return 0.0
        return max(0.0, estimate_batch_end_s(self._journal) - self.now_s)

    @property
    def time_left_s(self) -> float:
        """The time until the drill ends by itself."""
        started = self.current_batch.number if self.current_batch is not None else 0
        unstarted_s = (len(self._plan.batches) - started) * self.batch_interval_s
        return max(0.0, self._interval_left_s + unstarted_s + self._saved_s)

    @property
    def _interval_left_s(self) -> float:
        return max(0.0, self._journal.batch_offset_s + self.batch_interval_s - self.now_s)

    @property
    def batch_began_monotonic_s(self) -> float:
        """When the latest batch started."""
        return self._journal.batch_began_monotonic_s

    @property
    def observations(self) -> list[BatchObservation]:
        """What the trainee can see of each completed batch. Only the last one has its log lines."""
        return self._journal.observations

    @property
    def live_observation(self) -> BatchObservation | None:
        """The logs and metrics of the running batch so far, as the trainee sees them; None between batches."""
        if not self._journal.is_batch_running:
            return None
        return replace(self._driver.observe(is_running=True), setup_s=self._journal.batch_offset_s, scale=self.scale)

    def load_observation(self, batch: BatchResult) -> BatchObservation:
        """Return what the trainee can see of a completed batch, with all its log lines. May block on file reads."""
        return self._driver.load_observation(batch)

    def set_batch_loader(self, load_batch: Callable[[BatchResult], BatchObservation]) -> None:
        """Make the `pin` command load older batches with `load_batch`, such as a cache, instead of from their files."""
        self._console.load_batch = load_batch

    @property
    def log_files(self) -> tuple[str, ...]:
        """The service's log files, which the trainee can mark as evidence."""
        return self._console.log_files

    @property
    def progress(self) -> str:
        """A one-line summary of the last completed batch."""
        return self._journal.progress

    def summarize_batch(self, batch: BatchResult) -> str:
        """Return the period and the result of a completed batch."""
        return self._journal.summarize_batch(batch)

    @property
    def status(self) -> str:
        """The output of the `status` command."""
        return self._console.status

    @property
    def settings(self) -> dict[str, str]:
        """The service settings, including changes that apply from the next batch."""
        return self._driver.settings

    @property
    def visible_settings(self) -> dict[str, str]:
        """The settings as the trainee sees them; a hidden value is "".

        The values would identify the cause, so a drill with a cause shows only those that have been changed.
        """
        settings = self.settings
        if not self._plan.cause:
            return settings
        journal = self._journal
        changed = {name for batch in journal.batches for name in settings if batch.settings[name] != settings[name]}
        changed -= {*self._plan.unlisted_settings}
        mitigations = (record.action for record in journal.actions if record.action.verb == Verb.MITIGATE)
        changed |= {setting_name(action.argument) for action in mitigations}
        return {name: value if name in changed else "" for name, value in settings.items()}

    @property
    def changes(self) -> tuple[Change, ...]:
        """The changes to the service so far, by the trainee and by releases."""
        return self._console.changes

    @property
    def releases(self) -> dict[str, Change]:
        """The releases so far by their ids, oldest first."""
        return self._console.releases

    @property
    def open_questions(self) -> tuple[Question, ...]:
        """The stakeholder's questions that have no answer yet, oldest first."""
        return tuple(question for question in self._journal.questions if not answers_to(self.actions, question))

    @property
    def is_paused(self) -> bool:
        """Whether an instructor has paused the drill."""
        return not self._may_start_batch.is_set()

    @property
    def has_accepted_resolve(self) -> bool:
        """Whether the trainee's last `resolve` was accepted. It is accepted only after a healthy batch."""
        return self._console.has_accepted_resolve

    @property
    def needs_unmitigated_rerun(self) -> bool:
        """Whether the drill will end with the unmitigated rerun."""
        return self._driver.needs_unmitigated_rerun


async def _wait_for_any(events: Sequence[asyncio.Event], timeout_s: float) -> bool:
    """Return whether one of the events is set within the timeout."""
    async with asyncio.TaskGroup() as tasks:
        waiters = [tasks.create_task(event.wait()) for event in events]
        done, pending = await asyncio.wait(waiters, timeout=timeout_s, return_when=asyncio.FIRST_COMPLETED)
        for waiter in pending:
            waiter.cancel()
    return bool(done)
