"""Reconstructs the silences between a node's heartbeats, and computes when each failure detector would mark it down.

This is the data of the φ chart. For example: n1 received no heartbeat from n2 for 3 s. The timeout detector would
convict n2 after 1 s of that silence.

The input is the `PeerSample` that the observer sends a few times per second, with the heartbeat arrivals and the
detectors' statistics. A silence's length is estimated from these samples. All times are in lab time.

Invariants:
- Nothing is extrapolated. There is no data after the last sample, or while the observer was paused or down.
- The active detector's computed convictions match those that the observer reported.
"""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from cluster.core.detect.phi import DETECTORS
from cluster.core.policy import DetectPolicy
from cluster.core.types import MS, Micros, NodeId
from cluster.telemetry.queries.outages import Outage, peer_outages, process_outages
from cluster.telemetry.queries.own_clock import find_true_start_us, measure_on_own_clock_us
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.reducers.heartbeat_reports import ARRIVALS_MAX, NO_HEARTBEAT, PeerSample, peer_samples
from cluster.telemetry.view import SUSPICIONS_MAX, ClusterView
from tui.modes.lab.panes.detector.pair import NodePair

# A longer gap between two samples means that samples were lost, together with the heartbeat arrivals that they listed.
SAMPLE_GAP_MAX_US: Micros = 1_500 * MS
# Arrival times are rounded, so a reported conviction's timestamp can be up to this long after its silence ended.
CONVICTION_DELAY_MAX_US: Micros = 10 * MS
_SUSPENSION_US: Micros = DetectPolicy().local_pause_us  # no setting changes it


class SilenceSegment(NamedTuple):
    """A part of a silence in which the detectors' statistics, from `sample`, are constant.

    A silence is split into segments at each sample taken during it. The next heartbeat ends the last segment.

    Attributes:
        silent_since_us: The arrival of the last heartbeat, moved later by any time that the observer spent paused.
        ends_at_sample: True if a sample ends the segment, false if a heartbeat does.
        uncounted_us: How much later than the last heartbeat `silent_since_us` is.
    """

    start_us: Micros
    end_us: Micros
    silent_since_us: Micros
    sample: PeerSample
    ends_at_sample: bool
    uncounted_us: Micros = 0


class Conviction(NamedTuple):
    """A detector convicts the peer at `at_us`, after a silence of `silence_us`."""

    at_us: Micros
    silence_us: Micros


class Silence(NamedTuple):
    """The time from one heartbeat to the next. An ongoing silence ends at the last sample.

    Attributes:
        convictions: An entry for each detector that convicted the peer in this time.
        unsampled_us: The time from the last segment to the next heartbeat, as when the observer was paused then.
    """

    segments: tuple[SilenceSegment, ...]
    convictions: dict[str, Conviction]
    unsampled_us: Micros = 0

    @property
    def start_us(self) -> Micros:
        return self.segments[0].silent_since_us

    @property
    def end_us(self) -> Micros:
        return self.segments[-1].end_us

    @property
    def length_us(self) -> Micros:
        """The length as the observer measured it, which excludes the observer's own pauses."""
        return self.end_us - self.segments[-1].silent_since_us

    @property
    def uncounted_us(self) -> Micros:
        """The rest of the time between the two heartbeats."""
        return self.segments[-1].uncounted_us + self.unsampled_us


class PairHistory(NamedTuple):
    """The recent history of one observer and one peer. Each list is ordered oldest first.

    An outage's `ended_us` is 0 while it lasts.
    """

    samples: list[PeerSample]
    silences: list[Silence]
    peer_outages: list[Outage]
    observer_outages: list[Outage]


def build_history(view: ClusterView, pair: NodePair, since_us: Micros | None = None) -> PairHistory:
    """Return the history of `pair`, an observer and its peer.

    With `since_us`, ignore the samples from more than `SAMPLE_GAP_MAX_US` before that time.
    """
    samples = peer_samples(view, *pair)
    if since_us is not None:
        samples = [sample for sample in samples if sample.lab_us >= since_us - SAMPLE_GAP_MAX_US] or samples[-1:]
    observer_outages = _to_lab_time(view, process_outages(view, pair.observer))
    silences = list(_split_into_silences(view, pair.observer, samples, observer_outages))
    silences = _clear_spurious_convictions(view, pair, silences)
    return PairHistory(samples, silences, _to_lab_time(view, peer_outages(view, *pair)), observer_outages)


def is_notable_silence(history: PairHistory, silence: Silence) -> bool:
    """Return whether any detector suspected the peer, or an outage of the peer made the silence unusually long."""
    if silence.convictions:
        return True
    # Relayed heartbeats still arrive just after an outage begins, so ignore silences of the usual length.
    is_unusual = silence.length_us > 2 * silence.segments[-1].sample.mean_us
    return is_unusual and find_overlapping_outage(history.peer_outages, silence.start_us, silence.end_us) is not None


def list_gaps_us(view: ClusterView, pair: NodePair) -> list[Micros]:
    """Return the recent intervals between heartbeats, except those in which the observer may have missed one."""
    samples = peer_samples(view, *pair)
    outages = _to_lab_time(view, process_outages(view, pair.observer))
    gaps_us = []
    for previous, sample in pairwise(samples):
        if sample.epoch != samples[-1].epoch:
            continue  # a restart erases what the observer has learned
        arrivals_us = sample.arrivals_us
        if arrivals_us and _is_continuous(previous, sample, outages):
            for earlier_us, later_us in pairwise((previous.lab_us - previous.silence_us, *arrivals_us)):
                gaps_us.append(max(0, later_us - earlier_us))
    return gaps_us


def find_overlapping_outage(outages: Sequence[Outage], start_us: Micros, end_us: Micros) -> Outage | None:
    """Return the newest outage that overlaps the time from `start_us` to `end_us`, if any."""
    overlapping = (each for each in reversed(outages) if each.began_us < end_us)
    return next((each for each in overlapping if not each.ended_us or each.ended_us > start_us), None)


def _clear_spurious_convictions(view: ClusterView, pair: NodePair, silences: list[Silence]) -> list[Silence]:
    """Remove all computed convictions from the silences whose length was overestimated.

    A silence was overestimated if it has a computed conviction by the active detector, but the observer reported none.
    The other detectors' convictions rest on the same wrong length.
    """
    # This happens when the observer is starved of CPU time, because it excludes its own pauses from the silence. If
    # a heartbeat arrives before the next sample, the pause appears in no sample. `_find_convictions` then overestimates
    # the silence and computes a conviction that never happened.
    is_complete = len(view.verdicts) < SUSPICIONS_MAX
    reported_convictions_us = [
        lab_us(view, verdict.at_us)
        for verdict in view.verdicts
        if verdict.is_suspected and (verdict.observer, verdict.subject) == pair
    ]

    def is_unconfirmed(silence: Silence) -> bool:
        if silence.segments[-1].sample.tuning.detector not in silence.convictions:
            return False
        if not all(segment.sample.alive for segment in silence.segments):
            return False
        start_us = find_true_start_us(view, pair.observer, silence.end_us, silence.length_us)
        if not is_complete and start_us < lab_us(view, view.verdicts[0].at_us):
            return False  # the view no longer has the verdicts of that time
        return not any(
            start_us < at_us <= silence.end_us + CONVICTION_DELAY_MAX_US for at_us in reported_convictions_us
        )

    return [silence._replace(convictions={}) if is_unconfirmed(silence) else silence for silence in silences]


def _to_lab_time(view: ClusterView, outages: Sequence[Outage]) -> list[Outage]:
    return [
        Outage(each.kind, lab_us(view, each.began_us), each.ended_us and lab_us(view, each.ended_us))
        for each in outages
    ]


def _split_into_silences(
    view: ClusterView, observer: NodeId, samples: Sequence[PeerSample], observer_outages: Sequence[Outage]
) -> Iterator[Silence]:
    """Yield each silence. A new one begins at each heartbeat and each restart of the observer."""
    segments: list[SilenceSegment] = []
    previous: PeerSample | None = None
    for sample in samples:
        is_same_process = previous is not None and sample.epoch == previous.epoch
        is_continuous = previous is not None and _is_continuous(previous, sample, observer_outages)
        unsampled_us = 0
        pause = None
        if previous is not None and is_same_process and sample.arrivals_us:
            pause = _find_first_outage(observer_outages, previous, sample)
            if _lists_every_heartbeat(previous, sample, pause):
                last, unsampled_us = _build_last_segment(view, observer, previous, sample, pause)
                segments.append(last)
            elif pause:
                unsampled_us = max(0, sample.arrivals_us[0] - previous.lab_us)
        if segments and (sample.arrivals_us or not is_same_process):
            yield _build_silence(segments, unsampled_us)
            segments = []
        for start_us, end_us in pairwise(sample.arrivals_us):
            paused_us = _measure_overlap_us(pause, start_us, end_us) if pause else 0
            since_us = start_us + paused_us
            yield _build_silence([SilenceSegment(since_us, end_us, since_us, sample, False, paused_us)])
        if sample.silence_us != NO_HEARTBEAT:
            since_us = sample.lab_us - sample.silence_us
            if sample.arrivals_us:
                start_us = since_us
            else:
                start_us = previous.lab_us if previous is not None and is_continuous else sample.lab_us
            segments.append(SilenceSegment(start_us, sample.lab_us, since_us, sample, True, sample.uncounted_us))
        previous = sample
    if segments:
        yield _build_silence(segments)


def _measure_overlap_us(outage: Outage, start_us: Micros, end_us: Micros) -> Micros:
    return max(0, min(end_us, outage.ended_us or end_us) - max(start_us, outage.began_us))


def _build_last_segment(
    view: ClusterView, observer: NodeId, previous: PeerSample, sample: PeerSample, pause: Outage | None
) -> tuple[SilenceSegment, Micros]:
    """Return the segment from `previous` to the next heartbeat or the observer's `pause`, and the time that remains.

    A sample gives a heartbeat's age on the observer's clock, which a fault may have sped up or set forward.
    """
    age_us = sample.lab_us - sample.arrivals_us[0]
    arrival_us = end_us = max(previous.lab_us, find_true_start_us(view, observer, sample.lab_us, age_us))
    elapsed_us = measure_on_own_clock_us(view, observer, previous.lab_us, sample.lab_us) - age_us
    if pause is not None and pause.began_us < arrival_us:
        end_us = max(previous.lab_us, pause.began_us)
        elapsed_us = measure_on_own_clock_us(view, observer, previous.lab_us, end_us)
    since_us = end_us - previous.silence_us - max(0, elapsed_us)
    segment = SilenceSegment(previous.lab_us, end_us, since_us, previous, False, previous.uncounted_us)
    return segment, arrival_us - end_us


def _build_silence(segments: Sequence[SilenceSegment], unsampled_us: Micros = 0) -> Silence:
    return Silence(tuple(segments), _find_convictions(segments), unsampled_us)


def _is_continuous(previous: PeerSample, sample: PeerSample, observer_outages: Sequence[Outage]) -> bool:
    """Return whether the observer ran throughout the time between two samples, and reported every heartbeat in it."""
    has_run = _find_first_outage(observer_outages, previous, sample) is None
    return has_run and _lists_every_heartbeat(previous, sample, None)


def _find_first_outage(outages: Sequence[Outage], previous: PeerSample, sample: PeerSample) -> Outage | None:
    return find_overlapping_outage(outages[::-1], previous.lab_us, sample.lab_us)


def _lists_every_heartbeat(previous: PeerSample, sample: PeerSample, pause: Outage | None) -> bool:
    """Return whether no report is missing between two samples. The observer sends none during its `pause`."""
    paused_us = (pause.ended_us or sample.lab_us) - pause.began_us if pause else 0
    return (
        previous.epoch == sample.epoch
        and previous.silence_us != NO_HEARTBEAT
        and sample.lab_us - previous.lab_us - paused_us <= SAMPLE_GAP_MAX_US
        and len(sample.arrivals_us) < ARRIVALS_MAX
    )


def _list_suspensions(segments: Sequence[SilenceSegment]) -> list[range]:
    """Return the counted silences during which the observer convicted no peer, because it had just been paused."""
    suspensions = []
    for segment in segments:
        if segment.ends_at_sample and segment.sample.suspended_us:
            end_us = segment.sample.silence_us + segment.sample.suspended_us
            suspensions.append(range(end_us - _SUSPENSION_US, end_us))
    return suspensions


def _postpone(limit_us: Micros, suspensions: Sequence[range]) -> Micros:
    """Return the counted silence at which a detector with this limit convicts."""
    for suspension in suspensions:
        if limit_us in suspension:
            limit_us = suspension.stop
    return limit_us


def _find_convictions(segments: Sequence[SilenceSegment]) -> dict[str, Conviction]:
    """Map each detector that convicts the peer during one silence to the first moment at which it does so."""
    convictions: dict[str, Conviction] = {}
    suspensions = _list_suspensions(segments)
    for index, segment in enumerate(segments):
        sample = segment.sample
        silence_us = segment.end_us - segment.silent_since_us
        limits_us = dict(zip(DETECTORS, sample.silence_limits_us, strict=True))
        active_detector = sample.tuning.detector
        is_overdue = segment.ends_at_sample and sample.alive and limits_us[active_detector] <= silence_us
        if is_overdue and not sample.suspended_us:
            continue  # the timer is late, or an older report does not tell of the suspension
        # The first segment may be all that is left of a silence that began before the history.
        earliest_us = segment.start_us - segment.silent_since_us if index else 0
        counted_us = earliest_us
        if index and (before := segments[index - 1]).end_us == segment.start_us:
            counted_us = min(earliest_us, before.end_us - before.silent_since_us)  # less if the clock runs fast
        for detector, limit_us in limits_us.items():
            due_us = _postpone(limit_us, suspensions)
            if due_us <= silence_us and detector not in convictions:
                at_us = segment.silent_since_us + max(due_us, earliest_us)
                convictions[detector] = Conviction(at_us, max(due_us, counted_us))
        if segment.ends_at_sample and not sample.alive:  # a conviction outlasts a change to more lenient settings
            convictions.setdefault(active_detector, Conviction(segment.end_us, silence_us))
    return convictions
