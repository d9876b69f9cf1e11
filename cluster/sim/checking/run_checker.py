"""Checks a simulated run while it executes, and ends the run at the first violation.

The simulator passes the nodes' events and states to the monitors. A live lab uses the same monitors. The simulator also
passes in the client history, which is checked for linearizability. Gossip has separate checks, in
`cluster.sim.checking.gossip_checker`.

A caller can observe the run through a *listener*, a callback that receives the events and the client history that a
live lab would emit. Attaching a listener does not change the run.
"""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, cast

from msgspec.structs import replace

from cluster.check.invariants import MONITORS, Monitors
from cluster.check.invariants.check_quorum import CheckQuorum
from cluster.check.invariants.leader_completeness import ExactLeaderCompleteness, LeaderCompleteness
from cluster.check.invariants.monitor import Monitor
from cluster.check.invariants.pre_vote_quorum import PreVoteQuorum
from cluster.check.live_checker import LiveChecker
from cluster.check.violation import Violation
from cluster.check.zone_meter import RunLatencies
from cluster.core.effects import AppliedDigest, LeaderCommitted, ReplicaEvent, VerdictChanged
from cluster.core.raft.ready import (
    MembershipChanged,
    RoleChanged,
    SnapshotInstalled,
    SnapshotTaken,
    StorageStalled,
    Truncated,
    VoteDecided,
)
from cluster.core.types import Role
from cluster.reports.skips import Skips
from cluster.sim.checking.safeguards import CHECK_BY_SAFEGUARD
from cluster.sim.counters import RunCounters
from cluster.sim.setup import Setup, StagedSetup
from cluster.sim.workload.hot_keys import generation_of_key
from cluster.telemetry.event_types.reported_state import BLANK_NODE_STATE
from cluster.telemetry.events import (
    ClockGap,
    Event,
    FaultBegan,
    NodeForgotten,
    NodeReady,
    PlacesChanged,
    SuspicionChanged,
    TermRun,
    TuningChanged,
)
from cluster.telemetry.history.history_line import SINGLE_WRITER_KEY_PREFIX, HistoryLine
from cluster.telemetry.node_reports.node_state import build_node_state
from cluster.telemetry.node_reports.replica_events import to_telemetry_event

if TYPE_CHECKING:
    from cluster.sim.machines.host import Host
    from cluster.sim.world import World

_MONITORED_NODE_EVENTS = frozenset(
    {
        RoleChanged,
        VoteDecided,
        Truncated,
        StorageStalled,
        AppliedDigest,
        LeaderCommitted,
        MembershipChanged,
        VerdictChanged,
    }
)
# The node events that trigger an extra check of the node's state. A live lab checks states only periodically.
_STATE_CHANGING_NODE_EVENTS = frozenset({RoleChanged, VoteDecided})
_GOSSIP_MONITOR_EVENTS = frozenset(
    {NodeReady, FaultBegan, ClockGap, SuspicionChanged, TuningChanged, PlacesChanged, NodeForgotten}
)
_SNAPSHOTS = frozenset({SnapshotTaken, SnapshotInstalled})
# A node's state describes the end of its log as at most this many ranges of entries, each range with a single term.
_TERM_RANGES_MAX = 12
# *Hot keys* are the few keys that all clients share. Clients regularly move on to new ones, so only the newest keys
# need their history, which bounds memory. Even the slowest operation finishes before its key is dropped.
HOT_KEYS_KEPT = 24


RunListener = Callable[[Event | HistoryLine], None]


def combine_listeners(first: RunListener, second: RunListener | None) -> RunListener:
    def notify_both(event: Event | HistoryLine) -> None:
        first(event)
        if second is not None:
            second(event)

    return notify_both


class ViolationFound(Exception):
    """Ends the run when an invariant is violated.

    `can_continue` means that the exception interrupted no other work, so that a run with `Setup.keep_going` continues.
    """

    def __init__(self, violation: Violation, can_continue: bool = False) -> None:
        super().__init__(violation.evidence)
        self.violation = violation
        self.can_continue = can_continue


class RunChecker:
    """Runs the checks of one simulation. Any method that detects a violation passes it to `report_violation`."""

    def __init__(self, world: World, run_listener: RunListener | None = None) -> None:
        self._world = world
        self._sends_full_states = run_listener is not None
        self._lab_reporter = None if world.turn_recorder is None else world.turn_recorder.lab_reporter
        if self._lab_reporter is not None:
            run_listener = combine_listeners(self._lab_reporter.forward, run_listener)
        self._run_listener = run_listener
        self._monitors = Monitors([kind() for kind in _choose_monitors(world.setup)])
        self._feed = self._monitors.feed
        self._checker = LiveChecker()
        self._history_checks = (*self._monitors.handlers_of(HistoryLine), self._checker.feed)
        self.counters = RunCounters()
        self.latencies = RunLatencies()
        self.skips = Skips()
        self.dropped = 0
        self.is_state_check_due = False  # the node that is handling an input has changed its role or vote
        self._recent_hot_keys: dict[str, None] = {}  # the newest keys, and older ones with open operations
        self._last_forgotten_generation = -1
        self._deferred: dict[str, Violation] = {}  # with `Setup.keep_going`, the first violation of each check
        self._skipped_checks: set[str] = set()

    def skip_safeguard(self, setting: str) -> None:
        """Stop checking a safeguard that the user has turned off. One that `--break` turned off stays a bug."""
        setup = self._world.setup
        if setting not in setup.injected_bugs and not setup.checks_disabled_safeguards:
            self._skipped_checks.add(CHECK_BY_SAFEGUARD[setting])

    def report_violation(self, violation: Violation) -> None:
        """Raise `ViolationFound`. With `Setup.keep_going`, raise it in a step of its own, and once per check."""
        if not self._world.setup.keep_going:
            raise ViolationFound(violation)
        if violation.check_name not in self._deferred:
            self._deferred[violation.check_name] = violation
            self._world.call_later(0, _raise_deferred, violation)

    @property
    def deferred_violations(self) -> Iterable[Violation]:
        return self._deferred.values()

    # ---- node events --------------------------------------------------------------------------------------------

    def notify_listener(self, event: Event | HistoryLine) -> None:
        """Send an event to the listener only, bypassing the monitors."""
        if self._run_listener is not None:
            self._run_listener(event)

    @property
    def has_listener(self) -> bool:
        return self._run_listener is not None

    def check_event(self, event: Event | HistoryLine) -> None:
        """Send an event to the listener and the monitors."""
        if self._run_listener is not None:
            self._run_listener(event)
        for violation in self._feed(event):
            if violation.check_name not in self._skipped_checks:
                self.report_violation(violation)
                break
        if type(event) in _GOSSIP_MONITOR_EVENTS:
            self._world.gossip_checker.check_event(cast("Event", event))

    def check_node_event(self, host: Host, node_event: ReplicaEvent) -> None:
        """Count an event from a node, and pass it to the listener and to any monitors that need it."""
        kind = type(node_event)
        if kind not in _MONITORED_NODE_EVENTS:
            self.counters.snapshots += kind in _SNAPSHOTS
            if (
                self._run_listener is not None
                and (telemetry_event := to_telemetry_event(host.node, self._world.now, node_event)) is not None
            ):
                self._run_listener(telemetry_event)
            return
        event = to_telemetry_event(host.node, self._world.now, node_event)
        if kind is Truncated:
            self.counters.truncations += 1
        elif isinstance(node_event, RoleChanged) and node_event.role is Role.LEADER:
            self.counters.leader_changes += 1
        elif isinstance(node_event, MembershipChanged):
            self.counters.config_changes += node_event.committed
        if event is not None:
            self.check_event(event)
        if kind in _STATE_CHANGING_NODE_EVENTS:
            self.is_state_check_due = True

    def check_all_states(self, hosts: Iterable[Host]) -> None:
        """Send the states of the running nodes to the monitors."""
        if self._lab_reporter is not None:
            self._lab_reporter.report_states_if_due(self._world)
        # The first node is checked even if it is unchanged, because the monitors take the current time from the states.
        first = True
        for host in hosts:
            if not host.paused:
                self.check_state(host, skip_unchanged=not first)
                first = False

    def check_state(self, host: Host, *, skip_unchanged: bool = False) -> None:
        """Send a node's state to the monitors.

        With `skip_unchanged`, a state that equals the last one sent may be skipped. A leader's state is always sent.

        Call this only after the node has finished handling an input, so that the monitors have all of its events.
        """
        self.is_state_check_due = False
        replica = host.replica
        if replica is None or replica.raft is None:
            return
        if self._sends_full_states:
            now = host.node_time_us()
            self.check_event(build_node_state(replica, host.metrics(now), now, self._world.now))
            return
        # Fast path for a run without a listener: fill in only the fields that the monitors read.
        raft = replica.raft.state
        world = self._world
        is_leader = raft.role is Role.LEADER
        runs = raft.log.runs(_TERM_RANGES_MAX)
        log = raft.log
        state_summary = (
            host.epoch,
            raft.role,
            raft.term,
            raft.vote,
            raft.leader,
            raft.commit,
            replica.store.applied,
            log.last_index,
            runs,
            host.disk.idle,
        )
        if state_summary == host.last_checked_state and not is_leader and skip_unchanged:
            return
        if host.last_checked_state is None or host.last_checked_state[-2] is not runs:
            host.reported_term_runs = tuple([TermRun(first, term) for first, term in runs])
        host.last_checked_state = state_summary
        now = host.node_time_us()
        self.check_event(
            replace(
                BLANK_NODE_STATE,
                node=host.node,
                at_us=world.now,
                epoch=host.epoch,
                role=raft.role.value,
                term=raft.term,
                vote=raft.vote,
                leader=raft.leader,
                commit=raft.commit,
                applied=replica.store.applied,
                last_index=log.last_index,
                log=host.reported_term_runs,
                quorum_age_us=replica.raft.quorum_age_us(now) if is_leader else -1,
                disk_busy_us=0 if host.disk.idle else max(1, replica.raft.disk_busy_us(now)),
                step_down_us=replica.raft.step_down_us if is_leader else 0,
            )
        )

    # ---- client history -----------------------------------------------------------------------------------------

    def check_history_line(self, line: HistoryLine) -> None:
        """Count and check the invocation or completion of one client operation. Calls must be in time order."""
        kind = line.kind
        if not self.skips.has_succeeded.get(line.f):
            self.skips.has_succeeded[line.f] = kind == "ok"
        if kind == "ok":
            if line.f == "read":
                self.counters.reads += 1
            else:
                self.counters.acked += 1
        elif kind == "info":
            self.counters.unknown += 1
        if line.key.startswith(SINGLE_WRITER_KEY_PREFIX):
            self.notify_listener(line)
            return  # a slot has one writer, and is checked by the auditor
        if kind == "invoke" and line.key not in self._recent_hot_keys and self._world.clients:
            self._add_hot_key(line.key)
        self.notify_listener(line)
        for check in self._history_checks:
            violation = check(line)
            if violation is not None:
                self.report_violation(violation)

    def _add_hot_key(self, key: str) -> None:
        """Track a new hot key. Keys beyond `HOT_KEYS_KEPT` get a final check and are dropped, oldest first."""
        assert generation_of_key(key) > self._last_forgotten_generation, f"{key} was retired, but is used again"
        self._recent_hot_keys[key] = None
        while len(self._recent_hot_keys) > HOT_KEYS_KEPT:
            oldest = next(iter(self._recent_hot_keys))
            # A key with open operations is kept until a later call.
            if not self._checker.is_idle(oldest):
                return
            del self._recent_hot_keys[oldest]
            self._last_forgotten_generation = generation_of_key(oldest)
            if (violation := self._checker.finish_key(oldest)) is not None:
                self.report_violation(violation)

    def finish(self) -> None:
        """Run the final linearizability check at the end of the history."""
        # A deferred violation is raised again, because the run may have ended before its step.
        for violation in (*self._checker.finish(), *self._deferred.values()):
            raise ViolationFound(violation)

    def find_cases(self) -> dict[str, bool]:
        """Return whether each check has judged a case. A count would depend on the states that a listener samples."""
        cases = {each.name: each.checked > 0 for each in self._monitors.monitors}
        return cases | {"linearizable": self._checker.checked > 0}

    @property
    def unchecked_reason(self) -> str:
        """The reason why part of the history could not be checked, or "" if all of it was."""
        return "" if self._checker.state != "unknown" else self._checker.evidence

    @property
    def recent_keys(self) -> tuple[str, ...]:
        """The newest keys that clients used."""
        return tuple(self._recent_hot_keys)[-6:]


def _choose_monitors(setup: Setup) -> list[type[Monitor]]:
    if not isinstance(setup, StagedSetup):
        return list(MONITORS)
    # A staged run that turns these extensions off shows the paper's Raft, which is correct without them.
    is_checked = {PreVoteQuorum: setup.policy.raft.pre_vote, CheckQuorum: setup.policy.raft.check_quorum}
    return [
        ExactLeaderCompleteness if kind is LeaderCompleteness else kind
        for kind in MONITORS
        if is_checked.get(kind, True)
    ]


def _raise_deferred(violation: Violation) -> None:
    raise ViolationFound(violation, can_continue=True)
