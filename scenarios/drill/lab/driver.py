"""Runs the lab drill.

The driver injects one planned fault, such as a hung process on n3. The trainee can restart or replace a node, transfer
the leadership, or send a simulated repair crew. The fault lasts until one of these ends it.

`LabDriver` implements the `Driver` protocol, which was designed for incidents that rerun a workload and check its
results. The protocol's terms have these meanings in the lab:

    batch           A period of the cluster's operation. Each one is scored separately.
    violations      The seconds of a batch in which an alert was firing.
    setting change  A one-off operation. For example, `replace=n2` replaces the node n2.
"""

import asyncio
import time
from collections.abc import AsyncIterator, Coroutine
from contextlib import asynccontextmanager
from functools import partial
from typing import Any

from msgspec.structs import replace

from cluster.commands import parse
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import SECOND, Micros
from cluster.lab.session.live import LiveSession
from cluster.telemetry.control import DRILL_CLIENT
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.events import CommandDone, OpsCounted
from cluster.telemetry.fold import fold_all
from cluster.telemetry.specs import LabSpec
from scenarios.drill.engine.driver import APPLIED_IMMEDIATELY, EffectText, ResultCallback
from scenarios.drill.engine.journal import Journal
from scenarios.drill.engine.pace import Pace
from scenarios.drill.lab.alerts import LabAlertMonitor
from scenarios.drill.lab.causes import SLOW_LEADER
from scenarios.drill.lab.faults import NODES, pick_fault
from scenarios.drill.lab.observer import LabObserver
from scenarios.drill.lab.operations import IDLE_VALUE, REPAIR_DURATION_S
from scenarios.drill.lab.truth import build_ground_truth
from scenarios.drill.model.action_records import ActionOutcome, last_action, last_diagnosis
from scenarios.drill.model.actions import DrillAction, Verb
from scenarios.drill.model.batch_result import SERVED_MIN, BatchResult
from scenarios.drill.model.ground_truth import GroundTruth, matches_detail
from scenarios.drill.model.plan import LEVELS, Batch, Plan
from scenarios.drill.model.setting_change import SettingChange
from scenarios.drill.saved.resumable import ClaimedCheckpoint, ResumeState
from scenarios.drill.trainee.observations import AlertState, BatchObservation
from scenarios.records.outcome import AlertFired
from scenarios.spec.model import IncidentSpec

LEADER_TIMEOUT_S = 20.0
CLIENT_WARMUP_S = 2.0  # time for the clients to find the first leader
QUIET_S = 1.0  # the alerts' conditions already cover several seconds
LEADER_TRANSFER_ATTEMPTS_MAX = 5
LEADER_TRANSFER_WAIT_S = 1.0
FAULT_STEP_INTERVAL_S = 0.5  # between the steps of a fault that is injected gradually
RESTART_DOWNTIME = "300ms"


class LabDriver:
    """Runs the cluster, injects the fault and applies the trainee's operations.

    Args:
        plan: The batches to run, and the seed that selects the fault.
        scale: The factor by which the durations of batches and repairs are multiplied.
        journal: Records the drill's alerts and the trainee's actions.
        observer: Turns the cluster's state into the logs and metrics that the trainee sees.
        monitor: Decides which alerts are firing.
        requires_faulty_nodes: Whether the repair crew needs the names of the faulty nodes as well as the root cause.
        pace: Decides when a batch ends.
    """

    needs_unmitigated_rerun = False  # see `measure_unmitigated_violations`

    def __init__(
        self,
        spec: IncidentSpec,
        plan: Plan,
        scale: float,
        journal: Journal,
        observer: LabObserver,
        monitor: LabAlertMonitor,
        *,
        requires_faulty_nodes: bool = False,
        pace: Pace,
    ) -> None:
        self._spec = spec
        self._plan = plan
        self._scale = scale
        self._journal = journal
        self._observer = observer
        self._monitor = monitor
        self._requires_faulty_nodes = requires_faulty_nodes
        self._batch_s = LEVELS[plan.level].batch_interval_s * scale
        self._pace = pace
        self._fault = pick_fault(plan.seed, plan.cause)
        self._fault_injected = False
        self._is_running = False
        self._firing: set[str] = set()  # alert kinds
        self._firing_us: Micros = 0  # how long any alert has been firing in this batch
        self._last_node_number = len(NODES)
        self._baseline_per_s = 0.0  # successful requests
        self._first_ops: OpsCounted | None = None  # the report at the start of a short baseline
        self._observations: dict[int, BatchObservation] = {}  # by batch number
        self._background: list[asyncio.Task[None]] = []
        self._repairs_in_progress: set[int] = set()  # the indexes of their actions in the journal
        self._pending_injections: dict[int, tuple[str, ResultCallback, str]] = {}  # by request number
        self._tasks: asyncio.TaskGroup
        self._session: LiveSession

    @property
    def settings(self) -> dict[str, str]:
        """A fixed placeholder value for each operation, because `Driver` treats operations as settings with values."""
        return self._spec.variant_settings("broken")

    def build_resume_state(self) -> ResumeState | None:
        """Return None: a lab drill cannot be resumed, because the cluster stops with the drill's process."""
        return None

    def rescale(self, scale: float) -> bool:
        """Return False: the cluster keeps running between batches, with the timeouts that it started with."""
        return False

    def restore(self, checkpoint: ClaimedCheckpoint) -> None:
        """Do nothing: a lab drill cannot be resumed."""

    @property
    def alert_states(self) -> tuple[AlertState, ...]:
        return self._monitor.states

    def observe(self, *, is_running: bool = False) -> BatchObservation:
        """Return what the trainee can see of the current batch. `is_running` is ignored."""
        return replace(self._observer.snapshot(), impact=self._alerting_s)

    def load_observation(self, batch: BatchResult) -> BatchObservation:
        """Return the logs and metrics of a completed batch."""
        return replace(self._observations[batch.number], setup_s=batch.began_s)

    @asynccontextmanager
    async def start(self) -> AsyncIterator[None]:
        """Start the lab, wait for its first leader, and stop the lab on exit."""
        spec = LabSpec(nodes=len(NODES), seed=self._plan.seed, zones=self._fault.zones)
        self._session = await LiveSession.open(spec, DRILL_CLIENT)
        self._view = self._session.initial
        try:
            async with asyncio.TaskGroup() as tasks:
                self._tasks = tasks
                event_task = tasks.create_task(self._follow_lab())
                await self._wait_for_leader()
                self._is_running = True
                yield
                self._is_running = False
                for task in (event_task, *self._background):
                    task.cancel()
        finally:
            await self._session.close(end=True)

    async def _wait_for_leader(self) -> None:
        until_s = time.monotonic() + LEADER_TIMEOUT_S
        while not any(not term.ended_us for term in self._view.leader_terms):
            if time.monotonic() > until_s:
                raise EnvironmentFailed(
                    f"cannot start the drill: the cluster elected no leader within {LEADER_TIMEOUT_S:.0f} s"
                )
            await asyncio.sleep(0.05)
        if self._fault.zones:  # before the baseline, because the leader's region decides what latency is normal
            await self._make_target_leader()
        await asyncio.sleep(CLIENT_WARMUP_S)

    async def _follow_lab(self) -> None:
        """Update the cluster view from the lab's events. Raise `EnvironmentFailed` if the lab stops."""
        async for events in self._session.events():
            before_us = self._view.now_us
            self._view = fold_all(self._view, events)
            for event in events:
                if isinstance(event, CommandDone) and event.client_name == self._session.name:
                    self._finish_injection(event)
            if self._journal.is_batch_running:
                self._observer.update(self._view)
                self._check_alerts(self._view.now_us - before_us)
        raise EnvironmentFailed(f"the lab stopped: {self._view.closed or 'reason unknown'}")

    def _check_alerts(self, elapsed_us: Micros) -> None:
        """Page once for each alert that starts firing. Before the fault, only record the baseline metrics."""
        firing = self._monitor.evaluate(self._view)
        baseline = self._journal.current_batch is None or not self._journal.current_batch.affected
        if baseline:
            self._monitor.update_baseline(self._view)
        # A brief condition is no failure, but an outage is not over while one holds.
        if firing or (self._monitor.has_condition and not self._pace.is_quiet):
            self._journal.report_failure()
        if firing:
            self._firing_us += elapsed_us
        for alert in firing:
            if not baseline and alert.kind not in self._firing:
                self._journal.page(AlertFired(alert.name, 0.0, alert.value, alert.message))
        self._firing = {alert.kind for alert in firing}

    @property
    def _alerting_s(self) -> int:
        return round(self._firing_us / SECOND)

    # ---- batches

    async def run_batch(self, batch: Batch) -> BatchResult:
        """Observe the cluster for one batch. If the incident starts with this batch, inject the planned fault first."""
        began_s = self._journal.batch_began_monotonic_s = time.monotonic()
        self._observer.begin(self._view)
        self._firing_us = 0
        ops_before = self._view.ops
        fault_offset_s = None
        if batch.affected and not self._fault_injected:
            if self._fault.cause == SLOW_LEADER:
                await self._make_target_leader()
            fault_offset_s = round(time.monotonic() - began_s, 3)
            await self._inject_planned_fault()
        is_short = self._pace.short_baseline_batch_s and not batch.affected
        length_s = self._pace.short_baseline_batch_s if is_short else self._batch_s
        if self._pace.is_responsive and batch.affected:
            is_clean = partial(self._is_clean_since, ops_before)
            await self._pace.wait_for_batch_end(batch, self._journal.batch_offset_s, length_s, is_clean)
        else:
            await asyncio.sleep(max(0.0, began_s + length_s - time.monotonic()))
        succeeded_per_s = self._measure_throughput(ops_before)
        if is_short:  # such batches are too noisy to compare with each other, so they form one measurement
            self._first_ops = self._first_ops or ops_before
            succeeded_per_s = self._baseline_per_s = self._measure_throughput(self._first_ops)
        elif not batch.affected:
            self._baseline_per_s = max(self._baseline_per_s, succeeded_per_s)
        observation = self._observations[batch.number] = self._observer.snapshot()
        alerting_s = self._alerting_s
        # The throughput relative to the best batch before the fault.
        served_share = round(min(1.0, succeeded_per_s / max(1e-9, self._baseline_per_s)), 3)
        truth = (
            build_ground_truth(self._fault, observation, alerting_s, fault_offset_s)
            if batch.affected
            else GroundTruth()
        )
        return BatchResult(
            number=batch.number,
            affected=batch.affected,
            began_s=round(self._journal.batch_offset_s, 3),
            ended_s=self._journal.now_s(),
            verdict="FAIL" if alerting_s else "PASS",
            violations=alerting_s,
            settings=self.settings,
            run_dir="",
            evidence_files=self._spec.drill.evidence_logs,
            served=served_share,
            truth=truth,
        )

    def _is_clean_since(self, ops_before: OpsCounted | None) -> bool:
        if self._alerting_s or self._monitor.has_condition:
            return False
        return self._measure_throughput(ops_before) >= SERVED_MIN * self._baseline_per_s

    def _measure_throughput(self, before: OpsCounted | None) -> float:
        """Return the successful requests per second since the report `before`."""
        # Use the reports' own times: in a short batch, one report more or less would distort the rate.
        after = self._view.ops
        if before is None or after is None or after.at_us <= before.at_us:
            return 0.0
        return (after.ok - before.ok) * SECOND / (after.at_us - before.at_us)

    async def _make_target_leader(self) -> None:
        """Make the planned fault's first node the leader. Retry if the transfer fails."""
        node = self._fault.nodes[0]
        for _ in range(LEADER_TRANSFER_ATTEMPTS_MAX):
            if any(term.node == node for term in self._view.leader_terms if not term.ended_us):
                break
            await self._session.submit(f"transfer {node}")
            await asyncio.sleep(LEADER_TRANSFER_WAIT_S)

    async def _inject_planned_fault(self) -> None:
        self._fault_injected = True
        for _ in range(self._fault.template.injection_count):
            await self._session.submit(self._fault.command)
            await asyncio.sleep(FAULT_STEP_INTERVAL_S)

    async def measure_unmitigated_violations(self) -> int:
        """Return the length of a batch in seconds: if the trainee did nothing, an alert would fire throughout."""
        return round(self._batch_s)

    # ---- commands of the trainee and the instructor

    def apply_mitigation(self, change: SettingChange) -> EffectText:
        """Start an operation, such as `transfer=n1` or `repair=yes`. Return text that says when it takes effect."""
        self._require_running()
        name, _, value = change.partition("=")
        if value == IDLE_VALUE:
            raise UsageError(f"{name}: {IDLE_VALUE!r} has no effect; choose another value")
        if name == "repair":
            return self._start_repair()
        self._run_in_background(self._submit_operation(name, value))
        return APPLIED_IMMEDIATELY

    def _start_repair(self) -> EffectText:
        """Send the repair crew. Raise `UsageError` if the trainee has not said what to repair."""
        actions = self._journal.actions
        diagnosis = last_diagnosis(actions)
        if diagnosis is None:
            raise UsageError("repair: diagnose the root cause first, so that the crew knows what to repair")
        detail = last_action(actions, Verb.DETAIL) if self._requires_faulty_nodes else None
        if self._requires_faulty_nodes and detail is None:
            raise UsageError(
                "repair: name the affected nodes first with `detail`, so that the repair crew knows which nodes "
                "to repair"
            )
        nodes = detail.action.argument if detail is not None else ""
        self._repairs_in_progress.add(len(actions))
        self._journal.repair_due_s = self._journal.now_s() + REPAIR_DURATION_S * self._scale
        self._run_in_background(self._repair(diagnosis.action, nodes, len(actions)))
        return f"repair crew dispatched, ETA {REPAIR_DURATION_S * self._scale:.0f} s"

    def restart(self, name: str) -> EffectText:
        """Restart the node `name`, crashing it first if it is up."""
        self._require_running()
        self._run_in_background(self._submit_operation("restart", name))
        return APPLIED_IMMEDIATELY

    def inject(self, line: str, on_result: ResultCallback, actor: str = "") -> EffectText:
        """Inject an additional fault for the instructor named `actor`. `line` is a lab command, such as `crash n2`.

        `on_result` receives the lab's response.
        """
        self._require_running()
        parse(line, self._view.dialect)  # raises on a syntax error, before the command is submitted
        self._run_in_background(self._submit_injection(line, on_result, actor))
        return f"injecting: {line}"

    def _require_running(self) -> None:
        if not self._is_running:
            raise UsageError("the cluster is not running")

    def _run_in_background(self, work: Coroutine[Any, Any, None]) -> None:
        self._background.append(self._tasks.create_task(work))

    async def _submit_injection(self, line: str, on_result: ResultCallback, actor: str) -> None:
        request = await self._session.submit(line)
        self._pending_injections[request] = line, on_result, actor

    def _finish_injection(self, response: CommandDone) -> None:
        if response.request not in self._pending_injections:
            return
        line, on_result, actor = self._pending_injections.pop(response.request)
        if response.outcome == CommandOutcome.DONE:
            on_result(f"injected: {response.answer}")
            self._journal.add_remark("inject", line, actor)
        else:
            on_result(f"failed: {response.answer}")

    async def _repair(self, diagnosis: DrillAction, nodes: str, action_index: int) -> None:
        """Simulate the repair crew: wait, then heal the fault if the trainee has identified it correctly.

        Args:
            nodes: The nodes that the trainee named as faulty, or "" if `requires_faulty_nodes` is false.
            action_index: The position in the journal of the `repair` action, which receives the result.
        """
        await asyncio.sleep(REPAIR_DURATION_S * self._scale)
        is_right_place = not nodes or matches_detail(nodes, self._fault.details)
        correct = diagnosis.root_cause_id == self._plan.root_cause_id and is_right_place
        if correct:
            await self._session.submit("heal")
        result = "fault repaired" if correct else "diagnosed fault not found"
        self._observer.add_external_line(
            "crew", f"{result}: {diagnosis.argument}{nodes and f' ({nodes})'}", self._view.now_us
        )
        self._end_repair(action_index, result, ActionOutcome.REPAIRED if correct else ActionOutcome.WRONG_REPAIR)

    def finish(self) -> None:
        """Record each repair whose crew is still working as unfinished."""
        for index in sorted(self._repairs_in_progress):
            self._end_repair(index, "unfinished when the drill ended", ActionOutcome.NONE)

    def _end_repair(self, action_index: int, result: str, outcome: ActionOutcome) -> None:
        self._repairs_in_progress.discard(action_index)
        actions = self._journal.actions
        actions[action_index] = replace(
            actions[action_index],
            result=f"repair crew: {result}",
            delayed_until_s=self._journal.now_s(),
            outcome=outcome,
        )
        self._journal.announce(f"repair crew: {result}")

    async def _submit_operation(self, operation: str, node: str) -> None:
        """Translate the trainee's operation on `node` into a lab command, and submit it."""
        match operation:
            case "restart" if self._view.nodes[node].process == "down":
                line = f"restart {node}"
            case "restart":
                line = f"crash {node} for {RESTART_DOWNTIME}"
            case "replace":
                self._last_node_number += 1
                line = f"replace {node} n{self._last_node_number}"
            case _:
                line = f"{operation} {node}"
        await self._session.submit(line)
