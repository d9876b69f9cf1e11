"""Serves the dashboards and scripts that attach to a lab. The client side is `cluster.lab.session`.

A client first receives the current view, and then every event.

A slow client must not block the lab, so each client has a bounded queue (`PendingEvents`). If the queue fills up, the
client is disconnected.

Only an operator receives the lab's secrets. That gives it nothing new: the socket's directory admits only the user who
started the lab, and that user can read the arguments and the environment of its processes.
"""

import asyncio
import os
from collections import deque
from collections.abc import Callable, Sequence
from typing import Protocol

from msgspec.structs import replace

from cluster.clock.monotonic import now_us
from cluster.commands.words import LINE_CHARS_MAX
from cluster.core.errors import ProtocolError
from cluster.lab.supervisor.control_connection import ConnectionHandler, ControlConnection
from cluster.lab.supervisor.event_hub import EventHub
from cluster.net.attach import AttachServer
from cluster.net.wire import CONTROL, encode_event_frames
from cluster.telemetry.control import (
    PYTHON_CLIENT,
    BreakpointReached,
    ControlMessage,
    Goodbye,
    Hello,
    PauseEvents,
    ResumeNodes,
    SetBreakpoints,
    SetRelease,
    SubmitCommand,
    SubscribeTrace,
    TraceBatch,
    Welcome,
)
from cluster.telemetry.event_types.messages import MessagesLogged
from cluster.telemetry.event_types.requests import RequestsLogged
from cluster.telemetry.event_types.traffic import StderrLogged, TrafficCounted
from cluster.telemetry.events import (
    AttachmentChanged,
    CommandDone,
    DigestReported,
    Event,
    FaultPlanApplied,
    FaultPlanChanged,
    LabClosed,
    LeaderCommit,
    NodeState,
    OpsCounted,
    ProcessDelayed,
    ShadowSuspicion,
    SupervisorTick,
)
from cluster.telemetry.reducers.traffic_view import without_backlog
from cluster.telemetry.view import ClusterView

ATTACHED_CLIENTS_MAX = 16
_NAME_CHARS_MAX = 40
# A client with more queued commands is disconnected. To stay below this limit, the client (`LiveSession.submit`)
# spreads out the commands that a script schedules for the same instant.
_QUEUED_COMMANDS_MAX = 2_000
# How long one client's commands may run before the other clients are served, so that a burst does not delay them.
_TIME_SLICE_S = 0.005
_BATCH_EVENTS_MAX = 500
# The minimum time between two batches of events.
_BATCH_DELAY_S = 0.005
# The minimum time between batches if only `_DELAYABLE_EVENTS` are queued: half of the dashboard's refresh interval.
# There can be 200 such events per second, and waking the dashboard for each one is expensive.
_SLOW_BATCH_DELAY_S = 0.04
_DELAYABLE_EVENTS = (
    NodeState,
    OpsCounted,
    ProcessDelayed,
    SupervisorTick,
    DigestReported,
    LeaderCommit,
    FaultPlanApplied,
    ShadowSuspicion,
)
_PENDING_EVENTS_MAX = 20_000
# An event that lists faulty network links can be large: a partition of 50 nodes takes as much memory as 50 ordinary
# events. Every 25 links therefore count as one extra event towards the queue limit.
_LINKS_PER_EVENT = 25


class PendingEvents:
    """A bounded, ordered queue of the events that have not been sent to a client yet.

    The queue is bounded, so that a slow client cannot exhaust the supervisor's memory.

    Some events are *periodic*, such as a node's state report. While a client is behind, a periodic event replaces the
    previous one of its kind in the queue.
    """

    def __init__(self, capacity: int = _PENDING_EVENTS_MAX) -> None:
        self._capacity = capacity
        self._events: dict[int, Event] = {}  # by sequence number
        self._links = 0  # total over the queued fault plans
        self._periodic: dict[tuple[str, ...], int] = {}  # sequence number of the newest event of each periodic kind
        self._next_sequence = 0

    def __len__(self) -> int:
        return len(self._events)

    def add(self, event: Event, coalesce: bool) -> bool:
        """Queue an event. Return False, without queuing it, if the queue is full and the event is not periodic.

        With `coalesce`, a periodic event replaces the previous one of its kind.
        """
        kind = _coalescing_key(event)
        if kind is not None:
            older = self._periodic.get(kind)
            if coalesce and older is not None:
                event = _merge_periodic(self._events.pop(older, None), event)
            self._periodic[kind] = self._next_sequence
        elif len(self._events) + self._links // _LINKS_PER_EVENT >= self._capacity:
            return False
        self._links += _count_plan_links(event)
        self._events[self._next_sequence] = event
        self._next_sequence += 1
        return True

    def take(self, count: int) -> tuple[Event, ...]:
        """Remove and return up to `count` of the oldest events."""
        numbers = list(self._events)[:count]
        taken = tuple(self._events.pop(number) for number in numbers)
        self._links -= sum(map(_count_plan_links, taken))
        return taken


def _merge_periodic(older: Event | None, newer: Event) -> Event:
    """Return `newer`, with the data that only the replaced event has."""
    if isinstance(older, TrafficCounted) and isinstance(newer, TrafficCounted):
        return replace(newer, effective_faults=tuple(sorted({*older.effective_faults, *newer.effective_faults})))
    return newer


def _count_plan_links(event: Event) -> int:
    return len(event.plan.links) if isinstance(event, FaultPlanChanged) else 0


def _coalescing_key(event: Event) -> tuple[str, ...] | None:
    """Return the key under which a newer periodic event replaces this one, or None if it is not periodic."""
    match event:
        case NodeState(node=node):
            return ("state", node)
        case OpsCounted():
            return ("ops",)
        case SupervisorTick():
            return ("tick",)
        case TrafficCounted():
            return ("traffic",)
        case MessagesLogged() | RequestsLogged() | StderrLogged():
            return (type(event).__name__,)  # large, so a client that falls behind misses some
    return None


class CommandHandler(Protocol):
    """Runs the command line `text` for a client. The response is a `CommandDone` event with the same `request_id`."""

    def __call__(self, client_name: str, request_id: int, text: str, is_observer: bool, /) -> None: ...


def _encode_welcome(name: str, view: ClusterView, secrets: tuple[bytes, ...]) -> bytes:
    try:
        return CONTROL.encode(Welcome(name, view, secrets))
    except ProtocolError:
        # The frame is too large. Omit the heartbeat history, and keep only the newest stderr lines and messages of
        # user-supplied nodes. The client rebuilds these from later events.
        smaller = replace(view, heartbeat_reports={}, heartbeat_archive={}, traffic=without_backlog(view.traffic))
        return CONTROL.encode(Welcome(name, smaller, secrets))


class AttachedClient:
    """One attached client: a dashboard, a script or an observer."""

    def __init__(self, server: LabAttachServer, connection: ControlConnection, name: str, observer: bool) -> None:
        self._server = server
        self._connection = connection
        self.name = name
        self.observer = observer
        self._pending = PendingEvents()
        self._flush_timer: asyncio.TimerHandle | None = None
        self._flushed_at = 0.0
        self.has_left = False  # may stay connected afterwards to receive `LabClosed`
        self._events_paused = False
        self._wants_trace = False
        self._trace_frames: list[bytes] = []
        self._trace_batches_missed = 0
        self._has_set_breakpoints = False
        self._inbox: deque[SubmitCommand | Goodbye | PauseEvents] = deque()
        self._next_slice: asyncio.Handle | None = None

    def send_welcome(self, view: ClusterView) -> None:
        secrets = () if self.observer else self._server.secrets
        self._connection.write(_encode_welcome(self.name, view, secrets))

    def queue_event(self, event: Event) -> None:
        """Queue an event and schedule a flush. Disconnect the client if its queue is full."""
        if self._events_paused and not isinstance(event, LabClosed):
            return
        if not self._pending.add(event, coalesce=self._connection.busy):
            self._connection.abort()
            return
        if not self._connection.busy:
            delay_s = _SLOW_BATCH_DELAY_S if isinstance(event, _DELAYABLE_EVENTS) else _BATCH_DELAY_S
            self._schedule_flush(self._flushed_at + delay_s)

    def queue_trace_batch(self, batch: TraceBatch, frame: bytes) -> None:
        """Queue a batch of a node's debugger trace, if the client has subscribed. `frame` is the encoded `batch`."""
        if not self._wants_trace or self._events_paused:
            return
        if self._connection.busy:
            # Drop the batch. The next batch that is sent reports its loss, and the losses that it reported.
            self._trace_batches_missed += 1 + batch.dropped_count
            return
        if self._trace_batches_missed:
            frame = CONTROL.encode(replace(batch, dropped_count=batch.dropped_count + self._trace_batches_missed))
            self._trace_batches_missed = 0
        self._trace_frames.append(frame)
        self._schedule_flush(self._flushed_at + _SLOW_BATCH_DELAY_S)

    def send_breakpoint_hit(self, hit: BreakpointReached) -> None:
        if self._wants_trace and not self._events_paused:
            self._connection.send_message(hit)

    def pause_events(self, paused: bool, view: ClusterView) -> None:
        """Pause or resume the event stream. A paused client stays attached, and receives only `LabClosed`.

        On resume, `view` is sent in place of the missed events.
        """
        if paused == self._events_paused:
            return
        self._events_paused = paused
        self._pending = PendingEvents()
        self._trace_frames.clear()
        if not paused:
            self.send_welcome(view)

    def _schedule_flush(self, due_s: float) -> None:
        if self._flush_timer is not None:
            if self._flush_timer.when() <= due_s:
                return
            self._flush_timer.cancel()
        loop = asyncio.get_running_loop()
        self._flush_timer = loop.call_at(max(loop.time(), due_s), self.flush)

    def flush(self, *, force: bool = False) -> None:
        """Send queued events until the connection's write buffer is full, or all of them with `force`."""
        if self._flush_timer is not None:
            self._flush_timer.cancel()
            self._flush_timer = None
        self._flushed_at = asyncio.get_running_loop().time()
        if self._trace_frames:  # first, so that they precede the events that were emitted after them
            self._connection.write(b"".join(self._trace_frames))
            self._trace_frames.clear()
        while len(self._pending) and (force or not self._connection.busy):
            for frame in encode_event_frames(self._pending.take(_BATCH_EVENTS_MAX)):
                self._connection.write(frame)

    # ---- ConnectionHandler --------------------------------------------------------------------------------------

    def received(self, message: ControlMessage) -> None:
        if isinstance(message, SubscribeTrace):
            self._wants_trace = True
            return
        if isinstance(message, SetBreakpoints | ResumeNodes) and not self.observer:
            self._has_set_breakpoints |= isinstance(message, SetBreakpoints)
            self._server.on_debug_request(message)
            return
        if isinstance(message, SetRelease) and self._server.on_release is not None and not self.observer:
            self._server.on_release(message)
            return
        if not isinstance(message, SubmitCommand | Goodbye | PauseEvents):
            raise ProtocolError(f"unexpected {type(message).__name__} from an attached client")
        # The response repeats the command to every client and to the recording.
        if isinstance(message, SubmitCommand) and len(message.text) > LINE_CHARS_MAX:
            raise ProtocolError(f"command too long: {len(message.text)} characters")
        if len(self._inbox) >= _QUEUED_COMMANDS_MAX:
            raise ProtocolError(f"more than {_QUEUED_COMMANDS_MAX} pending commands from {self.name}")
        self._inbox.append(message)
        if self._next_slice is None:
            self._process_inbox(0.0)

    def _process_inbox(self, time_slice_s: float = _TIME_SLICE_S) -> None:
        """Handle at least one queued message, and yield to the event loop after `time_slice_s`."""
        loop = asyncio.get_running_loop()
        end_s = loop.time() + time_slice_s
        self._next_slice = loop.call_soon(self._process_inbox)
        while self._inbox:
            message = self._inbox.popleft()
            if isinstance(message, SubmitCommand):
                self._server.on_command(self.name, message.request, message.text, self.observer)
            elif isinstance(message, PauseEvents):
                self.pause_events(message.paused, self._server.view)
            else:
                self._server.handle_goodbye(self, message.stops_lab)
            if loop.time() >= end_s:
                return
        self._cancel_next_slice()

    def _cancel_next_slice(self) -> None:
        if self._next_slice is not None:
            self._next_slice.cancel()
            self._next_slice = None

    def writable(self) -> None:
        self.flush()

    def ended(self) -> None:
        if self._flush_timer is not None:
            self._flush_timer.cancel()
        self._inbox.clear()
        self._cancel_next_slice()
        if self._has_set_breakpoints:  # otherwise the lab would freeze for a reason that no other client knows
            self._server.on_debug_request(SetBreakpoints(()))
        self._server.handle_disconnect(self)

    def close(self) -> None:
        self._connection.close()

    def abort(self) -> None:
        self._connection.abort()


class LabAttachServer(AttachServer[AttachedClient]):
    """The clients attached to a lab. The owner of the listening socket passes each new connection to `greet`.

    Args:
        on_shutdown_requested: Ends the lab, at an operator's request.
        on_last_operator_left: May end the lab, and returns whether it does.
        on_debug_request: Handles a debugger's request to set breakpoints or to continue.
        secrets: The values that the lab masks.
        on_release: Handles a drill's change of a server, if the lab has servers.
    """

    def __init__(
        self,
        event_hub: EventHub,
        on_command: CommandHandler,
        on_shutdown_requested: Callable[[], None],
        on_last_operator_left: Callable[[], bool],
        on_debug_request: Callable[[SetBreakpoints | ResumeNodes], None],
        secrets: Sequence[str] = (),
        on_release: Callable[[SetRelease], None] | None = None,
    ) -> None:
        super().__init__(ATTACHED_CLIENTS_MAX)
        self._event_hub = event_hub
        self.on_command = on_command
        self._on_shutdown_requested = on_shutdown_requested
        self._on_last_operator_left = on_last_operator_left
        self.on_debug_request = on_debug_request
        self.on_release = on_release
        self.secrets = tuple(map(os.fsencode, secrets))
        self.has_had_operator = False
        event_hub.listen(self._broadcast)

    @property
    def view(self) -> ClusterView:
        return self._event_hub.view

    def _broadcast(self, event: Event) -> None:
        unmasked = self._event_hub.unmasked
        for client in self.clients:
            if isinstance(unmasked, CommandDone) and client.name == unmasked.client_name == PYTHON_CLIENT:
                # A test compares the value that it reads, so it needs the real data, as a check does.
                client.queue_event(replace(event, value=unmasked.value))
            else:
                client.queue_event(event)

    def forward_breakpoint_hit(self, hit: BreakpointReached) -> None:
        """Notify the attached debuggers that a node has stopped at a breakpoint."""
        for client in self.clients:
            client.send_breakpoint_hit(hit)

    def forward_trace_batch(self, batch: TraceBatch, frame: bytes) -> None:
        """Send a node's trace batch to the attached debuggers. `frame` is `batch`, already encoded."""
        for client in self.clients:
            client.queue_trace_batch(batch, frame)

    def greet(self, connection: ControlConnection, hello: Hello) -> ConnectionHandler:
        """Attach a client under a unique name. Raise `ProtocolError` if the server is full."""
        if self.full:
            raise ProtocolError(f"too many attached clients (maximum {ATTACHED_CLIENTS_MAX})")
        name = self._unique_name("".join(filter(str.isprintable, hello.name[:_NAME_CHARS_MAX])) or "seat")
        client = AttachedClient(self, connection, name, hello.observer)
        self.has_had_operator |= not hello.observer
        # Send the view first and attach before the next event, so that no event falls between the two.
        client.send_welcome(self.view)
        self.attach(client)
        self._event_hub.emit(AttachmentChanged(now_us(), name, is_attached=True, observer=hello.observer))
        return client

    def _unique_name(self, requested: str) -> str:
        taken = {client.name for client in self.clients}
        if requested not in taken:
            return requested
        return next(f"{requested}{n}" for n in range(2, ATTACHED_CLIENTS_MAX + 3) if f"{requested}{n}" not in taken)

    def handle_goodbye(self, client: AttachedClient, ends_lab: bool) -> None:
        """Disconnect a departing client. If the lab ends as a result, keep it connected to receive `LabClosed`."""
        if not self._record_departure(client, ends_lab):
            self.detach(client)
            client.close()

    def handle_disconnect(self, client: AttachedClient) -> None:
        self._record_departure(client, ends_lab=False)
        self.detach(client)

    def _record_departure(self, client: AttachedClient, ends_lab: bool) -> bool:
        """Emit the client's departure, unless it has already left. Return whether the lab ends as a result."""
        if client.has_left or client not in self.clients:
            return False
        client.has_left = True
        self._event_hub.emit(AttachmentChanged(now_us(), client.name, is_attached=False, observer=client.observer))
        if client.observer:
            return False
        if ends_lab:
            self._on_shutdown_requested()
            return True
        if all(other.observer or other.has_left for other in self.clients):
            return self._on_last_operator_left()
        return False

    async def close(self, within_s: float) -> None:
        """Send all queued events and disconnect every client, waiting at most `within_s`."""
        for client in self.clients:
            client.flush(force=True)
        await self.disconnect_clients(within_s)
