"""Runs the service during a drill of an incident, such as `stale-lock-holder`, and applies changes to the service.

In each batch, the driver starts the service, runs its workload once, and collects the verdict of the incident's
checker.

The trainee can change settings and restart processes, and an instructor can inject faults. A setting change applies
from the next batch, or at once if the spec marks the setting as live.
"""

import asyncio
import time
from collections.abc import Iterable, Mapping
from contextlib import AbstractAsyncContextManager, nullcontext
from pathlib import Path

from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed, UsageError
from scenarios.catalog import pack_directory
from scenarios.drill.engine.alerting import AlertMonitor
from scenarios.drill.engine.driver import (
    APPLIED_IMMEDIATELY,
    APPLIES_NEXT_BATCH,
    DeferredEffect,
    EffectText,
    ResultCallback,
)
from scenarios.drill.engine.journal import Journal
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.ground_truth import GroundTruth
from scenarios.drill.model.plan import Batch, Plan
from scenarios.drill.model.releases import baseline_uses_fixed_variant, planned_settings
from scenarios.drill.model.setting_change import SettingChange
from scenarios.drill.saved.resumable import ClaimedCheckpoint, ResumeState
from scenarios.drill.scoring.effects import served_share
from scenarios.drill.scoring.truth_resolver import find_ground_truth
from scenarios.drill.trainee.observations import AlertState, BatchObservation
from scenarios.drill.trainee.observer import RunObserver, observe_run
from scenarios.records.outcome import Outcome
from scenarios.spec.model import IncidentSpec
from scenarios.spec.settings import parse_setting, resolve_settings
from scenarios.spec.sources import KIND_FIELD_BY_FOLDER
from scenarios.watch.client import LostRun, RunSession
from scenarios.watch.messages import Clock, CommandResponse, RecordLines, RunFinished, RunUpdate
from scenarios.watch.request import RunOptions, RunRequest


def spec_sections_omitted_in_baseline(spec: IncidentSpec) -> tuple[str, ...]:
    """Return the sections of the spec that a baseline batch leaves out to stay healthy: normally ("faults",)."""
    # Some incidents have no faults and are caused by their settings alone. Their baseline batches run the fixed variant
    # instead, and omit nothing.
    return ("faults",) if spec.faults or not baseline_uses_fixed_variant(spec) else ()


class IncidentDriver:
    """The `Driver` for a drill of an incident from the catalog.

    Args:
        runs: The directory under which each batch writes its files.
        backends: The URLs of external servers to use, by backend name.
        journal: Records the drill's actions and batch results.
        monitor: Evaluates the drill's alerts on the records of each batch.
        blind: Whether messages must hide the incident's name and files.
    """

    def __init__(
        self,
        spec: IncidentSpec,
        plan: Plan,
        runs: Path,
        scale: float,
        backends: Mapping[str, tuple[str, ...]],
        journal: Journal,
        monitor: AlertMonitor,
        *,
        blind: bool = False,
    ) -> None:
        self._blind = blind
        self._spec = spec
        self._plan = plan
        self._runs = runs
        self._scale = scale
        self._backends = dict(backends)
        self._journal = journal
        self._monitor = monitor
        self._overrides: dict[str, str] = {}  # the settings that the trainee changed
        self._session: RunSession | None = None
        self._observer = RunObserver(spec)
        self._run_dir = ""  # of the latest run
        self._batch_began_ns = 0
        self._now_ns = 0  # the latest clock reading that a run reported
        self._is_workload_running = False
        self._awaiting_restart = set[str]()
        self._queued_injections: list[tuple[str, ResultCallback, str]] = []
        self._pending_injections: dict[int, tuple[str, ResultCallback, str]] = {}  # by request id

    def finish(self) -> None:
        """Do nothing. Every operation ends with its batch, so none can be unfinished."""

    def start(self) -> AbstractAsyncContextManager[None]:
        """Return an empty context, because each batch starts its own processes."""
        return nullcontext()

    def rescale(self, scale: float) -> bool:
        self._scale = self._monitor.scale = scale
        return True

    def build_resume_state(self) -> ResumeState | None:
        """Return the time scale and the baseline metrics of the alerts.

        Return None if the drill uses external servers: their addresses may hold a password and are never saved.
        """
        return None if self._backends else ResumeState(self._scale, self._monitor.baselines)

    def restore(self, checkpoint: ClaimedCheckpoint) -> None:
        """Restore the baseline metrics of the alerts and the trainee's setting changes from a checkpoint."""
        self._monitor.baselines = dict(checkpoint.resume_state.alert_baselines)
        self._overrides = dict(
            parse_setting(self._spec, record.action.argument)
            for record in checkpoint.log.actions
            if record.action.verb == Verb.MITIGATE
        )

    @property
    def alert_states(self) -> tuple[AlertState, ...]:
        return self._monitor.states

    def observe(self, *, is_running: bool = False) -> BatchObservation:
        return replace(self._observer.snapshot(self._now_ns if is_running else 0), setup_ns=self._batch_began_ns)

    def load_observation(self, batch: BatchResult) -> BatchObservation:
        observation = observe_run(Path(batch.run_dir), self._spec)
        setup_ns = batch.began_ns or observation.setup_ns
        return replace(observation, setup_ns=setup_ns, setup_s=batch.began_s, scale=batch.scale)

    # ---- settings

    @property
    def settings(self) -> dict[str, str]:
        return self._planned_settings(self._journal.current_batch or self._plan.batches[0]) | self._overrides

    def _planned_settings(self, batch: Batch) -> dict[str, str]:
        """Return the settings that a batch has if the trainee changes nothing."""
        return planned_settings(self._spec, self._plan.decoys, batch.number, is_affected=batch.affected)

    # ---- batches

    async def run_batch(self, batch: Batch) -> BatchResult:
        """Run one batch. If the run ends without a verdict, report the batch as ERROR so that the drill continues."""
        journal = self._journal
        settings = self._planned_settings(batch) | self._overrides
        try:
            outcome = await self._run_incident(self._build_run_options(batch, settings))
        except LostRun as error:
            self._announce_problems(batch, [str(error)])
            began_s = round(journal.batch_offset_s, 3)
            return BatchResult(
                batch.number, batch.affected, began_s, journal.now_s(), "ERROR", 0, settings, self._run_dir
            )
        if outcome.error and pack_directory(self._spec.slug) is not None:
            self._report_pack_error(outcome)
        else:
            self._announce_problems(batch, filter(None, [outcome.error, outcome.write_error]))
        share = await asyncio.to_thread(served_share, self._spec, outcome) if batch.affected else 1.0
        truth = await asyncio.to_thread(self._find_ground_truth, outcome) if batch.affected else GroundTruth()
        return BatchResult(
            number=batch.number,
            affected=batch.affected,
            began_s=round(journal.batch_offset_s, 3),
            ended_s=journal.now_s(),
            verdict=outcome.verdict,
            violations=outcome.violations.count,
            settings=outcome.settings,
            run_dir=outcome.run_dir,
            evidence_files=self._evidence_files(outcome),
            served=share,
            truth=truth,
            began_ns=self._batch_began_ns,
        )

    def _announce_problems(self, batch: Batch, problems: Iterable[str]) -> None:
        if not self._blind:  # the messages name the incident's directory and processes
            for problem in problems:
                self._journal.announce(f"batch {batch.number}: {problem}")

    def _report_pack_error(self, outcome: Outcome) -> None:
        """Report that a pack failed to run. End the drill if the trainee has not acted yet."""
        message = f"{self._spec.slug}: {outcome.error}"
        if self._blind:  # the error names the pack's files, and even a drill that ends here can be resumed
            message = (
                "the service failed to run; the error would reveal the incident, so it is only in the run's "
                "verdict.json"
            )
        if not self._journal.actions:
            raise EnvironmentFailed(message)
        self._journal.announce(message)

    def _find_ground_truth(self, outcome: Outcome) -> GroundTruth:
        """Return the facts against which an affected batch is scored."""
        truth = find_ground_truth(self._spec, outcome, self._batch_began_ns)
        detail = self._spec.drill.detail
        if detail is not None and detail.answer_kind == "release":
            # The trainee is asked which release (setting change) caused the incident. Only the plan has that answer.
            return replace(truth, details=self._plan.trigger_release_ids)
        return truth

    def _evidence_files(self, outcome: Outcome) -> tuple[str, ...]:
        """Return the prefixes of the log files that show the root cause."""
        files = {
            record.partition(".jsonl")[0] for evidence in outcome.violations.evidence for record in evidence.records
        }
        files |= {*self._spec.drill.evidence_logs}
        if self._spec.window is not None:  # names the process whose fault causes the violations
            files |= {f"{folder}/{self._spec.window.process}" for folder in KIND_FIELD_BY_FOLDER}
        return tuple(sorted(files))

    @property
    def _first_affected_batch(self) -> Batch:
        return next(batch for batch in self._plan.batches if batch.affected)

    @property
    def needs_unmitigated_rerun(self) -> bool:
        """Whether the first affected batch must be rerun to measure the failure without mitigations.

        This is the case if the trainee changed a setting before the first valid affected batch ended.
        """
        affected = self._journal.valid_affected_batches
        if not affected:
            return False
        first = affected[0]
        changed_early = any(
            record.action.verb == Verb.MITIGATE and record.at_s < first.ended_s for record in self._journal.actions
        )
        return changed_early or first.settings != self._planned_settings(self._first_affected_batch)

    async def measure_unmitigated_violations(self) -> int:
        """Return the first affected batch's violation count without mitigations. Rerun the batch if needed."""
        affected = self._journal.valid_affected_batches
        if not affected:
            return 0
        if not self.needs_unmitigated_rerun:
            return affected[0].violations
        first = self._first_affected_batch
        try:
            outcome = await self._run_incident(
                self._build_run_options(first, self._planned_settings(first)), monitored=False
            )
        except LostRun:
            return max(batch.violations for batch in affected)
        return outcome.violations.count

    def _build_run_options(self, batch: Batch, settings: Mapping[str, str]) -> RunOptions:
        assignments = tuple(f"{name}={value}" for name, value in settings.items())
        omitted = () if batch.affected else spec_sections_omitted_in_baseline(self._spec)
        return RunOptions("broken", assignments, batch.seed, self._scale, self._backends, omitted)

    async def _run_incident(self, options: RunOptions, *, monitored: bool = True) -> Outcome:
        """Run the incident once. If `monitored` is false, the trainee sees none of its records or alerts."""
        self._journal.batch_began_monotonic_s = time.monotonic()
        self._batch_began_ns = time.monotonic_ns()
        self._monitor.reset()
        self._observer = RunObserver(self._spec)
        self._awaiting_restart.clear()
        session = self._session = await RunSession.open(RunRequest(self._spec.slug, options, str(self._runs)))
        self._run_dir = str(session.run_dir)
        outcome: Outcome | None = None
        baseline = self._journal.current_batch is not None and not self._journal.current_batch.affected
        try:
            async for events in session.updates():
                for event in events:
                    if isinstance(event, RunFinished):
                        outcome = event.outcome
                    elif monitored:
                        self._handle_run_update(event, is_baseline=baseline)
            if monitored and baseline:
                self._monitor.finish_baseline_batch()
            elif monitored:
                has_violations = outcome is not None and outcome.violations.count > 0
                self._monitor.finish_affected_batch(discard=self._holds_alerts and not has_violations)
        finally:
            self._session = None
            await session.close()
        assert outcome is not None, "a run without a verdict is a `LostRun`"
        return outcome

    # ---- events of the running batch

    @property
    def _holds_alerts(self) -> bool:
        """Whether alerts must wait for the run's verdict, because the overload alone can fire them."""
        return self._journal.is_host_overloaded() and self._journal.paged.is_set()

    def _handle_run_update(self, event: RunUpdate, *, is_baseline: bool) -> None:
        """Route an update of the running batch: a response to an injected fault, a clock reading or new records."""
        if isinstance(event, CommandResponse) and event.request in self._pending_injections:
            line, on_result, actor = self._pending_injections.pop(event.request)
            on_result(f"injected: {event.text}" if event.ok else f"failed: {event.text}")
            if event.ok:
                self._journal.add_remark("inject", line, actor)
        elif isinstance(event, Clock):
            self._now_ns = event.mono_ns
            if not is_baseline:
                self._monitor.check(event.mono_ns, hold=self._holds_alerts)
        elif isinstance(event, RecordLines):
            self._handle_records(event)

    def _handle_records(self, records: RecordLines) -> None:
        self._observer.add_records(records)
        if records.file == "supervisor.jsonl":
            self._finish_restarts(records)
        elif records.file == "phases.jsonl":
            for line in records.lines:
                self._enter_phase(line["phase"], line["mono_ns"])
        elif records.file.partition("/")[0] in KIND_FIELD_BY_FOLDER:
            self._monitor.add_records(records)

    def _enter_phase(self, phase: str, at_ns: int) -> None:
        self._is_workload_running = phase == "running"
        if phase == "running":
            while self._queued_injections:
                self.inject(*self._queued_injections.pop(0))
            self._monitor.start_workload(at_ns)
        elif phase == "ending":
            self._monitor.end_workload(at_ns)

    def _finish_restarts(self, records: RecordLines) -> None:
        """Start each process that `restart` killed, once the supervisor reports its exit."""
        for line in records.lines:
            if (
                line.get("event") == "exited"
                and line.get("process") in self._awaiting_restart
                and self._session is not None
            ):
                self._awaiting_restart.discard(line["process"])
                self._session.submit(f"restart {line['process']}")

    # ---- commands

    def apply_mitigation(self, change: SettingChange) -> EffectText:
        """Apply a change. Raise `UsageError` if it conflicts with another setting."""
        name, _, value = change.partition("=")
        # The other settings can change when the incident starts, so check both the first and the last planned batch.
        for batch in (self._plan.batches[0], self._plan.batches[-1]):
            settings = self._planned_settings(batch) | self._overrides | {name: value}
            self._reject_hidden_conflict(change, settings)
            resolve_settings(self._spec, "broken", (f"{other}={current}" for other, current in settings.items()))
        self._overrides[name] = value
        is_live = next(setting.is_live for setting in self._spec.settings if setting.name == name)
        if is_live and self._session is not None:
            self._session.submit(f"set {name} {value}")
            return APPLIED_IMMEDIATELY
        return DeferredEffect(APPLIES_NEXT_BATCH)

    def _reject_hidden_conflict(self, change: SettingChange, settings: Mapping[str, str]) -> None:
        """Raise `UsageError` if `change` conflicts with a setting that the trainee cannot see."""
        # Settings that configure the failure are hidden, so the error message must not name them.
        hidden = {setting.name for setting in self._spec.settings if setting.configures_failure}
        for conflict in self._spec.conflicts:
            if conflict.settings.items() <= settings.items() and hidden & conflict.settings.keys():
                raise UsageError(f"{change} is not available in this drill; choose another value or setting")

    def restart(self, name: str) -> EffectText:
        """Restart a process and describe the effect. Between batches there is nothing to kill."""
        is_up = {process.name: process.up for process in self._observer.snapshot().processes}
        if self._session is None or name not in is_up:
            return DeferredEffect(f"{APPLIES_NEXT_BATCH}: {name} is not running now, and starts as a new process")
        if is_up[name]:
            self._session.submit(f"crash {name}")
            self._awaiting_restart.add(name)
        else:
            self._session.submit(f"restart {name}")
        return "affects only the current requests"

    def inject(self, line: str, on_result: ResultCallback, actor: str = "") -> EffectText:
        """Submit an instructor's fault command, or queue it until a workload runs, and describe which happened.

        The run's response is passed to `on_result` later.
        """
        if self._session is None or not self._is_workload_running:
            self._queued_injections.append((line, on_result, actor))
            return f"queued for the next request batch: {line}"
        self._pending_injections[self._session.submit(line)] = line, on_result, actor
        return f"injecting: {line}"
