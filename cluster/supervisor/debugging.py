"""Connects the debugger, which runs in a UI process, to the nodes. This traffic bypasses the lab's event bus.

Invariant: the supervisor forwards trace batches (records of the inputs that a node has handled) without decoding their
contents.
"""

from __future__ import annotations

from collections.abc import Callable

from cluster.net.wire import CONTROL
from cluster.supervisor.attach import LabAttachServer
from cluster.supervisor.nodes import ConnectedNodes
from cluster.supervisor.time_control import TimeControl
from cluster.telemetry.control import BreakpointReached, ResumeNodes, SetBreakpoints, TraceBatch


def handle_debug_request(nodes: ConnectedNodes, time: TimeControl, request: SetBreakpoints | ResumeNodes) -> None:
    """Carry out a debugger's request to set breakpoints or to resume the nodes."""
    if isinstance(request, SetBreakpoints):
        nodes.set_breakpoints(request.patterns)
    else:
        time.resume_from_breakpoints(request.nodes_dropping_message)


class DebugRelay:
    """Forwards the nodes' trace batches and breakpoint hits. `record` receives each batch as an encoded frame."""

    def __init__(self, time: TimeControl, attach_server: LabAttachServer, record: Callable[[bytes], None]) -> None:
        self._time = time
        self._attach_server = attach_server
        self._record = record

    def forward_trace_batch(self, batch: TraceBatch) -> None:
        frame = CONTROL.encode(batch)
        self._record(frame)
        self._attach_server.forward_trace_batch(batch, frame)

    def forward_breakpoint_hit(self, hit: BreakpointReached) -> None:
        """Freeze the rest of the lab along with the stopped node, and notify the debuggers."""
        self._time.ensure_frozen()
        self._attach_server.forward_breakpoint_hit(hit)
