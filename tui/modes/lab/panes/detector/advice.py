"""Computes the failure detector setting that would have tolerated the latest pause, and its cost in detection time.

Invariant: the advised value tolerates the pause with the least favourable heartbeat statistics that the detector can
learn, so the advice stays true when the statistics change.
"""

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
from cluster.telemetry.queries.outages import Outage, process_outages
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.reducers.heartbeat_reports import latest_sample
from cluster.telemetry.view import ClusterView, SuspicionCause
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
_DURATION_STEP_US: Micros = 100 * MS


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
    verdicts = [each for each in view.verdicts if each.subject == node and each.at_us >= pause.began_us]
    if not any(verdict.cause is SuspicionCause.PAUSED for verdict in verdicts):
        return None
    if any(verdict.cause is SuspicionCause.PARTITIONED and verdict.at_us <= pause.ended_us for verdict in verdicts):
        return None  # no setting would have prevented that suspicion
    pause_us = lab_us(view, pause.ended_us) - lab_us(view, pause.began_us)
    # A silence that ends much later had another cause too, such as a partition.
    until_us = lab_us(view, pause.ended_us) + MAX_INTERVAL_FACTOR * tuning.interval_us
    silences_us = [verdict.silence_us for verdict in verdicts if lab_us(view, verdict.at_us) <= until_us]
    silence_us = max([pause_us, *silences_us])
    margin_us = _MARGIN_INTERVALS * (tuning.interval_us + tuning.interval_us // tuning.fanout)
    setting = TUNABLE_PARAMETERS[SETTING_BY_DETECTOR[tuning.detector]]
    value = _find_tolerant_value(tuning, silence_us + margin_us)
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
