"""The wire format in which live nodes report their activity to the debugger.

There are two kinds of report. A `TurnReport` describes one turn. A `LossReport` describes a lost message.

A node captures each turn cheaply with `capture_turn`, and encodes a batch with `encode_turn_reports`. The supervisor
records and forwards the batch unchanged. The debugger decodes it with `decode_turn_reports`, and `cluster.debugger`
merges the reports of all nodes.

Encoded batches are untrusted: invalid input raises only `ProtocolError`.
"""

from collections.abc import Sequence
from typing import Any, Final

import msgspec

from cluster.core.detect.events import VerdictChanged
from cluster.core.effects import (
    ClientBatch,
    FromClient,
    FromGossip,
    FromPeer,
    NodesDiscovered,
    OperatorCommand,
    ReplicaInput,
    Retune,
)
from cluster.core.errors import UNDECODABLE, ProtocolError
from cluster.core.gossip.messages import GossipMessage
from cluster.core.gossip.ready import RumourReceived
from cluster.core.raft import ready
from cluster.core.raft.messages import RaftMessage
from cluster.core.raft.ready import Persisted, ProcessResumed, Tick
from cluster.core.types import Micros, NodeId
from cluster.telemetry.migrations import migrate_report
from cluster.telemetry.tracing.gossip_trace import DetectorUpdate, GossipUpdate, is_plausible
from cluster.telemetry.tracing.input_kinds import START, TRACE_STARTED
from cluster.telemetry.tracing.turns import FIELDS, TraceReport, Value


class TurnReport(msgspec.Struct, frozen=True, gc=False):
    """One turn of a live node.

    Attributes:
        at_us: The time on the host's clock, which all nodes share.
        node_time_us: The time as the node sees it, including any injected clock skew.
        input: The input that the node handled. A node's first traced turn has no input and only reports the initial
            state. This field is then `START` for a new process, or `TRACE_STARTED` if tracing began later.
        raft_state: The node's Raft state after the turn (role, term, vote and so on), in the order of `turns.FIELDS`.
            It is empty if the turn changed none of these values.
        sent: The messages sent, each with its receiver.
        write_tokens: The tokens that identify the disk writes that the turn issued.
        events: The protocol events that the turn emitted, and the changes to gossip and failure detector state.
    """

    at_us: Micros
    node_time_us: Micros
    input: ReplicaInput | str
    raft_state: tuple[Value, ...]
    sent: tuple[tuple[NodeId, RaftMessage | GossipMessage], ...]
    write_tokens: tuple[int, ...]
    events: tuple[TraceReport, ...]


class LossReport(msgspec.Struct, frozen=True, array_like=True, tag="l", gc=False):
    """A message from `sender` to `receiver` was lost.

    Attributes:
        location: The end of the link at which it was lost: "sender" or "receiver".
        cause: A code from `turns.LostMessage.cause`, such as "cut" for a partition.
        fault: The ID of the responsible fault, or 0.
    """

    at_us: Micros
    sender: NodeId
    receiver: NodeId
    location: str
    cause: str
    fault: int
    message: RaftMessage | GossipMessage


class _EncodedTurn(msgspec.Struct, frozen=True, array_like=True, tag="t", gc=False):
    """The wire form of a `TurnReport`.

    Inputs and protocol events have no msgspec tag, so each is stored with a type name (`input_type`, for the input).
    """

    at_us: Micros
    node_time_us: Micros
    input_type: str
    input: msgspec.Raw
    raft_state: tuple[Value, ...]
    sent: tuple[tuple[NodeId, RaftMessage | GossipMessage], ...]
    write_tokens: tuple[int, ...]
    raft_events: tuple[tuple[str, msgspec.Raw], ...]
    # A separate field, which older releases ignore. They would reject unknown types in `raft_events`.
    gossip_events: tuple[tuple[str, msgspec.Raw], ...] = ()


class _ReportTime(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The beginning of either kind of report."""

    tag: str
    at_us: Micros


RawTurn = tuple[Any, ...]  # an unencoded turn: the tag and the fields of `_EncodedTurn`
SENT_MESSAGES_INDEX: Final = 6  # in a `RawTurn`
_encoder: Final = msgspec.msgpack.Encoder()
_decoder: Final = msgspec.msgpack.Decoder(tuple[_EncodedTurn | LossReport, ...])
_time_decoder: Final = msgspec.msgpack.Decoder(tuple[_ReportTime, ...])
# The names under which recordings store each type. They do not follow renames of the classes.
_INPUT_TYPES: Final[dict[str, type]] = {
    "Tick": Tick,
    "Received": FromPeer,
    "FromGossip": FromGossip,
    "FromClient": FromClient,
    "FromClients": ClientBatch,
    "Persisted": Persisted,
    "Order": OperatorCommand,
    "Met": NodesDiscovered,
    "Froze": ProcessResumed,
    "Retune": Retune,
}
_RAFT_EVENT_TYPES: Final[dict[str, type]] = {
    "RoleChanged": ready.RoleChanged,
    "VoteDecided": ready.VoteDecided,
    "VoteHeard": ready.VoteResponseReceived,
    "Truncated": ready.Truncated,
    "StorageStalled": ready.StorageStalled,
    "SnapshotTaken": ready.SnapshotTaken,
    "SnapshotInstalled": ready.SnapshotInstalled,
    "MembershipChanged": ready.MembershipChanged,
}
_GOSSIP_EVENT_TYPES: Final[dict[str, type]] = {
    "GossipUpdate": GossipUpdate,
    "DetectorUpdate": DetectorUpdate,
    "VerdictChanged": VerdictChanged,
    "RumourReceived": RumourReceived,
}
_STORED_NAMES: Final = {kind: name for name, kind in (_INPUT_TYPES | _RAFT_EVENT_TYPES | _GOSSIP_EVENT_TYPES).items()}


def _build_decoders(types: dict[str, type]) -> dict[str, msgspec.msgpack.Decoder[Any]]:
    return {name: msgspec.msgpack.Decoder(kind) for name, kind in types.items()}


_INPUT_DECODERS: Final = _build_decoders(_INPUT_TYPES)
_RAFT_EVENT_DECODERS: Final = _build_decoders(_RAFT_EVENT_TYPES)
_GOSSIP_EVENT_DECODERS: Final = _build_decoders(_GOSSIP_EVENT_TYPES)


def capture_turn(
    at_us: Micros,
    node_time_us: Micros,
    input: ReplicaInput | str,
    raft_state: tuple[Value, ...],
    sent: Sequence[tuple[NodeId, RaftMessage | GossipMessage]] = (),
    write_tokens: Sequence[int] = (),
    events: Sequence[TraceReport] = (),
) -> RawTurn:
    """Capture a turn as a plain tuple, for `encode_turn_reports`. The arguments are the fields of `TurnReport`."""
    kind = input if isinstance(input, str) else _STORED_NAMES[type(input)]
    if not events:
        return ("t", at_us, node_time_us, kind, input, raft_state, sent, write_tokens, ())
    named = [(_STORED_NAMES[type(report)], report) for report in events]
    raft_reports = [report for report in named if report[0] not in _GOSSIP_EVENT_DECODERS]
    gossip_reports = [report for report in named if report[0] in _GOSSIP_EVENT_DECODERS]
    return ("t", at_us, node_time_us, kind, input, raft_state, sent, write_tokens, raft_reports, gossip_reports)


def encode_turn_reports(reports: Sequence[RawTurn | LossReport]) -> bytes:
    """Encode captured turns and lost messages as the body of one `TraceBatch`."""
    return _encoder.encode(reports)


def decode_report_times(body: bytes) -> list[Micros]:
    """Return only the host times of a batch, which is much faster than decoding it."""
    try:
        return [report.at_us for report in _time_decoder.decode(body)]
    except UNDECODABLE as error:
        raise ProtocolError(f"invalid trace records: {error}") from error


def decode_turn_reports(body: bytes) -> list[TurnReport | LossReport]:
    """Decode a batch of turns and lost messages. Raise `ProtocolError` if it is malformed."""
    try:
        return [packed if isinstance(packed, LossReport) else _decode_turn(packed) for packed in _decoder.decode(body)]
    except (*UNDECODABLE, KeyError) as error:
        raise ProtocolError(f"malformed step report: {error}") from error


def _decode_turn(packed: _EncodedTurn) -> TurnReport:
    if len(packed.raft_state) not in (0, len(FIELDS)):
        raise ProtocolError(f"malformed step report: {len(packed.raft_state)} fields")
    step_input = (
        packed.input_type
        if packed.input_type in (START, TRACE_STARTED)
        else _INPUT_DECODERS[packed.input_type].decode(packed.input)
    )
    reports = tuple([migrate_report(_RAFT_EVENT_DECODERS[kind].decode(raw)) for kind, raw in packed.raft_events])
    gossip_reports = [_GOSSIP_EVENT_DECODERS[kind].decode(raw) for kind, raw in packed.gossip_events]
    if not all(map(is_plausible, gossip_reports)):
        raise ProtocolError("malformed step report: invalid gossip or failure detector state")
    reports += tuple(gossip_reports)
    return TurnReport(
        packed.at_us, packed.node_time_us, step_input, packed.raft_state, packed.sent, packed.write_tokens, reports
    )
