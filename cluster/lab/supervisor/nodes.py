"""The supervisor's connections to its nodes, which carry commands and control state to them and telemetry back.

The *control state* is the fault plan, the protocol policies, the nodes' addresses and places, the breakpoints, and
whether the nodes trace their inputs for the debugger.

Invariants:
- A node that connects late receives the current control state.
- The fault plan is state, not a stream. A node that is not reading, for example because it is paused, receives only
  the newest plan when it reads again.
"""

import asyncio
from typing import Protocol

from cluster.clock.lab_clock import LabClock
from cluster.commands.places import Places
from cluster.commands.tuning import TUNABLE_ATTRIBUTES
from cluster.core.errors import ProtocolError
from cluster.core.policy import Policy, RaftPolicy
from cluster.core.types import SECOND, NodeId
from cluster.faults.plan import FaultPlan, plan_for_node
from cluster.lab.supervisor.control_connection import ControlConnection
from cluster.telemetry.control import (
    BreakpointReached,
    ControlMessage,
    FaultApplied,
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


class NodeListener(Protocol):
    """Receives everything from a node's connection except the responses to requests."""

    def handle_batch(self, node: NodeConnection, batch: NodeEventBatch) -> None: ...

    def handle_trace_batch(self, batch: TraceBatch) -> None: ...

    def handle_breakpoint_hit(self, node: NodeConnection, hit: BreakpointReached) -> None: ...

    def handle_fault_applied(self, applied: FaultApplied) -> None: ...

    def handle_disconnect(self, node: NodeConnection) -> None: ...


class NodeConnection:
    """The connection of one node process. Responses are matched to requests by number."""

    def __init__(self, connection: ControlConnection, node: NodeId, epoch: int, listener: NodeListener) -> None:
        self._connection = connection
        self.node = node
        self.epoch = epoch
        self._listener = listener
        self._unsent_plan: FaultPlan | None = None
        self._pending: dict[int, asyncio.Future[NodeResponse]] = {}
        self._last_request = 0

    def send(self, message: ControlMessage) -> None:
        self._connection.send_message(message)

    def set_plan(self, plan: FaultPlan) -> None:
        self._unsent_plan = plan
        self.writable()

    async def request(self, verb: str, argument: str, clock: LabClock, timeout_s: float) -> NodeResponse | None:
        """Send a command and return the response, or None after `timeout_s` on `clock`."""
        self._last_request += 1
        number = self._last_request
        response: asyncio.Future[NodeResponse] = asyncio.get_running_loop().create_future()
        self._pending[number] = response
        self.send(NodeRequest(verb, argument, number))
        try:
            return await clock.wait_for(response, round(timeout_s * SECOND))
        except TimeoutError:
            return None
        finally:
            del self._pending[number]

    def close(self) -> None:
        self._connection.close()

    # ---- ConnectionHandler --------------------------------------------------------------------------------------

    def received(self, message: ControlMessage) -> None:
        match message:
            case BreakpointReached(node=self.node):
                self._listener.handle_breakpoint_hit(self, message)
            case NodeEventBatch():
                self._listener.handle_batch(self, message)
            case TraceBatch(node=self.node):
                self._listener.handle_trace_batch(message)
            case FaultApplied():
                self._listener.handle_fault_applied(message)
            case NodeResponse(request=number):
                response = self._pending.get(number)
                if response is not None and not response.done():
                    response.set_result(message)
            case _:
                raise ProtocolError(f"unexpected {type(message).__name__} from node {self.node}")

    def writable(self) -> None:
        if self._unsent_plan is not None and not self._connection.busy:
            plan = self._unsent_plan
            self._unsent_plan = None
            self.send(SetFaultPlan(plan_for_node(plan, self.node)))

    def ended(self) -> None:
        self._listener.handle_disconnect(self)


class ConnectedNodes:
    """The connected nodes by name, and the control state for those that connect later.

    Attributes:
        was_trace_requested: Whether a user has ever turned tracing on. Until then, the trace is not recorded.
    """

    def __init__(self, clock: LabClock, *, tracing: bool = False, traces_by_default: bool = False) -> None:
        self._clock = clock
        self.tracing = tracing or traces_by_default
        self.was_trace_requested = tracing
        self._connections: dict[NodeId, NodeConnection] = {}
        self._plan = FaultPlan()
        self._raft_policy: RaftPolicy | None = None  # None until it is changed at run time
        self._tuning_on_connect: Policy | None = None  # None until the first `tune` or `set`
        self._places: Places | None = None  # None until they are changed at run time
        self._members: MembersChanged | None = None  # None until the membership changes
        self._breakpoints = SetBreakpoints(())
        self._at_breakpoint: list[NodeConnection] = []

    def add(self, node: NodeConnection) -> None:
        """Register a connection. Raise `ProtocolError` if the same process is already connected."""
        previous = self._connections.get(node.node)
        if previous is not None and previous.epoch == node.epoch:
            raise ProtocolError(f"node {node.node} is already connected")
        self._connections[node.node] = node
        # The node's spec lacks whatever has changed since its process was started.
        node.set_plan(self._plan)
        if self._raft_policy is not None:
            node.send(SetRaftPolicy(self._raft_policy))
        if (policy := self._tuning_on_connect) is not None:
            node.send(SetTuning(policy.gossip, policy.detect, TUNABLE_ATTRIBUTES))
        if self._places is not None:
            node.send(SetPlaces(self._places))
        node.send(SetTracing(self.tracing))
        node.send(self._breakpoints)
        if self._members is not None:
            node.send(self._members)

    def remove(self, node: NodeConnection) -> None:
        if self._connections.get(node.node) is node:
            del self._connections[node.node]

    def close(self) -> None:
        for node in self._connections.values():
            node.close()

    def _broadcast(self, message: ControlMessage) -> None:
        for node in self._connections.values():
            node.send(message)

    # ---- control state ------------------------------------------------------------------------------------------

    def set_plan(self, plan: FaultPlan) -> None:
        self._plan = plan
        for node in self._connections.values():
            node.set_plan(plan)

    def set_raft_policy(self, raft: RaftPolicy) -> None:
        self._raft_policy = raft
        self._broadcast(SetRaftPolicy(raft))

    def tune_connected(self, policy: Policy, attributes: tuple[str, ...]) -> None:
        """Send the connected nodes new values from `policy` for the gossip and detector settings in `attributes`."""
        self._broadcast(SetTuning(policy.gossip, policy.detect, attributes))

    def set_tuning_on_connect(self, policy: Policy) -> None:
        """Set the gossip and failure detector settings that each node receives when it connects."""
        # A node that was launched before a `tune` command and connects after it would otherwise miss the change.
        self._tuning_on_connect = policy

    def set_places(self, places: Places) -> None:
        self._places = places
        self._broadcast(SetPlaces(places))

    def set_members(self, members: MembersChanged) -> None:
        """Store the members' addresses and the voters. Send them to connected nodes only if the nodes changed."""
        previous = self._members
        self._members = members
        if previous is None or (previous.ports, previous.forgotten) != (members.ports, members.forgotten):
            self._broadcast(members)

    def set_tracing(self, *, on: bool) -> None:
        self.tracing = on
        self.was_trace_requested |= on
        self._broadcast(SetTracing(on))

    # ---- breakpoints --------------------------------------------------------------------------------------------

    def set_breakpoints(self, patterns: tuple[str, ...]) -> None:
        """Replace the breakpoints, and turn tracing on if there are any."""
        self._breakpoints = SetBreakpoints(patterns, self._breakpoints.version + 1)
        if patterns:
            self.set_tracing(on=True)
        self._broadcast(self._breakpoints)

    def hold_at_breakpoint(self, node: NodeConnection, hit: BreakpointReached) -> bool:
        """Keep a node stopped at the breakpoint that it hit, and return True.

        If the breakpoints have been replaced since the node received them, let it continue and return False.
        """
        if hit.version != self._breakpoints.version:
            node.send(ResumeNodes(()))
            return False
        self._at_breakpoint.append(node)
        return True

    def continue_from_breakpoints(self, nodes_dropping_message: tuple[NodeId, ...]) -> None:
        """Continue the nodes that have reported a breakpoint hit.

        Each node in `nodes_dropping_message` discards the message at which it stopped.
        """
        # A hit freezes the whole lab, which can stop a second node before it reports a hit of its own. That node is
        # not in this list. It sends its report when the lab resumes, and the lab then freezes again.
        stopped = self._at_breakpoint
        self._at_breakpoint = []
        for node in stopped:
            node.send(ResumeNodes(nodes_dropping_message))

    # ---- commands -----------------------------------------------------------------------------------------------

    def send_command(self, node: NodeId, verb: str, argument: str) -> bool:
        """Send a command without waiting for a response. Return False if the node is not connected."""
        connection = self._connections.get(node)
        if connection is not None:
            connection.send(NodeRequest(verb, argument))
        return connection is not None

    async def request(self, node: NodeId, verb: str, argument: str, timeout_s: float) -> NodeResponse | None:
        """Send a command and return the response, or None if the node is not connected or does not respond in time.

        `timeout_s` is measured on the lab's clock, which the user can freeze.
        """
        connection = self._connections.get(node)
        return None if connection is None else await connection.request(verb, argument, self._clock, timeout_s)
