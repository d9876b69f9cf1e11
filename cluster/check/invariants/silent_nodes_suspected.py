"""Checks that failure detection is complete: a node eventually suspects every peer whose heartbeats stop arriving.

For example, if n2 crashes or is partitioned from n1, then n1 must suspect n2 within the time that its detector settings
allow.

A silence is measured by counting the observer's gossip rounds. The result is therefore not distorted by clock faults,
delayed telemetry, or the user freezing the whole cluster. The count restarts when the observer's process was paused or
its detector settings change, because both move the deadline. If repeated pauses keep a long silence from being judged,
the status stays ok, and its evidence says so.
"""

from collections.abc import Mapping
from functools import lru_cache
from typing import NamedTuple

from cluster.check.invariants.gossip_sample import GossipSample
from cluster.check.invariants.monitor import NODES_KEPT_MAX, Handler, Monitor, forget_oldest
from cluster.check.violation import OK, Violation
from cluster.core.detect.detector import STARTUP_GRACE_FACTOR
from cluster.core.detect.phi import silence_limit_us
from cluster.core.detect.window import MAX_INTERVAL_FACTOR
from cluster.core.gossip.status import DetectorSettings
from cluster.core.types import MS, Micros, NodeId
from cluster.telemetry.event_types.gossip_invariants import SILENT_SUSPECTED
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import ClockGap, PlacesChanged, TelemetryLost, TuningChanged

# Gossip rounds are normally at least one gossip interval apart. This many rounds are subtracted from a silence, because
# each of the following can come sooner:
# - A round that was already due when the count began.
# - The round that follows a late round.
# - The second round after a process starts, because it is scheduled at a random offset.
_EARLY_ROUNDS_MAX = 3


@lru_cache(maxsize=64)
def suspicion_bound_us(settings: DetectorSettings) -> Micros:
    """Return the longest silence that a correct detector with these settings tolerates.

    An adaptive detector's limit depends on earlier heartbeat intervals, so this function assumes the worst case.
    """
    # The heartbeat intervals that the detector keeps are between 0 and this outlier cutoff, so their mean is at most
    # the cutoff and their standard deviation at most half of it.
    cutoff_us = MAX_INTERVAL_FACTOR * settings.first_estimate_us
    # Below a threshold of about 0.3, the smaller deviation gives the longer limit.
    deviations_us = (settings.std_floor_us, max(settings.std_floor_us, cutoff_us // 2))
    pause_us = settings.acceptable_pause_us
    # Include the grace period after a pause of the observer's own process, during which it suspects no peer.
    return settings.local_pause_us + max(
        silence_limit_us(settings.decider, settings.threshold, cutoff_us, std_us, pause_us, settings.timeout_us)
        for std_us in deviations_us
    )


class _InterruptedSilence(NamedTuple):
    """A silence that began at the sample `first`, and in which the observer has been paused for `paused_us`."""

    first: GossipSample
    paused_us: Micros


class _Observer:
    """What the monitor remembers about one observer, including when each peer's silence began."""

    def __init__(self, sample: GossipSample) -> None:
        self.previous = sample
        self.silent_since: dict[NodeId, GossipSample] = {}  # the first sample with each peer's current heartbeat
        self.has_advanced: set[NodeId] = set()  # the other peers may still be in their startup grace period
        self.grace_us: Micros = 0
        self.interrupted: dict[NodeId, _InterruptedSilence] = {}


class SilentNodesSuspected(Monitor):
    """Reports a peer that is still not suspected after a silence longer than `suspicion_bound_us`.

    `checked` counts the silences that were seen to end in a suspicion.
    """

    name = SILENT_SUSPECTED

    def __init__(self) -> None:
        super().__init__()
        self._observers: dict[NodeId, _Observer] = {}

    def handlers(self) -> Mapping[type, Handler]:
        return {
            GossipSample: self._on_sample,
            ClockGap: self._on_pause,
            TuningChanged: self._on_tuning,
            PlacesChanged: self._on_tuning,
        }

    def on_telemetry_lost(self, lost: TelemetryLost) -> None:
        """Restart the count, because the lost events may have reported a pause of the observer's process."""
        self._restart_measurement(lost)

    def _on_pause(self, pause: ClockGap) -> None:
        observer = self._observers.get(pause.node)
        if observer is None:
            return
        for subject, first in observer.silent_since.items():
            silence = observer.interrupted.get(subject)
            if silence is not None and silence.first.views[subject].liveness == first.views[subject].liveness:
                self._note_if_unjudged(observer.previous, subject, silence)
            else:
                silence = _InterruptedSilence(first, paused_us=0)
            observer.interrupted[subject] = silence._replace(paused_us=silence.paused_us + pause.gap_us)
        self._restart_measurement(pause)

    def _note_if_unjudged(self, sample: GossipSample, subject: NodeId, silence: _InterruptedSilence) -> None:
        """Note the first unsuspected silence that exceeds the bound if the observer's pauses are included."""
        view = sample.views.get(subject)
        if self._state != OK or self._evidence or view is None or not view.alive:
            return
        awake_us = (sample.rounds - silence.first.rounds - _EARLY_ROUNDS_MAX) * sample.settings.interval_us
        if awake_us <= sample.settings.local_pause_us:
            return  # the observer has hardly run, so the peer may be healthy
        if awake_us + silence.paused_us > suspicion_bound_us(sample.settings):
            self._evidence = (
                f"the check '{self.name}' could not judge {subject}'s silence at {sample.node}: "
                f"{sample.node}'s own pauses kept suspending its detection"
            )

    def _restart_measurement(self, event: ClockGap | TelemetryLost) -> None:
        if event.node in self._observers:
            self._observers[event.node].silent_since.clear()

    def _on_tuning(self, _: TuningChanged | PlacesChanged) -> None:
        # Samples alone would miss a change that is undone before the next sample.
        for observer in self._observers.values():
            observer.silent_since.clear()

    def _on_sample(self, sample: GossipSample) -> Violation | None:
        observer = self._observers.get(sample.node)
        if observer is None or sample.epoch > observer.previous.epoch:
            observer = self._observers[sample.node] = _Observer(sample)
            forget_oldest(self._observers, NODES_KEPT_MAX)
        elif sample.epoch < observer.previous.epoch:
            return None  # a late report from the previous process
        previous = observer.previous
        observer.previous = sample
        observer.grace_us = max(observer.grace_us, STARTUP_GRACE_FACTOR * sample.settings.timeout_us)
        if sample.settings != previous.settings:
            observer.silent_since.clear()
        violation = None
        for subject, view in sample.views.items():
            if subject == sample.node:
                continue
            before = previous.views.get(subject, view)
            if not view.generation or subject not in previous.views:
                observer.has_advanced.discard(subject)  # a forgotten node that is added again has a new grace period
            if (
                view.liveness != before.liveness
                or subject not in observer.silent_since
                or subject not in previous.views
            ):
                observer.silent_since[subject] = sample
                if before.generation and view.liveness > before.liveness:
                    observer.has_advanced.add(subject)
            elif view.alive:
                violation = violation or self._check_silence(observer, sample, subject)
            self.checked += before.alive and not view.alive
        return violation

    def _check_silence(self, observer: _Observer, sample: GossipSample, subject: NodeId) -> Violation | None:
        first = observer.silent_since[subject]
        silence_us = (sample.rounds - first.rounds - _EARLY_ROUNDS_MAX) * sample.settings.interval_us
        bound_us = suspicion_bound_us(sample.settings) + (0 if subject in observer.has_advanced else observer.grace_us)
        if silence_us <= bound_us:
            return None
        view = sample.views[subject]
        return self._violated(
            sample.at_us,
            f"{sample.node} does not suspect {subject} after at least {silence_us // MS} ms without a new heartbeat; "
            f"its settings allow at most {bound_us // MS} ms",
            first.cite_view(subject, f", in round {first.rounds}"),
            sample.cite_view(subject, f", in round {sample.rounds}, and does not suspect it"),
            detail=ViolationDetail((sample.node, subject), values=tuple(map(str, (*view.liveness, bound_us)))),
        )
