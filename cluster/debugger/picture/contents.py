"""Reads what a detailed picture shows of the replicated data: requests, the entries' contents and the voters.

Keys and values are shortened for drawing, except by `Exchange.describe_reply`.
"""

from collections.abc import Callable, Sequence
from itertools import takewhile
from typing import Any, Final, NamedTuple

from cluster.core.effects import FromClient, FromPeer, SendReply
from cluster.core.kv.ops import Cas, Delete, Get, Put
from cluster.core.raft.membership import Membership
from cluster.core.raft.messages import AppendEntriesResponse
from cluster.core.raft.ready import MembershipChanged
from cluster.core.types import NodeId
from cluster.debugger.picture.focus import Label, Weight
from cluster.debugger.raft.configurations import current_configuration
from cluster.debugger.raft.summaries import client_requests, unwrap_operation
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import reports_of
from cluster.telemetry.tracing.turns import SentMessage, Turn
from cluster.text.plaintext import mask_controls

CLIENT: Final = "client"  # stands for all clients
JOINT: Final = "joint"
_WORD_CHARS_MAX: Final = 7


class Exchange(NamedTuple):
    """A request that a node received in the turn `received`, and the reply that it sent in `replied`, if any."""

    request: FromClient
    received: Turn
    reply: SendReply | None = None
    replied: Turn | None = None

    @property
    def uses_one_key(self) -> bool:
        """False for housekeeping, such as opening a session or a checker's scan."""
        return isinstance(unwrap_operation(self.request), Put | Get | Cas | Delete)

    @property
    def key(self) -> str:
        operation = unwrap_operation(self.request)
        return operation.key if isinstance(operation, Put | Get | Cas | Delete) else ""

    def describe_request(self) -> str:
        """Return `put x=1` or `get x`."""
        operation = unwrap_operation(self.request)
        name = type(operation).__name__.lower()
        return f"{name} {_summarize(self.request)}" if isinstance(operation, Put | Get) else name

    def label_request(self) -> Label:
        return Label(self.describe_request(), "request", Weight.DATA)

    def describe_reply(self, format_word: Callable[[str], str] = str) -> str:
        """Return `x=1`, `done`, `failed`, `unknown` or `none`. `format_word` is applied to a key and its value."""
        if self.reply is None:
            return "none"
        reply = self.reply.reply
        if reply.outcome in ("unknown", "fail"):
            return "failed" if reply.outcome == "fail" else "unknown"
        if isinstance(operation := unwrap_operation(self.request), Get):
            return f"{format_word(operation.key)}={'none' if reply.value is None else format_word(reply.value)}"
        return "done"

    def label_reply(self) -> Label:
        assert self.reply is not None, "the node has replied"
        text = self.describe_reply(_shorten)
        meanings = {"unknown": "the write may still commit", "failed": self.reply.reply.error}
        if text in meanings:
            return Label(text, meanings[text], Weight.DATA, is_rejection=True)
        return Label(
            text, "write acknowledged" if text == "done" else "result of the read", Weight.DATA, is_success=True
        )

    def trace_request(self) -> SentMessage:
        """Return the request as a message. The trace lacks its departure, so it leaves just before it arrives."""
        turn = self.received
        payload: Any = self.request  # not a type that nodes send to each other, so only the picture may see it
        return SentMessage(-self.request.token, turn.step - 1, turn.at_us, CLIENT, turn.node, "request", payload)

    def trace_reply(self) -> SentMessage | None:
        turn = self.replied
        if turn is None or self.reply is None:
            return None
        payload: Any = self.reply
        return SentMessage(-self.request.token, turn.step, turn.at_us, turn.node, CLIENT, "reply", payload)


class Quorum(NamedTuple):
    """A leader's configuration, and the nodes that it knows to have its last entry on disk."""

    membership: Membership
    last_index: int
    last_term: int
    holders: frozenset[NodeId]
    membership_index: int


def read_quorum(trace: RunTrace, nodes: Sequence[NodeId], step: int) -> Quorum | None:
    """Return the quorum of the latest leader, even if it has since crashed or been deposed."""
    known = current_configuration(trace, max(nodes, key=lambda node: trace.int_value(node, "term", step)), step)
    if known is None:
        return None
    leader = known.leader
    index = trace.int_value(leader, "last_index", step)
    holders = {leader} if trace.int_value(leader, "durable_index", step) >= index else set()
    for turn in takewhile(lambda turn: not turn.change("last_index"), trace.turns_back_from(leader, step)):
        message = turn.input.message if isinstance(turn.input, FromPeer) else None
        if isinstance(message, AppendEntriesResponse) and message.accepted and message.match_index >= index:
            holders.add(turn.sender)
    return Quorum(known.membership, index, trace.int_value(leader, "last_term", step), frozenset(holders), known.index)


def list_exchanges(trace: RunTrace, until_step: int, after_step: int = 0) -> list[Exchange]:
    """Return the requests that nodes have received up to a step, oldest first, with the replies sent by then."""
    exchanges: dict[int, Exchange] = {}
    for turn in trace.turns_within(after_step, until_step):
        for request in client_requests(turn):
            exchanges[request.token] = Exchange(request, turn)
        for reply in turn.replies or ():
            if reply.token in exchanges:
                exchanges[reply.token] = exchanges[reply.token]._replace(reply=reply, replied=turn)
    return list(exchanges.values())


def summarize_entries(trace: RunTrace) -> dict[tuple[int, int], str]:
    """Return the content of each entry that a leader created in the trace, such as `x=1`, by index and term."""
    contents = {}
    for turn in trace.changes_on_all_nodes("last_index"):
        if trace.value(turn.node, "role", turn.step) != "leader":
            continue
        index, term = (trace.int_value(turn.node, field, turn.step) for field in ("last_index", "term"))
        if turn.change("role"):
            contents[index, term] = "no-op"
        for request in client_requests(turn):
            contents[index, term] = _summarize(request)
        for report in reports_of(turn, MembershipChanged):
            if report.index == index:
                contents[index, term] = JOINT if report.membership.is_joint else "cfg"
    return contents


def _summarize(request: FromClient) -> str:
    operation = unwrap_operation(request)
    if isinstance(operation, Put):
        return f"{_shorten(operation.key)}={_shorten(operation.value)}"
    return _shorten(operation.key if isinstance(operation, Get) else type(operation).__name__.lower())


def _shorten(text: str) -> str:
    short = text if len(text) <= _WORD_CHARS_MAX else f"{text[: _WORD_CHARS_MAX - 1]}~"
    return mask_controls(short)
