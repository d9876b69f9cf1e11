"""`Focus`: selects the messages that a picture shows, and labels them."""

from enum import Enum
from typing import ClassVar, Final

import msgspec

from cluster.core.gossip.ready import RumourReceived
from cluster.core.raft.ready import VoteDecided
from cluster.core.raft.reasons import VoteRule
from cluster.core.types import NodeId
from cluster.debugger.gossip.state import endpoints_at
from cluster.debugger.traces.trace import RunTrace, TracedMessage
from cluster.debugger.traces.turn_queries import reports_of
from cluster.telemetry.tracing import input_kinds as kinds
from cluster.telemetry.tracing.gossip_trace import DetectorUpdate
from cluster.telemetry.tracing.turns import SentMessage, Turn

RAFT: Final = "raft"
RUMOUR: Final = "rumor"
SUSPICION: Final = "suspicion"
PROTOCOL_NAMES: Final = (RAFT, RUMOUR, SUSPICION)


class Weight(Enum):
    """How much attention a message deserves. The value is its shortest flight, in seconds of screen time."""

    VOTE = 1.2
    DATA = 0.6
    HEARTBEAT = 0.4
    BACKGROUND = 0.3  # never slows a clip down


class Label(msgspec.Struct, frozen=True):
    """The word that stands for a message, and its explanation. `long_text` spells out an abbreviation."""

    text: str
    meaning: str
    weight: Weight
    is_rejection: bool = False
    is_success: bool = False
    long_text: str = ""


_RAFT_LABELS: Final = {
    kinds.PRE_VOTE: Label("pre?", "pre-vote request", Weight.VOTE, long_text="pre-vote?"),
    kinds.PRE_VOTE_RESPONSE: Label("ok", "pre-vote granted", Weight.VOTE, is_success=True, long_text="pre-vote: ok"),
    kinds.REQUEST_VOTE: Label("vote?", "vote request", Weight.VOTE),
    kinds.VOTE_RESPONSE: Label("yes", "vote granted", Weight.VOTE, is_success=True, long_text="vote: yes"),
    kinds.TIMEOUT_NOW: Label("lead!", "leadership transfer", Weight.VOTE),
    kinds.APPEND: Label("entry", "new log entries", Weight.DATA),
    kinds.APPEND_RESPONSE: Label("ack", "stored", Weight.DATA, is_success=True),
    kinds.SNAPSHOT: Label("snap", "snapshot", Weight.DATA, long_text="snapshot"),
    kinds.SNAPSHOT_RESPONSE: Label("ack", "stored", Weight.DATA, is_success=True),
    kinds.HEARTBEAT: Label("hb", "heartbeat", Weight.HEARTBEAT, long_text="heartbeat"),
    kinds.HEARTBEAT_RESPONSE: Label("re", "heartbeat reply", Weight.HEARTBEAT, long_text="reply"),
}
REJECTED_VOTE: Final = Label("no", "vote rejected", Weight.VOTE, is_rejection=True)
_STICKY: Final = Label("no:sticky", "a leader may be alive", Weight.VOTE, is_rejection=True)
_REJECTIONS: Final = {
    VoteRule.LOG_BEHIND: Label(
        "no:log", "candidate's log is behind", Weight.VOTE, is_rejection=True, long_text="no: your log is behind"
    ),
    VoteRule.ALREADY_VOTED: Label(
        "no:voted", "already voted", Weight.VOTE, is_rejection=True, long_text="no: already voted"
    ),
    VoteRule.LEADER_KNOWN: Label("no:late", "the term already has a leader", Weight.VOTE, is_rejection=True),
    VoteRule.TERM_STARTED: Label("no:term", "old term", Weight.VOTE, is_rejection=True),
    VoteRule.STALE_TERM: Label("no:term", "old term", Weight.VOTE, is_rejection=True),
    VoteRule.LEADER_LEASE: _STICKY,
    VoteRule.RESTART_LEASE: _STICKY,
    VoteRule.OWN_LEASE: _STICKY,
}
REJECTION_LABELS: Final = tuple(dict.fromkeys(_REJECTIONS.values()))
_REJECTED_APPEND: Final = Label("nack", "wrong term or log", Weight.DATA, is_rejection=True)
_RUMOUR: Final = Label("rumor", "gossip that delivers the rumor", Weight.DATA)
_PEER_HEARTBEAT: Final = Label(
    "hb", "heartbeat, direct or relayed", Weight.HEARTBEAT, is_success=True, long_text="heartbeat"
)
_GOSSIP: Final = Label("g", "other gossip", Weight.BACKGROUND, long_text="gossip")
LABELS: Final = tuple(
    dict.fromkeys((*_RAFT_LABELS.values(), REJECTED_VOTE, _REJECTED_APPEND, _RUMOUR, _PEER_HEARTBEAT, _GOSSIP))
)


class Focus(msgspec.Struct, frozen=True):
    """The subject of a picture.

    Attributes:
        protocol: One of `PROTOCOL_NAMES`.
        peer: For `SUSPICION`, the node that the others monitor.
        rumour: For `RUMOUR`, any node's report of the rumor, or None if there is no rumor.
        is_detailed: Whether a picture of `RAFT` is detailed. That needs a simulated run, which records the replies.
        key: For `RAFT`, the key whose requests are drawn, or "" for all keys.
    """

    rumour_noun: ClassVar[str] = "rumor"

    protocol: str = RAFT
    peer: NodeId = ""
    rumour: RumourReceived | None = None
    is_detailed: bool = False
    key: str = ""

    @property
    def shows_details(self) -> bool:
        return self.is_detailed and self.protocol == RAFT

    def includes_kind(self, kind: str) -> bool:
        return (kind == kinds.GOSSIP) == (self.protocol != RAFT)

    def label(self, message: TracedMessage) -> Label | None:
        """Return the label of a message of the focus's protocol, or None if it does not concern the peer."""
        sent = message.sent
        if self.protocol == RAFT:
            return _label_raft_message(sent)
        if self.protocol == RUMOUR:
            return _RUMOUR if message.received is not None and self.learns_rumour(message.received) else _GOSSIP
        updates = () if message.received is None else reports_of(message.received, DetectorUpdate)
        if any(self.peer in update.arrivals for update in updates):
            return _PEER_HEARTBEAT
        return _GOSSIP if self.peer in (sent.sender, sent.receiver) else None

    def learns_rumour(self, turn: Turn) -> bool:
        return any(
            self._is_rumour(report.origin, report.key, report.version, report.text)
            for report in reports_of(turn, RumourReceived)
        )

    def has_rumour(self, trace: RunTrace, node: NodeId, step: int) -> bool | None:
        """Return whether a node's gossip state includes the rumor, or None if the trace lacks that state."""
        endpoints = endpoints_at(trace, node, step)
        if not endpoints:
            return None
        return any(
            self._is_rumour(origin, entry.key, entry.version, entry.value)
            for origin, endpoint in endpoints.items()
            for entry in endpoint.keys
        )

    def _is_rumour(self, origin: NodeId, key: str, version: int, text: str) -> bool:
        own = self.rumour
        return own is not None and (own.origin, own.key, own.version, own.text) == (origin, key, version, text)


def explain_rejection(trace: RunTrace, sent: SentMessage) -> Label:
    """Return the label with the reason for a rejected vote. The response may have waited for a disk write."""
    for turn in trace.turns_back_from(sent.sender, sent.step):
        if turn.sender == sent.receiver and (label := label_rejection(turn)) is not None:
            return label
    return REJECTED_VOTE


def name_rejection(turn: Turn) -> str:
    """Return the word for why a node rejected a vote request in a turn, such as `log`, or "" if it did not."""
    label = label_rejection(turn)
    return "" if label is None else label.text.removeprefix("no:")


def label_rejection(turn: Turn) -> Label | None:
    """Return the label that says why a node rejected a vote request in a turn, or None if it did not."""
    votes = reports_of(turn, VoteDecided)
    return next((_REJECTIONS[vote.cause.code] for vote in votes if vote.cause and not vote.granted), None)


def _label_raft_message(sent: SentMessage) -> Label:
    if not getattr(sent.message, "granted", True):
        return REJECTED_VOTE
    if not getattr(sent.message, "accepted", True):
        return _REJECTED_APPEND
    return _RAFT_LABELS[sent.kind]
