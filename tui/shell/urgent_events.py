"""Which events somebody waits for, and which are only figures."""

from __future__ import annotations

from cluster.core.types import Role
from cluster.telemetry.events import (
    AckedCounted,
    AppliedMark,
    CommandDone,
    Event,
    FaultBegan,
    FaultEnded,
    FreezeChanged,
    Heartbeat,
    LeaderCommit,
    NodeState,
    OpsCounted,
    PlanChanged,
    ProcessChanged,
    RoleTaken,
    RumourLearned,
)

# What keys bring about, in the supervisor's own words: whoever pressed one waits for these.
ANSWERS_TO_KEYS = (CommandDone, FaultBegan, FaultEnded, FreezeChanged, PlanChanged, ProcessChanged)
# What comes all the time while all is well. A change of roles, a conviction, a broken rule have events of their own.
COUNTERS = (NodeState, AppliedMark, LeaderCommit, OpsCounted, AckedCounted, Heartbeat)


def awaited(event: Event) -> bool:
    """Whether somebody who has just pressed a key may wait for this; a rumour only where it begins, not fifty times."""
    return (
        isinstance(event, ANSWERS_TO_KEYS)
        or takes_lead(event)
        or (isinstance(event, RumourLearned) and event.node == event.origin)
    )


def takes_lead(event: Event) -> bool:
    """What everybody waits for who looks at a cluster without a leader, whatever they pressed last."""
    return isinstance(event, RoleTaken) and event.role == Role.LEADER
