"""`find_stall`: chooses the finding of a failed test."""

from cluster.check.states.step import RaftState
from cluster.core.types import Role
from cluster.user_systems.logs.liveness.elections import find_failed_elections, find_leader_changes
from cluster.user_systems.logs.liveness.history import History
from cluster.user_systems.logs.liveness.model import Ending, Finding
from cluster.user_systems.logs.liveness.replication import find_other_terms, find_stuck_replication


def find_stall(history: History, ending: Ending) -> Finding | None:
    """Return None if the lines show no lasting lack of progress."""
    # Without both fields, or with roles that are bare numbers, a healthy cluster would seem to have no leader.
    if not ending.states or not all(map(_has_role_and_term, ending.states.values())):
        return None
    leaders = ending.leaders
    if not leaders or ending.is_outdated(leaders[-1]):
        return find_failed_elections(history, ending) or find_leader_changes(history, ending)
    return (
        find_stuck_replication(history, ending, leaders[-1])
        or find_leader_changes(history, ending)
        or find_other_terms(history, ending, leaders[-1])
    )


def _has_role_and_term(state: RaftState) -> bool:
    return state.role in tuple(Role) and "term" in state.known
