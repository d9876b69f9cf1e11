"""Leader completeness (Raft §5.4): an entry committed in a term is in the log of every leader of a higher term."""

from collections.abc import Mapping

from cluster.check.invariants.monitor import TERMS_MAX, Handler, Monitor, forget_oldest, term_at
from cluster.check.violation import Observation, Violation
from cluster.telemetry.events import LeaderCommit, NodeState


class LeaderCompleteness(Monitor):
    """Checks each leader's log for one entry: the highest that was committed in an earlier term.

    By log matching (see `log_matching`), a log that has this entry also has all entries before it.
    """

    name = "leader completeness"
    reads_only_leaders = True

    def __init__(self) -> None:
        super().__init__()
        self._committed: dict[int, LeaderCommit] = {}  # term -> its highest commit
        # Cache of `_find_highest_commit_before`: its argument and its result.
        self._highest_commit_before: tuple[int, LeaderCommit | None] = (0, None)

    def handlers(self) -> Mapping[type, Handler]:
        return {LeaderCommit: self._on_leader_commit, NodeState: self._on_node_state}

    def _on_leader_commit(self, event: LeaderCommit) -> None:
        known = self._committed.get(event.term)
        if known is not None and event.index <= known.index:
            return
        self._committed[event.term] = event
        if event.term < self._highest_commit_before[0]:
            self._highest_commit_before = (0, None)
        if len(self._committed) > TERMS_MAX:
            # The lowest term matters least, because later terms commit higher indexes.
            del self._committed[min(self._committed)]

    def _on_node_state(self, event: NodeState) -> Violation | None:
        self.checked += 1
        commit = self._find_highest_commit_before(event.term)
        if commit is None:
            return None
        if commit.index > event.last_index:
            return self._report_missing_entry(event, commit, f"log ends at {event.last_index}")
        entry_term = term_at(event.log, commit.index)
        if entry_term and not self._may_be_committed_entry(entry_term, commit):
            return self._report_missing_entry(event, commit, f"has an entry of term {entry_term} at that index")
        return None

    def _may_be_committed_entry(self, entry_term: int, commit: LeaderCommit) -> bool:
        return entry_term <= commit.term

    def _find_highest_commit_before(self, term: int) -> LeaderCommit | None:
        """Return the highest commit in any term before `term`, caching the last result."""
        if self._highest_commit_before[0] != term:
            before = [commit for commit in self._committed.values() if commit.term < term]
            self._highest_commit_before = (term, max(before, key=lambda commit: commit.index, default=None))
        return self._highest_commit_before[1]

    def _report_missing_entry(self, event: NodeState, commit: LeaderCommit, log_description: str) -> Violation:
        return self._violated(
            event.at_us,
            f"{event.node} is leader in term {event.term} without entry {commit.index}, "
            f"which was committed in term {commit.term}",
            Observation(commit.node, commit.at_us, f"commits entry {commit.index} in term {commit.term}"),
            Observation(event.node, event.at_us, f"is leader in term {event.term}, {log_description}"),
        )


class ExactLeaderCompleteness(LeaderCompleteness):
    """Also compares the committed entry's own term, which is below the leader's if it commits as in Figure 8.

    It needs the state of every leader from the moment of its election. Seeded runs of the built-in cluster do not use
    it, because a saved repro must keep its violation.
    """

    def __init__(self) -> None:
        super().__init__()
        self._first_states: dict[int, NodeState] = {}  # by term

    def _on_node_state(self, event: NodeState) -> Violation | None:
        self._first_states.setdefault(event.term, event)
        forget_oldest(self._first_states, TERMS_MAX)
        return super()._on_node_state(event)

    def _may_be_committed_entry(self, entry_term: int, commit: LeaderCommit) -> bool:
        elected = self._first_states.get(commit.term)
        if elected is None and len(self._first_states) >= TERMS_MAX:  # it may have been forgotten
            return super()._may_be_committed_entry(entry_term, commit)
        if elected is None or commit.index > elected.last_index:
            return entry_term == commit.term
        return term_at(elected.log, commit.index) in (0, entry_term)
