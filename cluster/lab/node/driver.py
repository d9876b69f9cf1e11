"""Runs a node's `Replica` on the event loop.

The driver passes each input to the replica, and performs the effects that the replica returns. For example, a leader
turns a client's write into messages to its followers and a disk write. The work is done in *steps*:
1. Read the clock. If a long gap shows that the process was paused, notify the replica before anything else.
2. Handle the queued inputs.
3. Fire the replica's timers. They come after the inputs, so a heartbeat that has arrived prevents an election.
4. Send the buffered output, write to disk, and schedule the next step.

Invariants:
- Effects are performed only here, in the order in which the replica returned them.
- If the replica fails an internal check, the process ends before it sends anything else.
"""

import asyncio
import time
from collections.abc import Callable
from typing import Any

from cluster.clock.lab_clock import LabClock
from cluster.clock.monotonic import now_us as machine_now_us
from cluster.commands.tuning import Tuning
from cluster.core.clock import NodeClock, PauseDetector
from cluster.core.effects import (
    Effect,
    EmitEvent,
    FromGossip,
    FromPeer,
    OperatorCommand,
    ReplicaInput,
    Retune,
    SendGossip,
    SendPeer,
    SendReply,
)
from cluster.core.errors import TemporarilyUnavailable, UsageError
from cluster.core.policy import Policy, RaftPolicy
from cluster.core.raft.ready import Persist, Persisted, ProcessResumed, Tick
from cluster.core.replica import Replica
from cluster.core.types import MS, Micros, Role
from cluster.debugger.search.patterns import Pattern
from cluster.faults.plan import FaultPlan
from cluster.lab.node.breakpoints import BreakpointHit, BreakpointInbox
from cluster.lab.node.client_port import ClientPort
from cluster.lab.node.control import ControlLink
from cluster.lab.node.fault_shim import FaultShim
from cluster.lab.node.inbox import AwaitedCommand, Inbox
from cluster.lab.node.recorder import NodeTurnRecorder, ReportingTransport, ReportSink
from cluster.lab.node.round_trips import RttEstimator
from cluster.lab.node.storage import Storage
from cluster.lab.node.transport import Transport
from cluster.lab.node.warning_log import WarningLog
from cluster.telemetry.events import ClockGap, DigestReported, FaultPlanApplied, LeaderCommit, NodeState, RoleReported
from cluster.telemetry.node_reports.heartbeat_log import HeartbeatLog
from cluster.telemetry.node_reports.node_state import ProcessMetrics, build_node_state
from cluster.telemetry.node_reports.replica_events import to_telemetry_event
from cluster.telemetry.tracing.input_kinds import START, TRACE_STARTED

# With this many client writes pending, a leader writes to disk on the storage thread instead of blocking the step.
PROPOSALS_UNDER_LOAD = 8


class Driver:
    """Connects a replica to its clock, transport, storage and telemetry.

    Times are named after their clock:
    - `machine_us`: the machine's monotonic clock.
    - `lab_us`: lab time.
    - `node_us`: lab time with this node's injected skew and drift. The replica sees only this clock.

    Args:
        pause_gap_us: A longer gap between two readings of lab time means that this process was paused.
        shim: Applies the fault plan to this node's messages.
        control: The connection to the lab's supervisor process, which receives the telemetry.
        on_internal_error: Called with an unexpected exception from a step.
        heartbeat_log: Collects the arrival times of the peers' heartbeats for telemetry, or None.
    """

    def __init__(
        self,
        replica: Replica,
        *,
        epoch: int,
        pause_gap_us: Micros,
        lab_clock: LabClock,
        shim: FaultShim,
        warnings: WarningLog,
        control: ControlLink,
        on_internal_error: Callable[[BaseException], None],
        heartbeat_log: HeartbeatLog | None = None,
    ) -> None:
        self._lab_clock = lab_clock
        self._machine_us = machine_now_us()  # the latest reading of the machine clock
        lab_us = lab_clock.now(self._machine_us)
        self.inbox = Inbox(self.wake)
        self.clients = ClientPort(self.inbox)
        self._replica = replica
        self._epoch = epoch
        self._shim = shim
        self._warnings = warnings
        self._control = control
        self._on_internal_error = on_internal_error
        self._heartbeat_log = heartbeat_log
        self._clock = NodeClock(lab_us)
        self._pause_detector = PauseDetector(pause_gap_us, lab_us)
        self._round_trips = RttEstimator()
        self._loop = asyncio.get_running_loop()
        self._is_step_scheduled = False
        # A new leader sends its state with the election event, in case that event triggers a freeze.
        self._was_just_elected = False
        self._stopped = True
        self._timer: asyncio.TimerHandle | None = None
        self._timer_due_machine_us: Micros = 0
        self._recorder: NodeTurnRecorder | None = None
        self._breakpoints: BreakpointInbox | None = None
        self._transport: Transport
        self._storage: Storage

    def start(self, transport: Transport, storage: Storage, plan: FaultPlan) -> None:
        """Apply the initial fault plan and schedule the first step."""
        self._transport = transport
        self._storage = storage
        self._stopped = False
        self.apply_fault_plan(plan)
        self.wake()

    @property
    def started(self) -> bool:
        return not self._stopped

    @property
    def commit_index(self) -> int:
        """The commit index, or 0 on a node without Raft."""
        return 0 if self._replica.raft is None else self._replica.raft.commit

    def stop(self) -> None:
        self._stopped = True
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def wake(self) -> None:
        """Schedule a step for after the event loop has read its sockets."""
        if not (self._is_step_scheduled or self._stopped):
            self._is_step_scheduled = True
            self._loop.call_soon(self._step)

    def apply_fault_plan(self, plan: FaultPlan) -> None:
        """Apply a fault plan unless a newer one is active. Report the active plan's version to the supervisor."""
        machine_us = machine_now_us()
        lab_us = self._lab_clock.now(machine_us)
        if self._shim.apply(plan, lab_us):
            own = self._shim.node_fault
            self._clock.set_fault(own.skew_us, own.drift, lab_us)
            self._storage.set_fault(own.disk, own.disk_delay_us)
            if own.disk != "ok" and self._storage.oldest_request_age_us(lab_us):
                self._shim.record_disk_write()  # the fault also applies to a write that is waiting
        self._control.queue_event(FaultPlanApplied(self._replica.node, machine_us, self._shim.version))
        self.wake()

    def set_raft_policy(self, policy: RaftPolicy) -> None:
        """Replace the Raft policy. Call this between steps."""
        self._replica.set_raft_policy(policy)
        self.wake()

    def set_gossip_and_detector_policies(self, policy: Policy) -> None:
        """Replace the gossip and failure detector policies in the next step."""
        # Go through the inbox, so that a process pause is detected before the policies change.
        self.inbox.add_policy_change(Retune(policy.gossip, policy.detect))
        if self._heartbeat_log is not None:
            self._heartbeat_log.tuning = Tuning.from_policy(policy)

    def start_tracing(self, sink: ReportSink, *, is_process_start: bool = False) -> None:
        """Send the debugger's trace to `sink`: the current state, then the result of each input. Call between steps.

        `is_process_start` marks that state as the one with which the process started.
        """
        self.stop_tracing()
        node_us = self._clock.now(self._lab_clock.now(machine_now_us()))
        first_turn_kind = START if is_process_start else TRACE_STARTED
        self._recorder = recorder = NodeTurnRecorder(self._replica, self._transport, sink, node_us, first_turn_kind)
        self._replica = recorder  # type: ignore[assignment]
        self._transport = ReportingTransport(recorder)  # type: ignore[assignment]
        self._shim.on_drop = recorder.record_drop
        self._shim.on_duplicate = recorder.record_duplicate

    def stop_tracing(self) -> None:
        """Stop sending the debugger's trace, and remove the breakpoints. Call between steps."""
        if self._recorder is None:
            return
        self.resume_from_breakpoint(drop_message=False)
        self._replica = self._recorder.replica
        self._transport = self._recorder.transport
        if self._breakpoints is not None:
            self.inbox = self._breakpoints.inbox
        self._recorder = self._breakpoints = self._shim.on_drop = self._shim.on_duplicate = None

    def set_breakpoints(self, patterns: tuple[Pattern, ...], version: int) -> None:
        """Set the breakpoints, which apply only while tracing.

        `version` identifies this set of breakpoints, and is included in the report of each hit.
        """
        if self._breakpoints is None and patterns and self._recorder is not None:
            self._recorder.keep_recent_turns()
            self._breakpoints = BreakpointInbox(self.inbox, self._recorder)
            self.inbox = self._breakpoints  # type: ignore[assignment]
        if self._breakpoints is not None:
            self._breakpoints.patterns = patterns
            self._breakpoints.version = version

    def resume_from_breakpoint(self, *, drop_message: bool) -> None:
        """Continue to run steps. `drop_message` drops the message at which the node stopped."""
        if self._breakpoints is not None and self._breakpoints.is_stopped:
            self._breakpoints.resume(drop_message=drop_message)
            # This node stopped slightly earlier than the others, which must not count as a process pause.
            self._pause_detector.tick(self._lab_clock.now(machine_now_us()))
            self._is_step_scheduled = False
            self.wake()

    def build_state_report(self) -> NodeState:
        """Describe the node's current state for telemetry."""
        machine_us = machine_now_us()
        lab_us = self._lab_clock.now(machine_us)
        node_us = self._clock.now(lab_us)
        rtt = self._round_trips.smoothed_rtt_us
        metrics = ProcessMetrics(
            epoch=self._epoch,
            disk_busy_us=self._storage.oldest_request_age_us(lab_us),
            fsync_us=self._storage.median_write_us(),
            sent=self._transport.sent,
            received=self.inbox.received,
            dropped=self._shim.drop_counts(self._replica.members),
            rtt=tuple((peer, rtt[peer]) for peer in self._replica.members if peer in rtt),
            cpu_us=time.process_time_ns() // 1_000,
            telemetry_lost=self._control.telemetry_lost,
            skew_us=self._clock.offset_us(lab_us),
            heartbeats=self._take_heartbeat_report(node_us, lab_us),
            gossip_bytes_sent=self._transport.gossip_bytes_sent,
        )
        return build_node_state(self._replica, metrics, node_us, machine_us)

    def _take_heartbeat_report(self, node_us: Micros, lab_us: Micros) -> bytes:
        """Return the encoded report of the peers' heartbeat arrivals, or b"" if there is none."""
        # After a process pause, a report would show every peer as silent until the failure detector has been notified
        # of the pause.
        if self._heartbeat_log is None or self._pause_detector.gap_us(lab_us):
            return b""
        return self._heartbeat_log.take_report(self._replica.detector.inspect_all(node_us), node_us)

    # ---- steps

    def _step(self) -> None:
        self._is_step_scheduled = False
        if self._stopped:
            return
        try:
            self._run_step()
        except BreakpointHit as hit:
            self._is_step_scheduled = True  # makes `wake` a no-op until the node resumes
            self._flush()
            self._control.report_breakpoint(hit.report)
        except Exception as error:  # noqa: BLE001
            # Not swallowed: the callback ends the process with this error.
            self.stop()
            self._on_internal_error(error)

    def _run_step(self) -> None:
        """Run one step. Messages go out before the disk write, so followers write in parallel (Raft thesis §10.2.1)."""
        replica = self._replica
        node_us, lab_us = self._read_clocks()
        for input in self.inbox.take():
            self._handle(input, node_us, lab_us)
        due_node_us = replica.deadline()
        if due_node_us <= node_us:
            self._perform(replica.handle(Tick(), node_us), lab_us)
            due_node_us = replica.deadline()
        self._shim.release(lab_us)
        self._flush()
        while durable_token := self._storage.write(use_thread=replica.proposals_waiting >= PROPOSALS_UNDER_LOAD):
            node_us, lab_us = self._read_clocks()
            self._perform(replica.handle(Persisted(durable_token), node_us), lab_us)
            due_node_us = replica.deadline()
            self._flush()
        if self.inbox:
            self.wake()
        self._arm_timer(lab_us, due_node_us)

    def _read_clocks(self) -> tuple[Micros, Micros]:
        """Return the node's time and the lab time. If the process was paused, notify the replica first."""
        self._machine_us = machine_now_us()
        lab_us = self._lab_clock.now(self._machine_us)
        # A freeze of the whole lab also stops the lab clock, so it does not count as a pause.
        gap_us = self._pause_detector.tick(lab_us)
        node_us = self._clock.now(lab_us)
        if gap_us:
            self._control.queue_event(ClockGap(self._replica.node, self._machine_us, gap_us))
            self._perform(self._replica.handle(ProcessResumed(gap_us), node_us), lab_us)
        return node_us, lab_us

    def _flush(self) -> None:
        """Send buffered output, peers first so that their disk writes start early."""
        self._transport.flush()
        self.clients.flush()
        if self._was_just_elected:
            self._was_just_elected = False
            self._control.queue_state(self.build_state_report())
        self._control.flush_if_due(self._machine_us)

    def _handle(self, input: ReplicaInput | AwaitedCommand, node_us: Micros, lab_us: Micros) -> None:
        kind = type(input)
        if type(input) is FromPeer:
            self._round_trips.record_received(input.sender, input.message, lab_us)
        elif type(input) is FromGossip:
            if (sent_us := self._transport.echoes_us.pop(input.sender, None)) is not None:
                self._round_trips.add_sample(input.sender, max(0, lab_us - sent_us))
        elif kind is OperatorCommand:
            self._execute_command(input, 0, node_us, lab_us)  # type: ignore[arg-type]
            return
        elif kind is AwaitedCommand:
            self._execute_command(input.command, input.request_id, node_us, lab_us)  # type: ignore[union-attr]
            return
        self._perform(self._replica.handle(input, node_us), lab_us)  # type: ignore[arg-type]
        if kind is FromGossip and self._heartbeat_log is not None:
            self._heartbeat_log.record(self._replica.advanced_heartbeats, node_us)

    def _execute_command(self, command: OperatorCommand, request_id: int, node_us: Micros, lab_us: Micros) -> None:
        """Execute an operator command, and send the result to the supervisor.

        A `request_id` of 0 means that no result is expected. A rejection is then logged as a warning.
        """
        rejection = ""
        is_transient = False
        try:
            self._perform(self._replica.handle(command, node_us), lab_us)
        except UsageError as error:
            rejection = str(error)
            is_transient = isinstance(error, TemporarilyUnavailable)
        if request_id:
            self._control.send_command_result(request_id, rejection, is_transient)
        elif rejection:
            self._warnings.add("order", f"{command.verb} rejected: {rejection}")

    def _perform(self, effects: list[Effect], lab_us: Micros) -> None:
        for effect in effects:
            kind = type(effect)
            if kind is SendReply:  # by far the most frequent
                self.clients.reply(effect.token, effect.reply, effect.more)  # type: ignore[union-attr]
            else:
                _EFFECT_HANDLERS[kind](self, effect, lab_us)

    def _send_peer(self, effect: SendPeer, lab_us: Micros) -> None:
        self._round_trips.record_sent(effect.to, effect.message, lab_us)
        self._transport.send_peer(effect.to, effect.message, lab_us)

    def _persist(self, effect: Persist, lab_us: Micros) -> None:
        self._shim.record_disk_write()
        self._storage.submit(effect, lab_us)

    def _send_gossip(self, effect: SendGossip, lab_us: Micros) -> None:
        self._transport.send_gossip(effect.to, effect.message, lab_us)

    def _report(self, effect: EmitEvent, lab_us: Micros) -> None:
        telemetry_event = to_telemetry_event(self._replica.node, self._machine_us, effect.event)
        if type(telemetry_event) in _CHECKER_EVENTS:
            self._control.queue_checker_event(telemetry_event)  # type: ignore[arg-type]
        elif telemetry_event is not None:
            self._control.queue_event(telemetry_event)
            self._was_just_elected |= isinstance(telemetry_event, RoleReported) and telemetry_event.role == Role.LEADER

    # ---- the timer

    def _arm_timer(self, lab_us: Micros, due_node_us: Micros) -> None:
        """Arm the timer for the replica's deadline `due_node_us`, or earlier if other work needs it."""
        # The timer also fires for delayed messages, and at short intervals so that a process pause is detected.
        wait_us = min(self._pause_detector.interval_us, self._clock.until(due_node_us, lab_us))
        shim_due_lab_us = self._shim.due_us()
        if shim_due_lab_us is not None:
            wait_us = min(wait_us, max(0, shim_due_lab_us - lab_us))
        if wait_us == 0:
            self._loop.call_soon(self.wake)
            return
        wait_us = self._lab_clock.to_machine_duration_us(wait_us)
        due_machine_us = self._machine_us + wait_us
        if self._timer is not None:
            if self._timer_due_machine_us <= due_machine_us:
                return
            self._timer.cancel()
        # Round up to milliseconds, uvloop's resolution. Otherwise the timer would fire early and need rearming.
        self._timer = self._loop.call_later(-(-wait_us // MS) / 1_000, self._timer_fired)
        self._timer_due_machine_us = due_machine_us

    def _timer_fired(self) -> None:
        """Schedule a step if one is due, or else rearm the timer."""
        self._timer = None
        machine_us = machine_now_us()
        lab_us = self._lab_clock.now(machine_us)
        if self._is_nothing_due(lab_us):
            self._machine_us = machine_us
            self._pause_detector.tick(lab_us)
            self._control.flush_if_due(machine_us)
            self._arm_timer(lab_us, self._replica.deadline())
        else:
            # The step must run after the event loop has read its sockets. uvloop fires timers before it reads
            # sockets, so the step is deferred by two callbacks (`call_soon`, then `wake`) instead of one.
            self._loop.call_soon(self.wake)

    def _is_nothing_due(self, lab_us: Micros) -> bool:
        """Return whether the step can be skipped: no pause was detected, and no deadline or delayed message is due."""
        shim_due_lab_us = self._shim.due_us()
        return (
            not self._pause_detector.gap_us(lab_us)
            and self._replica.deadline() > self._clock.now(lab_us)
            and (shim_due_lab_us is None or shim_due_lab_us > lab_us)
        )


# The events that only checkers read. The control connection may delay them, to send them in batches.
_CHECKER_EVENTS = frozenset({DigestReported, LeaderCommit})
_EFFECT_HANDLERS: dict[type, Callable[[Driver, Any, Micros], None]] = {
    SendPeer: Driver._send_peer,
    Persist: Driver._persist,
    SendGossip: Driver._send_gossip,
    EmitEvent: Driver._report,
}
