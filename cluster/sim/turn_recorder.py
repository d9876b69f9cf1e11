"""Records a simulated run for the debugger, as a sequence of `Turn`, `LostMessage` and `ExternalEvent` records.

A step can produce several records.

Recording does not change the run. Without a recorder, the only cost is a check against None per input and message.
"""

from array import array
from collections import deque
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from cluster.core.effects import Effect, EmitEvent, FromPeer, ReplicaInput, SendReply
from cluster.core.gossip.messages import GossipMessage
from cluster.core.raft.messages import AppendEntriesResponse, RaftMessage
from cluster.core.raft.ready import Persist, RaftEvent
from cluster.core.types import Micros, NodeId
from cluster.sim.client_log import ClientLog
from cluster.telemetry.events import ProcessChanged
from cluster.telemetry.tracing.field_changes import FieldTracker, read_fields
from cluster.telemetry.tracing.gossip_trace import DetectorUpdate, GossipTracer, GossipTraceReport
from cluster.telemetry.tracing.input_kinds import START, input_kind, message_kind
from cluster.telemetry.tracing.turns import (
    ExternalEvent,
    LostMessage,
    MatchChange,
    SentMessage,
    TracedEvent,
    TraceRecord,
    TraceReport,
    Turn,
)

if TYPE_CHECKING:
    from cluster.sim.branches.lab_reporter import LabReporter
    from cluster.sim.machines.host import Host
    from cluster.sim.machines.network import Link


class _HostState:
    """What the recorder remembers about one host between its turns."""

    __slots__ = ("gossip_tracer", "process_epoch", "queued_input_ids", "raft_fields")
    gossip_tracer: GossipTracer  # of the current process

    def __init__(self) -> None:
        self.raft_fields = FieldTracker()
        self.process_epoch = 0  # differs from `Host.epoch` after a restart
        self.queued_input_ids: deque[int] = deque()  # while the process is paused


class TurnRecorder:
    """Assembles records from the simulator's calls, and passes each completed record to `on_record`.

    The simulator's main loop calls `begin_step` and `flush`. Network links and hosts call the other methods as they
    handle messages and inputs.

    Attributes:
        step_times_us: The simulation time of each step, indexed by step number.
        client_log: The clients' operations. The clients write to it themselves.
        lab_reporter: Receives the heartbeats and disk writes from here, and the run's events from `RunChecker`.
    """

    def __init__(self, on_record: Callable[[TraceRecord], None], lab_reporter: LabReporter | None = None) -> None:
        self._on_record = on_record
        self.lab_reporter = lab_reporter
        self.step_times_us = array("q", (0,))
        self.client_log = ClientLog(lambda: (self._step, self._now))
        self._step = self._callback_id = 0
        self._now: Micros = 0
        self._hosts: dict[NodeId, _HostState] = {}
        self._process_states: dict[NodeId, str] = {}
        self._in_flight: dict[int, str] = {}  # message id -> kind
        self._dequeued_input = 0  # the id of the queued input that a resumed node handles next
        # The input being handled. `_host` is None between inputs.
        self._host: Host | None = None
        self._input: ReplicaInput
        self._input_kind = ""
        self._trigger = 0
        self._ahead_us: Micros = 0  # the node's clock minus simulation time
        self._effects: Sequence[Effect] = ()
        self._gossip_reports: Sequence[GossipTraceReport] = ()
        self._matches_before: dict[NodeId, int] = {}  # empty unless the input is a response to an append
        self._sent: list[SentMessage] = []
        self._records_after_turn: list[LostMessage | ExternalEvent] = []  # emitted by the next `flush`

    def begin_run(self, now: Micros) -> None:
        """Set the time of step 0."""
        self.step_times_us[0] = self._now = now

    @property
    def step(self) -> int:
        """The step that is being recorded."""
        return self._step

    def begin_step(self, step: int, callback_id: int, now: Micros) -> None:
        """Start step number `step`, which runs the callback `callback_id` at time `now`."""
        self._begin(step, callback_id, now)
        self.step_times_us.append(now)

    def begin_actions_before_step(self, step: int, now: Micros) -> None:
        """Attribute to `step` the work that is done just before it, such as a debugger action."""
        self._begin(step, 0, now)

    def _begin(self, step: int, callback_id: int, now: Micros) -> None:
        self.flush()
        self._step = step
        self._callback_id = callback_id
        self._now = now

    def end_run(self) -> None:
        """Finish recording, and make sure that `step_times_us` has an entry for the last step."""
        # The entry is missing if the run ended just before that step, during a debugger action or the final heal.
        if self._step == len(self.step_times_us):
            self.step_times_us.append(self._now)

    def flush(self) -> None:
        """Pass the pending records to `on_record`: first the current turn, if any, then the other types of record."""
        host = self._host
        if host is not None:
            self._host = None
            replica = host.replica
            assert replica is not None, "a node that handles an input is running"
            effects = self._effects
            self._effects = ()
            sent = self._sent
            self._sent = []
            reports: tuple[TraceReport, ...] = tuple(
                [
                    effect.event
                    for effect in effects
                    if type(effect) is EmitEvent and isinstance(effect.event, RaftEvent)
                ]
            )
            reports += tuple(self._gossip_reports)
            self._gossip_reports = ()
            writes = tuple([effect.token for effect in effects if type(effect) is Persist])
            changed = self._hosts[host.node].raft_fields.update(read_fields(replica), self._ahead_us)
            self._on_record(
                Turn(
                    step=self._step,
                    at_us=self._now,
                    node=host.node,
                    input_kind=self._input_kind,
                    trigger=self._trigger,
                    input=self._input,
                    changed=changed,
                    sent=tuple(sent),
                    writes=writes,
                    reports=reports,
                    clock_offset_us=self._ahead_us,
                    replies=tuple([effect for effect in effects if type(effect) is SendReply]),
                    match_changes=self._list_match_changes(host),
                )
            )
        if self._records_after_turn:
            after = self._records_after_turn
            self._records_after_turn = []
            for record in after:
                self._on_record(record)

    def _list_match_changes(self, host: Host) -> tuple[MatchChange, ...]:
        if not self._matches_before:
            return ()
        changes = []
        for follower, after in _read_match_indexes(host).items():
            before = self._matches_before.get(follower, after)
            if before != after:
                changes.append(MatchChange(follower, before, after))
        return tuple(changes)

    # ---- hosts --------------------------------------------------------------------------------------------------

    def begin_turn(self, host: Host, input: ReplicaInput) -> None:
        """Start recording a node's handling of one input."""
        self.flush()
        host_state = self._hosts.setdefault(host.node, _HostState())
        self._host = host
        self._input = input
        self._ahead_us = host.node_time_us() - self._now
        # A message has the id of the callback that delivers it, so the trigger also identifies the message.
        self._trigger = self._dequeued_input or self._callback_id
        self._dequeued_input = 0
        self._input_kind = self._in_flight.pop(self._trigger, "") or input_kind(input)
        self._matches_before = {}
        if isinstance(input, FromPeer) and isinstance(input.message, AppendEntriesResponse):
            self._matches_before = _read_match_indexes(host)
        if host_state.process_epoch != host.epoch:
            host_state.process_epoch = host.epoch
            self._input_kind = START
            assert host.replica is not None, "a node that handles an input is running"
            host_state.gossip_tracer = GossipTracer(host.replica, is_new_process=True)

    def record_effects(self, effects: Sequence[Effect]) -> None:
        """Record the effects of the current turn: the actions that the node requested, such as disk writes."""
        assert self._host is not None, "`begin_turn` came first"
        self._effects = effects
        tracer = self._hosts[self._host.node].gossip_tracer
        self._gossip_reports = tracer.trace_turn(self._input, effects, self._now + self._ahead_us)
        if self.lab_reporter is None:
            return
        for report in self._gossip_reports:
            if isinstance(report, DetectorUpdate):
                self.lab_reporter.record_heartbeats(self._host.node, report)
        for effect in effects:
            if type(effect) is Persist:
                self.lab_reporter.record_write(self._host.node, effect.token, self._now)

    def record_input_queued(self, host: Host) -> None:
        """Record that the input of the current step is queued, because `host` is paused."""
        self._hosts[host.node].queued_input_ids.append(self._callback_id)

    def record_input_dequeued(self, host: Host) -> None:
        """Record that the resumed `host` is about to handle its oldest queued input."""
        self._dequeued_input = self._hosts[host.node].queued_input_ids.popleft()

    def record_queued_inputs_lost(self, host: Host) -> None:
        """Record the queued messages of a crashed process as lost."""
        self.flush()
        queued = self._hosts[host.node].queued_input_ids
        for message_id in queued:
            if message_id in self._in_flight:
                self.record_message_lost(message_id, "receiver", "down", 0)
        queued.clear()

    def record_external_event(self, event: TracedEvent) -> None:
        previous_state = ""
        if isinstance(event, ProcessChanged):
            previous_state = self._process_states.get(event.node, "")
            self._process_states[event.node] = event.state
        self._records_after_turn.append(ExternalEvent(self._step, event, previous_state))

    # ---- links --------------------------------------------------------------------------------------------------

    def record_message_sent(self, link: Link, message: RaftMessage | GossipMessage, message_id: int) -> None:
        """Add a message to the current turn, and track it until it is handled or lost."""
        kind = self._in_flight[message_id] = message_kind(
            message, is_heartbeat=link.source.handling_heartbeat or not getattr(message, "entries", True)
        )
        self._sent.append(
            SentMessage(message_id, self._step, self._now, link.source.node, link.target.node, kind, message)
        )

    def record_loss_on_arrival(self, link: Link, *, dropped_by_user: bool) -> None:
        """Record that the message which arrives in the current step is lost at the receiver.

        `dropped_by_user` is true if the debugger's `drop` command caused the loss.
        """
        if dropped_by_user:
            cause = "dropped"
        elif link.cut:
            cause = "cut"
        else:
            cause = "down" if link.target.replica is None else "full"
        self.record_message_lost(
            self._callback_id,
            "receiver",
            cause,
            link.fault.fault_id if cause == "cut" and link.fault is not None else 0,
        )

    def record_message_lost(self, message_id: int, location: str, cause: str, fault_id: int) -> None:
        """Record the loss of a message.

        `location` is "sender" or "receiver", `cause` is a code such as "down" (see `LostMessage`), and `fault_id`
        identifies the responsible fault, or is 0.
        """
        del self._in_flight[message_id]
        self._records_after_turn.append(LostMessage(message_id, self._step, self._now, location, cause, fault_id))


def _read_match_indexes(host: Host) -> dict[NodeId, int]:
    if host.replica is None or host.replica.raft is None:
        return {}
    return {follower: progress.match_index for follower, progress in host.replica.raft.state.progress.items()}
