"""Runs a server drill: one cluster for the whole drill, the application, the cause and the trainee's shells.

In the terms of the `Driver` protocol, a batch is a period of the application's traffic, and a violation is a request
that failed or was slow. If the cause pages by a probe, a batch also fails while that alert fires.

The driver starts the parts and runs the batches. `incident` injects the cause, `objective` judges a batch's requests,
and `final_checks` tests what the trainee leaves behind.
"""

import asyncio
import time
from collections.abc import AsyncIterator, Callable, Coroutine, Sequence
from contextlib import asynccontextmanager
from functools import partial
from math import inf
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from cluster.commands import parse
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.server_file.passwords import mask_credentials, mask_passwords
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.event_types.traffic import PHASE_RUNNING
from cluster.text.escaping import escape_line
from scenarios.drill.engine.driver import EffectText, ResultCallback
from scenarios.drill.engine.journal import Journal
from scenarios.drill.engine.pace import Pace
from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import LineId
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.ground_truth import GroundTruth, InjectedFault
from scenarios.drill.model.plan import Batch
from scenarios.drill.model.recovery import first_recovery_s
from scenarios.drill.model.server_outcome import AddedOutage, ServerOutcome, TrialResult
from scenarios.drill.model.setting_change import SettingChange
from scenarios.drill.saved.resumable import ClaimedCheckpoint, ResumeState
from scenarios.drill.servers.alerts import ServerAlertMonitor
from scenarios.drill.servers.command_runner import CommandRunner
from scenarios.drill.servers.comparison.recorder import list_scripts
from scenarios.drill.servers.detail_candidates import list_detail_candidates
from scenarios.drill.servers.final_checks import Control, FinalChecks
from scenarios.drill.servers.harms.recorder import HarmRecorder
from scenarios.drill.servers.incident import Incident
from scenarios.drill.servers.loading.causes_file import ServerCause
from scenarios.drill.servers.loading.model import BASELINE_BATCHES, ServerDrill
from scenarios.drill.servers.objective import is_spoiled_by_stalls, judge_requests
from scenarios.drill.servers.observer import ServerObserver
from scenarios.drill.servers.order_traffic import OrderTraffic
from scenarios.drill.servers.outcome import measurements
from scenarios.drill.servers.outcome.added_impact import Period, find_added_outages
from scenarios.drill.servers.own.exits import describe_failed_program
from scenarios.drill.servers.own.traffic import DriverTraffic
from scenarios.drill.servers.shared_files import describe_shared_file
from scenarios.drill.servers.shell import shells
from scenarios.drill.servers.shell.command_log import CommandLog
from scenarios.drill.servers.shell.guard import FOLDER_NAME
from scenarios.drill.servers.shell.operations import Operations
from scenarios.drill.servers.traffic import FAILED_SHARE_MAX, Connection, Request, Traffic
from scenarios.drill.servers.workbench import Workbench, open_lab
from scenarios.drill.trainee.observations import AlertState, BatchObservation, Change
from scenarios.drill.trainee.shell_effects import is_read_only

POLL_INTERVAL_S = 0.1
HOST_STALL_MIN_S = 0.5  # a timer that is this late makes a request slow; drawing the console takes less
WARMUP_S = 1.0  # this long, every request must succeed
WARMUP_TIMEOUT_S = 60
SHORT_BATCH_TRAFFIC_S = 2.0  # with less traffic, the host has stalled, and the batch shows too little


def _may_change_servers(record: ActionRecord) -> bool:
    return record.can_change_servers and not is_read_only(record.action.argument)


class ServerDriver:
    """Implements `Driver` and `Servers`. A full batch lasts `batch_s`, but the first affected one awaits the page.

    Args:
        control: Without one, nothing excuses a harm, and no failure is known to be the application's own.
        is_hidden: Whether this is the driver of a control, to which no shell can attach.

    Attributes:
        ready_s: When the servers were ready.
        requests: Those of the completed batches.
        perform_line: Performs a console command that is typed in a shell, such as `ack`, and returns the reply.
        on_stop: Receives the log files, just before they are removed.
        names_silent_commands: See `Workbench`.
    """

    needs_unmitigated_rerun = False
    names_silent_commands = False

    def __init__(
        self,
        drill: ServerDrill,
        batch_s: float,
        journal: Journal,
        pace: Pace | None = None,
        *,
        control: Control | None = None,
        is_hidden: bool = False,
    ) -> None:
        self._control = control
        self._is_hidden = is_hidden
        self.ready_s = inf
        self._pace = pace or Pace(journal)
        self._drill = drill
        self._batch_s = batch_s
        self._journal = journal
        journal.secrets = drill.list_passwords()
        self._traffic: Traffic
        if drill.baseline is None:
            self._traffic = OrderTraffic(drill, journal.now_s)
        else:
            self._traffic = DriverTraffic(drill.baseline, journal.now_s)
        self._monitor = ServerAlertMonitor(self._traffic.thresholds)
        self.requests: list[Request] = []
        self._observations: dict[float, BatchObservation] = {}  # by the batch's start
        self._between_batches: BatchObservation | None = BatchObservation()
        self._host_stalls: list[Period] = []
        self._detail_candidates = list_detail_candidates(drill)
        self.changes: tuple[Change, ...] = ()
        self._final_checks = FinalChecks(journal, self._traffic, control)
        self.perform_line: Callable[[str], str] = lambda line: "no console is attached"
        self.on_stop: Callable[[Sequence[Path]], None] | None = None
        self._is_running = False
        self._ended_count = 0  # of the commands that may have changed the servers
        self._queued_commands: asyncio.Queue[str] = asyncio.Queue()
        self._background: list[asyncio.Task[None]] = []

    # ---- lifecycle

    @asynccontextmanager
    async def start(self, *, proves_health: bool = False) -> AsyncIterator[None]:
        """Start the servers and the application, and remove everything on exit.

        With `proves_health`, raise `EnvironmentFailed` if a health check or a probe fails on the new cluster.
        """
        self._journal.announce("starting the servers")
        async with open_lab(self._drill.lab) as self._lab:
            try:
                await self._lab.wait_until(lambda: self._lab.view.traffic.phase == PHASE_RUNNING, None)
                self.ready_s = self._journal.now_s()
                self._create_parts()
                seed = None if self._is_hidden else self._drill.seed
                serving = shells.serve_shells(self._workbench.run_dir, seed, self._operations)
                async with serving as self._end_shells, asyncio.TaskGroup() as self._tasks:
                    self._lasting = [self._run_in_background(self._poll())]  # the final checks may read the logs
                    if proves_health:
                        await self._incident.prove_health()
                    await self._prepare()
                    self._is_running = True
                    yield
                    for task in self._background:
                        task.cancel()
            finally:
                self._is_running = False
                self._offer_logs()

    def _offer_logs(self) -> None:
        opened = self._lab.view.lab
        if self.on_stop is not None and opened is not None:
            # The lab's logs replace the shell's copies, which lack the hidden lines. Only the shell has `app.log`.
            folders = (self._lab.session.run_dir / FOLDER_NAME / "home/logs", Path(opened.log_dir))
            self.on_stop([path for folder in folders for path in folder.glob("*.log")])

    def _create_parts(self) -> None:
        lab = self._lab
        self._workbench = bench = Workbench(lab, self._drill, names_silent_commands=self.names_silent_commands)
        self._drill = drill = bench.drill
        self._journal.secrets = bench.passwords
        self._commands = CommandLog(bench.folder, self._journal, self._handle_command_end, bench.passwords)
        log_dir = bench.folder / "home/logs"
        self._observer = ServerObserver(log_dir, self._commands.report_write_error, drill.request_log)
        connection = Connection(lab, bench, self._observer, self._monitor, self._add_request)
        self._traffic.connect(connection)
        self._operations = Operations(
            lab,
            drill.servers,
            self._traffic.commands,
            self.perform_line,
            self._log_output,
            publish_releases=self._traffic.publish_releases,
        )
        self._incident = Incident(
            connection,
            self._journal,
            self._traffic,
            self._operations,
            self._run_in_background,
            self._log_change,
            is_hidden=self._is_hidden,
        )
        self._runner = CommandRunner(connection, self._journal, self._commands, self._incident.recorder)

    def _handle_command_end(self) -> None:
        self._traffic.request_audit()
        commands = [record for record in self._journal.actions if _may_change_servers(record)]
        ended_count = sum(record.ended_s is not None for record in commands)
        if ended_count > self._ended_count:
            self._ended_count = ended_count
            self.harm_recorder.request_checkpoint()
            self._incident.request_check()

    async def _prepare(self) -> None:
        await self._incident.prepare()
        if not self._is_hidden:
            self._run_in_background(self.harm_recorder.record_checkpoints(self._journal.now_s))
        self._run_in_background(self._traffic.run())
        self._run_in_background(self._runner.serve(self._queued_commands))
        requests = self._observer.requests
        count = self._traffic.thresholds.count_requests(WARMUP_S)
        try:
            await self._lab.wait_until(
                lambda: sum(not request.has_failed for request in requests[-count:]) == count,
                WARMUP_TIMEOUT_S,
            )
        except TimeoutError:
            error = next((request.error for request in reversed(requests) if request.error), "its requests are slow")
            raise EnvironmentFailed(f"the application fails before the incident: {error}") from None
        self._observer.begin_batch(self._journal.now_s())
        short_s = self._pace.short_baseline_batch_s
        baseline_s = BASELINE_BATCHES * min(short_s or inf, self._batch_s)
        self._run_in_background(self._incident.log_earlier_changes(baseline_s, is_short=bool(short_s)))

    def _run_in_background(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        self._background.append(self._tasks.create_task(work))
        return self._background[-1]

    async def _poll(self) -> None:
        while True:
            self._observer.read_logs(self._lab.view, self._journal.now_s())
            self._observer.record_starts(self._lab.view, self._journal.now_s())
            self._commands.poll()
            if self._traffic.has_overdue_request or any(map(self._monitor.has_probe_failed, self._incident_alerts)):
                self._journal.report_failure()
            due_s = self._journal.now_s() + POLL_INTERVAL_S
            await asyncio.sleep(POLL_INTERVAL_S)
            if self._journal.now_s() - due_s >= HOST_STALL_MIN_S:
                self._host_stalls.append((due_s, self._journal.now_s()))

    def _add_request(self, request: Request) -> None:
        is_server_stopped = self._incident.has_trainee_stopped_a_server or not self._traffic.is_up
        request = request._replace(is_server_stopped=is_server_stopped)
        self._observer.add_request(request)
        self._monitor.add(request)
        if request.has_failed:
            self._journal.report_failure()
        if self._incident.is_injected:  # a repair must not race the injection
            for alert in self._monitor.evaluate(self._traffic.lost_count):
                self._journal.page(alert)

    @property
    def _incident_alerts(self) -> list[str]:
        """The alerts that show the incident although no request fails."""
        return [name for name in (self.cause.alert, self._traffic.alert) if name]

    def _find_alert_since(self, at_s: float) -> str:
        return next((name for name in self._incident_alerts if self._monitor.has_fired_since(name, at_s)), "")

    def finish(self) -> None:
        self._is_running = self._journal.is_batch_running = False
        self._commands.poll()
        for task in self._background:
            if task not in self._lasting:
                task.cancel()
        self._end_shells()  # the cluster must pass the final checks without the trainee's help

    async def conclude(self, *, inspects: bool = True) -> None:
        await self._final_checks.run(self._incident, self._host_stalls, inspects=inspects)
        if inspects:
            await self._final_checks.consult_control(self._incident, self.ready_s)

    async def run_trial(self, *, is_repaired: bool = True) -> TrialResult:
        """Repeat the cause's trigger. Call this only after `finish`."""
        return await self._final_checks.run_trial(self._incident, is_repaired=is_repaired)

    @property
    def final_step(self) -> str:
        return self._final_checks.steps.describe()

    @property
    def cause(self) -> ServerCause:
        """The cause, with commands that can run. Those in `outcome` are masked."""
        return self._drill.cause

    @property
    def harm_recorder(self) -> HarmRecorder:
        return self._incident.harm_recorder

    async def wait_for_listings(self) -> None:
        """Wait until the state after the injection has been recorded."""
        await self._incident.recorder.wait_until_idle()

    def describe_failed_program(self) -> str:
        return describe_failed_program(self._lab.view, self._drill.servers)

    @property
    def unrestored_count(self) -> int:
        return self._traffic.unrestored_count

    @property
    def outcome(self) -> ServerOutcome:
        cause = self._drill.cause
        mask = partial(mask_passwords, passwords=self._journal.secrets)
        alert = cause.alert or next(filter(self._monitor.list_periods, self._incident_alerts), "")
        sent, failed = measurements.count_by_second(self.requests)
        outcome = ServerOutcome(
            source=self._drill.source,
            cause_code=self._drill.code,
            family=self._drill.family,
            outages=measurements.find_outages(self.requests),
            added_outages=self._find_added_outages(),
            first_recovery_s=first_recovery_s(self._journal.valid_affected_batches),
            has_listings=bool(list_scripts(self._drill.file)),
            alert_peak=measurements.find_alert_peak(cause.alert, self._observations.values()),
            own_causes=self._drill.own_causes,
            sent_by_second=sent,
            failed_by_second=failed,
            alert=alert,
            alert_periods=self._monitor.list_periods(alert),
            detail_candidates=self._detail_candidates,
            diagnostics=tuple(
                replace(each, command=mask(each.command), expect=mask(each.expect)) for each in cause.diagnostics
            ),
            repair=tuple(map(mask, cause.repair)),
            other_repair=tuple(map(mask, cause.other_repair)),
            wrong_repair=tuple(map(mask, cause.wrong_repair)),
            why_wrong=cause.why_wrong,
            params={name: mask(value) for name, value in self._drill.setup.params.items()},
        )
        return self._traffic.complete(self._final_checks.complete(outcome))

    def _find_added_outages(self) -> tuple[AddedOutage, ...]:
        journal = self._journal
        if not journal.alerts:
            return ()
        # After an instructor's fault, the untouched incident is no longer a baseline.
        injected_s = min((remark.at_s for remark in journal.remarks if remark.kind == "inject"), default=inf)
        began_s, _ = self._incident.injection_s
        requests = [each for each in self.requests if began_s <= each.answered_s < injected_s]
        commands = [record for record in journal.actions if record.can_change_servers]
        clean_s = next((batch.began_s for batch in journal.valid_affected_batches if batch.clean), inf)
        incident = journal.alerts[0].at_s, clean_s
        return find_added_outages(requests, commands, incident, self._host_stalls, self._traffic.thresholds.operations)

    # ---- the cause

    async def check_cause(self) -> shells.ScriptResult:
        return await self._incident.check_cause()

    def _has_trainee_acted(self) -> bool:
        self._commands.poll()
        return any(map(_may_change_servers, self._journal.actions))

    def _log_change(self, text: str) -> None:
        at_s = self._journal.now_s()
        self.changes += (Change(at_s, "ops", escape_line(text)),)
        self._observer.add_event(measurements.CHANGE_LOG, at_s, "INFO", text, "applied")

    # ---- batches

    async def run_batch(self, batch: Batch) -> BatchResult:
        """Observe the application for one batch. It begins where the last one ended, to miss no request."""
        until_s = time.monotonic() + self._batch_s
        started_s = self._journal.now_s()
        began_s = self._observer.began_s
        self._journal.batch_began_monotonic_s = time.monotonic() - (self._journal.now_s() - began_s)
        self._between_batches = None
        is_onset = batch.affected and self._incident.injection_s[0] == inf
        if is_onset:
            control = None if self._drill.baseline is None else self._control
            # Before the injection, which may stop the program that has the file open.
            if control and (reason := describe_shared_file(self._lab.view, self._workbench.run_dir)):
                control.forbid(reason)
            await self._incident.inject(self._has_trainee_acted)
            if control:
                self._lasting.append(self._run_in_background(control.watch()))
        if self._pace.is_responsive:
            await self._pace.wait_for_batch_end(batch, started_s, self._batch_s, partial(self._is_clean, is_onset))
        else:
            await asyncio.sleep(until_s - time.monotonic())
        ended_s = self._journal.now_s()
        requests = self._observer.requests
        self.requests += requests
        self._between_batches = self._observations[began_s] = observation = self.observe()
        self._observer.begin_batch(round(ended_s + 0.001, 3))  # so that scoring finds each moment in only one batch
        failed = [request for request in requests if request.has_failed]
        if not failed:
            self._incident.excuse_stopped_servers()
        truth = GroundTruth(impact=len(failed))
        if batch.affected:
            truth = measurements.build_ground_truth(self._drill.cause, observation, failed, self._drill.request_log)
        if alert := self._find_alert_since(began_s):
            truth = replace(truth, alert=alert)
        if is_onset:
            fault = InjectedFault(self._incident.triggered_s - began_s, "the root cause was injected")
            truth = replace(truth, faults=(fault,))
        verdict = "FAIL" if is_onset or truth.alert else self._judge(requests)
        meets_objective = 0 < len(failed) <= FAILED_SHARE_MAX * len(requests)
        return BatchResult(
            batch.number,
            batch.affected,
            began_s,
            ended_s,
            verdict,
            len(failed),
            {},
            "",
            served=round(1 - len(failed) / max(1, len(requests)), 3),
            truth=truth,
            host_overloaded=not (is_onset or truth.alert) and is_spoiled_by_stalls(requests, self._host_stalls),
            is_outage_edge=verdict == "FAIL" and meets_objective and not truth.alert,
        )

    def _is_clean(self, is_onset: bool) -> bool:
        """Return whether the running batch would be clean if it ended now."""
        requests = self._observer.requests
        if is_onset or len(requests) < self._traffic.thresholds.count_requests(SHORT_BATCH_TRAFFIC_S):
            return False
        if self._find_alert_since(self._observer.began_s):
            return False
        return self._judge(requests) == "PASS"

    def _judge(self, requests: Sequence[Request]) -> str:
        return judge_requests(requests, next(reversed(self._journal.valid_affected_batches), None))

    async def measure_unmitigated_violations(self) -> int:
        """Return the failures of a batch at the incident's initial rate. The trainee may raise the later rate."""
        for onset in self._journal.valid_affected_batches[:1]:
            first_failure_s, _ = onset.truth.impact_span_s or (0.0, 0.0)
            return round(onset.violations * self._batch_s / max(1.0, onset.ended_s - onset.began_s - first_failure_s))
        return 0

    @property
    def alert_states(self) -> tuple[AlertState, ...]:
        return self._monitor.states

    def observe(self, *, is_running: bool = False) -> BatchObservation:
        if self._between_batches is not None:
            return self._between_batches
        return self._observer.snapshot(self._lab.view, self._journal.now_s(), self._traffic.lost_count)

    def load_observation(self, batch: BatchResult) -> BatchObservation:
        return self._observations[batch.began_s]

    # ---- commands of the trainee and the instructor

    def _require_running(self) -> None:
        if not self._is_running:
            raise UsageError("the drill has ended" if self._observations else "the servers are still starting")

    async def open_shell(self) -> None:
        self._require_running()
        await shells.run_interactive_shell(self._lab.session.run_dir)

    def submit_command(self, command: str) -> EffectText:
        self._require_running()
        self._queued_commands.put_nowait(command)
        return "started"

    async def wait_for_commands(self) -> None:
        await self._queued_commands.join()

    async def run_command(self, command: str) -> shells.ScriptResult:
        return await self._runner.run(command)

    def _log_output(self, lines: Sequence[str]) -> list[LineId]:
        """Add output from the trainee's own shell to the running batch, so that it can be pinned."""
        batch = self._journal.current_batch
        if batch is None or self._between_batches is not None:
            return []
        masked = [mask_credentials(line, self._journal.secrets) for line in lines]
        added = self._observer.add_shell_output(masked, self._journal.now_s())
        return [LineId(batch.number, line.file, line.number) for line in added]

    def restart(self, name: str) -> EffectText:
        return self.submit_command(f"restart {name}")

    def inject(self, line: str, on_result: ResultCallback, actor: str = "") -> EffectText:
        self._require_running()
        parse(line, self._lab.view.dialect)

        async def submit() -> None:
            result = await self._lab.execute_with_names(line)
            on_result(result.detail)
            if result.outcome == CommandOutcome.DONE:
                self._journal.add_remark("inject", line, actor)

        self._run_in_background(submit())
        return f"injecting: {line}"

    # ---- the parts of `Driver` that do not apply to servers

    @property
    def settings(self) -> dict[str, str]:
        return {}

    def apply_mitigation(self, change: SettingChange) -> EffectText:
        raise UsageError("a server drill has no settings; use the shell")

    def rescale(self, scale: float) -> bool:
        return False

    def build_resume_state(self) -> ResumeState | None:
        return None

    def restore(self, checkpoint: ClaimedCheckpoint) -> None:
        raise UsageError("a server drill cannot be resumed")
