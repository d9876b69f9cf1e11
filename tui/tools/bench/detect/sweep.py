"""Computes the results of `bench detect`: detection time and false positives for each failure detector and setting.

The settings are the thresholds of the φ (phi accrual) detectors and the timeouts of the fixed-timeout detector. All are
evaluated on the heartbeats of one simulated trial (see `silences`).
"""

from collections.abc import Iterable, Sequence

import msgspec
from msgspec.structs import replace

from cluster.commands.quantities import format_exact_duration, format_number
from cluster.core.detect.phi import DETECTORS
from cluster.core.policy import DetectPolicy
from cluster.core.types import MS, SECOND, Micros
from tui.tools.bench.detect.silences import count_convictions, detection_times_us
from tui.tools.bench.detect.trial import TrialResult
from tui.tools.bench.report import summarise

HOUR_US = 3_600 * SECOND


class SettingResult(msgspec.Struct, frozen=True):
    """The result for one detector and one value of its main setting.

    Attributes:
        field: The name of the setting in the lab's `tune` command: "timeout" for the fixed-timeout detector, and
            "threshold" for the φ detectors.
        value: The value of the setting, in the syntax of that command.
        is_current: Whether a lab with the same options starts with this detector and value.
        false_positives: How often a node that had not crashed was suspected, summed over all observing nodes.
    """

    detector: str
    field: str
    value: str
    is_current: bool
    detection_p50_ms: float
    detection_p99_ms: float
    false_positives: int
    false_positives_per_hour: float


def sweep_settings(
    trial: TrialResult,
    duration_us: Micros,
    current: DetectPolicy,
    thresholds: Iterable[float],
    timeouts_us: Iterable[Micros],
) -> list[SettingResult]:
    """Evaluate the φ detectors with each of `thresholds`, and the fixed-timeout detector with each of `timeouts_us`.

    The threshold and the timeout of `current`, the policy that a lab starts with, are evaluated too.
    """
    thresholds = sorted({*thresholds, current.threshold})
    timeouts_us = sorted({*timeouts_us, current.timeout_us})
    results = []
    for detector in DETECTORS:
        if detector == "timeout":
            policies = [replace(current, decider=detector, timeout_us=timeout_us) for timeout_us in timeouts_us]
        else:
            policies = [replace(current, decider=detector, threshold=threshold) for threshold in thresholds]
        for policy, false_positives in zip(policies, count_convictions(trial.healthy, policies), strict=True):
            detection = summarise([time_us / MS for time_us in detection_times_us(trial.at_crashes, policy)])
            results.append(
                SettingResult(
                    detector=detector,
                    field="timeout" if detector == "timeout" else "threshold",
                    value=format_exact_duration(policy.timeout_us)
                    if detector == "timeout"
                    else format_number(policy.threshold),
                    is_current=policy == current,
                    detection_p50_ms=detection.p50,
                    detection_p99_ms=detection.p99,
                    false_positives=false_positives,
                    false_positives_per_hour=round(false_positives * HOUR_US / duration_us, 1),
                )
            )
    return results


def fastest_without_false_positives(results: Sequence[SettingResult]) -> SettingResult | None:
    """Return the setting with the lowest median detection time among those with no false positive, if there is one."""
    candidates = [result for result in results if result.false_positives == 0]
    return min(candidates, key=lambda result: result.detection_p50_ms, default=None)
