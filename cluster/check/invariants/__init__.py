"""Monitors for the invariants of Raft, gossip and failure detection.

They are driven by node telemetry, client histories and supervisor events, which `cluster.telemetry` defines. Each
module checks one property. `monitor` defines the base class and the rules that all monitors follow.

`gossip_sample` defines the terms of the gossip monitors.

To add a checker:

1. In this package, subclass `Monitor`. Set `name`, and implement `handlers` so that it returns a handler for each event
   type. A handler increments `self.checked`. It returns `self._violated(...)` with one or more `Observation` values as
   evidence if it detects a violation, and `None` otherwise. `monotonic_term.py` is a short example.
2. Add the class to `MONITORS`. Live labs and the simulator both run every monitor in that list. For a gossip or failure
   detector invariant, add the class to `GOSSIP_MONITORS` instead, and put its tests in `test_gossip_monitors.py`.
3. In `tests/cluster/check/invariants/test_monitors.py`, add a violation that the monitor must report to `PLANTED`. If
   the monitor sets `needs_every_event = False`, add its name to `sampled` too. Update the number of checks in
   docs/guides/reading-the-screen.md.
4. To test the checker against a whole cluster, add an injected bug. In `cluster/core/policy.py`, add a field that
   defaults to the correct behavior. Then list the bug in `cluster/commands/injected_bugs.py`.
"""

from collections.abc import Sequence

from cluster.check.invariants.check_quorum import CheckQuorum
from cluster.check.invariants.commit_durability import CommitDurability
from cluster.check.invariants.deleted_keys import DeletedKeysStayDeleted
from cluster.check.invariants.election_safety import ElectionSafety
from cluster.check.invariants.gossip_sample import GossipSample, build_gossip_sample
from cluster.check.invariants.leader_append_only import LeaderAppendOnly
from cluster.check.invariants.leader_completeness import LeaderCompleteness
from cluster.check.invariants.live_nodes_marked_up import LiveNodesMarkedUp
from cluster.check.invariants.local_pause import NoConvictionAfterLocalPause
from cluster.check.invariants.log_matching import LogMatching
from cluster.check.invariants.log_order import LogOrder
from cluster.check.invariants.monitor import Handler, Monitor
from cluster.check.invariants.monotonic_commit import MonotonicCommit
from cluster.check.invariants.monotonic_gossip_versions import MonotonicGossipVersions
from cluster.check.invariants.monotonic_term import MonotonicTerm
from cluster.check.invariants.no_stale_reads import NoStaleReads
from cluster.check.invariants.pre_vote_quorum import PreVoteQuorum
from cluster.check.invariants.quorum_overlap import QuorumOverlap
from cluster.check.invariants.silent_nodes_suspected import SilentNodesSuspected
from cluster.check.invariants.state_machine_safety import StateMachineSafety
from cluster.check.invariants.vote_once import VoteOnce
from cluster.check.violation import OK, CheckStatus, Violation
from cluster.core.types import Role
from cluster.telemetry.events import Event, NodeState, TelemetryLost
from cluster.telemetry.history.history_line import HistoryLine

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
# `GossipConvergence` is not listed, because only the simulator can run it.
GOSSIP_MONITORS: tuple[type[Monitor], ...] = (
    MonotonicGossipVersions,
    DeletedKeysStayDeleted,
    SilentNodesSuspected,
    NoConvictionAfterLocalPause,
    LiveNodesMarkedUp,
)


class Monitors:
    """Dispatches events to `monitors`, by default one instance of each of `MONITORS` and `GOSSIP_MONITORS`."""

    def __init__(self, monitors: Sequence[Monitor] | None = None) -> None:
        self.monitors = tuple(kind() for kind in (*MONITORS, *GOSSIP_MONITORS)) if monitors is None else tuple(monitors)
        self._handlers: dict[type, list[Handler]] = {
            TelemetryLost: [monitor.on_telemetry_lost for monitor in self.monitors]
        }
        self._handlers_of_followers: list[Handler] = []  # for the `NodeState` of a non-leader
        for monitor in self.monitors:
            for event_type, handler in monitor.handlers().items():
                self._handlers.setdefault(event_type, []).append(handler)
                if event_type is NodeState and not monitor.reads_only_leaders:
                    self._handlers_of_followers.append(handler)
        self._samples_gossip = GossipSample in self._handlers

    def feed(self, event: Event | HistoryLine | GossipSample) -> list[Violation]:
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
        if self._samples_gossip and type(event) is NodeState and event.gossip is not None:
            violations += self.feed(
                build_gossip_sample(
                    event.node, event.at_us, event.epoch, event.gossip_rounds, event.gossip, event.peer_statuses
                )
            )
        return violations

    def handlers_of(self, event_type: type) -> Sequence[Handler]:
        """Return the handlers of an event type, so that a hot loop can skip the lookup in `feed`."""
        return tuple(self._handlers.get(event_type, ()))

    def statuses(self) -> dict[str, CheckStatus]:
        """Return the status of each monitor by name, in a fixed order.

        A gossip monitor is omitted while its status is ok and it has had nothing to check. Most gossip monitors have
        something to check only after a particular fault.
        """
        statuses = ((monitor, monitor.status()) for monitor in self.monitors)
        return {
            monitor.name: status
            for monitor, status in statuses
            if status.checked or status.evidence or status.state != OK or not isinstance(monitor, GOSSIP_MONITORS)
        }
