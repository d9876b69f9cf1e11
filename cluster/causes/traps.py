"""What a living node can be stopped at: a message before it is read, or something that it has just done.

Law 1: only what a node sees by itself, in the turn in which it happens: a lost message, a crash or a fault is seen by others.
Law 2: roles are what this node believes: `from leader` is whom it follows.
"""

from __future__ import annotations

from cluster.causes.patterns import MESSAGE, Pattern, Targets, is_deed, meets_condition
from cluster.causes.phrases import WordReader, pattern_in
from cluster.commands.words import split
from cluster.core.effects import FromGossip, FromPeer
from cluster.core.raft.messages import Append, Appended
from cluster.core.types import NodeId
from cluster.telemetry.turns import GOSSIP, SentMessage, Turn, kind_of

_SEEN_BY_OTHERS = ("start", "crash", "pause", "fault")


def is_trap(pattern: Pattern) -> bool:
    """Law 1."""
    return pattern.what not in _SEEN_BY_OTHERS and not pattern.lost


def traps(texts: tuple[str, ...]) -> tuple[Pattern, ...]:
    """Raises `UsageError`."""
    found = []
    for text in texts:
        line = WordReader(text, split(text, signs=False))
        found.append(pattern_in(line))
        line.end()
    return tuple(found)


def stops_before(pattern: Pattern, node: NodeId, input: FromPeer | FromGossip, leader: NodeId | None) -> bool:
    """Whether `node`, which follows `leader` or is it, stands before it reads this. Gossip is meant only where it is named."""
    if pattern.what != MESSAGE:
        return False
    message = input.message
    beats = isinstance(message, Append) and not message.entries
    # Whether an answer is one to a heartbeat only its sender knows.
    kinds = {kind_of(message, beat=beats), kind_of(message, beat=beats or isinstance(message, Appended))}
    sent = SentMessage(0, 0, 0, input.sender, node, min(kinds), message)
    named = not kinds.isdisjoint(pattern.kinds) if pattern.kinds else GOSSIP not in kinds
    return (
        named
        and _is_among_targets(input.sender, pattern.sender, leader)
        and _is_among_targets(node, pattern.receiver, leader)
        and all(meets_condition(sent, condition) for condition in pattern.conditions)
    )


def stops_after(pattern: Pattern, turn: Turn, leader: NodeId | None) -> bool:
    """Whether its node stands now that it has taken this turn."""
    return pattern.what != MESSAGE and _is_among_targets(turn.node, pattern.of, leader) and is_deed(turn, pattern)


def _is_among_targets(node: NodeId, targets: Targets, leader: NodeId | None) -> bool:
    """Law 2."""
    return (
        not targets
        or node in targets
        or ("leader" in targets and node == leader)
        or ("followers" in targets and node != leader)
    )
