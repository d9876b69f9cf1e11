"""Runs one node of the ring store, with real sockets, timers and storage.

The node's logic is the state machine `RingStoreNode`, which does no I/O. This module feeds it inputs, such as a client
request, and performs the effects that it returns, such as a message to a replica or a disk write.

Socket callbacks only queue inputs. A *step* then handles everything that is queued.

Invariant: effects are performed in order, except that a step's disk writes are committed together at its end.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Sequence
from typing import Any

from cluster.core.clock import PauseDetector
from cluster.core.effects import FromGossip, SendGossip
from cluster.core.gossip.messages import GossipMessage
from cluster.core.policy import RingstorePolicy
from cluster.core.raft.ready import ProcessResumed
from cluster.core.ringstore.effects import (
    MessageReceived,
    Persist,
    Persisted,
    RequestReceived,
    SeedsDiscovered,
    SeedsUnreachable,
    Send,
    SendReply,
    Tick,
    Trace,
)
from cluster.core.ringstore.messages import Message
from cluster.core.ringstore_node import RingStoreNode, RingStoreNodeEffect, RingStoreNodeInput
from cluster.core.types import Micros, NodeId, Rng
from cluster.faults.plan import FaultPlan
from cluster.lab.node.fault_shim import FaultShim
from cluster.lab.node.listener import Identity
from cluster.lab.node.transport import Transport
from cluster.lab.node.warning_log import WarningLog
from cluster.lab.workload.run_clock import now_us, wall_us
from cluster.net.wire import Proof
from scenarios.backends.ringstore.protocol import PEER, REPLY, REQUEST, ClientReply, PlanApplied, StoreSpec, TraceEvent
from scenarios.backends.ringstore.rowfile import RowFile

INBOX_MAX = 8_192  # peer messages and gossip datagrams are dropped when their queue reaches this length


class LiveNode:
    """A running node.

    Args:
        send_to_runner: Sends a trace event, or a confirmation that link faults are in effect.
        on_fatal_error: Receives any exception that a step raises.
    """

    def __init__(
        self,
        spec: StoreSpec,
        rng: Rng,
        send_to_runner: Callable[[PlanApplied | TraceEvent], None],
        on_fatal_error: Callable[[BaseException], None],
    ) -> None:
        self._spec = spec
        self._send_to_runner = send_to_runner
        self._on_fatal_error = on_fatal_error
        self._file = RowFile(spec.db_path)
        ring = {**spec.ring, **self._file.ring()}
        self._node = RingStoreNode(
            spec.node,
            ring,
            spec.policy,
            rng,
            spec.incarnation,
            self._file.rows(),
            self._file.hints(),
            spec.seed_nodes if spec.needs_seed_node else None,
        )
        self._shim = FaultShim(spec.node, rng)
        # In the trace file, a warning is an event named "complaint".
        warnings = WarningLog(lambda text: self._trace("complaint", text=text), now_us)
        identity = Identity(spec.node, spec.incarnation, spec.ports, spec.secret)
        self._transport = Transport(identity, self._shim, self, self._create_client_session, warnings, rng, PEER)
        self._pause_detector = PauseDetector(spec.policy.freeze_gap_us, now_us())
        self._waiting_inputs: deque[RingStoreNodeInput] = deque()
        self._datagrams: deque[FromGossip] = deque()
        self._persists: list[Persist] = []
        self._clients: dict[int, tuple[ClientSession, int]] = {}  # token -> (session, client's request ID)
        self._token = 0
        self._is_step_scheduled = False
        self._timer: asyncio.TimerHandle | None = None
        # Resolves to the seeds that the node could not reach, if it gives up on them.
        self.gave_up: asyncio.Future[tuple[NodeId, ...]] = asyncio.get_running_loop().create_future()

    async def serve(self, tasks: asyncio.TaskGroup, plan: FaultPlan) -> None:
        """Listen, connect to the peers and start running. Raise `PortUnavailable` if the port is in use."""
        self._shim.apply(plan, now_us())  # messages can arrive before `listen` returns
        await self._transport.listen()
        self._transport.dial(tasks, (peer for peer in self._spec.ports if peer != self._spec.node))
        self.apply(plan)
        self.wake()

    def apply(self, plan: FaultPlan) -> None:
        """Inject the link faults in `plan`, unless a newer plan is active. Report the active version to the runner."""
        self._shim.apply(plan, now_us())
        self._send_to_runner(PlanApplied(self._spec.node, self._shim.version))
        self.wake()

    def update_policy(self, policy: RingstorePolicy) -> None:
        """Apply new store settings, such as the replication factor, between steps."""
        self._node.store.retune(policy)

    def on_seed_discovered(self, seed: NodeId) -> None:
        """Queue the discovery of `seed`."""
        self._waiting_inputs.append(SeedsDiscovered((seed,)))
        self.wake()

    # ---- input --------------------------------------------------------------------------------------------------

    def add_peer_messages(self, sender: NodeId, messages: Sequence[Message]) -> None:
        """Queue messages from a peer, and drop those that do not fit. Dropped requests time out at the sender."""
        capacity = max(0, INBOX_MAX - len(self._waiting_inputs))
        self._waiting_inputs.extend([MessageReceived(sender, message) for message in messages[:capacity]])
        self.wake()

    def add_gossip(self, sender: NodeId, message: GossipMessage) -> None:
        """Queue a gossip datagram, or drop it if the queue is full."""
        if len(self._datagrams) < INBOX_MAX:
            self._datagrams.append(FromGossip(sender, message))
            self.wake()

    def on_request(self, session: ClientSession, id: int, request: Any) -> None:
        """Queue a client's request, and remember where to send the response."""
        self._token += 1
        self._clients[self._token] = session, id
        self._waiting_inputs.append(RequestReceived(self._token, request))
        self.wake()

    def drop_client(self, session: ClientSession) -> None:
        """Discard the pending responses of a disconnected client. Its requests still run."""
        self._clients = {token: entry for token, entry in self._clients.items() if entry[0] is not session}

    def _create_client_session(self, proof: Proof, transport: asyncio.Transport) -> ClientSession:
        return ClientSession(self, transport)

    # ---- steps --------------------------------------------------------------------------------------------------

    def wake(self) -> None:
        """Schedule a step for after the event loop has read all its sockets."""
        if not self._is_step_scheduled:
            self._is_step_scheduled = True
            asyncio.get_running_loop().call_soon(self._run_scheduled_step)

    def _run_scheduled_step(self) -> None:
        self._is_step_scheduled = False
        try:
            self._step()
        except Exception as error:  # noqa: BLE001 - the handler logs the error and ends the process
            self._on_fatal_error(error)

    def _step(self) -> None:
        """Handle all queued input and due timers, then persist the resulting writes."""
        now = now_us()
        if gap := self._pause_detector.tick(now):
            self._trace("froze", ms=gap // 1_000)
            self._feed_state_machine(ProcessResumed(gap), now)
        inputs = self._waiting_inputs
        self._waiting_inputs = deque()
        datagrams = self._datagrams
        self._datagrams = deque()
        # The order is: TCP input (peer messages and client requests), the first gossip datagram, due timers, and the
        # other datagrams. Client requests that arrived during a pause are therefore handled before the node learns from
        # gossip that its peers have marked it down.
        while inputs:
            self._feed_state_machine(inputs.popleft(), now)
        if datagrams:
            self._feed_state_machine(datagrams.popleft(), now)
        self._feed_state_machine(Tick(), now)
        while datagrams:
            self._feed_state_machine(datagrams.popleft(), now)
        self._shim.release(now)
        self._transport.flush()
        while self._persists:
            batch = self._persists
            self._persists = []
            self._file.write(batch)
            now = now_us()
            for persist in batch:
                self._feed_state_machine(Persisted(persist.write_id), now)
            self._transport.flush()
        self._schedule_next_step()

    def _feed_state_machine(self, input: RingStoreNodeInput, now: Micros) -> None:
        for effect in self._node.handle(input, now, wall_us()):
            self._perform_effect(effect, now)

    def _perform_effect(self, effect: RingStoreNodeEffect, now: Micros) -> None:
        match effect:
            case Send(to=to, message=message):
                self._transport.send_peer(to, message, now)
            case SendGossip(to=to, message=gossip):
                self._transport.send_gossip(to, gossip, now)
            case Persist():
                self._persists.append(effect)
            case SendReply(client_request_id=token, reply=reply):
                session, id = self._clients.pop(token, (None, 0))
                if session is not None:
                    session.send_reply(ClientReply(id, reply))
            case Trace(event=event, fields=fields):
                self._trace(event, **fields)
            case SeedsUnreachable(seeds=seeds):
                self.gave_up.set_result(seeds)
            case _:
                self._trace("verdict", of=effect.subject, dead=effect.convicted, phi=round(effect.phi, 1))

    def _trace(self, event: str, **fields: Any) -> None:
        """Send an event to the runner, which writes it to this node's trace file."""
        self._send_to_runner(TraceEvent(self._spec.node, now_us(), event, fields))

    def _schedule_next_step(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        now = now_us()
        delayed_due_us = self._shim.due_us()
        due = min(
            self._node.deadline(),
            now + self._pause_detector.interval_us,
            now + self._pause_detector.interval_us if delayed_due_us is None else delayed_due_us,
        )
        self._timer = asyncio.get_running_loop().call_later(max(0, due - now) / 1e6, self.wake)


class ClientSession:
    """The node's side of one client connection."""

    def __init__(self, node: LiveNode, transport: asyncio.Transport) -> None:
        self._node = node
        self._transport = transport

    def on_frames(self, bodies: list[bytes]) -> None:
        """Decode received frame bodies and pass the requests to the node."""
        for message in REQUEST.decode_bodies(bodies):
            self._node.on_request(self, message.id, message.request)

    def send_reply(self, reply: ClientReply) -> None:
        if not self._transport.is_closing():
            self._transport.write(REPLY.encode(reply))

    def on_backpressure(self, paused: bool) -> None:
        """Apply backpressure: stop reading requests while the client is not reading its responses."""
        if paused:
            self._transport.pause_reading()
        else:
            self._transport.resume_reading()

    def on_disconnect(self) -> None:
        """Handle the loss of the connection."""
        self._node.drop_client(self)
