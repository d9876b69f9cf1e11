"""Infers which node is the leader by watching the messages between nodes.

Only leaders send certain message types, such as Raft's `append_entries`. These are *leader messages*. A node that has
sent leader messages to at least half the nodes has a *claim* to leadership. In a cluster of five, for example, n1 has a
claim once it has sent `append_entries` to three peers.

If several nodes have a claim, the one with the highest term is the leader. If the protocol has no terms, the most
recent claim wins. A node that reports its own role has a claim while that role is "leader", whatever it sends.

A program can run several Raft groups, each with its own leader and terms. If its leader messages name their group, only
the leaders of one group are compared with each other.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, Final

import msgspec
from msgspec.structs import astuple

from cluster.check.states.log import format_value
from cluster.core.errors import UNDECODABLE
from cluster.core.types import SECOND, Micros, NodeId, Role
from cluster.telemetry.events import RoleReported
from cluster.user_systems.protocol.control import ProblemKind
from cluster.user_systems.protocol.message import Message
from cluster.user_systems.protocol.outbox import Clock, Outbox

# A claim ends when its node has sent no leader message for this long. This is several times the slowest usual heartbeat
# interval.
CLAIM_TIMEOUT_US: Final[Micros] = 3 * SECOND


def _list_spellings(*names: str) -> list[str]:
    spellings = set()
    for name in names:
        first, *rest = words = name.split("_")
        camel_case = first + "".join(map(str.title, rest))
        pascal_case = "".join(map(str.title, words))
        spellings |= {name, name.upper(), "-".join(words), "".join(words), camel_case, pascal_case}
        spellings |= {camel_case.replace("Id", "ID"), pascal_case.replace("Id", "ID")}  # as in Go
    return sorted(spellings)


_DEFAULT_LEADER_MESSAGE_TYPES = frozenset(
    _list_spellings("append_entries", "append_entries_request", "append_entries_req")
)
# A bare `range` or `region` is left out, because in a single group it can differ between the senders.
_GROUP_FIELDS = _list_spellings(
    *("group", "group_id", "gid", "raft_group", "raft_group_id", "shard", "shard_id", "partition", "partition_id"),
    *("range_id", "region_id", "tablet", "tablet_id", "cluster_id"),
)
_TERM_MAX = 2**62
_NEVER_US: Micros = 2**62
_RAFT_ROLES = frozenset(map(str, Role))
_REPORTED = "reported by the node"


@dataclass(slots=True)
class _Claim:
    """The leader messages that one node has sent in one term.

    `receivers` are their destinations. `is_established` is set once there are enough receivers for a claim.
    """

    term: int
    last_message_us: Micros
    receivers: set[str] = field(default_factory=set)
    is_established: bool = False


@dataclass(slots=True)
class _GroupTerm:
    """The highest term of one of several Raft groups, and the receivers of each node's leader messages in it."""

    term: int
    receivers: dict[NodeId, set[str]] = field(default_factory=dict)


class LeaderTracker:
    """Tracks the claims, and emits a `RoleReported` event when the leader changes.

    Args:
        message_type: The type of leader messages, or "" for the usual spellings of `append_entries`.
        term_field: The field of a leader message's body that holds the term.
    """

    def __init__(self, node_count: int, message_type: str, term_field: str, clock: Clock, outbox: Outbox) -> None:
        self.leader_message_types = frozenset((message_type,)) if message_type else _DEFAULT_LEADER_MESSAGE_TYPES
        self._node_count = node_count
        self._clock = clock
        self._outbox = outbox
        names = {"term": term_field or "(no field)", "capitalized": "(no alternative)" if message_type else "Term"}
        names |= {f"group{index}": name for index, name in enumerate(_GROUP_FIELDS) if name != term_field}
        body = msgspec.defstruct("Body", [(name, Any, None) for name in names], rename=names)
        line = msgspec.defstruct("Line", [("body", body)])
        self._decode: Callable[[bytes], Any] = msgspec.json.Decoder(line).decode
        self._claims: dict[NodeId, _Claim] = {}
        self._reported: dict[NodeId, tuple[str, int]] = {}  # the role and term of the nodes that report them
        self.leader: NodeId | None = None
        self._term = 0
        self._leader_of_term: NodeId | None = None
        self._groups: dict[str, _GroupTerm] = {}

    @property
    def stale_leaders(self) -> dict[NodeId, int]:
        """Return the term of each node that claims leadership but is not the current leader."""
        claims = self._claims.items()
        return {node: claim.term for node, claim in claims if claim.is_established and node != self.leader}

    def observe(self, message: Message) -> None:
        """Record a message between two nodes. The caller must check that its type is in `leader_message_types`."""
        if self._has_reported_term(message.sender):
            return
        if message.header.in_reply_to is not None:
            return  # a follower's response may have the same type as the request
        term, group = self._read_term_and_group(message)
        if term and group:
            self._check_group(message, term, group)
        claim = self._claims.get(message.sender)
        if claim is None or claim.term != term:
            claim = self._claims[message.sender] = _Claim(term, 0)
        claim.last_message_us = self._clock.lab_us
        if not claim.is_established:
            claim.receivers.add(message.dest)
            if self._is_enough(claim.receivers):
                claim.is_established = True
                self._accept_claim(message.sender, term, f"sent {message.type} to {len(claim.receivers)} nodes")

    def report_role(self, node: NodeId, role: str, term: int) -> None:
        """Record the role that a node reports. The checks of its state decide whether a term has two leaders."""
        # A program with other roles, such as "primary", may still have leader messages.
        if self._reported.get(node) == (role, term) or (role not in _RAFT_ROLES and node not in self._reported):
            return
        self._reported[node] = (role, term)
        had_claim = node in self._claims
        self.end_claim(node, is_running=True)
        if role == Role.LEADER:
            self._claims[node] = _Claim(term, _NEVER_US, is_established=True)
            self._accept_claim(node, term, _REPORTED)
        elif had_claim or role == Role.CANDIDATE:
            shown = Role.CANDIDATE if role == Role.CANDIDATE else Role.FOLLOWER
            self._outbox.emit(RoleReported(node, self._clock.machine_us, shown.value, term, None, _REPORTED))

    def find_reported_role(self, node: NodeId) -> str:
        return self._reported[node][0] if node in self._reported else ""

    def _has_reported_term(self, node: NodeId) -> bool:
        return node in self._reported and self._reported[node][1] > 0

    def _read_term_and_group(self, message: Message) -> tuple[int, str]:
        """Return the message's term or 0, and its group or ""."""
        try:
            term, capitalized, *group_values = astuple(self._decode(message.line).body)
        except UNDECODABLE:
            return 0, ""
        if term is None:
            term = capitalized
        if type(term) is not int or not 0 < term < _TERM_MAX:
            term = 0
        return term, "/".join(format_value(value) for value in group_values if isinstance(value, int | str))

    def _check_group(self, message: Message, term: int, group: str) -> None:
        """Report a second node that has reached enough receivers for a claim in the same term of one group."""
        current = self._groups.get(group)
        if current is None or current.term < term:
            current = self._groups[group] = _GroupTerm(term)
        if term < current.term:
            return
        leaders = [node for node, receivers in current.receivers.items() if self._is_enough(receivers)]
        receivers = current.receivers.setdefault(message.sender, set())
        receivers.add(message.dest)
        if leaders and message.sender not in leaders and self._is_enough(receivers):
            self._report_second_leader(leaders[0], message.sender, f"term {term} of group {group}")

    def _is_enough(self, receivers: set[str]) -> bool:
        return 2 * len(receivers) >= self._node_count

    def _report_second_leader(self, first: NodeId | None, second: NodeId, term_text: str) -> None:
        # Of two nodes, a follower that responds without `in_reply_to` would look like a second leader.
        if self._node_count > 2:
            text = f"{first} and {second} both acted as leader in {term_text}"
            self._outbox.report_problem(second, "two-leaders", text, ProblemKind.TWO_LEADERS)

    def _accept_claim(self, node: NodeId, term: int, reason: str) -> None:
        if term < self._term:
            return
        is_second = term and term == self._term and node != self._leader_of_term
        if is_second and not self._groups and not self._has_reported_term(node):
            self._report_second_leader(self._leader_of_term, node, f"term {term}")
        self.leader = self._leader_of_term = node
        self._term = term
        self._outbox.emit(RoleReported(node, self._clock.machine_us, Role.LEADER.value, term, node, reason))

    def end_claim(self, node: NodeId, *, is_running: bool = False) -> None:
        """End the claim of a node, by default because its process has exited."""
        if not is_running:
            self._reported.pop(node, None)
        self._claims.pop(node, None)
        if node == self.leader:
            self.leader = None

    def expire_claims(self) -> None:
        """End the claims of the nodes that have sent no leader message for `CLAIM_TIMEOUT_US`."""
        for node, claim in list(self._claims.items()):
            if self._clock.lab_us - claim.last_message_us > CLAIM_TIMEOUT_US:
                self.end_claim(node)
                if claim.is_established:
                    reason = f"sent no leader message for {CLAIM_TIMEOUT_US // SECOND} s"
                    self._outbox.emit(
                        RoleReported(node, self._clock.machine_us, Role.FOLLOWER.value, claim.term, None, reason)
                    )
        # Without terms, a node that still has a claim replaces a leader whose claim has ended.
        if self.leader is None and not self._term and (remaining := self.stale_leaders):
            self._accept_claim(next(iter(remaining)), 0, "still sends leader messages")
