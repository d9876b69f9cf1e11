"""Monitors for Raft's safety properties, driven by node telemetry, client histories and supervisor events.

Each module checks one property. `monitor` defines the base class and the rules that all monitors follow.
"""

from __future__ import annotations

from collections.abc import Sequence

from cluster.check.invariants.check_quorum import CheckQuorum
from cluster.check.invariants.commit_durability import CommitDurability
from cluster.check.invariants.election_safety import ElectionSafety
from cluster.check.invariants.leader_append_only import LeaderAppendOnly
from cluster.check.invariants.leader_completeness import LeaderCompleteness
from cluster.check.invariants.log_matching import LogMatching
from cluster.check.invariants.log_order import LogOrder
from cluster.check.invariants.monitor import Handler, Monitor
from cluster.check.invariants.monotonic_commit import MonotonicCommit
from cluster.check.invariants.monotonic_term import MonotonicTerm
from cluster.check.invariants.no_stale_reads import NoStaleReads
from cluster.check.invariants.pre_vote_quorum import PreVoteQuorum
from cluster.check.invariants.quorum_overlap import QuorumOverlap
from cluster.check.invariants.state_machine_safety import StateMachineSafety
from cluster.check.invariants.vote_once import VoteOnce
from cluster.check.violation import CheckStatus, Violation
from cluster.core.types import Role
from cluster.telemetry.control import HistoryLine
from cluster.telemetry.events import Event, NodeState, TelemetryLost

MONITORS: tuple[type[Monitor], ...] = (
    ElectionSafety,
    LeaderAppendOnly,
    LogMatching,
    LeaderCompleteness,
    StateMachineSafety,
    CommitDurability,
    VoteOnce,
    MonotonicTerm,
    MonotonicCommit,
    LogOrder,
    NoStaleReads,
    CheckQuorum,
    PreVoteQuorum,
    QuorumOverlap,
)


class Monitors:
    """One instance of every monitor, with event dispatch."""

    def __init__(self) -> None:
        self.monitors = tuple(kind() for kind in MONITORS)
        self._handlers: dict[type, list[Handler]] = {
            TelemetryLost: [monitor.on_telemetry_lost for monitor in self.monitors]
        }
        self._handlers_of_followers: list[Handler] = []  # for the `NodeState` of a non-leader
        for monitor in self.monitors:
            for event_type, handler in monitor.handlers().items():
                self._handlers.setdefault(event_type, []).append(handler)
                if event_type is NodeState and not monitor.reads_only_leaders:
                    self._handlers_of_followers.append(handler)

    def feed(self, event: Event | HistoryLine) -> list[Violation]:
        """Dispatch one event or history line, and return the violations that it reveals."""
        if type(event) is NodeState and event.role != Role.LEADER:
            handlers: Sequence[Handler] = self._handlers_of_followers
        else:
            handlers = self._handlers.get(type(event), ())
        violations: list[Violation] = []
        for handler in handlers:
            found = handler(event)
            if found is not None:
                violations.append(found)
        return violations

    def handlers_of(self, event_type: type) -> Sequence[Handler]:
        """Return the handlers of an event type, so that a hot loop can skip the lookup in `feed`."""
        return tuple(self._handlers.get(event_type, ()))

    def statuses(self) -> dict[str, CheckStatus]:
        """Return the status of each monitor by name, in a fixed order."""
        return {monitor.name: monitor.status() for monitor in self.monitors}
