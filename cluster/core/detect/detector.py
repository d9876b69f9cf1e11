"""The failure detector, which marks a node down when its heartbeats stop arriving.

From the past heartbeat intervals, the detector computes a *silence limit*, such as 400 ms for heartbeats that arrive
every 100 ms. When the silence reaches that limit, the detector convicts the subject.

The four algorithms of the `phi` module each compute their own limit. Only the one named by `DetectPolicy.decider` takes
effect. The others run for comparison.

Invariants:
- Only silence convicts a subject, and only a heartbeat clears a conviction.
- Time during which the detector's own process was paused does not count as silence.
"""

from collections.abc import Iterable

from cluster.core.detect.events import DetectEvent, NodeAssessment, ShadowConvicted, SubjectSnapshot, VerdictChanged
from cluster.core.detect.phi import DETECTORS, phi_tenths, silence_limits_us
from cluster.core.detect.window import ArrivalWindow
from cluster.core.policy import DetectPolicy
from cluster.core.types import Micros, NodeId

# The deadline when nothing is due. It is an integer so that callers can take the minimum of several deadlines.
NEVER_US: Micros = 1 << 62
# A new subject gets a *startup grace period* for its first heartbeat, of this many times `DetectPolicy.timeout_us`.
STARTUP_GRACE_FACTOR = 3


class MonitoredNode:
    """The state of one subject. `silence_limits_us` and `convicted` have one element per algorithm."""

    __slots__ = ("arrival_us", "convicted", "has_heartbeat", "last_heartbeat_us", "silence_limits_us", "window")

    def __init__(self, window: ArrivalWindow, arrival_us: Micros) -> None:
        self.window = window
        # When the silence began: the last heartbeat, shifted by local pauses, or the end of the startup grace period.
        self.arrival_us = arrival_us
        self.last_heartbeat_us: Micros = 0  # never shifted
        self.has_heartbeat = False
        self.convicted = [False] * len(DETECTORS)
        self.silence_limits_us: list[Micros] = [0] * len(DETECTORS)


class FailureDetector:
    """Monitors a set of nodes. Report heartbeats with `record_heartbeat`, and collect verdicts with `check`."""

    def __init__(self, policy: DetectPolicy, subjects: Iterable[NodeId]) -> None:
        assert policy.decider in DETECTORS, f"unknown decider {policy.decider!r}"
        self._policy = policy
        self._decider = DETECTORS.index(policy.decider)
        self._watched_nodes = tuple(dict.fromkeys(subjects))
        self._subjects: dict[NodeId, MonitoredNode] = {}  # filled by the first call that supplies the time
        self._suspended_until_us: Micros = 0
        self._recoveries: list[DetectEvent] = []  # cleared convictions that the next `check` will report
        self._due_us: Micros = 0  # a lower bound on the time of the next conviction

    # ---- inputs -----------------------------------------------------------------------------------------------------

    def record_heartbeat(self, subject: NodeId, now: Micros) -> None:
        """Record a new heartbeat of `subject`. If that clears a conviction, the next `check` reports it."""
        self._start_monitoring_once(now)
        peer = self._subjects.get(subject)
        if peer is None:
            return  # a gossip member that this node does not monitor
        silence = max(0, now - peer.arrival_us)
        if peer.convicted[self._decider]:
            phi = self._phi_tenths(peer, silence) / 10
            self._recoveries.append(VerdictChanged(subject, False, phi, self._policy.decider, silence))
        if peer.has_heartbeat:
            peer.window.add(silence)
        peer.has_heartbeat = True
        peer.arrival_us = peer.last_heartbeat_us = now
        peer.convicted = [False] * len(DETECTORS)
        self._update_silence_limits(peer)

    def learn_intervals(self, subject: NodeId, intervals_us: Iterable[Micros], now: Micros) -> None:
        """Add earlier heartbeat intervals, so that a simulator can start in the middle of a known run."""
        self._start_monitoring_once(now)
        if (peer := self._subjects.get(subject)) is not None:
            for interval_us in intervals_us:
                peer.window.add(interval_us)
            self._update_silence_limits(peer)

    def watch(self, subjects: Iterable[NodeId], now: Micros) -> None:
        """Start monitoring more nodes, each with a full startup grace period."""
        self._start_monitoring_once(now)
        new = [name for name in dict.fromkeys(subjects) if name not in self._subjects]
        self._watched_nodes += tuple(new)
        for name in new:
            self._start_monitoring(name, now)
        self._due_us = min(self._due_us, now)

    def unwatch(self, subject: NodeId) -> None:
        """Stop monitoring a node, and discard its heartbeat history."""
        self._watched_nodes = tuple([name for name in self._watched_nodes if name != subject])
        self._subjects.pop(subject, None)

    def record_local_pause(self, gap_us: Micros, now: Micros) -> None:
        """Record that this process has just resumed from a pause of `gap_us`.

        The pause does not count as silence, and no subject is convicted for the next `DetectPolicy.local_pause_us`.
        """
        self._start_monitoring_once(now)
        if self._policy.ignore_local_pause:
            return
        # Arrivals only move later, so the earliest conviction (`_due_us`) stays a lower bound.
        for peer in self._subjects.values():
            # A grace period that ends in the future is not extended.
            peer.arrival_us = min(peer.arrival_us + gap_us, max(now, peer.arrival_us))
        self._suspended_until_us = now + self._policy.local_pause_us

    def retune(self, policy: DetectPolicy, now: Micros) -> None:
        """Replace the policy and recompute the silence limits. Existing convictions last until the next heartbeat."""
        assert policy.decider in DETECTORS, f"unknown decider {policy.decider!r}"
        old_estimate_us = self._policy.first_estimate_us
        new_estimate_us = policy.first_estimate_us
        decider = DETECTORS.index(policy.decider)
        is_window_changed = new_estimate_us != old_estimate_us or policy.window != self._policy.window
        self._policy = policy
        self._due_us = NEVER_US
        for peer in self._subjects.values():
            # The new decider inherits the verdict. If it had convicted only in shadow, `check` reports that anew.
            peer.convicted[decider] = peer.convicted[self._decider]
            if is_window_changed:
                # A change of `first_estimate_us` means that the heartbeat interval changed by the same factor. The
                # recorded intervals are scaled by that factor instead of being discarded.
                peer.window = peer.window.rescaled(policy.window, new_estimate_us)
            if new_estimate_us < old_estimate_us and peer.arrival_us < now and not peer.convicted[decider]:
                # A silence that was normal at the old interval must not convict at the shorter one.
                peer.arrival_us = now - (now - peer.arrival_us) * new_estimate_us // old_estimate_us
            self._update_silence_limits(peer)
        self._decider = decider

    # ---- verdicts ---------------------------------------------------------------------------------------------------

    def check(self, now: Micros) -> list[DetectEvent]:
        """Convict the subjects that have reached their silence limit, and return all changes since the last call.

        Cleared convictions come first, followed by new convictions in the order in which the subjects were added.
        """
        self._start_monitoring_once(now)
        changes = self._recoveries
        self._recoveries = []
        if now >= max(self._due_us, self._suspended_until_us):
            self._due_us = NEVER_US
            for name, peer in self._subjects.items():
                self._convict_if_overdue(name, peer, now, changes)
        return changes

    def deadline(self) -> Micros:
        """Return the earliest time at which `check` may have events; 0 means immediately."""
        if self._recoveries or (not self._subjects and self._watched_nodes):
            return 0
        return self._due_us if self._due_us > self._suspended_until_us else self._suspended_until_us

    def alive(self, subject: NodeId) -> bool:
        """Return False if the deciding algorithm has convicted `subject`. Unmonitored nodes count as alive."""
        peer = self._subjects.get(subject)
        return peer is None or not peer.convicted[self._decider]

    def assessments(self, now: Micros) -> tuple[NodeAssessment, ...]:
        """Return each subject's suspicion level, verdict and time until conviction, in the order they were added."""
        self._start_monitoring_once(now)
        suspended = max(0, self._suspended_until_us - now)
        assessments: list[NodeAssessment] = []
        for name, peer in self._subjects.items():
            silence = now - peer.arrival_us
            if peer.convicted[self._decider]:
                assessments.append(NodeAssessment(name, self._phi_tenths(peer, silence), False, 0))
                continue
            tenths = self._phi_tenths(peer, silence) if peer.has_heartbeat else -1
            assessments.append(
                NodeAssessment(name, tenths, True, max(1, peer.silence_limits_us[self._decider] - silence, suspended))
            )
        return tuple(assessments)

    # ---- inspection -------------------------------------------------------------------------------------------------

    @property
    def policy(self) -> DetectPolicy:
        return self._policy

    def inspect(self, subject: NodeId, now: Micros) -> SubjectSnapshot | None:
        """Return everything that the verdict on `subject` depends on, or None if the node is not monitored."""
        peer = self._subjects.get(subject)
        if peer is None:
            return None
        window = peer.window
        silence_us = now - peer.arrival_us
        is_convicted = peer.convicted[self._decider]
        return SubjectSnapshot(
            subject=subject,
            decider=self._policy.decider,
            threshold=self._policy.threshold,
            acceptable_pause_us=self._policy.acceptable_pause_us,
            heartbeat_age_us=now - peer.last_heartbeat_us if peer.has_heartbeat else -1,
            silence_us=max(0, silence_us),
            samples=len(window),
            outliers=window.outlier_count,
            mean_us=window.mean_us,
            std_us=window.std_us,
            effective_std_us=max(window.std_us, self._policy.std_floor_us),
            phi_tenths=self._phi_tenths(peer, silence_us) if peer.has_heartbeat or is_convicted else -1,
            silence_limits_us=tuple(peer.silence_limits_us),
            convicted=tuple(peer.convicted),
            suspended_us=max(0, self._suspended_until_us - now),
            grace_us=max(0, -silence_us),
        )

    def inspect_all(self, now: Micros) -> tuple[SubjectSnapshot, ...]:
        """Return the result of `inspect` for every monitored node, in the order in which they were added."""
        snapshots = [self.inspect(name, now) for name in self._subjects]
        return tuple([snapshot for snapshot in snapshots if snapshot is not None])

    # ---- internals --------------------------------------------------------------------------------------------------

    def _start_monitoring_once(self, now: Micros) -> None:
        if self._subjects or not self._watched_nodes:
            return
        for name in self._watched_nodes:
            self._start_monitoring(name, now)

    def _start_monitoring(self, name: NodeId, now: Micros) -> None:
        policy = self._policy
        window = ArrivalWindow(policy.window, policy.first_estimate_us)
        peer = self._subjects[name] = MonitoredNode(window, now + STARTUP_GRACE_FACTOR * policy.timeout_us)
        self._update_silence_limits(peer)

    def _update_silence_limits(self, peer: MonitoredNode) -> None:
        policy = self._policy
        window = peer.window
        std_us = max(window.std_us, policy.std_floor_us)
        # The limits are integers. They are computed when a heartbeat arrives or the policy changes, not as time passes.
        peer.silence_limits_us = silence_limits_us(
            policy.threshold, window.mean_us, std_us, policy.acceptable_pause_us, policy.timeout_us
        )
        self._due_us = min(self._due_us, peer.arrival_us + min(peer.silence_limits_us))

    def _convict_if_overdue(self, name: NodeId, peer: MonitoredNode, now: Micros, changes: list[DetectEvent]) -> None:
        silence = now - peer.arrival_us
        for index, limit_us in enumerate(peer.silence_limits_us):
            if peer.convicted[index]:
                continue
            if silence < limit_us:
                self._due_us = min(self._due_us, peer.arrival_us + limit_us)
                continue
            peer.convicted[index] = True
            if index == self._decider:
                changes.append(
                    VerdictChanged(name, True, self._phi_tenths(peer, silence) / 10, DETECTORS[index], silence)
                )
            else:
                changes.append(ShadowConvicted(name, DETECTORS[index], silence))

    def _phi_tenths(self, peer: MonitoredNode, silence_us: Micros) -> int:
        policy = self._policy
        window = peer.window
        std_us = max(1, window.std_us, policy.std_floor_us)
        pause_us = policy.acceptable_pause_us
        timeout_us = policy.timeout_us
        return phi_tenths(policy.decider, policy.threshold, silence_us, window.mean_us, std_us, pause_us, timeout_us)
