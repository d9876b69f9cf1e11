"""Serves the supervisor's control socket: accepts connections, and validates the events that nodes send.

A peer of the socket is a node, a workload client or an attached client. A *trace batch* is a list of inputs that a node
has handled. The debugger reads these batches.

Invariants:
- A node may send events only about itself. After a restart, only its new process may send events.
- An event that fails validation is dropped with a warning. The node stays connected.
"""

import asyncio
import os
from collections.abc import Callable
from typing import Protocol

from cluster.clock.monotonic import now_us
from cluster.core.errors import ProtocolError
from cluster.core.types import Micros, NodeId
from cluster.lab.supervisor.clients import WorkloadClients
from cluster.lab.supervisor.control_connection import ConnectionHandler, ControlConnection
from cluster.lab.supervisor.event_hub import EventHub
from cluster.lab.supervisor.nodes import ConnectedNodes, NodeConnection
from cluster.telemetry.control import BreakpointReached, FaultApplied, Hello, NodeEventBatch, TraceBatch
from cluster.telemetry.event_types.event_validation import CLOCK_TOLERANCE_US, validate_batch
from cluster.telemetry.events import NodeReady, NodeWarning

_WARNING_INTERVAL_US: Micros = 1_000_000


class ProcessRegistry(Protocol):
    """Lists the processes that may connect. `Fleet` implements this protocol."""

    @property
    def nodes(self) -> tuple[NodeId, ...]: ...

    @property
    def clients(self) -> tuple[str, ...]: ...

    def epoch(self, name: str) -> int: ...

    def mark_ready(self, event: NodeReady) -> None:
        """Record that a node has started to serve requests."""
        ...


class Collector:
    """Owns the control socket and routes each connection to the handler for its kind of peer.

    Args:
        greet_attached_client: Returns the handler for an attaching client, or raises `ProtocolError`.
        on_trace_batch: Called with each trace batch from a node.
        on_breakpoint_hit: Called when a node stops at a breakpoint, unless the breakpoints have since been replaced.
        on_fault_applied: Called when a node reports the effect of a fault.
    """

    def __init__(
        self,
        registry: ProcessRegistry,
        event_hub: EventHub,
        nodes: ConnectedNodes,
        clients: WorkloadClients,
        greet_attached_client: Callable[[ControlConnection, Hello], ConnectionHandler],
        on_trace_batch: Callable[[TraceBatch], None] = lambda batch: None,
        on_breakpoint_hit: Callable[[BreakpointReached], None] = lambda hit: None,
        on_fault_applied: Callable[[FaultApplied], None] = lambda applied: None,
    ) -> None:
        self._registry = registry
        self._event_hub = event_hub
        self._nodes = nodes
        self._clients = clients
        self._greet_attached_client = greet_attached_client
        self._on_trace_batch = on_trace_batch
        self._on_breakpoint_hit = on_breakpoint_hit
        self._on_fault_applied = on_fault_applied
        self._server: asyncio.Server | None = None
        self._path = ""
        self._connections: set[ControlConnection] = set()
        self.rejections = 0
        self._warned_us: Micros = 0

    async def open(self, path: str) -> None:
        self._path = path
        loop = asyncio.get_running_loop()
        self._server = await loop.create_unix_server(
            lambda: ControlConnection(self._greet, self._report_rejection, self._connections), path, backlog=256
        )

    def close(self) -> bool:
        """Stop listening and disconnect the nodes and workload clients. Return whether the socket file is gone."""
        if self._server is not None:
            self._server.close()
            self._server = None
        if self._path and os.path.exists(self._path):
            os.unlink(self._path)
        self._nodes.close()
        self._clients.close()
        return not os.path.exists(self._path)

    def _greet(self, connection: ControlConnection, hello: Hello) -> ConnectionHandler:
        """Return the handler for a new peer. Raise `ProtocolError` for an unknown peer or protocol version."""
        if hello.version != 1:
            raise ProtocolError(
                f"{hello.kind} {hello.name!r} uses control protocol version {hello.version}, expected 1"
            )
        match hello.kind:
            case "seat":
                return self._greet_attached_client(connection, hello)
            case "node":
                return self._greet_node(connection, hello)
            case "client" if hello.name in self._registry.clients:
                return self._clients.register(connection, hello.name)
        raise ProtocolError(f"unknown {hello.kind} {hello.name!r}")

    def _greet_node(self, connection: ControlConnection, hello: Hello) -> NodeConnection:
        if hello.name not in self._registry.nodes or hello.epoch != self._registry.epoch(hello.name):
            raise ProtocolError(f"node {hello.name!r} (epoch {hello.epoch}) is not a current process of this lab")
        node = NodeConnection(connection, hello.name, hello.epoch, self)
        self._nodes.add(node)
        return node

    def _report_rejection(self, reason: str) -> None:
        """Count a rejection, and warn at most once per second so that a faulty peer cannot flood the event pane."""
        self.rejections += 1
        if now_us() - self._warned_us >= _WARNING_INTERVAL_US:
            self._warned_us = now_us()
            self._event_hub.emit(
                NodeWarning("", now_us(), f"control socket: {reason} (total rejections: {self.rejections})")
            )

    # ---- NodeListener -------------------------------------------------------------------------------------------

    def handle_batch(self, node: NodeConnection, batch: NodeEventBatch) -> None:
        """Validate a node's events and emit them."""
        if node.epoch != self._registry.epoch(node.node):
            return  # late events from a process that has been replaced
        known = frozenset(self._registry.nodes)
        for event in batch.events:
            if event.node != node.node:
                raise ProtocolError(f"node {node.node} sent an event that belongs to node {event.node}")
            if event.at_us > now_us() + CLOCK_TOLERANCE_US or validate_batch((event,), known) is None:
                self._report_rejection(f"ignored an invalid {type(event).__name__} from node {node.node}")
                continue
            self._event_hub.emit(event)
            if isinstance(event, NodeReady):
                self._registry.mark_ready(event)

    def handle_trace_batch(self, batch: TraceBatch) -> None:
        self._on_trace_batch(batch)

    def handle_breakpoint_hit(self, node: NodeConnection, hit: BreakpointReached) -> None:
        if self._nodes.hold_at_breakpoint(node, hit):
            self._on_breakpoint_hit(hit)

    def handle_fault_applied(self, applied: FaultApplied) -> None:
        self._on_fault_applied(applied)

    def handle_disconnect(self, node: NodeConnection) -> None:
        self._nodes.remove(node)
