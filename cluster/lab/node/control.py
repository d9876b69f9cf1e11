"""A node's connection to the supervisor.

The node receives faults and commands over this connection, and sends two kinds of telemetry:
- Events, such as "n1 became leader", are queued in order. When the queue is full, further events are dropped, and a
  `TelemetryLost` event reports how many.
- The node's *state* is reported periodically. Only the newest unsent state is kept.

Events about commit and apply progress are frequent, and only the lab's correctness checkers read them. These *checker
events* are buffered briefly, so that several share one message.

While the debugger traces the lab, the node also sends turn reports.

Invariant: EOF on this connection ends the process immediately, so no node outlives its supervisor.
"""

import asyncio
from collections import deque
from collections.abc import Callable
from typing import Final, cast

from cluster.clock.monotonic import now_us as true_us
from cluster.core.errors import ProtocolError
from cluster.core.types import FRAME_BYTES_MAX, MS, Micros, NodeId
from cluster.lab.node.errors import SupervisorUnreachable
from cluster.net import wire
from cluster.net.framing import FrameSplitter
from cluster.telemetry.control import (
    BreakpointReached,
    ControlMessage,
    FaultApplied,
    Hello,
    MembersChanged,
    NodeEventBatch,
    NodeRequest,
    NodeResponse,
    ResumeNodes,
    SetBreakpoints,
    SetFaultPlan,
    SetPlaces,
    SetRaftPolicy,
    SetTracing,
    SetTuning,
    TraceBatch,
)
from cluster.telemetry.events import NodeEvent, NodeState, TelemetryLost

MessageToNode = (
    SetFaultPlan
    | SetRaftPolicy
    | SetTuning
    | SetPlaces
    | SetTracing
    | SetBreakpoints
    | ResumeNodes
    | NodeRequest
    | MembersChanged
)
QUEUED_EVENTS_MAX: Final = 4_096
EVENTS_PER_BATCH_MAX: Final = 256  # events per message to the supervisor
# The longest time that a checker event is buffered. A socket write per commit would cost as much as replying to the
# client. A killed node loses its buffered checker events, but the checks of client operations do not depend on them.
CHECKER_EVENT_DELAY_US: Final[Micros] = 20 * MS
# The high-water mark of the socket's write buffer. Above it, events and the state stay queued.
BUFFER_BYTES_HIGH: Final = 128 * 1024

# The size limit of the turn reports in one message. It leaves room in the frame for the message's other fields.
_TURN_REPORTS_BYTES_MAX: Final = FRAME_BYTES_MAX - 1_024


class ControlLink(asyncio.Protocol):
    """The connection to the supervisor.

    `on_message` receives each incoming message. `on_close` is called once on disconnect, with the error, or with ""
    for a plain EOF.
    """

    def __init__(
        self, node: NodeId, on_message: Callable[[MessageToNode], None], on_close: Callable[[str], None]
    ) -> None:
        self.telemetry_lost = 0
        self._node = node
        self._on_message = on_message
        self._on_close = on_close
        self._splitter = FrameSplitter()
        self._transport: asyncio.Transport | None = None
        self._is_buffer_full = False
        self._events: deque[NodeEvent] = deque()
        self._has_urgent_event = False  # the queue holds more than checker evidence
        self._flushed_us: Micros = 0
        self._events_dropped = 0
        self._state: NodeState | None = None
        self._step_reports_missed = 0

    # ---- telemetry

    def queue_event(self, event: NodeEvent) -> None:
        """Queue an event for the next `flush` or `flush_if_due`."""
        self._has_urgent_event = True
        self.queue_checker_event(event)

    def queue_checker_event(self, event: NodeEvent) -> None:
        """Queue an event that may wait for up to `CHECKER_EVENT_DELAY_US`, or until other telemetry is sent."""
        if len(self._events) >= QUEUED_EVENTS_MAX:
            self._events_dropped += 1
            self.telemetry_lost += 1
            return
        self._events.append(event)

    def queue_state(self, state: NodeState) -> None:
        """Queue the newest state. If it replaces an unsent one, count that one as lost telemetry."""
        if self._state is not None:
            self.telemetry_lost += 1
        self._state = state

    def flush_if_due(self, now_us: Micros) -> None:
        """Flush, unless the queue holds only checker events that can still wait. Call this after handling inputs."""
        if (
            (self._events and (self._has_urgent_event or now_us - self._flushed_us >= CHECKER_EVENT_DELAY_US))
            or self._events_dropped
            or self._state is not None
        ):
            self._flushed_us = now_us
            self.flush()

    def flush(self) -> None:
        """Send queued telemetry until the socket buffer is full."""
        self._has_urgent_event = False
        while not self._is_buffer_full and (self._events or self._state is not None or self._events_dropped):
            self._write(NodeEventBatch(tuple(self._next_events())))

    def send_turn_reports(self, body: bytes) -> None:
        """Send `body`, a batch of encoded turn reports.

        The batch is dropped and counted if it is too large or the socket buffer is full.
        """
        if self._is_buffer_full or len(body) > _TURN_REPORTS_BYTES_MAX:
            self._step_reports_missed += 1
            return
        # The batch includes the number of batches that were dropped just before it.
        self._write(TraceBatch(self._node, body, self._step_reports_missed))
        self._step_reports_missed = 0

    def report_breakpoint(self, hit: BreakpointReached) -> None:
        """Report a breakpoint hit immediately, because the other nodes run until the supervisor receives it."""
        self._write(hit)

    def report_fault_applied(self, node: NodeId, target: NodeId) -> None:
        """Report a fault's effect immediately, so that the supervisor has the report before the fault ends."""
        self._write(FaultApplied(node, target))

    def _next_events(self) -> list[NodeEvent]:
        """Remove and return the queued telemetry for one message: events first, and then the state."""
        events: list[NodeEvent] = []
        while self._events and len(events) < EVENTS_PER_BATCH_MAX:
            events.append(self._events.popleft())
        if not self._events and self._events_dropped:
            # The marker goes at the gap: after all events that were queued before the limit was reached.
            events.append(TelemetryLost(self._node, true_us(), self._events_dropped))
            self._events_dropped = 0
        if not self._events and self._state is not None:
            events.append(self._state)
            self._state = None
        return events

    def _write(self, message: ControlMessage) -> None:
        if self._transport is not None and not self._transport.is_closing():
            self._transport.write(wire.CONTROL.encode(message))

    def send_command_result(self, request: int, rejection: str, is_transient: bool) -> None:
        """Send the result of a command immediately, after the events that it caused.

        Args:
            request: The number that the supervisor gave the command.
            rejection: The reason for rejecting the command, or "" if it was accepted.
            is_transient: Whether the rejection is temporary, so that a retry may succeed.
        """
        self.flush()
        self._write(NodeResponse(request, rejection, is_transient))

    # ---- the connection

    def send_hello(self, epoch: int) -> None:
        """Send the first frame, which identifies this node by its name and epoch."""
        self._write(Hello("node", self._node, epoch))

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = transport = cast(asyncio.Transport, transport)  # uvloop's transport is not a subclass
        transport.set_write_buffer_limits(high=BUFFER_BYTES_HIGH)

    def data_received(self, data: bytes) -> None:
        try:
            for body in self._splitter.feed(data):
                message = wire.CONTROL.decode_body(body)
                if not isinstance(message, MessageToNode):
                    raise ProtocolError(f"unexpected {type(message).__name__} from the supervisor")
                self._on_message(message)
        except ProtocolError as error:
            # The node cannot know which command it missed, so it exits.
            self._finish(f"control connection: {error}")

    def eof_received(self) -> None:
        self._finish("")

    def connection_lost(self, error: Exception | None) -> None:
        self._transport = None
        self._finish("")

    def pause_writing(self) -> None:
        self._is_buffer_full = True

    def resume_writing(self) -> None:
        self._is_buffer_full = False
        self.flush()

    def close(self) -> None:
        """Close the connection once buffered data is sent, without calling `on_close`."""
        self._on_close = _ignore_close
        if self._transport is not None:
            self._transport.close()

    def _finish(self, reason: str) -> None:
        """Call `on_close` with `reason`, unless it has already been called."""
        on_close = self._on_close
        self._on_close = _ignore_close
        on_close(reason)


def _ignore_close(reason: str) -> None:
    """Do nothing. `ControlLink` uses this as its `on_close` callback once the real one must no longer be called."""


async def connect(link: ControlLink, path: str, epoch: int) -> None:
    """Connect `link` to the supervisor's socket and identify the node. Raise `SupervisorUnreachable` on failure."""
    try:
        await asyncio.get_running_loop().create_unix_connection(lambda: link, path)
    except OSError as error:
        raise SupervisorUnreachable(f"control socket {path}: {error.strerror or error}") from error
    link.send_hello(epoch)
