"""What a turn changes of a node: the fields of `turns.FIELDS`, read from the machine itself.

Law 1: reading changes nothing, and the same is told of a simulated node and of a living one.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.telemetry.turns import FIELDS, NEW_NODE, FieldChange, Value

if TYPE_CHECKING:
    from cluster.core.replica import Replica
    from cluster.core.types import Micros

TIMES: Final = tuple(field.endswith("_us") for field in FIELDS)


class Fields:
    """Of one node, as they were told last: `raw` as it has them, `shown` with times that its own clock has no part in."""

    __slots__ = ("raw", "shown")

    def __init__(self) -> None:
        self.raw = NEW_NODE
        self.shown = list(NEW_NODE)

    def changes(self, raw: tuple[Value, ...], ahead_us: Micros) -> tuple[FieldChange, ...]:
        """Since the last call. `raw`: what `fields_of` says now. `ahead_us`: of the node's own clock."""
        known = self.raw
        if raw == known:
            return ()
        changes = []
        for at, (before, after) in enumerate(zip(known, raw, strict=True)):
            if before != after:
                shown = after - ahead_us if TIMES[at] and isinstance(after, int) else after
                changes.append(FieldChange(FIELDS[at], self.shown[at], shown))
                self.shown[at] = shown
        self.raw = raw
        return tuple(changes)


def fields_of(replica: Replica) -> tuple[Value, ...]:
    """In the order of FIELDS; times are the node's own."""
    if replica.raft is None:
        return (replica.role.value, *NEW_NODE[1:])
    raft = replica.raft.state
    log = replica.raft.log
    return (
        replica.role.value,
        raft.term,
        raft.vote,
        raft.leader,
        raft.commit,
        replica.store.applied,
        log.last_index,
        log.last_term,
        raft.mailbox.durable_index,
        raft.election_due_us,
        raft.leader_heard_us,
        log.first_index,
    )
