"""Messaging between nodes: TCP for Raft and UDP for gossip, on the same port number.

Invariants:
- A message's sender is the authenticated connection or the datagram's signer, never a field of the message.
- Every incoming and outgoing message is subject to the injected network faults (see `fault_shim`).
- A broadcast message is encoded once, and each `flush` makes at most one socket write per peer.
"""

import asyncio
import errno
from collections.abc import Iterable, Sequence
from typing import Any, Protocol

from cluster.core.errors import ProtocolError
from cluster.core.gossip.messages import Ack, GossipMessage, Syn
from cluster.core.types import Micros, NodeId, Rng
from cluster.lab.node.datagrams import GossipEndpoint
from cluster.lab.node.dialer import Dialer
from cluster.lab.node.errors import PortUnavailable
from cluster.lab.node.fault_shim import FaultShim
from cluster.lab.node.listener import ConnectionRegistry, Identity, InboundConnection, OpenSession
from cluster.lab.node.send_queue import SendQueue
from cluster.lab.node.warning_log import WarningLog
from cluster.net import wire
from cluster.net.framing import Codec

BACKLOG = 128


class MessageReceiver(Protocol):
    """The destination of incoming peer and gossip messages."""

    def add_peer_messages(self, sender: NodeId, messages: Sequence[Any], /) -> None: ...
    def add_gossip(self, sender: NodeId, message: GossipMessage, /) -> None: ...


class Transport:
    """All of a node's sockets. Peer messages are framed by `codec`, and `open_client` creates client sessions."""

    def __init__(
        self,
        identity: Identity,
        shim: FaultShim,
        inbox: MessageReceiver,
        open_client: OpenSession,
        warnings: WarningLog,
        rng: Rng,
        codec: Codec[Any] = wire.PEER,
    ) -> None:
        self.sent = 0
        self.gossip_bytes_sent = 0
        self.codec = codec
        # By peer: when this node sent the SYN that the newest ACK echoes. The driver removes what it has read.
        self.echoes_us: dict[NodeId, Micros] = {}
        self._received_syns_us: dict[NodeId, Micros] = {}  # by peer: when it sent its newest SYN
        self._identity = identity
        self._shim = shim
        self._inbox = inbox
        self._warnings = warnings
        self._registry = ConnectionRegistry(identity, {"peer": self._open_peer, "client": open_client}, warnings)
        self._sessions: dict[NodeId, PeerSession] = {}
        self._epochs: dict[NodeId, int] = {}
        self._rng = rng
        self._dialers: dict[NodeId, Dialer] = {}
        self._tasks: asyncio.TaskGroup | None = None
        self._datagrams = GossipEndpoint(identity, self._on_gossip, warnings)
        self._server: asyncio.Server | None = None
        self._last_encoded: tuple[Any, bytes] | None = None
        self._queues_to_flush: dict[SendQueue, None] = {}  # an ordered set, in send order
        self._dial_tasks: list[asyncio.Task[None]] = []

    async def listen(self) -> None:
        """Bind the TCP and UDP ports. Raise `PortUnavailable` if either cannot be bound."""
        loop = asyncio.get_running_loop()
        host = self._identity.host
        port = self._identity.members[self._identity.node]
        try:
            self._server = await loop.create_server(
                lambda: InboundConnection(self._registry), host, port, backlog=BACKLOG
            )
            await loop.create_datagram_endpoint(lambda: self._datagrams, local_addr=(host, port))
        except OSError as error:
            self.close()
            problem = "is in use" if error.errno == errno.EADDRINUSE else f"cannot be used: {error.strerror}"
            raise PortUnavailable(f"{self._identity.node}: port {host}:{port} {problem}") from error

    def dial(self, tasks: asyncio.TaskGroup, peers: Iterable[NodeId]) -> None:
        """Start connecting to `peers`. Other nodes are dialed when the first message is sent to them."""
        self._tasks = tasks
        for dialer in self._dialers.values():  # created for replies to peers that connected before this call
            self._start_dialer(dialer)
        for peer in peers:
            self._dialer_to(peer)

    def _dialer_to(self, peer: NodeId) -> Dialer:
        dialer = self._dialers.get(peer)
        if dialer is None:
            assert peer in self._identity.members, f"{self._identity.node} sends to unknown peer {peer}"
            dialer = self._dialers[peer] = Dialer(self._identity, peer, self._warnings, self._rng)
            self._start_dialer(dialer)
        return dialer

    def _start_dialer(self, dialer: Dialer) -> None:
        if self._tasks is not None:
            self._dial_tasks.append(self._tasks.create_task(dialer.run(), name=f"dial {dialer.peer}"))

    def stop_dialing(self) -> None:
        self._tasks = None
        for dial in self._dial_tasks:
            dial.cancel()

    def send_peer(self, to: NodeId, message: Any, now_us: Micros) -> None:
        """Queue a message for `flush`, subject to the active faults.

        `now_us` is lab time.
        """
        if self._last_encoded is None or self._last_encoded[0] is not message:
            self._last_encoded = message, self.codec.encode(message)
        self.sent += 1
        if self._shim.affects_outgoing:
            self._shim.send(to, self._last_encoded[1], self._queue, now_us)
        else:
            self._queue(to, self._last_encoded[1])

    def send_gossip(self, to: NodeId, message: GossipMessage, now_us: Micros) -> None:
        """Send a gossip datagram, subject to the active faults."""
        syn_sent_us = 0
        if type(message) is Syn:
            syn_sent_us = now_us
        elif type(message) is Ack:
            syn_sent_us = self._received_syns_us.get(to, 0)
        try:
            data = self._datagrams.encode_signed(to, message, syn_sent_us)
        except ProtocolError as error:
            self._warnings.add("oversized", f"cannot send gossip to {to}: {error}")
            return
        self.sent += 1
        self.gossip_bytes_sent += len(data)
        self._shim.send(to, data, self._datagrams.send, now_us)

    def flush(self) -> None:
        """Send the queued messages, with one write per peer."""
        if self._queues_to_flush:
            for queue in self._queues_to_flush:
                queue.flush()
            self._queues_to_flush.clear()
            self._last_encoded = None

    def dropped_count(self) -> int:
        """Return the number of messages dropped by full queues or missing connections, excluding injected faults."""
        return self._datagrams.overflowed + sum(
            dialer.send_queue.overflowed + dialer.send_queue.unconnected for dialer in self._dialers.values()
        )

    def connected(self) -> list[NodeId]:
        """Return the peers to which an outgoing connection is open."""
        return [peer for peer, dialer in self._dialers.items() if dialer.send_queue.connected]

    def close(self) -> None:
        """Close all sockets without waiting for buffered data."""
        if self._server is not None:
            self._server.close()
        self._datagrams.close()
        self._registry.close()
        for dialer in self._dialers.values():
            dialer.send_queue.disconnect()

    def _queue(self, to: NodeId, frame: bytes) -> None:
        queue = (self._dialers.get(to) or self._dialer_to(to)).send_queue
        if queue.send(frame):
            self._queues_to_flush[queue] = None
        elif self._shim.on_drop is not None:
            self._shim.on_drop(self._identity.node, to, frame, "full" if queue.connected else "down", 0)

    def _open_peer(self, proof: wire.Proof, transport: asyncio.Transport) -> PeerSession:
        """Open a peer's session and close its previous one. Reject a connection from an older peer process."""
        sender = proof.name
        if sender not in self._identity.members or sender == self._identity.node:
            raise ProtocolError(f"{sender!r} is not a peer of {self._identity.node}")
        if proof.epoch < self._epochs.get(sender, 0):
            raise ProtocolError(
                f"{sender} connected with stale epoch {proof.epoch}, expected at least {self._epochs[sender]}"
            )
        self._epochs[sender] = proof.epoch
        if sender in self._sessions:
            self._sessions[sender].transport.abort()
        session = PeerSession(sender, self, transport)
        self._sessions[sender] = session
        if sender in self._dialers:
            self._dialers[sender].redial_now()
        return session

    def receive_from_peer(self, session: PeerSession, messages: list[Any]) -> None:
        """Deliver messages from `session`, unless it was replaced or the link is partitioned."""
        peer = session.peer
        if self._sessions.get(peer) is session and messages:
            if self._shim.admits(peer, len(messages)):
                self._inbox.add_peer_messages(peer, messages)
            else:
                self._shim.report_blocked(peer, messages)

    def peer_lost(self, session: PeerSession) -> None:
        """Forget a session whose connection has closed."""
        if self._sessions.get(session.peer) is session:
            del self._sessions[session.peer]

    def _on_gossip(self, datagram: wire.GossipDatagram) -> None:
        sender = datagram.sender
        message = datagram.message
        if not self._shim.admits(sender):
            self._shim.report_blocked(sender, (message,))
            return
        if type(message) is Syn:
            self._received_syns_us[sender] = datagram.syn_sent_us
        elif type(message) is Ack and datagram.syn_sent_us:
            self.echoes_us[sender] = datagram.syn_sent_us
        self._inbox.add_gossip(sender, message)


class PeerSession:
    """The receive-only connection from an authenticated peer."""

    def __init__(self, peer: NodeId, owner: Transport, transport: asyncio.Transport) -> None:
        self.peer = peer
        self.transport = transport
        self._owner = owner

    def on_frames(self, bodies: list[bytes]) -> None:
        self._owner.receive_from_peer(self, self._owner.codec.decode_bodies(bodies))

    def on_backpressure(self, paused: bool) -> None:
        """Ignore backpressure, since this session never writes."""

    def on_disconnect(self) -> None:
        self._owner.peer_lost(self)
