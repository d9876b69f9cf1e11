"""`Finding`, and the `Ending` of a test in which it is sought."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from cluster.check.states.step import RaftState
from cluster.core.types import MS, Micros, NodeId
from cluster.user_systems.logs.liveness.history import Ballot

# 6.5840's tester gives up on an entry after 2 s, and an entry is a few round trips younger than that wait.
STALL_MIN_US: Final[Micros] = 1_900 * MS
LAST_PERIOD_US: Final[Micros] = 10_000 * MS  # the tester retries an agreement for this long


class Kind(StrEnum):
    """The values appear in JSON reports."""

    STARVED_ELECTION = "starved_election"
    SPLIT_VOTES = "split_votes"
    UNCOUNTED_VOTES = "uncounted_votes"
    NO_CANDIDATE = "no_candidate"
    NO_WINNER = "no_winner"
    LEADER_CHANGES = "leader_changes"
    UNCOMMITTED_ENTRY = "uncommitted_entry"
    CONFLICTING_ENTRY = "conflicting_entry"
    STALE_COMMIT = "stale_commit"
    MISSING_SNAPSHOT = "missing_snapshot"
    MISSING_ENTRY = "missing_entry"
    OUTDATED_LEADER = "outdated_leader"
    OTHER_TERM = "other_term"


@dataclass(frozen=True, kw_only=True)
class Finding:
    """What did not progress at the end of a test.

    Attributes:
        nodes: The nodes that `kind` is about, such as the stuck followers.
        evidence: The first vote or change of term that shows it, in a finding about elections.
        duration_us: How long it had lasted at the end, or None if the lines have no times.
        terms: The terms without a winner.
        count: How many terms had split or uncounted votes, or how many leaders were replaced.
        contacts: The nodes that are known to have exchanged messages in `terms`.
        last_candidacy: The last of `terms` in which one of the starved `nodes` was a candidate, or 0.
        entry: The index at which replication is stuck.
        is_on_majority: Whether a majority has that entry. If not, the leader may be the disconnected node.
    """

    kind: Kind
    nodes: tuple[NodeId, ...] = ()
    evidence: Ballot | None = None
    duration_us: Micros | None = None
    leader: RaftState | None = None
    outdated_leaders: tuple[RaftState, ...] = ()
    terms: range = range(0)
    count: int = 0
    contacts: tuple[NodeId, ...] = ()
    last_candidacy: int = 0
    entry: int = 0
    is_on_majority: bool = False


@dataclass(frozen=True)
class Ending:
    """The nodes at the end of a test.

    Attributes:
        states: The last state of each node.
        kill_lines: Where each node was killed, if that was before the test's cleanup.
        find_age_us: Returns the time from a line to the end, or 0 if the lines have no times.
    """

    states: Mapping[NodeId, RaftState]
    kill_lines: Mapping[NodeId, int]
    has_times: bool
    find_age_us: Callable[[int], Micros]

    @property
    def running(self) -> list[RaftState]:
        return [state for node, state in self.states.items() if node not in self.kill_lines]

    @property
    def quorum(self) -> int:
        return len(self.states) // 2 + 1

    @property
    def leaders(self) -> list[RaftState]:
        """The running nodes that report that role, from the lowest term to the highest."""
        return sorted((state for state in self.running if state.led_term is not None), key=lambda state: state.term)

    @property
    def outdated_leaders(self) -> tuple[RaftState, ...]:
        return tuple(filter(self.is_outdated, self.leaders))

    def is_outdated(self, leader: RaftState) -> bool:
        """Return whether too many nodes are in a later term for `leader` ever to commit again."""
        return sum(state.term <= leader.term for state in self.states.values()) < self.quorum

    def measure(self, line: int) -> Micros | None:
        return self.find_age_us(line) if self.has_times else None
