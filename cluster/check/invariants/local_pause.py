"""Checks that a node convicts no peer during a grace period after its own process was paused.

A paused node receives no heartbeats, so its peers all seem to have failed when it resumes. It must therefore wait for
`DetectPolicy.local_pause_us`, the grace period, before it convicts any of them.

A node that has ever had a clock fault is exempt, because a clock that runs fast or jumps forward legitimately ends the
grace period early.
"""

from collections.abc import Mapping

from cluster.check.invariants.gossip_sample import GossipSample
from cluster.check.invariants.monitor import NODES_KEPT_MAX, Handler, Monitor, forget_oldest
from cluster.check.violation import Observation, Violation
from cluster.commands.verbs import CLOCK_FAULTS
from cluster.core.gossip.status import DetectorSettings
from cluster.core.types import MS, NodeId
from cluster.telemetry.event_types.gossip_invariants import LOCAL_PAUSE
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import ClockGap, FaultBegan, NodeReady, SuspicionChanged


class NoConvictionAfterLocalPause(Monitor):
    """Reports a violation if a node convicts a peer within the grace period after the node's last pause."""

    name = LOCAL_PAUSE
    needs_every_event = False  # lost telemetry does not make the status unknown

    def __init__(self) -> None:
        super().__init__()
        self._settings: dict[NodeId, DetectorSettings] = {}
        self._last_pause: dict[NodeId, ClockGap] = {}
        self._with_clock_fault: set[NodeId] = set()

    def handlers(self) -> Mapping[type, Handler]:
        return {
            GossipSample: self._on_sample,
            NodeReady: self._on_node_ready,
            FaultBegan: self._on_fault_began,
            ClockGap: self._on_clock_gap,
            SuspicionChanged: self._on_suspicion_changed,
        }

    def _on_sample(self, sample: GossipSample) -> None:
        """Remember the node's failure detector settings, which include the grace period."""
        self._settings[sample.node] = sample.settings
        forget_oldest(self._settings, NODES_KEPT_MAX)

    def _on_node_ready(self, event: NodeReady) -> None:
        self._last_pause.pop(event.node, None)

    def _on_fault_began(self, event: FaultBegan) -> None:
        if event.kind in CLOCK_FAULTS:
            self._with_clock_fault.update(event.targets)

    def _on_clock_gap(self, pause: ClockGap) -> None:
        """Remember a pause, which the node detected as a gap between two clock readings."""
        settings = self._settings.get(pause.node)
        if settings is None or pause.node in self._with_clock_fault:
            return
        self._last_pause[pause.node] = pause
        forget_oldest(self._last_pause, NODES_KEPT_MAX)
        # Count the pause as checked only if it was longer than a gossip interval plus `acceptable_pause_us`, the extra
        # heartbeat delay that the failure detector tolerates.
        self.checked += pause.gap_us > settings.interval_us + settings.acceptable_pause_us

    def _on_suspicion_changed(self, event: SuspicionChanged) -> Violation | None:
        node = event.node
        pause = self._last_pause.get(node)
        settings = self._settings.get(node)
        if not event.is_suspected or pause is None or settings is None or node in self._with_clock_fault:
            return None
        # Without a clock fault, the node's time never runs faster than the time of events.
        after_us = event.at_us - pause.at_us
        if not 0 <= after_us < settings.local_pause_us:
            return None
        return self._violated(
            event.at_us,
            f"{node} convicted {event.subject} {after_us // MS} ms after its own pause of {pause.gap_us // MS} ms; "
            f"convictions must be suspended for {settings.local_pause_us // MS} ms",
            Observation(node, pause.at_us, f"resumed after a pause of {pause.gap_us // MS} ms"),
            Observation(node, event.at_us, f"convicted {event.subject} after {event.silence_us // MS} ms of silence"),
            detail=ViolationDetail((node, event.subject), values=(str(pause.gap_us), str(event.silence_us))),
        )
