"""The control socket: nodes report here, clients send their histories here, seats sit down here.

Law 1: a node speaks only of itself, and only while it is the newest process of its name.
Law 2: what it says must be possible: an event that cannot have happened is left out and told of, and the node goes on.
Law 3: fault plans are state, not a stream: a node that does not read (it may be stopped) gets the newest one when it reads again.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable
from typing import Protocol

from cluster.clock.lab_clock import LabClock
from cluster.clock.monotonic import now_us
from cluster.core.errors import ProtocolError
from cluster.core.policy import RaftPolicy
from cluster.core.types import SECOND, Micros, NodeId
from cluster.faults.plan import FaultPlan, plan_for_node
from cluster.supervisor.clients import HearHistory, WorkloadClients
from cluster.supervisor.control_connection import ConnectionHandler, ControlConnection
from cluster.supervisor.event_hub import EventHub
from cluster.telemetry.control import (
    Batch,
    Caught,
    ControlMessage,
    GoOn,
    Hello,
    MembersChanged,
    NodeOrder,
    Obeyed,
    RecordTurns,
    SetPlan,
    SetPolicy,
    StopAt,
    Turns,
)
from cluster.telemetry.event_validation import CLOCK_TOLERANCE_US, nodes_if_plausible
from cluster.telemetry.events import NodeComplaint, NodeReady

_COMPLAIN_EVERY_US: Micros = 1_000_000


class ProcessRegistry(Protocol):
    """Whose processes may speak here, and which of them is the newest of its name. A lab's is its `Fleet`."""

    @property
    def nodes(self) -> tuple[NodeId, ...]: ...

    @property
    def clients(self) -> tuple[str, ...]: ...

    def epoch(self, name: str) -> int: ...

    def ready(self, event: NodeReady) -> None: ...


class SeatRegistry(Protocol):
    """Where seats sit down. A lab's is its `Seats`."""

    def greet(self, party: ControlConnection, hello: Hello) -> ConnectionHandler: ...


class NodeConnection:
    """A node's connection. Orders with a number are answered under it."""

    def __init__(self, collector: Collector, party: ControlConnection, node: NodeId, epoch: int) -> None:
        self._collector = collector
        self._connection = party
        self.node = node
        self.epoch = epoch
        self._plan: FaultPlan | None = None
        self._waiting: dict[int, asyncio.Future[Obeyed]] = {}
        self._last = 0

    def set_plan(self, plan: FaultPlan) -> None:
        self._plan = plan
        self.writable()

    def writable(self) -> None:
        if self._plan is not None and not self._connection.busy:
            plan = self._plan
            self._plan = None
            self._connection.send(SetPlan(plan_for_node(plan, self.node)))

    def set_policy(self, raft: RaftPolicy) -> None:
        self._connection.send(SetPolicy(raft))

    def order(self, verb: str, argument: str) -> None:
        self._connection.send(NodeOrder(verb, argument))

    async def command(self, verb: str, argument: str, within_s: float) -> Obeyed | None:
        """An order and its answer; None when there was none in time."""
        self._last += 1
        number = self._last
        answer = self._waiting[number] = asyncio.get_running_loop().create_future()
        self._connection.send(NodeOrder(verb, argument, number))
        try:
            return await self._collector.clock.wait_for(answer, round(within_s * SECOND))
        except TimeoutError:
            return None
        finally:
            del self._waiting[number]

    def record(self, *, on: bool) -> None:
        self._connection.send(RecordTurns(on))

    def stop_at(self, stop: StopAt) -> None:
        self._connection.send(stop)

    def go_on(self, lose: tuple[NodeId, ...] = ()) -> None:
        self._connection.send(GoOn(lose))

    def meet(self, meet: MembersChanged) -> None:
        self._connection.send(meet)

    def heard(self, message: ControlMessage) -> None:
        match message:
            case Caught(node=self.node):
                self._collector.caught(self, message)
            case Batch():
                self._collector.batch(self, message)
            case Turns(node=self.node):
                self._collector.hear_turns(message)
            case Obeyed(request=number):
                answer = self._waiting.get(number)
                if answer is not None and not answer.done():
                    answer.set_result(message)
            case _:
                raise ProtocolError(f"unexpected {type(message).__name__} from node {self.node}")

    def left(self) -> None:
        self._collector.node_left(self)

    def close(self) -> None:
        self._connection.close()


class Collector:
    """All parties but the seats' business: who is connected, and how to reach them."""

    def __init__(
        self,
        fleet: ProcessRegistry,
        event_hub: EventHub,
        seats: SeatRegistry,
        hear_history: HearHistory,
        clock: LabClock | None = None,
    ) -> None:
        self.clock = clock or LabClock()
        self._fleet = fleet
        self._chronicle = event_hub
        self._seats = seats
        self._nodes: dict[NodeId, NodeConnection] = {}
        self.clients = WorkloadClients(self.clock, hear_history)
        self._server: asyncio.Server | None = None
        self._path = ""
        self._connections: set[ControlConnection] = set()
        self.refusals = 0
        self._complained_us: Micros = 0
        self.plan = FaultPlan()
        self.raft: RaftPolicy | None = None  # since it was changed while the lab ran
        self.records = False  # turns and messages
        self.hear_turns: Callable[[Turns], None] = lambda turns: None
        self.hear_caught: Callable[[Caught], None] = lambda caught: None
        self._stop = StopAt(())
        self._standing: list[NodeConnection] = []  # caught
        self._last_members: MembersChanged | None = None  # since somebody joined the lab or the group

    async def open(self, path: str) -> None:
        self._path = path
        loop = asyncio.get_running_loop()
        self._server = await loop.create_unix_server(
            lambda: ControlConnection(self._greet, self._refused, self._connections), path, backlog=256
        )

    # ---- who comes and goes -------------------------------------------------------------------------------------

    def _greet(self, party: ControlConnection, hello: Hello) -> ConnectionHandler:
        if hello.version != 1:
            raise ProtocolError(
                f"{hello.kind} {hello.name!r} uses control protocol version {hello.version}, expected 1"
            )
        match hello.kind:
            case "seat":
                return self._seats.greet(party, hello)
            case "node":
                return self._greet_node(party, hello)
            case "client" if hello.name in self._fleet.clients:
                return self.clients.greet(party, hello.name)
        raise ProtocolError(f"unknown {hello.kind} {hello.name!r}")

    def _greet_node(self, party: ControlConnection, hello: Hello) -> NodeConnection:
        if hello.name not in self._fleet.nodes or hello.epoch != self._fleet.epoch(hello.name):
            raise ProtocolError(f"node {hello.name!r} epoch {hello.epoch} is not one of this lab's processes")
        if hello.name in self._nodes and self._nodes[hello.name].epoch == hello.epoch:
            raise ProtocolError(f"node {hello.name} is already connected")
        node = NodeConnection(self, party, hello.name, hello.epoch)
        self._nodes[hello.name] = node
        # What changed between its start and now is not in its spec.
        node.set_plan(self.plan)
        if self.raft is not None:
            node.set_policy(self.raft)
        node.record(on=self.records)
        node.stop_at(self._stop)
        if self._last_members is not None:
            node.meet(self._last_members)
        return node

    def node_left(self, node: NodeConnection) -> None:
        if self._nodes.get(node.node) is node:
            del self._nodes[node.node]

    def _refused(self, why: str) -> None:
        """At most one line a second: whoever sends garbage must not fill the event pane."""
        self.refusals += 1
        if now_us() - self._complained_us >= _COMPLAIN_EVERY_US:
            self._complained_us = now_us()
            self._chronicle.tell(NodeComplaint("", now_us(), f"control socket: {why} ({self.refusals} so far)"))

    # ---- in -----------------------------------------------------------------------------------------------------

    def batch(self, guest: NodeConnection, batch: Batch) -> None:
        if guest.epoch != self._fleet.epoch(guest.node):
            return  # the last words of a process that has been replaced
        known = frozenset(self._fleet.nodes)
        for event in batch.events:
            if event.node != guest.node:
                raise ProtocolError(f"node {guest.node} sent an event for {event.node}")
            if event.at_us > now_us() + CLOCK_TOLERANCE_US or nodes_if_plausible((event,), known) is None:  # law 2
                self._refused(f"ignored an invalid {type(event).__name__} from node {guest.node}")
                continue
            self._chronicle.tell(event)
            if isinstance(event, NodeReady):
                self._fleet.ready(event)

    # ---- out ----------------------------------------------------------------------------------------------------

    def set_plan(self, plan: FaultPlan) -> None:
        self.plan = plan
        for node in self._nodes.values():
            node.set_plan(plan)

    def set_policy(self, raft: RaftPolicy) -> None:
        """Every node's, from now on."""
        self.raft = raft
        for node in self._nodes.values():
            node.set_policy(raft)

    def record(self, *, on: bool) -> None:
        """Whether nodes report their turns, those that come later as well."""
        self.records = on
        for node in self._nodes.values():
            node.record(on=on)

    def stop_at(self, texts: tuple[str, ...]) -> None:
        """Nodes stop at these from now on, those that come later as well."""
        self._stop = StopAt(texts, self._stop.version + 1)
        if texts and not self.records:
            self.record(on=True)
        for node in self._nodes.values():
            node.stop_at(self._stop)

    def caught(self, guest: NodeConnection, caught: Caught) -> None:
        """One that was stopped at what nobody waits for any more goes on."""
        if caught.version != self._stop.version:
            guest.go_on()
        else:
            self._standing.append(guest)
            self.hear_caught(caught)

    def go_on(self, lose: tuple[NodeId, ...]) -> None:
        """All that have said that they were caught. `lose`: these without what they stand before.

        One that was stopped before it could say so says it now: it has read nothing yet, and everybody stands again.
        """
        standing = self._standing
        self._standing = []
        for node in standing:
            node.go_on(lose)

    def meet(self, members: dict[NodeId, int], voters: tuple[NodeId, ...]) -> None:
        """Tell everyone who is there now and who votes, and those who come later."""
        known = self._last_members
        self._last_members = MembersChanged(dict(members), voters)
        if known is None or known.members != members:
            for node in self._nodes.values():
                node.meet(self._last_members)
        self.clients.meet(self._last_members)

    def order(self, node: NodeId, verb: str, argument: str) -> bool:
        """False when that node is not connected."""
        guest = self._nodes.get(node)
        if guest is not None:
            guest.order(verb, argument)
        return guest is not None

    async def command(self, node: NodeId, verb: str, argument: str, within_s: float) -> Obeyed | None:
        """An order whose answer is awaited. None when that node is not connected, or does not answer in time."""
        guest = self._nodes.get(node)
        return None if guest is None else await guest.command(verb, argument, within_s)

    def close(self) -> bool:
        """No new party, no socket file; those who are here are closed. True when the file is gone."""
        if self._server is not None:
            self._server.close()
            self._server = None
        if self._path and os.path.exists(self._path):
            os.unlink(self._path)
        for node in self._nodes.values():
            node.close()
        self.clients.close()
        return not os.path.exists(self._path)
