"""`ReportAdvice`: notices reports that probably do not mean what the checks take them to mean."""

from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

from cluster.check.states.fields import DOCUMENTED_FIELDS, find_near_misses
from cluster.check.states.step import Step
from cluster.core.types import NodeId, Role
from cluster.text.phrases import join_words

_RAFT_ROLES: Final = frozenset(("", "leader", "follower", "precandidate", "candidate", "learner"))
_ROLES_MAX: Final = 8
TORN_LINE: Final = "state line"  # the code of the warning about a malformed line


class Doubt(NamedTuple):
    """Why the checks may miss a violation, and what to do about it."""

    problem: str
    remedy: str

    def describe(self) -> str:
        return f"{self.problem}; {self.remedy}"


# By the code of a warning that a change of state is missing from the checks. The warning itself gives the details.
DAMAGE: Final = {
    TORN_LINE: Doubt(
        "is a torn or malformed state line",
        "print each state line with a single write, so that other output cannot split it",
    ),
    "state id": Doubt("is a state line of an unknown node", "add faultline_id to every state line"),
    **{
        f"state {name}": Doubt(f"has an invalid {name!r}", "correct that field as the warning says")
        for name in DOCUMENTED_FIELDS
    },
}


class ReportAdvice:
    """Observes one run's updates and steps."""

    def __init__(self, nodes: Sequence[NodeId]) -> None:
        self._nodes = nodes
        self._reporters: set[NodeId] = set()
        self._roles: set[str] = set()  # of the nodes that have a term
        self._shift_remedy = ""
        self._uncommitted_min: int | None = None  # the fewest uncommitted entries that a log had after a commit
        self._has_lost_prefix = False

    def observe_update(self, node: NodeId, update: Mapping[str, Any]) -> None:
        self._reporters.add(node)
        if update.get("commit") == -1:
            self._shift_remedy = "it starts at -1, so add 1 to it"

    def observe_step(self, step: Step) -> None:
        if "term" in step.after.known and (len(self._roles) < _ROLES_MAX or step.after.role == Role.LEADER):
            self._roles.add(step.after.role)
        log = step.after.log
        if log.starts_with_placeholder:
            self._shift_remedy = "if log[0] is a placeholder, report log[1:]"
        elif log.first_index == 2 and "term" in step.after.known and not step.after.term:
            self._shift_remedy = "a new log starts at index 2, so subtract 1 from First"
        if step.committed or (step.after.commit > step.before.commit and log.entries):
            count = log.last_index - step.after.commit
            self._uncommitted_min = count if self._uncommitted_min is None else min(count, self._uncommitted_min)
        if step.deleted and log.first_index == 1 and not log.is_indexed:
            dropped_count = step.before.log.last_index - log.last_index
            is_suffix = step.before.log.entries[dropped_count:] == log.entries
            self._has_lost_prefix |= is_suffix and step.deleted.start <= dropped_count <= step.after.commit

    @property
    def has_committed_whole_log(self) -> bool:
        """Whether a commit index has reached the end of a log, which shows that both count from the same entry."""
        return self._uncommitted_min is not None and self._uncommitted_min < 1

    def find_shift(self) -> Doubt | None:
        """Return a doubt if the commit index seems to count from another entry than the log does."""
        # Some programs count their placeholder as entry 1.
        if not self._shift_remedy or self._uncommitted_min is None or self.has_committed_whole_log:
            return None
        return Doubt("the indexes look shifted, because commit never reached the end of a log", self._shift_remedy)

    def list_notes(self, fields: Mapping[str, Any]) -> list[str]:
        """Return the other advice. `fields` has the current fields of all nodes."""
        notes = []
        if near_misses := find_near_misses(fields):
            renames = ", ".join(f"{name} to {meaning}" for name, meaning in near_misses.items())
            notes.append(f"Raft's checks ignore some of the fields; to have them checked, rename {renames}")
        if Role.LEADER not in self._roles and (roles := sorted(self._roles - _RAFT_ROLES)):
            notes.append(f"unknown roles count as followers: {', '.join(roles)}; report leader, candidate or follower")
            if roles[0].isdigit():
                notes.append("to name the values of a Go iota, pass the option Roles to faultlineState")
        if self._reporters and (silent := [node for node in self._nodes if node not in self._reporters]):
            notes.append(f"the state checks did not cover {join_words(silent)}, which reported no state")
        if self._has_lost_prefix:
            remedy = 'report {"first": INDEX, "entries": [...]}, or set the Go option First'
            notes.append(f"a log lost its first entries; after a snapshot, {remedy}")
        return notes
