"""Connects the debugger, which runs in a UI process, to the nodes. This traffic bypasses the lab's event bus.

Invariant: the supervisor forwards trace batches (records of the inputs that a node has handled) without decoding their
contents.
"""

from collections.abc import Callable

from cluster.clock.monotonic import now_us
from cluster.core.types import SECOND
from cluster.lab.supervisor.attach import LabAttachServer
from cluster.lab.supervisor.nodes import ConnectedNodes
from cluster.lab.supervisor.time_control import TimeControl
from cluster.net.wire import CONTROL
from cluster.telemetry.control import BreakpointReached, ResumeNodes, SetBreakpoints, TraceBatch

# Tracing that no user asked for stops at this volume, so that it does not slow a busy lab down. Five nodes with the
# default workload report 0.15 MB per second.
AUTOMATIC_TRACE_BYTES_PER_S_MAX = 1_000_000
_VOLUME_WINDOW_S = 3


def handle_debug_request(nodes: ConnectedNodes, time: TimeControl, request: SetBreakpoints | ResumeNodes) -> None:
    """Carry out a debugger's request to set breakpoints or to resume the nodes."""
    if isinstance(request, SetBreakpoints):
        nodes.set_breakpoints(request.patterns)
    else:
        time.resume_from_breakpoints(request.nodes_dropping_message)


class DebugRelay:
    """Forwards the nodes' trace batches and breakpoint hits. `record` receives each batch as an encoded frame."""

    def __init__(
        self, nodes: ConnectedNodes, time: TimeControl, attach_server: LabAttachServer, record: Callable[[bytes], None]
    ) -> None:
        self._nodes = nodes
        self._time = time
        self._attach_server = attach_server
        self._record = record
        self._window_start_us = 0
        self._window_bytes = 0

    def forward_trace_batch(self, batch: TraceBatch) -> None:
        frame = CONTROL.encode(batch)
        if self._nodes.was_trace_requested:
            self._record(frame)
        elif self._nodes.tracing:
            self._limit_automatic_trace(len(frame))
        self._attach_server.forward_trace_batch(batch, frame)

    def _limit_automatic_trace(self, size: int) -> None:
        if now_us() - self._window_start_us > _VOLUME_WINDOW_S * SECOND:
            self._window_start_us = now_us()
            self._window_bytes = 0
        self._window_bytes += size
        if self._window_bytes > _VOLUME_WINDOW_S * AUTOMATIC_TRACE_BYTES_PER_S_MAX:
            self._nodes.set_tracing(on=False)

    def forward_breakpoint_hit(self, hit: BreakpointReached) -> None:
        """Freeze the rest of the lab along with the stopped node, and notify the debuggers."""
        self._time.ensure_frozen()
        self._attach_server.forward_breakpoint_hit(hit)
