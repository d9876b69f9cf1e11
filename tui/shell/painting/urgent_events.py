"""Classifies cluster events by how soon the dashboard must repaint after them (see `tui.shell.painting.frame_clock`).

Two kinds of event are painted at once: the result of a key press, and the election of a leader. Routine counter updates
are painted at a lower rate.
"""

from cluster.core.types import Role
from cluster.telemetry.events import (
    AckedWritesVerified,
    CommandDone,
    DigestReported,
    Event,
    FaultBegan,
    FaultEnded,
    FaultPlanChanged,
    FreezeChanged,
    LeaderCommit,
    NodeState,
    OpsCounted,
    ProcessChanged,
    ProcessDelayed,
    RoleReported,
    RumourLearned,
    SupervisorTick,
)

# The events that a lab emits as the direct result of a key press.
KEY_RESULT_EVENTS = (CommandDone, FaultBegan, FaultEnded, FreezeChanged, FaultPlanChanged, ProcessChanged)
# The routine counter updates, which a healthy cluster emits constantly. Delaying them does not delay role changes,
# suspicions or violations, because other event types report those.
COUNTER_EVENTS = (
    NodeState,
    DigestReported,
    LeaderCommit,
    OpsCounted,
    AckedWritesVerified,
    SupervisorTick,
    ProcessDelayed,
)


def is_key_result(event: Event) -> bool:
    """Return whether `event` may be the result of a key press.

    For a rumour, this is true at the node that starts it, and false at the nodes that receive it later.
    """
    return (
        isinstance(event, KEY_RESULT_EVENTS)
        or is_new_leader(event)
        or (isinstance(event, RumourLearned) and event.node == event.origin)
    )


def is_new_leader(event: Event) -> bool:
    """Return whether `event` announces a new leader, which is urgent even without a recent key press."""
    return isinstance(event, RoleReported) and event.role == Role.LEADER
