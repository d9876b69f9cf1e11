"""Breakpoints that a live node evaluates itself: before it handles a message, or just after a local event.

A breakpoint is a pattern, such as `RequestVote from n4` (see `cluster.debugger.search.patterns`).

A node can stop only on events that it observes while it handles an input. It cannot observe a lost message, a crash or
a fault. Roles follow the node's own view: `from leader` means the leader that it currently follows.
"""

from cluster.commands.words import split
from cluster.core.effects import FromGossip, FromPeer
from cluster.core.raft.messages import AppendEntries, AppendEntriesResponse
from cluster.core.types import NodeId
from cluster.debugger.built_in.protocols import PROTOCOLS
from cluster.debugger.search.pattern_parser import WordReader, read_pattern
from cluster.debugger.search.patterns import MESSAGE, Pattern, Targets, matches_event, meets_condition
from cluster.telemetry.tracing.input_kinds import GOSSIP, message_kind
from cluster.telemetry.tracing.turns import SentMessage, Turn

_EXTERNAL_EVENTS = ("start", "crash", "pause", "fault")


def can_break_on(pattern: Pattern) -> bool:
    """Check whether a node can detect the pattern by itself, so that it can serve as a breakpoint."""
    return pattern.event not in _EXTERNAL_EVENTS and not pattern.lost


def parse_breakpoints(texts: tuple[str, ...]) -> tuple[Pattern, ...]:
    """Parse breakpoint patterns, such as `RequestVote from n4`. Raise `UsageError` if one is invalid."""
    patterns = []
    for text in texts:
        line = WordReader(text, split(text, split_separators=False))
        patterns.append(read_pattern(line, PROTOCOLS))
        line.expect_end()
    return tuple(patterns)


def should_stop_before(pattern: Pattern, node: NodeId, input: FromPeer | FromGossip, leader: NodeId | None) -> bool:
    """Check whether `node` must stop before it handles a message.

    A pattern that names no message kind matches every kind except gossip.
    """
    if pattern.event != MESSAGE:
        return False
    message = input.message
    is_heartbeat = isinstance(message, AppendEntries) and not message.entries
    # Only the sender knows whether a response belongs to a heartbeat, so accept both kinds.
    kinds = {
        message_kind(message, is_heartbeat=is_heartbeat),
        message_kind(message, is_heartbeat=is_heartbeat or isinstance(message, AppendEntriesResponse)),
    }
    sent = SentMessage(0, 0, 0, input.sender, node, min(kinds), message)
    named = not kinds.isdisjoint(pattern.kinds) if pattern.kinds else GOSSIP not in kinds
    return (
        named
        and _is_among_targets(input.sender, pattern.sender, leader)
        and _is_among_targets(node, pattern.receiver, leader)
        and all(meets_condition(sent, condition) for condition in pattern.conditions)
    )


def should_stop_after(pattern: Pattern, turn: Turn, leader: NodeId | None) -> bool:
    """Check whether a node must stop after an input. `turn` records the input and what the node did in response."""
    return (
        pattern.event != MESSAGE
        and _is_among_targets(turn.node, pattern.at_nodes, leader)
        and matches_event(PROTOCOLS, turn, pattern)
    )


def _is_among_targets(node: NodeId, targets: Targets, leader: NodeId | None) -> bool:
    """Check whether `targets` includes `node`, by name or by role. Empty `targets` include every node.

    The role "leader" selects the node `leader`, and "followers" selects every other node.
    """
    return (
        not targets
        or node in targets
        or ("leader" in targets and node == leader)
        or ("followers" in targets and node != leader)
    )
