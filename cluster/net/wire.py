"""The wire format: message codecs, the connection handshake and signed datagrams. Sans-IO: no socket is opened here.

Frames are defined in `cluster.net.framing`. A datagram is a 16-byte keyed BLAKE2b tag followed by a msgpack body.

On a TCP connection, the accepting side sends `Challenge`, and the connecting side responds with `Proof`. The accepting
side then sends `Accepted` or closes the connection. Unix sockets are in a directory with mode 0700 and skip the
handshake.

The *secret* is a key that all processes of one lab share. Key-value clients have no epoch, and send 0 in that field.

Invariants:
- Input is untrusted. Malformed, oversized or unsigned data raises `ProtocolError` and no other exception.
- Equal messages encode to equal bytes.
"""

import hashlib
import hmac
from collections.abc import Callable
from typing import Any

import msgspec

from cluster.core.errors import UNDECODABLE, ProtocolError
from cluster.core.gossip.messages import GossipMessage
from cluster.core.kv.ops import Operation, Reply
from cluster.core.raft.messages import RaftMessage
from cluster.core.types import DATAGRAM_BYTES_MAX
from cluster.net.framing import HEADER_BYTES, Codec
from cluster.telemetry.control import ControlMessage, EventBatch, HistoryBatch
from cluster.telemetry.events import Event
from cluster.telemetry.history.history_line import HistoryLine

WIRE_VERSION = 1
TAG_BYTES = 16

_encoder = msgspec.msgpack.Encoder()


class Challenge(msgspec.Struct, frozen=True, array_like=True, tag="hi"):
    """The first message of the handshake. The connecting side must sign `nonce` with the lab's secret."""

    version: int
    nonce: bytes


class Proof(msgspec.Struct, frozen=True, array_like=True, tag="me"):
    """The response to a `Challenge`. `kind` is "peer" or "client". `mac` covers the nonce, kind, name and epoch."""

    version: int
    kind: str
    name: str
    epoch: int
    mac: bytes


class Accepted(msgspec.Struct, frozen=True, array_like=True, tag="in"):
    """The confirmation that a `Proof` was valid."""

    name: str


class ClientRequest(msgspec.Struct, frozen=True, array_like=True, tag="q", gc=False):
    id: int
    operation: Operation


class ClientReply(msgspec.Struct, frozen=True, array_like=True, tag="a", gc=False):
    id: int
    reply: Reply


class ClientReplies(msgspec.Struct, frozen=True, array_like=True, tag="as", gc=False):
    """The replies that a node produced for one connection while it handled one batch of inputs."""

    replies: tuple[ClientReply, ...]


class GossipDatagram(msgspec.Struct, frozen=True, array_like=True, gc=False, omit_defaults=True):
    """A gossip message. `target` is inside the signed body so that a datagram cannot be replayed at another node.

    In a SYN, `syn_sent_us` is the lab time of its sending. An ACK echoes that of the newest SYN from its target.
    """

    sender: str
    target: str
    epoch: int
    message: GossipMessage
    syn_sent_us: int = 0


Handshake = Challenge | Proof | Accepted
ClientMessage = ClientRequest | ClientReply | ClientReplies


PEER: Codec[RaftMessage] = Codec(RaftMessage)  # between nodes
CLIENT: Codec[ClientMessage] = Codec(ClientMessage)  # between a client and a node, in both directions
REQUEST: Codec[ClientRequest] = Codec(ClientRequest)  # for a node, which accepts only requests from a client
CONTROL: Codec[ControlMessage] = Codec(ControlMessage)  # on the supervisor's control socket
HANDSHAKE: Codec[Handshake] = Codec(Handshake)
_DATAGRAM: msgspec.msgpack.Decoder[GossipDatagram] = msgspec.msgpack.Decoder(GossipDatagram)


def encode_event_frames(events: tuple[Event, ...]) -> list[bytes]:
    """Encode events in order as one `EventBatch` frame, or as several if one would be too large."""
    return _encode_in_frames(EventBatch, events)


def encode_history_frames(lines: tuple[HistoryLine, ...]) -> list[bytes]:
    """Encode client operation records in order as one `HistoryBatch` frame, or as several if one would be too large."""
    return _encode_in_frames(lambda batch: HistoryBatch(batch, ()), lines)


def _encode_in_frames[Item](build_message: Callable[[tuple[Item, ...]], Any], items: tuple[Item, ...]) -> list[bytes]:
    try:
        return [CONTROL.encode(build_message(items))]
    except ProtocolError:
        if len(items) == 1:
            raise
    middle = len(items) // 2
    return _encode_in_frames(build_message, items[:middle]) + _encode_in_frames(build_message, items[middle:])


def decode_replies(body: bytes) -> tuple[ClientReply, ...]:
    """Decode the replies in a frame from a node. Raise `ProtocolError` for any other message."""
    message = CLIENT.decode_body(body)
    if isinstance(message, ClientReplies):
        return message.replies
    if isinstance(message, ClientReply):
        return (message,)
    raise ProtocolError("unexpected request from a node")


def prove(secret: bytes, nonce: bytes, kind: str, name: str, epoch: int) -> Proof:
    """Build the response to a challenge."""
    return Proof(WIRE_VERSION, kind, name, epoch, _mac(secret, nonce, kind, name, epoch))


def check_proof(secret: bytes, nonce: bytes, proof: Proof) -> None:
    """Raise `ProtocolError` unless the peer knows the lab's secret and uses the same wire version."""
    if proof.version != WIRE_VERSION:
        raise ProtocolError(f"peer uses wire version {proof.version}, expected {WIRE_VERSION}")
    if not hmac.compare_digest(proof.mac, _mac(secret, nonce, proof.kind, proof.name, proof.epoch)):
        raise ProtocolError(f"{proof.kind} {proof.name!r} failed authentication: wrong secret")


def decode_sent_message(data: bytes) -> RaftMessage | GossipMessage:
    """Decode a frame or datagram that this process encoded, without authenticating it. May raise `ProtocolError`."""
    if len(data) == HEADER_BYTES + int.from_bytes(data[:HEADER_BYTES], "big"):
        return PEER.decode_body(data[HEADER_BYTES:])
    try:
        return _DATAGRAM.decode(data[TAG_BYTES:]).message
    except UNDECODABLE as error:
        raise ProtocolError(f"malformed datagram: {error}") from error


def _mac(secret: bytes, nonce: bytes, kind: str, name: str, epoch: int) -> bytes:
    material = b"\x00".join((nonce, kind.encode(), name.encode(), str(epoch).encode()))
    return hashlib.blake2b(material, key=secret, digest_size=TAG_BYTES).digest()


def encode_datagram(secret: bytes, datagram: GossipDatagram) -> bytes:
    """Encode and sign a datagram. Raise `ProtocolError` if it exceeds `DATAGRAM_BYTES_MAX`."""
    body = _encoder.encode(datagram)
    if len(body) + TAG_BYTES > DATAGRAM_BYTES_MAX:
        raise ProtocolError(f"datagram of {len(body)} bytes exceeds the limit of {DATAGRAM_BYTES_MAX}")
    return hashlib.blake2b(body, key=secret, digest_size=TAG_BYTES).digest() + body


def decode_datagram(secret: bytes, data: bytes) -> GossipDatagram:
    """Verify and decode a datagram. Raise `ProtocolError` if it is malformed or not signed with the lab's secret."""
    if len(data) > DATAGRAM_BYTES_MAX:
        raise ProtocolError("datagram too large")
    tag = data[:TAG_BYTES]
    body = data[TAG_BYTES:]
    if not hmac.compare_digest(tag, hashlib.blake2b(body, key=secret, digest_size=TAG_BYTES).digest()):
        raise ProtocolError("datagram failed authentication: wrong secret")
    try:
        return _DATAGRAM.decode(body)
    except UNDECODABLE as error:
        raise ProtocolError(f"malformed datagram: {error}") from error
