"""Runs a server drill: one cluster for the whole drill, the application, the cause and the trainee's shells.

In the terms of the `Driver` protocol, a batch is a period of the application's traffic, and a violation is a request
that failed or was slow. If the cause pages by a probe, a batch also fails while that alert fires.
"""

from __future__ import annotations

import asyncio
import random
import time
from collections.abc import AsyncIterator, Callable, Coroutine, Mapping, Sequence
from contextlib import asynccontextmanager, nullcontext
from functools import cached_property, partial
from math import inf
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from cluster.commands import parse
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.server_file.passwords import mask_credentials, mask_echoes, mask_passwords
from cluster.telemetry.event_types.traffic import PHASE_RUNNING
from cluster.text.escaping import escape_line
from scenarios.drill.engine.batch_result import BatchResult
from scenarios.drill.engine.driver import EffectText, ResultCallback
from scenarios.drill.engine.journal import Journal
from scenarios.drill.engine.pace import Pace
from scenarios.drill.engine.plan import Batch
from scenarios.drill.engine.recovery import first_recovery_s
from scenarios.drill.engine.resumable import ClaimedCheckpoint, ResumeState
from scenarios.drill.engine.server_outcome import AddedOutage, Inspection, Leftover, ServerOutcome, TrialResult
from scenarios.drill.engine.setting_change import SettingChange
from scenarios.drill.scoring.ground_truth import GroundTruth, InjectedFault
from scenarios.drill.servers.alerts import ServerAlertMonitor
from scenarios.drill.servers.changes import CHANGE_GAP_S, plan_changes
from scenarios.drill.servers.comparison.recorder import Report, StateRecorder, list_scripts
from scenarios.drill.servers.detail_candidates import list_detail_candidates
from scenarios.drill.servers.loading.causes_file import HealthCheck, ServerCause
from scenarios.drill.servers.loading.definition import BASELINE_BATCHES, ServerDrill
from scenarios.drill.servers.moved_lines import MovedLines
from scenarios.drill.servers.observer import ServerObserver
from scenarios.drill.servers.orders.order_traffic import OrderTraffic
from scenarios.drill.servers.outcome import measurements
from scenarios.drill.servers.outcome.added_impact import Period, find_added_outages
from scenarios.drill.servers.outcome.final_steps import FinalSteps
from scenarios.drill.servers.outcome.inspection import HEALTH_PATIENCE_S, HEALTH_TIMEOUT_S, find_damage
from scenarios.drill.servers.outcome.leftovers import LeftoverFinder
from scenarios.drill.servers.outcome.trial import TRIAL_MAX_S, run_trial
from scenarios.drill.servers.own.traffic import DriverTraffic
from scenarios.drill.servers.shell import shells
from scenarios.drill.servers.shell.command_log import CommandLog
from scenarios.drill.servers.shell.guard import FOLDER_NAME
from scenarios.drill.servers.shell.operations import Operations
from scenarios.drill.servers.traffic import FAILED_SHARE_MAX, Connection, Request, Traffic
from scenarios.drill.servers.workbench import Workbench, open_lab
from scenarios.drill.trainee.actions import DrillAction, LineId
from scenarios.drill.trainee.log_lines import ObservedLine
from scenarios.drill.trainee.observations import AlertState, BatchObservation, Change
from scenarios.drill.trainee.shell_effects import is_read_only

POLL_INTERVAL_S = 0.1
HOST_STALL_MIN_S = 0.5  # a timer that is this late makes a request slow; drawing the console takes less
FAILOVER_STALL_MIN_S = 3.0  # servers may replace their primary by themselves after a stall of the host this long
WARMUP_S = 1.0  # this long, every request must succeed
WARMUP_TIMEOUT_S = 60
PAGE_TIMEOUT_S = 60
LOG_DELAY_S = 0.5  # a server may log the injection's last command a moment after responding to it
OUTPUT_LINES_MAX = 20
SHORT_BATCH_TRAFFIC_S = 2.0  # with less traffic, the host has stalled, and the batch shows too little


class ServerDriver:
    """Implements `Driver` and `Servers`. A full batch lasts `batch_s`, but the first affected one awaits the page.

    Attributes:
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
        script: Sequence[DrillAction] = (),
        pace: Pace | None = None,
    ) -> None:
        self._pace = pace or Pace(journal)
        self._drill = drill
        self._script = script
        self._passwords = drill.list_passwords()
        self._batch_s = batch_s
        self._journal = journal
        self._traffic: Traffic
        if drill.baseline is None:
            self._traffic = OrderTraffic(drill, journal.now_s)
        else:
            self._traffic = DriverTraffic(drill.baseline, journal.now_s)
        self._monitor = ServerAlertMonitor(self._traffic.thresholds)
        self._requests: list[Request] = []  # of the completed batches
        self._observations: dict[float, BatchObservation] = {}  # by the batch's start
        self._between_batches: BatchObservation | None = BatchObservation()
        self._injection_s = (inf, inf)
        self._triggered_s = inf  # later than the injection's start if an innocent release comes first
        self._host_stalls: list[Period] = []
        self._surviving_servers: set[str] = set()  # those that the injection left running, and that are still needed
        self._cause_check: shells.ScriptResult | None = None
        self._inspection: Inspection | None = None
        self._trial: TrialResult | None = None
        self._leftovers: tuple[Leftover, ...] | None = None
        self._comparison = Report()
        self._detail_candidates = list_detail_candidates(drill)
        self.changes: tuple[Change, ...] = ()
        self._steps = FinalSteps(journal)
        self.perform_line: Callable[[str], str] = lambda line: "no console is attached"
        self.on_stop: Callable[[Sequence[Path]], None] | None = None
        self._is_running = False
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
                self._create_parts()
                serving = shells.serve_shells(self._workbench.run_dir, self._drill.seed, self._operations)
                async with serving as self._end_shells, asyncio.TaskGroup() as self._tasks:
                    self._poller = self._run_in_background(self._poll())
                    if proves_health:
                        await self._prove_health()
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
        self._passwords = bench.passwords
        self._commands = CommandLog(bench.folder, self._journal, self._traffic.request_audit, self._passwords)
        log_dir = bench.folder / "home/logs"
        self._observer = ServerObserver(log_dir, self._commands.report_write_error, drill.request_log)
        self._traffic.connect(Connection(lab, bench, self._observer, self._monitor, self._add_request))
        self._recorder = StateRecorder(drill.file, self._run_cause_script, bench.run_dir, self._passwords)
        self._operations = Operations(lab, drill.servers, self._traffic.commands, self.perform_line, self._log_output)

    async def _prove_health(self) -> None:
        file = self._drill.file
        checks = {f"health.{name}": health for name, health in file.health.items()}
        checks |= {f"alert.{name}": HealthCheck(problem="", check=alert.probe) for name, alert in file.alert.items()}
        checks |= {key: HealthCheck(problem="", check=script) for key, script in list_scripts(file).items()}
        for damage in await find_damage(checks, self._run_cause_script):
            raise EnvironmentFailed(f"{damage.check} fails before the incident: {damage.evidence}")

    async def _prepare(self) -> None:
        if self._drill.cause.prepare:
            await self._run_hidden("prepare", self._drill.cause.prepare)
        await self._recorder.record_start()
        self._run_in_background(self._traffic.run())
        self._run_in_background(self._run_queued_commands())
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
        self._run_in_background(self._log_earlier_changes())

    def _run_in_background(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        self._background.append(self._tasks.create_task(work))
        return self._background[-1]

    async def _poll(self) -> None:
        while True:
            self._observer.read_logs(self._lab.view, self._journal.now_s())
            self._commands.poll()
            if self._traffic.has_overdue_request or any(map(self._monitor.has_probe_failed, self._incident_alerts)):
                self._journal.report_failure()
            due_s = self._journal.now_s() + POLL_INTERVAL_S
            await asyncio.sleep(POLL_INTERVAL_S)
            if self._journal.now_s() - due_s >= HOST_STALL_MIN_S:
                self._host_stalls.append((due_s, self._journal.now_s()))

    def _list_stopped_servers(self) -> set[str]:
        nodes = self._lab.view.nodes
        return {each.node for each in self._drill.serving if nodes[each.node].process != "up"}

    def _excuse_stopped_servers(self) -> None:
        """Do not blame later failures on the servers that are down now."""
        self._surviving_servers -= self._list_stopped_servers()
        self._operations.stopped.clear()

    def _add_request(self, request: Request) -> None:
        # A server that the cause killed may die of it again, so it counts only if a command stopped it.
        stopped = self._list_stopped_servers() & (self._surviving_servers | self._operations.stopped)
        request = request._replace(is_server_stopped=bool(stopped) or not self._traffic.is_up)
        self._observer.add_request(request)
        self._monitor.add(request)
        if request.has_failed:
            self._journal.report_failure()
        if self._injection_s[1] < inf:  # a repair must not race the injection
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
            if task is not self._poller:  # the final checks may read the logs
                task.cancel()
        self._end_shells()  # the cluster must pass the final checks without the trainee's help

    async def conclude(self, *, inspects: bool = True) -> None:
        """Audit the orders, check whether the cause is gone, and test the cluster that is left."""
        await self._traffic.audit(self._steps, has_recovered=self._journal.recovered)
        if self._injection_s[1] == inf:
            return
        if inspects:  # first, because a check may change something
            self._leftovers = await self._find_leftovers()
        self._cause_check = await self.check_cause()
        if not inspects:
            return
        self._inspection = await self._inspect()
        if self.cause.trial is not None and not self._cause_check.exit_code:
            self._trial = await self.run_trial()
        if self._trial is None or self._trial.verdict == "passed":  # what a trial has broken is no one's damage
            is_repaired = self._journal.recovered and bool(self._is_cause_gone())
            self._inspection = await self._traffic.run_last_test(self._inspection, self._steps, is_repaired=is_repaired)

    async def run_trial(self, *, is_repaired: bool = True) -> TrialResult:
        """Repeat the cause's trigger. Call this only after `finish`."""
        assert self.cause.trial is not None
        self._steps.begin(escape_line(f"trying the repair against {self.cause.trial.trigger}"), TRIAL_MAX_S)
        return await run_trial(self.cause.trial, self._traffic, self._run_cause_script, is_repaired=is_repaired)

    async def _find_leftovers(self) -> tuple[Leftover, ...]:
        has_stalled = any(ended_s - began_s >= FAILOVER_STALL_MIN_S for began_s, ended_s in self._host_stalls)
        was_disturbed = has_stalled or any(remark.kind == "inject" for remark in self._journal.remarks)
        found = self._leftover_finder.find(self._operations.wiped, was_disturbed=was_disturbed)
        self._comparison = await self._recorder.compare(self._traffic.is_routine_change)
        found += [Leftover("server", text) for text in self._comparison.changes]
        return tuple(sorted(found, key=lambda leftover: not leftover.is_charged))

    def _has_trainee_acted(self) -> bool:
        self._commands.poll()
        return any(each.can_change_servers and not is_read_only(each.action.argument) for each in self._journal.actions)

    @property
    def final_step(self) -> str:
        return self._steps.describe()

    async def _inspect(self) -> Inspection:
        checks = {name: health for name, health in self._drill.file.health.items() if name not in self.cause.waives}
        if checks:
            self._steps.begin("running the health checks on the cluster", HEALTH_PATIENCE_S + HEALTH_TIMEOUT_S)
        damage = await find_damage(checks, self._run_cause_script)
        return await self._traffic.inspect(Inspection(tuple(checks), damage))

    def _is_cause_gone(self) -> bool | None:
        if self._cause_check is None:
            return None
        if self._cause_check.exit_code or self.cause.trial is None:
            return not self._cause_check.exit_code
        return None if self._trial is None or self._trial.verdict == "unknown" else self._trial.verdict == "passed"

    @property
    def cause(self) -> ServerCause:
        """The cause, with commands that can run. Those in `outcome` are masked."""
        return self._drill.cause

    @property
    def unrestored_count(self) -> int:
        return self._traffic.unrestored_count

    @property
    def outcome(self) -> ServerOutcome:
        cause = self._drill.cause
        mask = partial(mask_passwords, passwords=self._passwords)
        check = self._cause_check
        alert = cause.alert or next(filter(self._monitor.list_periods, self._incident_alerts), "")
        sent, failed = measurements.count_by_second(self._requests)
        outcome = ServerOutcome(
            source=self._drill.source,
            cause_code=self._drill.code,
            family=self._drill.family,
            outages=measurements.find_outages(self._requests),
            added_outages=self._find_added_outages(),
            first_recovery_s=first_recovery_s(self._journal.valid_affected_batches),
            is_cause_gone=self._is_cause_gone(),
            cause_finding="" if check is None else check.finding,
            inspection=self._inspection,
            trial=self._trial,
            leftovers=self._leftovers,
            reverted=self._comparison.reverted,
            comparison_caveats=self._comparison.caveats,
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
        return self._traffic.complete(outcome)

    def _find_added_outages(self) -> tuple[AddedOutage, ...]:
        journal = self._journal
        if not journal.alerts:
            return ()
        # After an instructor's fault, the untouched incident is no longer a baseline.
        injected_s = min((remark.at_s for remark in journal.remarks if remark.kind == "inject"), default=inf)
        requests = [each for each in self._requests if self._injection_s[0] <= each.answered_s < injected_s]
        commands = [record for record in journal.actions if record.can_change_servers]
        clean_s = next((batch.began_s for batch in journal.valid_affected_batches if batch.clean), inf)
        incident = journal.alerts[0].at_s, clean_s
        return find_added_outages(requests, commands, incident, self._host_stalls, self._traffic.thresholds.operations)

    # ---- the cause

    async def check_cause(self) -> shells.ScriptResult:
        return await self._run_cause_script(self._drill.cause.check)

    async def _run_cause_script(self, script: str, timeout_s: float = shells.SCRIPT_TIMEOUT_S) -> shells.ScriptResult:
        return await self._workbench.run_script(script, timeout_s)

    async def _run_hidden(self, key: str, script: str) -> None:
        """Run a script of the cause. Withhold the log lines that would reveal the script."""
        hide = self._drill.cause.hide
        self._observer.hidden = hide
        deployment = self._traffic.deployment
        with nullcontext() if deployment is None else deployment.excuse_changes():
            if key == "inject":
                await self._roll_out_changes()
            result = await self._run_cause_script(script)
        if result.exit_code:
            raise EnvironmentFailed(escape_line(f"cause.{self._drill.cause_name}.{key} failed: {result.describe()}"))
        await asyncio.sleep(LOG_DELAY_S)
        self._observer.read_logs(self._lab.view, self._journal.now_s())
        self._observer.hidden = ""

    async def _inject_cause(self) -> None:
        began_s = self._triggered_s = self._journal.now_s()
        self._injection_s = began_s, inf
        self._traffic.begin_injection(began_s)
        self._leftover_finder = LeftoverFinder(self._lab, self._traffic.deployment, self.cause.relevant)
        await self._run_hidden("inject", self._drill.cause.inject)
        self._leftover_finder.excuse_changes()
        self._operations.wiped.clear()
        self._run_in_background(self._recorder.record_injection(self._has_trainee_acted))
        self._injection_s = began_s, self._journal.now_s()
        self._traffic.end_injection(self._injection_s[1])
        self._surviving_servers = {server.node for server in self._drill.servers.servers}
        self._excuse_stopped_servers()
        expected = self._drill.cause.alert
        if expected:
            self._start_probe(expected)
        try:
            await self._lab.wait_until(
                lambda: any(expected in ("", alert.name) for alert in self._journal.alerts), PAGE_TIMEOUT_S
            )
        except TimeoutError:
            page = f"{expected} page".strip()
            reason = f"cause.{self._drill.cause_name}.inject caused no {page} within {PAGE_TIMEOUT_S} s"
            raise EnvironmentFailed(reason) from None
        self._run_in_background(self._traffic.follow_incident(self._journal.now_s(), self.check_cause))
        for name in self._drill.file.alert:
            if name != expected:  # only now, because a script's times count from the first page
                self._start_probe(name)

    async def _log_earlier_changes(self) -> None:
        """Spread the harmless changes that precede the trigger over the baseline."""
        texts = plan_changes(self._drill).earlier
        rng = random.Random(f"{self._drill.seed}/change times")
        short_s = self._pace.short_baseline_batch_s
        share_s = BASELINE_BATCHES * min(short_s or inf, self._batch_s) / max(1, len(texts))
        margin = 0.3 if short_s else 0.1  # not at the edges, where two changes would share a time
        for text in texts:
            wait_s = rng.uniform(margin, 1 - margin) * share_s
            await asyncio.sleep(wait_s)
            self._log_change(text)
            await asyncio.sleep(share_s - wait_s)

    async def _roll_out_changes(self) -> None:
        """Deploy the cause's releases and log its change, one at a time. The remaining harmless changes follow."""
        plan = plan_changes(self._drill)
        releases = {release.change: release for release in self._drill.cause.releases}
        for index, text in enumerate(plan.own):
            await asyncio.sleep(CHANGE_GAP_S if index else 0)
            if text == self._drill.cause.change or not index:
                self._triggered_s = self._journal.now_s()
            self._log_change(text)
            if text in releases:
                assert self._traffic.deployment is not None
                self._traffic.deployment.deploy(releases[text])
        self._run_in_background(self._log_later_changes(plan.later))

    async def _log_later_changes(self, texts: list[str]) -> None:
        for text in texts:
            await asyncio.sleep(CHANGE_GAP_S)
            self._log_change(text)

    def _log_change(self, text: str) -> None:
        at_s = self._journal.now_s()
        self.changes += (Change(at_s, "ops", escape_line(text)),)
        self._observer.add_event(measurements.CHANGE_LOG, at_s, "INFO", text, "applied")

    def _start_probe(self, name: str) -> None:
        def add_result(result: shells.ScriptResult) -> None:
            result = self._workbench.mask(result)
            at_s = self._journal.now_s()
            self._monitor.add_probe(name, at_s, result.finding)
            if result.finding:
                self._observer.add_event(measurements.ALERT_LOG, at_s, "WARN", f"{name}: {result.finding}", name)

        script = self._workbench.add_prelude(self._drill.file.alert[name].probe)
        self._run_in_background(shells.repeat_script(self._lab.session.run_dir, script, add_result))

    # ---- batches

    async def run_batch(self, batch: Batch) -> BatchResult:
        """Observe the application for one batch. It begins where the last one ended, to miss no request."""
        until_s = time.monotonic() + self._batch_s
        started_s = self._journal.now_s()
        began_s = self._observer.began_s
        self._journal.batch_began_monotonic_s = time.monotonic() - (self._journal.now_s() - began_s)
        self._between_batches = None
        is_onset = batch.affected and self._injection_s[0] == inf
        if is_onset:
            await self._inject_cause()
        if self._pace.is_responsive:
            await self._pace.wait_for_batch_end(batch, started_s, self._batch_s, partial(self._is_clean, is_onset))
        else:
            await asyncio.sleep(until_s - time.monotonic())
        ended_s = self._journal.now_s()
        requests = self._observer.requests
        self._requests += requests
        self._between_batches = self._observations[began_s] = observation = self.observe()
        self._observer.begin_batch(round(ended_s + 0.001, 3))  # so that scoring finds each moment in only one batch
        failed = [request for request in requests if request.has_failed]
        if not failed:
            self._excuse_stopped_servers()
        truth = GroundTruth(impact=len(failed))
        if batch.affected:
            truth = measurements.build_ground_truth(self._drill.cause, observation, failed, self._drill.request_log)
        if alert := self._find_alert_since(began_s):
            truth = replace(truth, alert=alert)
        if is_onset:
            truth = replace(truth, faults=(InjectedFault(self._triggered_s - began_s, "the root cause was injected"),))
        verdict = "FAIL" if is_onset or truth.alert else self._judge(requests, failed)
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
            host_overloaded=not (is_onset or truth.alert) and self._is_spoiled_by_stalls(requests, failed),
            is_outage_edge=verdict == "FAIL" and meets_objective and not truth.alert,
        )

    def _is_clean(self, is_onset: bool) -> bool:
        """Return whether the running batch would be clean if it ended now."""
        requests = self._observer.requests
        if is_onset or len(requests) < self._traffic.thresholds.count_requests(SHORT_BATCH_TRAFFIC_S):
            return False
        if self._find_alert_since(self._observer.began_s):
            return False
        return self._judge(requests, [request for request in requests if request.has_failed]) == "PASS"

    def _is_spoiled_by_stalls(self, requests: list[Request], failed: list[Request]) -> bool:
        """Return whether a batch misses the objective only through requests during which the host stalled."""
        unexplained = [
            request
            for request in failed
            if not any(request.sent_s <= to_s and from_s <= request.answered_s for from_s, to_s in self._host_stalls)
        ]
        return len(unexplained) <= FAILED_SHARE_MAX * len(requests) < len(failed)

    def _judge(self, requests: list[Request], failed: list[Request]) -> str:
        if not requests:  # the console was suspended
            return "ERROR"
        previous = self._journal.valid_affected_batches[-1:]
        # The objective tolerates a few failures, but not those with which an outage ends.
        ends_outage = any(
            not batch.clean and request.answered_s - batch.ended_s < measurements.OUTAGE_GAP_S
            for batch in previous
            for request in failed
        )
        return "FAIL" if ends_outage or len(failed) > FAILED_SHARE_MAX * len(requests) else "PASS"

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

    def find_moved_line(
        self, action: DrillAction, batches: Mapping[int, Sequence[ObservedLine]]
    ) -> tuple[str, str] | None:
        return self._moved_lines.find(action, batches)

    @cached_property
    def _moved_lines(self) -> MovedLines:
        return MovedLines(self._drill, self._script)  # not earlier, because the changes may have placeholders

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
        """Run a command as the trainee, and show its output."""
        await self._recorder.wait_until_idle()
        index = self._commands.begin(command, self._journal.now_s())
        result = await shells.run_script(self._lab.session.run_dir, command)
        self._commands.end(index, result.exit_code)
        lines = mask_echoes(command, self._workbench.mask(result).lines)
        self._observer.add_shell_output(lines, self._journal.now_s())
        if len(lines) > OUTPUT_LINES_MAX:
            lines = ["… earlier output omitted", *lines[-OUTPUT_LINES_MAX:]]
        for line in lines:
            self._journal.announce(f"| {escape_line(line)}")
        return result

    def _log_output(self, lines: Sequence[str]) -> list[LineId]:
        """Add output from the trainee's own shell to the running batch, so that it can be pinned."""
        batch = self._journal.current_batch
        if batch is None or self._between_batches is not None:
            return []
        masked = [mask_credentials(line, self._passwords) for line in lines]
        added = self._observer.add_shell_output(masked, self._journal.now_s())
        return [LineId(batch.number, line.file, line.number) for line in added]

    async def _run_queued_commands(self) -> None:
        while True:
            await self.run_command(await self._queued_commands.get())
            self._queued_commands.task_done()

    def restart(self, name: str) -> EffectText:
        return self.submit_command(f"restart {name}")

    def inject(self, line: str, on_result: ResultCallback, actor: str = "") -> EffectText:
        self._require_running()
        parse(line, self._lab.view.dialect)

        async def submit() -> None:
            result = await self._lab.execute_with_names(line)
            on_result(result.detail)
            if result.outcome.succeeded:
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
