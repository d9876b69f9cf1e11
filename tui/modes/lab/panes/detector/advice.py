"""Computes the failure detector setting that would have tolerated the latest pause, and its cost in detection time.

The advised value tolerates the pause with the least favourable heartbeat statistics that the detector can learn, so
that the advice stays true when the statistics change. It is lower only if that would be far more than the pause needed.
"""

from collections import defaultdict
from collections.abc import Sequence
from math import ceil
from typing import NamedTuple

from msgspec.structs import replace

from cluster.commands.tunable_parameters import TUNABLE_PARAMETERS
from cluster.commands.tuning import Tuning
from cluster.core.detect.phi import cassandra, silence_limit_us
from cluster.core.detect.window import MAX_INTERVAL_FACTOR
from cluster.core.types import MS, Micros, NodeId
from cluster.telemetry.queries.memoize import memoize_last
from cluster.telemetry.queries.node_settings import has_own_detector_settings
from cluster.telemetry.queries.outages import Outage, peer_outages, process_outages
from cluster.telemetry.queries.own_clock import find_true_start_us, is_misread
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.reducers.heartbeat_reports import latest_sample
from cluster.telemetry.view import ClassifiedSuspicion, ClusterView, SuspicionCause
from tui.modes.lab.panes.detector.pair import default_observer
from tui.widgets.drawing.spans import duration

# The setting that lengthens each detector's silence limit. Raising the threshold of "akka" or "normal" gains little,
# because their φ grows faster than the square of the silence.
SETTING_BY_DETECTOR = {
    "akka": "acceptable-pause",
    "normal": "acceptable-pause",
    "cassandra": "threshold",
    "timeout": "timeout",
}
# Equal pauses cause different silences, because gossip takes a random number of rounds to deliver the heartbeats before
# and after a pause. The margin is this many gossip intervals, plus as many again divided by the fanout.
_MARGIN_INTERVALS = 3
# A node makes one heartbeat per gossip round, so the mean interval never falls much below the gossip interval.
_MEAN_FRACTION_MIN = 0.9
# A longer limit delays the detection of every crash. So the value exceeds the one that was needed by at most this
# factor, or by this multiple of the margin.
_EXCESS_FACTOR_MAX = 1.5
_DURATION_STEP_US: Micros = 100 * MS


class _Silence(NamedTuple):
    suspicion: ClassifiedSuspicion
    length_us: Micros


class Advice(NamedTuple):
    """A setting that tolerates the `pause` of `node`, which lasted `pause_us` of lab time.

    Attributes:
        change: The setting and its value, such as "acceptable-pause 3.3s".
        detection_us: How long detecting a crash takes with the current settings.
        tuned_detection_us: How long it takes after the change.
    """

    node: NodeId
    pause: Outage
    pause_us: Micros
    change: str
    detection_us: Micros
    tuned_detection_us: Micros

    @property
    def command(self) -> str:
        return f"tune {self.change}"

    def describe(self) -> str:
        return (
            f"{self.node} was suspected in a {duration(self.pause_us)} pause. {self.change} tolerates it, but "
            f"detects a crash in {_format_limit(self.tuned_detection_us)}, not {_format_limit(self.detection_us)}."
        )


@memoize_last
def advise(view: ClusterView) -> Advice | None:
    """Return advice for the latest pause, if that has ended, was suspected, and is not tolerated by now."""
    node = next((change.node for change in reversed(view.process_changes) if change.state == "paused"), "")
    tuning = view.tuning
    if tuning is None or node not in view.nodes or len(view.nodes) < 2:
        return None
    if has_own_detector_settings(view):
        return None  # `tune` does not override them
    pause = process_outages(view, node)[-1]
    if pause.kind != "paused" or not pause.ended_us:
        return None
    pause_us = lab_us(view, pause.ended_us) - lab_us(view, pause.began_us)
    silences = _list_silences(view, tuning, node, pause, pause_us)
    if not silences:
        return None
    setting = TUNABLE_PARAMETERS[SETTING_BY_DETECTOR[tuning.detector]]
    value = _choose_value(view, tuning, silences)
    if not float(tuning.value(setting.name)) < value <= setting.maximum:
        return None
    tuned = replace(tuning, **{setting.tuning_attribute: value})
    sample = latest_sample(view, default_observer(view, node), node)
    mean_us, std_us = (sample.mean_us, sample.std_us) if sample else (tuning.interval_us, 0)
    return Advice(
        node,
        pause,
        pause_us,
        f"{setting.name} {setting.format(value)}",
        detection_us=_silence_limit_us(tuning, mean_us, std_us),
        tuned_detection_us=_silence_limit_us(tuned, mean_us, std_us),
    )


def _list_silences(view: ClusterView, tuning: Tuning, node: NodeId, pause: Outage, pause_us: Micros) -> list[_Silence]:
    """Return the suspected silences that the pause alone caused, or none if they are no basis for advice.

    A silence with another outage in it does not count: that outage would have caused a suspicion with any setting.
    """
    verdicts_by_observer = defaultdict(list)
    for verdict in view.verdicts:
        if verdict.subject == node and verdict.at_us >= pause.began_us:
            verdicts_by_observer[verdict.observer].append(verdict)
    silences = []
    for observer, (suspicion, *later) in verdicts_by_observer.items():
        if suspicion.cause is not SuspicionCause.PAUSED or observer not in view.nodes:
            continue
        start_us = find_true_start_us(view, observer, lab_us(view, suspicion.at_us), suspicion.silence_us)
        end_us = lab_us(view, later[0].at_us if later else view.now_us)
        if _has_other_outage(view, observer, node, start_us, end_us):
            continue
        if not later:
            return []  # the silence goes on, so its length is not known yet
        length_us = later[0].silence_us
        # A clock fault or lost messages have lengthened such a silence, so the value would not be one for the pause.
        is_too_long = length_us > pause_us + MAX_INTERVAL_FACTOR * tuning.interval_us
        if is_too_long or is_misread(view, observer, end_us, length_us):
            return []
        silences.append(_Silence(suspicion, max(pause_us, length_us)))
    return silences


def _has_other_outage(view: ClusterView, observer: NodeId, node: NodeId, start_us: Micros, end_us: Micros) -> bool:
    """Return whether the node was down or unreachable, or the observer was not running, between two lab times."""
    outages = [outage for outage in peer_outages(view, observer, node) if outage.kind != "paused"]
    for outage in (*outages, *process_outages(view, observer)):
        if lab_us(view, outage.began_us) < end_us and lab_us(view, outage.ended_us or view.now_us) > start_us:
            return True
    return False


def _choose_value(view: ClusterView, tuning: Tuning, silences: Sequence[_Silence]) -> int:
    margin_us = _MARGIN_INTERVALS * (tuning.interval_us + tuning.interval_us // tuning.fanout)
    value = _find_tolerant_value(tuning, max(silence.length_us for silence in silences) + margin_us)
    earlier = view.tuning_at(silences[0].suspicion.at_us) or tuning
    is_comparable = earlier == replace(tuning, acceptable_pause_us=earlier.acceptable_pause_us)
    if SETTING_BY_DETECTOR[tuning.detector] != "acceptable-pause" or not is_comparable:
        return value
    # After packet loss, φ allows long silences by itself, and needs much less than in the least favourable case.
    needed_us = earlier.acceptable_pause_us + max(each.length_us - each.suspicion.silence_us for each in silences)
    most_us = int(max(_EXCESS_FACTOR_MAX * needed_us, needed_us + _EXCESS_FACTOR_MAX * margin_us))
    return min(value, most_us // _DURATION_STEP_US * _DURATION_STEP_US)


def _find_tolerant_value(tuning: Tuning, silence_us: Micros) -> int:
    """Return the lowest round value of the active detector's setting that tolerates `silence_us`."""
    mean_us = int(tuning.interval_us * _MEAN_FRACTION_MIN)
    if tuning.detector == "cassandra":
        return ceil(cassandra(silence_us / mean_us))
    if tuning.detector != "timeout":
        silence_us -= _silence_limit_us(replace(tuning, acceptable_pause_us=0), mean_us, 0)
    return ceil(silence_us / _DURATION_STEP_US) * _DURATION_STEP_US


def _silence_limit_us(tuning: Tuning, mean_us: Micros, std_us: Micros) -> Micros:
    std_us = max(std_us, tuning.std_floor_us)
    return silence_limit_us(
        tuning.detector, tuning.threshold, mean_us, std_us, tuning.acceptable_pause_us, tuning.timeout_us
    )


def _format_limit(limit_us: Micros) -> str:
    """Round to 100 ms, because a limit moves by a few ms with every heartbeat."""
    return duration(round(limit_us / _DURATION_STEP_US) * _DURATION_STEP_US)
