"""Turns as a living node reports them, packed into bytes that only a reader of the record unpacks.

Law 1: a node says what it took, what it has become and what it sent, and numbers nothing: the numbers are given where the reports of all
       nodes come together (`causes.merging`).
Law 2: what is unpacked is untrusted, as all that comes from a file: nonsense raises `ProtocolError`, nothing else.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

import msgspec

from cluster.core.effects import FromClient, FromClients, FromGossip, FromPeer, Met, Order, ReplicaInput
from cluster.core.errors import UNDECODABLE, ProtocolError
from cluster.core.gossip.messages import GossipMessage
from cluster.core.raft import ready
from cluster.core.raft.messages import RaftMessage
from cluster.core.raft.ready import Froze, Persisted, RaftEvent, Tick
from cluster.core.types import Micros, NodeId
from cluster.telemetry.legacy import upgrade_report
from cluster.telemetry.turns import FIELDS, RECORD, START, Value


class TurnReport(msgspec.Struct, frozen=True, gc=False):
    """`at_us`: by the machine's clock; `now`: by the node's own. `input`: or else START, or RECORD: it took nothing, and is heard of first.

    `fields`: all of `turns.FIELDS`, or empty when they are as they were.
    """

    at_us: Micros
    now: Micros
    input: ReplicaInput | str
    fields: tuple[Value, ...]
    sent: tuple[tuple[NodeId, RaftMessage | GossipMessage], ...]
    writes: tuple[int, ...]
    reports: tuple[RaftEvent, ...]


class LossReport(msgspec.Struct, frozen=True, array_like=True, tag="l", gc=False):
    """What `sender` sent to `receiver` is lost, as `turns.Lost` says it."""

    at_us: Micros
    sender: NodeId
    receiver: NodeId
    where: str
    why: str
    fault: int
    message: RaftMessage | GossipMessage


class _Packed(msgspec.Struct, frozen=True, array_like=True, tag="t", gc=False):
    """A `TurnReport`, with the names of types whose values do not say them."""

    at_us: Micros
    now: Micros
    kind: str
    input: msgspec.Raw
    fields: tuple[Value, ...]
    sent: tuple[tuple[NodeId, RaftMessage | GossipMessage], ...]
    writes: tuple[int, ...]
    reports: tuple[tuple[str, msgspec.Raw], ...]


Note = tuple[Any, ...]  # a turn, as a node writes it down: the fields of `_Packed`, behind its tag
SENT: Final = 6  # where a note has the messages
_encoder: Final = msgspec.msgpack.Encoder()
_decoder: Final = msgspec.msgpack.Decoder(tuple[_Packed | LossReport, ...])
_INPUTS: Final[dict[str, msgspec.msgpack.Decoder[Any]]] = {
    kind.__name__: msgspec.msgpack.Decoder(kind)
    for kind in (Tick, FromPeer, FromGossip, FromClient, FromClients, Persisted, Order, Met, Froze)
}
_REPORTS: Final[dict[str, msgspec.msgpack.Decoder[Any]]] = {
    kind.__name__: msgspec.msgpack.Decoder(kind)
    for kind in (
        ready.RoleChanged,
        ready.VoteDecided,
        ready.VoteHeard,
        ready.Truncated,
        ready.StorageStalled,
        ready.SnapshotTaken,
        ready.SnapshotInstalled,
        ready.MembershipChanged,
    )
}


def turn_note(
    at_us: Micros,
    now: Micros,
    input: ReplicaInput | str,
    fields: tuple[Value, ...],
    sent: Sequence[tuple[NodeId, RaftMessage | GossipMessage]] = (),
    writes: Sequence[int] = (),
    reports: Sequence[RaftEvent] = (),
) -> Note:
    """Nothing is encoded yet."""
    kind = input if isinstance(input, str) else type(input).__name__
    return ("t", at_us, now, kind, input, fields, sent, writes, [(type(report).__name__, report) for report in reports])


def encode_turn_reports(notes: Sequence[Note | LossReport]) -> bytes:
    return _encoder.encode(notes)


def decode_turn_reports(body: bytes) -> list[TurnReport | LossReport]:
    """Raises `ProtocolError`."""
    try:
        return [each if isinstance(each, LossReport) else _decode_turn(each) for each in _decoder.decode(body)]
    except (*UNDECODABLE, KeyError) as error:
        raise ProtocolError(f"malformed step report: {error}") from error


def _decode_turn(each: _Packed) -> TurnReport:
    if len(each.fields) not in (0, len(FIELDS)):
        raise ProtocolError(f"malformed step report: {len(each.fields)} fields")
    taken = each.kind if each.kind in (START, RECORD) else _INPUTS[each.kind].decode(each.input)
    reports = tuple([upgrade_report(_REPORTS[kind].decode(raw)) for kind, raw in each.reports])
    return TurnReport(each.at_us, each.now, taken, each.fields, each.sent, each.writes, reports)
