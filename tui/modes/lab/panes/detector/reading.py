"""Selects the silence that the Phi screen explains, and collects the facts about it.

That is the current silence, unless it is an ordinary gap and a remarkable one has just ended. A false alarm can be over
in 50 ms, so nobody could read about it otherwise.
"""

from collections.abc import Sequence
from typing import NamedTuple

from cluster.commands import display_command
from cluster.commands.tuning import Tuning
from cluster.commands.verbs import CLOCK_FAULTS
from cluster.core.types import SECOND, Micros, NodeId
from cluster.telemetry.queries.ground_truth import find_present_truth, find_truth_during
from cluster.telemetry.queries.memoize import memoize_last
from cluster.telemetry.queries.own_clock import find_true_start_us, is_misread
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.reducers.heartbeat_reports import LIMIT_ERROR_MAX_US, NO_HEARTBEAT, PeerSample
from cluster.telemetry.view import ClassifiedSuspicion, ClusterView, SuspicionCause
from tui.modes.lab.panes.detector.pair import FOLLOW_AFTER_END_US, NodePair
from tui.modes.lab.panes.detector.silences import (
    CONVICTION_DELAY_MAX_US,
    PairHistory,
    Silence,
    build_history,
    is_notable_silence,
)
from tui.widgets.drawing.spans import duration

# The faults that change the gaps between heartbeats, or their measurement, without stopping them.
_DISTURBING_FAULTS = frozenset({"loss", "slow", "reorder", "throttle", *CLOCK_FAULTS})


class Reading(NamedTuple):
    """One silence, and what the detectors made of it.

    Attributes:
        sample: The observer's statistics and settings during the silence.
        silence_us: Its length so far as the observer counts it, or `NO_HEARTBEAT`.
        suspected_after_us: For each detector that suspected the peer, the silence at which it did so.
        causes: The peer's real states, the most serious first. There are none if it was running and reachable.
        ended_us: The lab time of the heartbeat that ended the silence, or 0.
        is_delayed: Whether the observer's own pause made it suspect the peer well after the limit.
        uncounted_us: The part of the silence that `silence_us` leaves out.
    """

    pair: NodePair
    sample: PeerSample
    silence_us: Micros
    suspected_after_us: dict[str, Micros]
    causes: Sequence[SuspicionCause]
    ended_us: Micros = 0
    is_delayed: bool = False
    uncounted_us: Micros = 0

    @property
    def cause(self) -> SuspicionCause:
        return self.causes[0] if self.causes else SuspicionCause.FALSE

    @property
    def length_us(self) -> Micros:
        """The whole silence, on the observer's clock."""
        return self.silence_us + self.uncounted_us

    @property
    def has_uncounted_part(self) -> bool:
        """Whether the uncounted part is worth a mention. Less than a gossip round is lost in the usual gaps."""
        return self.uncounted_us >= self.sample.tuning.interval_us

    @property
    def end_us(self) -> Micros:
        """The lab time at which the silence ended, or was last reported."""
        return self.ended_us or self.sample.lab_us

    def find_start_us(self, view: ClusterView) -> Micros:
        return find_true_start_us(view, self.pair.observer, self.end_us, self.length_us)

    @property
    def is_suspected(self) -> bool:
        return self.sample.tuning.detector in self.suspected_after_us

    @property
    def is_ordinary(self) -> bool:
        return not self.causes and not self.suspected_after_us


class Disturbance(NamedTuple):
    """A fault such as `loss all 70%`, in lab time. An active one ends now."""

    command: str
    began_us: Micros
    ended_us: Micros
    is_active: bool


def choose_phi_detector(tuning: Tuning) -> str:
    """Return the φ detector to compare with the timeout: the active one, or else the default one."""
    return "akka" if tuning.detector == "timeout" else tuning.detector


def take_reading(view: ClusterView, pair: NodePair) -> Reading | None:
    """Return the silence to explain, or None if the observer has not reported on the peer."""
    readings = _readings_of(view)
    if pair not in readings:
        readings[pair] = _select_silence(view, pair)
    return readings[pair]


@memoize_last
def _readings_of(view: ClusterView) -> dict[NodePair, Reading | None]:
    """Return the cache that the picture and its narration share."""
    return {}


def _select_silence(view: ClusterView, pair: NodePair) -> Reading | None:
    history = build_history(view, pair, lab_us(view, view.now_us) - FOLLOW_AFTER_END_US)
    if not history.samples or is_outdated(view, pair, history.samples[-1]):
        return None
    sample = history.samples[-1]
    if sample.silence_us == NO_HEARTBEAT:
        suspected = {} if sample.alive else {sample.tuning.detector: sample.limit_us()}
        return Reading(pair, sample, NO_HEARTBEAT, suspected, list_present_causes(view, pair, sample))
    current = history.silences[-1]
    present = read_silence(view, pair, current)._replace(causes=list_present_causes(view, pair, sample))
    if not present.is_ordinary or is_suspended(view, pair, sample):
        return present
    past = _find_past_silence(view, pair, history)
    since_us = past.ended_us + CONVICTION_DELAY_MAX_US if past else history.samples[0].lab_us
    return _find_hidden_suspicion(view, present, history, since_us) or past or present


def _find_past_silence(view: ClusterView, pair: NodePair, history: PairHistory) -> Reading | None:
    sample = history.samples[-1]
    for silence in reversed(history.silences[:-1]):
        then = silence.segments[-1].sample
        if (then.tuning, then.epoch) != (sample.tuning, sample.epoch):
            break  # after a change of settings, the user wants to see the new limit
        if not is_notable_silence(history, silence):
            continue
        past = read_silence(view, pair, silence)
        has_unused_limit = past.suspected_after_us.keys() < _list_reached_limits(then, past.silence_us).keys()
        if has_unused_limit and not past.is_suspected:
            continue  # the observer was paused in this silence, so the limits do not explain its outcome
        if not past.is_ordinary:
            return past._replace(ended_us=silence.end_us + silence.unsampled_us)
    return None


def _find_hidden_suspicion(
    view: ClusterView, present: Reading, history: PairHistory, since_us: Micros
) -> Reading | None:
    """Return an ended suspicion that the heartbeat times do not show, as when the observer's clock jumps."""
    sample = present.sample
    verdicts = [each for each in view.verdicts if (each.observer, each.subject) == present.pair]
    if len(verdicts) < 2 or verdicts[-1].is_suspected:
        return None
    began, ended = verdicts[-2:]
    if began.cause is None or lab_us(view, began.at_us) <= since_us or view.tuning_at(began.at_us) != sample.tuning:
        return None
    earlier = [each for each in history.samples if each.lab_us < lab_us(view, ended.at_us)]
    if earlier and earlier[-1].silence_us == NO_HEARTBEAT:
        return None  # the observer had restarted, so it counted from the end of its grace period, and not a silence
    suspected = _list_reached_limits(sample, ended.silence_us) | {sample.tuning.detector: began.silence_us}
    return Reading(present.pair, sample, ended.silence_us, suspected, _list_causes(began), lab_us(view, ended.at_us))


def _list_reached_limits(sample: PeerSample, silence_us: Micros) -> dict[str, Micros]:
    detectors = (choose_phi_detector(sample.tuning), "timeout")
    return {name: sample.limit_us(name) for name in detectors if sample.limit_us(name) <= silence_us}


def read_silence(view: ClusterView, pair: NodePair, silence: Silence) -> Reading:
    """Collect the facts about any silence of the pair's history."""
    sample = silence.segments[-1].sample
    suspected_after_us = {}
    for detector in (choose_phi_detector(sample.tuning), "timeout"):
        if detector in silence.convictions:
            suspected_after_us[detector] = silence.convictions[detector].silence_us
    sampled_us = silence.length_us + silence.segments[-1].uncounted_us
    start_us = find_true_start_us(view, pair.observer, silence.end_us, sampled_us)
    # A paused observer receives no heartbeat from any peer, so the unsampled end says nothing about this one.
    causes = find_truth_during(view, *pair, start_us, silence.end_us).causes
    verdict = _find_suspicion(view, pair, start_us, silence.end_us)
    is_delayed = False
    # An ended silence's length is rounded, and can be just short of the limit. An ongoing one is as last reported.
    has_ended = not silence.segments[-1].ends_at_sample
    is_near_limit = has_ended and silence.length_us >= sample.limit_us() - LIMIT_ERROR_MAX_US
    if verdict is not None and (sample.tuning.detector in suspected_after_us or is_near_limit):
        causes = causes or _list_causes(verdict)
        lateness_us = abs(verdict.silence_us - sample.limit_us())
        is_on_time = lateness_us <= LIMIT_ERROR_MAX_US  # the picture then shows one figure, not two
        suspected_after_us[sample.tuning.detector] = sample.limit_us() if is_on_time else verdict.silence_us
        # Within a gossip round, the difference may be only a late timer.
        if lateness_us > sample.tuning.interval_us:
            is_delayed = _is_delayed_by_pause(view, pair, sample, verdict)
    return Reading(
        pair,
        sample,
        silence.length_us,
        suspected_after_us,
        causes,
        is_delayed=is_delayed,
        uncounted_us=silence.uncounted_us,
    )


def _list_causes(verdict: ClassifiedSuspicion) -> list[SuspicionCause]:
    return [] if verdict.cause in (None, SuspicionCause.FALSE) else [verdict.cause]


def _is_delayed_by_pause(view: ClusterView, pair: NodePair, sample: PeerSample, verdict: ClassifiedSuspicion) -> bool:
    """Return whether a suspicion came after the limit, and neither new settings nor a clock fault can be the reason."""
    if verdict.silence_us < sample.limit_us() or not view.nodes[pair.observer].last_pause_us:
        return False
    if view.tuning_at(verdict.at_us - verdict.silence_us) != sample.tuning:
        return False
    end_us = lab_us(view, verdict.at_us)
    disturbances = list_disturbances(view, pair, end_us - verdict.silence_us, end_us)
    return not any(each.command.startswith(CLOCK_FAULTS) for each in disturbances)


def _find_suspicion(view: ClusterView, pair: NodePair, start_us: Micros, end_us: Micros) -> ClassifiedSuspicion | None:
    for verdict in reversed(view.verdicts):
        if not verdict.is_suspected or (verdict.observer, verdict.subject) != pair:
            continue
        at_us = lab_us(view, verdict.at_us)
        # If the observer's clock jumps, it suspects a peer just after a heartbeat.
        true_silence_us = at_us - find_true_start_us(view, pair.observer, at_us, verdict.silence_us)
        if start_us < at_us - min(CONVICTION_DELAY_MAX_US, true_silence_us // 2) <= end_us:
            return verdict
    return None


def list_present_causes(view: ClusterView, pair: NodePair, sample: PeerSample) -> list[SuspicionCause]:
    """Return the causes of the current silence. A suspicion outlasts its cause until the next heartbeat arrives."""
    if causes := find_present_truth(view, *pair).causes:
        return causes
    start_us = find_true_start_us(view, pair.observer, sample.lab_us, sample.heartbeat_age_us)
    if sample.silence_us == NO_HEARTBEAT:
        start_us = lab_us(view, view.nodes[pair.observer].since_us)
    elif sample.alive and not is_late(sample):
        return []
    if causes := find_truth_during(view, *pair, start_us, sample.lab_us).causes:
        return causes
    verdict = _find_suspicion(view, pair, start_us, sample.lab_us)
    return _list_causes(verdict) if verdict else []


def describe_current_silence(view: ClusterView, observer: NodeId, sample: PeerSample) -> str:
    """Return `silent 11.0 s`, which is true time, or `counted 5.3 s` if only a wrong clock's reading is known."""
    age_us = sample.heartbeat_age_us
    is_own_reading = is_misread(view, observer, sample.lab_us, age_us)
    return f"counted {duration(sample.silence_us)}" if is_own_reading else f"silent {duration(age_us)}"


def describe_length(view: ClusterView, reading: Reading) -> str:
    """Return the whole length of the silence, as `3.0 s` or as `8.0 s by n1's clock`."""
    observer = reading.pair.observer
    length = duration(reading.length_us)
    is_own_reading = is_misread(view, observer, reading.end_us, reading.length_us)
    return f"{length} by {observer}'s clock" if is_own_reading else length


def describe_age(view: ClusterView, reading: Reading) -> str:
    """Return how long ago the silence ended or was last reported. Tenths of a second would flicker."""
    age_us = lab_us(view, view.now_us) - reading.end_us
    return f"{age_us // SECOND} s ago" if age_us >= SECOND else "just now"


def is_outdated(view: ClusterView, pair: NodePair, sample: PeerSample) -> bool:
    """Return whether the observer has restarted since the sample, and so has forgotten what that says."""
    return sample.epoch < view.nodes[pair.observer].epoch


def is_late(sample: PeerSample) -> bool:
    """Return whether a whole heartbeat is missing. Relaying often delays one by less than that."""
    return sample.heartbeat_age_us > 2 * sample.mean_us


def is_suspended(view: ClusterView, pair: NodePair, sample: PeerSample) -> bool:
    """Return whether only the observer's own recent pause keeps it from suspecting the peer."""
    observer = view.nodes[pair.observer]
    if not sample.alive or sample.silence_us < sample.limit_us() or not observer.last_pause_us:
        return False
    return find_countdown_us(view, pair) > LIMIT_ERROR_MAX_US


def find_countdown_us(view: ClusterView, pair: NodePair) -> Micros:
    """Return the time until a suspicion as the observer reports it, which includes any grace period."""
    state = view.nodes[pair.observer].state
    for status in state.peer_statuses if state else ():
        if status.node == pair.peer:
            return status.countdown_us
    return 0


def list_disturbances(view: ClusterView, pair: NodePair, start_us: Micros, end_us: Micros) -> list[Disturbance]:
    """Return the disturbing faults on either node that were active between two lab times, the active ones last."""
    periods = [(past.fault, past.ended_us) for past in view.past_faults]
    periods += [(active.fault, view.now_us) for active in view.faults.values()]
    found = []
    for fault, ended_us in periods:
        if fault.kind not in _DISTURBING_FAULTS or set(pair).isdisjoint(fault.targets or pair):
            continue
        command = display_command(fault.text).replace(",".join(view.nodes), "all")
        disturbance = Disturbance(command, lab_us(view, fault.at_us), lab_us(view, ended_us), fault.id in view.faults)
        if disturbance.began_us <= end_us and disturbance.ended_us >= start_us:
            found.append(disturbance)
    return found
