"""Serves key-value clients on the node's TCP port, with pipelined requests and out-of-order replies.

Each accepted request gets a *token*: a number that is unique within the node, and that routes its replies back to the
right client connection (session).

Invariants:
- A rejected request gets the reply "fail", and has definitely had no effect.
- In-flight requests are limited per client. The node stops reading from a client that does not read its replies.
- A watch is in flight until its last reply or until its client disconnects.
- The replies that one step (one batch of the node's inputs) produces for a client are sent in one write, and in one
  frame if they fit.
"""

import asyncio
from typing import Final

from cluster.core.effects import FromClient
from cluster.core.errors import ProtocolError
from cluster.core.kv.ops import Acknowledge, Reply, Unwatch, Watch
from cluster.lab.node.inbox import Inbox
from cluster.net import wire

INFLIGHT_MAX: Final = 1_024
# Replaces a reply, such as a large scan, that does not fit in one frame.
_REPLY_TOO_LARGE = "the response exceeds the frame size limit: request fewer keys"
_WATCH_COMMANDS: Final = frozenset({Acknowledge, Unwatch})


class ClientPort:
    """Routes requests from all client sessions to the inbox, and replies back to their sessions."""

    def __init__(self, inbox: Inbox) -> None:
        self._inbox = inbox
        self._open: dict[int, tuple[ClientSession, int]] = {}  # token -> (session, the client's own id)
        self._token = 0
        self._sessions_to_flush: dict[ClientSession, None] = {}

    def open(self, proof: wire.Proof, transport: asyncio.Transport) -> ClientSession:
        """Create the session of an authenticated client."""
        return ClientSession(self, transport)

    def submit(self, session: ClientSession, requests: list[wire.ClientRequest]) -> None:
        """Queue the requests from one socket read, and reject those that exceed a limit."""
        accepted_requests: list[FromClient] = []
        room = self._inbox.free_request_slots
        for request in requests:
            operation = request.operation
            kind = type(request.operation)
            if kind in _WATCH_COMMANDS:
                self._enqueue_requests(accepted_requests)
                accepted_requests = []
                room = self._inbox.free_request_slots
                self._forward_watch_command(session, operation)  # type: ignore[arg-type]
            elif session.inflight >= INFLIGHT_MAX or request.id in session.watches or len(accepted_requests) >= room:
                self._reject(session, request, full=len(accepted_requests) >= room)
            else:
                self._token = token = self._token + 1
                accepted_requests.append(FromClient(token, operation))
                self._open[token] = session, request.id
                session.inflight += 1
                if kind is Watch:
                    session.watches[request.id] = token
        self._enqueue_requests(accepted_requests)

    def _enqueue_requests(self, requests: list[FromClient]) -> None:
        if requests:
            self._inbox.add_client_requests(requests)

    def _reject(self, session: ClientSession, request: wire.ClientRequest, *, full: bool) -> None:
        if session.inflight >= INFLIGHT_MAX:
            error = "too many requests in flight"
        elif request.id in session.watches:
            error = "request ID is already in use by an open watch"
        else:
            assert full, "no other rejection reason exists"
            self._inbox.count_rejection()
            error = "overloaded"
        if not session.replies:
            self._sessions_to_flush[session] = None
        session.replies.append(wire.ClientReply(request.id, Reply("fail", error=error)))

    def _forward_watch_command(self, session: ClientSession, command: Acknowledge | Unwatch) -> None:
        """Queue a client's `Acknowledge` or `Unwatch` with the token of its watch. Ignore it if the watch has ended."""
        token = session.watches.get(command.watch)
        if token is not None:
            if isinstance(command, Unwatch):
                session.watches[command.watch] = None  # cancel only once; the id stays reserved until the watch ends
            self._inbox.add_watch_request(token, command)

    def reply(self, token: int, reply: Reply, more: bool = False) -> None:
        """Buffer a reply until `flush`, or drop it if the client has left. `more` keeps the request open."""
        entry = self._open.get(token) if more else self._open.pop(token, None)
        if entry is not None:
            session, request_id = entry
            if not more:
                session.inflight -= 1
                if session.watches:
                    session.watches.pop(request_id, None)
            if not session.replies:
                self._sessions_to_flush[session] = None
            session.replies.append(wire.ClientReply(request_id, reply))

    def flush(self) -> None:
        """Send the buffered replies, with one write per session."""
        if self._sessions_to_flush:
            for session in self._sessions_to_flush:
                session.flush()
            self._sessions_to_flush.clear()

    def forget(self, session: ClientSession) -> None:
        """Cancel the watches of a disconnected client. Its other requests proceed, and their replies are dropped."""
        self._sessions_to_flush.pop(session, None)
        for request_id, token in session.watches.items():
            if token is not None:
                self._inbox.add_watch_request(token, Unwatch(request_id))
        if session.inflight:
            self._open = {token: entry for token, entry in self._open.items() if entry[0] is not session}


class ClientSession:
    def __init__(self, port: ClientPort, transport: asyncio.Transport) -> None:
        self.inflight = 0
        self.watches: dict[int, int | None] = {}  # request id -> token, or None while it is being cancelled
        self.replies: list[wire.ClientReply] = []
        self._port = port
        self._transport = transport

    def on_frames(self, bodies: list[bytes]) -> None:
        """Decode the frames from one read, and submit their requests."""
        self._port.submit(self, wire.REQUEST.decode_bodies(bodies))
        if len(self.replies) > INFLIGHT_MAX:
            self.flush()  # under a flood, rejections must not accumulate until the step ends

    def flush(self) -> None:
        if self.replies and not self._transport.is_closing():
            self._transport.write(_encode_replies(self.replies))
        self.replies.clear()

    def on_backpressure(self, paused: bool) -> None:
        """Stop reading from the client while its write buffer is full, and resume afterwards."""
        if paused:
            self._transport.pause_reading()
        else:
            self._transport.resume_reading()

    def on_disconnect(self) -> None:
        self._port.forget(self)


def _encode_replies(replies: list[wire.ClientReply]) -> bytes:
    """Encode replies as one frame if they fit, otherwise as one frame each."""
    try:
        return wire.CLIENT.encode(replies[0] if len(replies) == 1 else wire.ClientReplies(tuple(replies)))
    except ProtocolError:
        return b"".join(map(_encode_single_reply, replies))


def _encode_single_reply(reply: wire.ClientReply) -> bytes:
    try:
        return wire.CLIENT.encode(reply)
    except ProtocolError:
        return wire.CLIENT.encode(wire.ClientReply(reply.id, Reply("fail", error=_REPLY_TOO_LARGE)))
