"""Lists the Raft messages and events that the user can search for in the debugger.

A pattern names a kind of message, such as `RequestVote`, or an event with an optional value, such as `role leader`,
`commit 21` or `put k0`. Each event in `RAFT_EVENTS` has a predicate, which tests whether a turn matches the pattern.
"""

from typing import Final

from cluster.core.kv.ops import Cas, Get, Put
from cluster.core.raft.ready import VoteDecided
from cluster.debugger.message_kinds import MessageKind, Prominence
from cluster.debugger.pattern_events import ArgumentType, EventType
from cluster.debugger.raft.campaigns import CAMPAIGNING
from cluster.debugger.raft.summaries import client_requests, unwrap_operation
from cluster.debugger.search.patterns import Pattern
from cluster.telemetry.tracing.input_kinds import (
    APPEND,
    APPEND_RESPONSE,
    HEARTBEAT,
    HEARTBEAT_RESPONSE,
    PRE_VOTE,
    PRE_VOTE_RESPONSE,
    REQUEST,
    REQUEST_VOTE,
    SNAPSHOT,
    SNAPSHOT_RESPONSE,
    TIMEOUT_NOW,
    VOTE_RESPONSE,
)
from cluster.telemetry.tracing.turns import Turn

_OPERATIONS: Final[dict[str, type[Get | Put | Cas]]] = {"get": Get, "put": Put, "cas": Cas}


def _has_request(turn: Turn, kind: type[Get | Put | Cas], key: str) -> bool:
    """Check whether the node handled a client request of type `kind` for `key` (empty: any key) in `turn`.

    The workload's keys have a prefix that ends with a slash. `key` matches with or without that prefix.
    """
    operations = [unwrap_operation(request) for request in client_requests(turn)]
    return any(
        isinstance(operation, kind) and (not key or f"/{operation.key}".endswith(f"/{key}")) for operation in operations
    )


def _receives_operation(turn: Turn, pattern: Pattern) -> bool:
    return turn.input_kind == REQUEST and _has_request(turn, _OPERATIONS[pattern.event], pattern.argument)


def _changes_field(turn: Turn, pattern: Pattern) -> bool:
    """Check whether a state field changed: `role` matches any change of role, `role leader` only one to leader."""
    changed = turn.change(pattern.event)
    return changed is not None and pattern.argument in ("", str(changed.after))


def _begins_campaign(turn: Turn, pattern: Pattern) -> bool:
    role = turn.change("role")
    return role is not None and role.before == "follower" and role.after in CAMPAIGNING


def _commits(turn: Turn, pattern: Pattern) -> bool:
    """Check whether the commit index changed. `commit 21` matches only the change that commits entry 21."""
    changed = turn.change("commit")
    if changed is None:
        return False
    return not pattern.argument or int(changed.before or 0) < int(pattern.argument) <= int(changed.after or 0)


def _decides_vote(turn: Turn, pattern: Pattern) -> bool:
    """Check whether the node granted a vote (the event `vote`) or rejected one (`rejected`). Pre-votes do not count."""
    granted = pattern.event == "vote"
    return any(
        isinstance(report, VoteDecided) and report.granted is granted and not report.is_pre_vote
        for report in turn.reports
    )


def _truncates(turn: Turn, pattern: Pattern) -> bool:
    return turn.truncated_range is not None


RAFT_EVENTS: Final = (
    EventType(
        "role",
        "a node becomes leader, candidate, precandidate or follower",
        _changes_field,
        choices=("leader", "candidate", "precandidate", "follower"),
        shorthands=(("leader", "leader"), ("candidate", "candidate"), ("election", "candidate")),
    ),
    EventType("campaign", "a follower starts a pre-vote or an election", _begins_campaign, aliases=("campaigns",)),
    EventType("term", "a node enters a term", _changes_field, argument=ArgumentType.NUMBER),
    EventType("vote", "a node grants a vote", _decides_vote),
    EventType("rejected", "a node rejects a vote request", _decides_vote, aliases=("refused", "reject")),
    EventType("commit", "a node's commit index reaches an entry", _commits, argument=ArgumentType.NUMBER),
    EventType("truncate", "a node truncates its log", _truncates, aliases=("cut", "truncated")),
    EventType("get", "a node receives a read", _receives_operation, argument=ArgumentType.KEY, is_input=True),
    EventType("put", "a node receives a write", _receives_operation, argument=ArgumentType.KEY, is_input=True),
    EventType(
        "cas", "a node receives a compare-and-swap", _receives_operation, argument=ArgumentType.KEY, is_input=True
    ),
)
# Each `alias` is etcd's name for the message. `awaited_by` is the role that waits for the message: a vote that
# reaches a node that is no longer a candidate is late.
RAFT_MESSAGES: Final = (
    MessageKind(REQUEST_VOTE, alias="MsgVote"),
    MessageKind(VOTE_RESPONSE, alias="MsgVoteResp", is_response=True, awaited_by="candidate"),
    MessageKind(PRE_VOTE, alias="MsgPreVote"),
    MessageKind(PRE_VOTE_RESPONSE, alias="MsgPreVoteResp", is_response=True, awaited_by="precandidate"),
    MessageKind(APPEND, Prominence.COLLAPSED, alias="MsgApp"),
    MessageKind(APPEND_RESPONSE, Prominence.COLLAPSED, alias="MsgAppResp", is_response=True),
    MessageKind(HEARTBEAT, Prominence.COUNTED, alias="MsgHeartbeat"),
    MessageKind(HEARTBEAT_RESPONSE, Prominence.COUNTED, alias="MsgHeartbeatResp", is_response=True),
    MessageKind(SNAPSHOT, Prominence.COLLAPSED, alias="MsgSnap"),
    MessageKind(SNAPSHOT_RESPONSE, Prominence.COLLAPSED, is_response=True),
    MessageKind(TIMEOUT_NOW, alias="MsgTimeoutNow"),
)
