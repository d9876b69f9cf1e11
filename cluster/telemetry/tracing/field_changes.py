"""Detects changes to a node's Raft state, such as its role, term and commit index, for the debugger's trace.

`turns.FIELDS` lists the traced fields. Live and simulated nodes both use this module.
"""

from typing import TYPE_CHECKING, Final

from cluster.telemetry.tracing.turns import FIELDS, INITIAL_FIELD_VALUES, FieldChange, Value

if TYPE_CHECKING:
    from cluster.core.replica import Replica
    from cluster.core.types import Micros

# For each entry of `FIELDS`, whether it holds a time.
IS_TIME_FIELD: Final = tuple(field.endswith("_us") for field in FIELDS)


class FieldTracker:
    """Remembers the last traced field values of one node, to compute what changed.

    Attributes:
        raw: The values with times on the node's own clock.
        skew_corrected: The same values with the clock skew subtracted from the times.
    """

    __slots__ = ("raw", "skew_corrected")

    def __init__(self) -> None:
        self.raw = INITIAL_FIELD_VALUES
        self.skew_corrected = list(INITIAL_FIELD_VALUES)

    def update(self, raw_values: tuple[Value, ...], skew_us: Micros) -> tuple[FieldChange, ...]:
        """Store `raw_values`, which come from `read_fields`, and return the changes since the last call."""
        previous = self.raw
        if raw_values == previous:
            return ()
        changes = []
        for index, (before, after) in enumerate(zip(previous, raw_values, strict=True)):
            if before != after:
                skew_corrected = after - skew_us if IS_TIME_FIELD[index] and isinstance(after, int) else after
                changes.append(FieldChange(FIELDS[index], self.skew_corrected[index], skew_corrected))
                self.skew_corrected[index] = skew_corrected
        self.raw = raw_values
        return tuple(changes)


def read_fields(replica: Replica) -> tuple[Value, ...]:
    """Return the replica's values in the order of `FIELDS`, with times on the node's own clock."""
    if replica.raft is None:
        return (replica.role.value, *INITIAL_FIELD_VALUES[1:])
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
        raft.storage.durable_index,
        raft.election_due_us,
        raft.leader_contact_us,
        log.first_index,
    )
