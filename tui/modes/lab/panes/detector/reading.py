"""Selects the silence that the Phi screen explains, and collects the facts about it.

That is the current silence, unless it is an ordinary gap and a remarkable one has just ended. A false alarm can be over
in 50 ms, so nobody could read about it otherwise.
"""

from __future__ import annotations

from typing import NamedTuple

from cluster.commands import display_command
from cluster.commands.tuning import Tuning
from cluster.commands.verbs import CLOCK_FAULTS
from cluster.core.types import MS, Micros
from cluster.telemetry.freeze import lab_us
from cluster.telemetry.heartbeat_reports import NO_HEARTBEAT, PeerSample
from cluster.telemetry.memoize import memoize_last
from cluster.telemetry.outages import partitioned_since, peer_outages
from cluster.telemetry.suspicions import CAUSE_BY_OUTAGE
from cluster.telemetry.view import ClassifiedSuspicion, ClusterView, SuspicionCause
from tui.modes.lab.panes.detector.pair import FOLLOW_AFTER_END_US, NodePair
from tui.modes.lab.panes.detector.silences import (
    CONVICTION_DELAY_MAX_US,
    PairHistory,
    Silence,
    build_history,
    find_overlapping_outage,
    is_notable_silence,
)

# The faults that change the gaps between heartbeats, or their measurement, without stopping them.
_DISTURBING_FAULTS = frozenset({"loss", "slow", "reorder", "throttle", *CLOCK_FAULTS})
_ROUNDING_US: Micros = 5 * MS  # a limit is computed from statistics in whole ms, so it can be this far off


class Reading(NamedTuple):
    """One silence, and what the detectors made of it.

    Attributes:
        sample: The observer's statistics and settings during the silence.
        silence_us: Its length so far, or `NO_HEARTBEAT`.
        suspected_after_us: For each detector that suspected the peer, the silence at which it did so.
        cause: The peer's real state, which is `FALSE` if it was running and reachable.
        ended_us: The lab time of the heartbeat that ended the silence, or 0.
        is_delayed: Whether the observer's own pause made it suspect the peer well after the limit.
    """

    pair: NodePair
    sample: PeerSample
    silence_us: Micros
    suspected_after_us: dict[str, Micros]
    cause: SuspicionCause
    ended_us: Micros = 0
    is_delayed: bool = False

    @property
    def is_suspected(self) -> bool:
        return self.sample.tuning.detector in self.suspected_after_us

    @property
    def is_ordinary(self) -> bool:
        return self.cause is SuspicionCause.FALSE and not self.suspected_after_us


class Disturbance(NamedTuple):
    """A fault such as `loss all 70%`, in lab time. An active one ends now."""

    command: str
    began_us: Micros
    ended_us: Micros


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
    if not history.samples:
        return None
    sample = history.samples[-1]
    if sample.silence_us == NO_HEARTBEAT:
        suspected = {} if sample.alive else {sample.tuning.detector: sample.limit_us()}
        return Reading(pair, sample, NO_HEARTBEAT, suspected, find_present_cause(view, pair, sample))
    current = history.silences[-1]
    present = _read_silence(view, pair, history, current)._replace(cause=find_present_cause(view, pair, sample))
    if not present.is_ordinary or is_suspended(view, pair, sample):
        return present
    past = _find_past_silence(view, pair, history)
    since_us = past.ended_us + CONVICTION_DELAY_MAX_US if past else history.samples[0].lab_us
    return _find_hidden_suspicion(view, present, since_us) or past or present


def _find_past_silence(view: ClusterView, pair: NodePair, history: PairHistory) -> Reading | None:
    sample = history.samples[-1]
    for silence in reversed(history.silences[:-1]):
        then = silence.segments[-1].sample
        if (then.tuning, then.epoch) != (sample.tuning, sample.epoch):
            break  # after a change of settings, the user wants to see the new limit
        if not is_notable_silence(history, silence):
            continue
        past = _read_silence(view, pair, history, silence)
        if past.suspected_after_us.keys() < _list_reached_limits(then, past.silence_us).keys():
            continue  # the observer was paused in this silence, so the limits do not explain its outcome
        if not past.is_ordinary:
            return past._replace(ended_us=silence.end_us)
    return None


def _find_hidden_suspicion(view: ClusterView, present: Reading, since_us: Micros) -> Reading | None:
    """Return an ended suspicion that the heartbeat times do not show, as when the observer's clock jumps."""
    sample = present.sample
    verdicts = [each for each in view.verdicts if (each.observer, each.subject) == present.pair]
    if len(verdicts) < 2 or verdicts[-1].is_suspected:
        return None
    began, ended = verdicts[-2:]
    if began.cause is None or lab_us(view, began.at_us) <= since_us or view.tuning_at(began.at_us) != sample.tuning:
        return None
    suspected = {sample.tuning.detector: began.silence_us} | _list_reached_limits(sample, ended.silence_us)
    return Reading(present.pair, sample, ended.silence_us, suspected, began.cause, lab_us(view, ended.at_us))


def _list_reached_limits(sample: PeerSample, silence_us: Micros) -> dict[str, Micros]:
    detectors = (choose_phi_detector(sample.tuning), "timeout")
    return {name: sample.limit_us(name) for name in detectors if sample.limit_us(name) <= silence_us}


def _read_silence(view: ClusterView, pair: NodePair, history: PairHistory, silence: Silence) -> Reading:
    sample = silence.segments[-1].sample
    suspected_after_us = {}
    for detector in (choose_phi_detector(sample.tuning), "timeout"):
        if detector in silence.convictions:
            suspected_after_us[detector] = silence.convictions[detector].silence_us
    cause = SuspicionCause.FALSE
    if outage := find_overlapping_outage(history.peer_outages, silence.start_us, silence.end_us):
        cause = CAUSE_BY_OUTAGE[outage.kind]
    verdict = _find_suspicion(view, pair, silence.start_us, silence.end_us)
    is_delayed = False
    if verdict is not None and sample.tuning.detector in suspected_after_us:
        cause = verdict.cause or cause
        # Within a gossip round, the difference is only a late timer. Beyond that, it is worth showing.
        if abs(verdict.silence_us - sample.limit_us()) > sample.tuning.interval_us:
            suspected_after_us[sample.tuning.detector] = verdict.silence_us
            is_delayed = _is_delayed_by_pause(view, pair, sample, verdict)
    return Reading(pair, sample, silence.length_us, suspected_after_us, cause, is_delayed=is_delayed)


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
        if start_us < lab_us(view, verdict.at_us) - CONVICTION_DELAY_MAX_US <= end_us:
            return verdict
    return None


def find_outage_cause(view: ClusterView, pair: NodePair) -> SuspicionCause | None:
    """Return what stops the peer's heartbeats at this moment, if anything."""
    peer = view.nodes[pair.peer]
    if peer.process in CAUSE_BY_OUTAGE:
        return CAUSE_BY_OUTAGE[peer.process]
    if partitioned_since(view, *pair) is not None:
        return SuspicionCause.PARTITIONED
    return None


def find_present_cause(view: ClusterView, pair: NodePair, sample: PeerSample) -> SuspicionCause:
    """Return the cause of the current silence. A suspicion outlasts its cause until the next heartbeat arrives."""
    if cause := find_outage_cause(view, pair):
        return cause
    start_us = sample.lab_us - sample.silence_us
    if sample.silence_us == NO_HEARTBEAT:
        start_us = lab_us(view, view.nodes[pair.observer].since_us)
    elif sample.alive and not is_late(sample):
        return SuspicionCause.FALSE
    if verdict := _find_suspicion(view, pair, start_us, sample.lab_us):
        return verdict.cause or SuspicionCause.FALSE
    for outage in reversed(peer_outages(view, *pair)):
        if not outage.ended_us or lab_us(view, outage.ended_us) > start_us:
            return CAUSE_BY_OUTAGE[outage.kind]
    return SuspicionCause.FALSE


def is_late(sample: PeerSample) -> bool:
    """Return whether a whole heartbeat is missing. Relaying often delays one by less than that."""
    return sample.silence_us > 2 * sample.mean_us


def is_suspended(view: ClusterView, pair: NodePair, sample: PeerSample) -> bool:
    """Return whether only the observer's own recent pause keeps it from suspecting the peer."""
    observer = view.nodes[pair.observer]
    if not sample.alive or sample.silence_us < sample.limit_us() or not observer.last_pause_us:
        return False
    return find_countdown_us(view, pair) > _ROUNDING_US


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
        disturbance = Disturbance(command, lab_us(view, fault.at_us), lab_us(view, ended_us))
        if disturbance.began_us <= end_us and disturbance.ended_us >= start_us:
            found.append(disturbance)
    return found
