"""Finds the metrics that have left their normal range during a drill, such as a p99 latency that has tripled.

Two kinds of metric are followed from batch to batch: signals, such as traffic or latency, and event counts, such as how
often a process logged "charged".

The baseline consists of the healthy batches at the start of the drill. A metric's normal range runs from its lowest to
its highest baseline value, plus a margin on each side. A value outside that range may be the cause of the incident, a
symptom or noise; this module does not distinguish between these.
"""

import re
from collections.abc import Sequence
from enum import StrEnum
from itertools import takewhile
from statistics import fmean
from typing import NamedTuple

from scenarios.drill.trainee.observations import (
    ATTEMPTS,
    ERRORS,
    LATENCY,
    POOL_QUEUE,
    POOL_USE,
    TRAFFIC,
    BatchObservation,
    Signal,
)

BASELINE_BATCHES_MIN = 2  # fewer batches give no estimate of the normal range
# Measured rates and latencies are noisy, so a tolerance is added to their margin. Each tolerance is a pair: a share of
# the baseline mean, and a constant in the signal's unit. For latency, (1.0, 20.0) adds 100% of the mean plus 20 ms.
_TOLERANCES = {
    TRAFFIC: (0.25, 0.0),
    ERRORS: (0.25, 1.0),
    LATENCY: (1.0, 20.0),
    ATTEMPTS: (0.25, 0.0),
    POOL_USE: (1.0, 1.0),
    POOL_QUEUE: (1.0, 0.5),
}
_BUSINESS_TOLERANCE = (0.05, 0.0)  # for any other signal: the business metric that the incident defines


class BatchState(StrEnum):
    """The state of a batch. It is impacted if it had violations or served too few requests, and otherwise clean."""

    RUNNING = "running"
    CLEAN = "clean"
    IMPACTED = "impacted"
    UNSCORED = "unscored"  # it has no valid result, usually because the host was overloaded


class ObservedBatch(NamedTuple):
    """A batch as the trainee knows it: its number, its state, and its logs and metrics (`observation`)."""

    number: int
    state: BatchState
    observation: BatchObservation


class SignalTrend(NamedTuple):
    """The values of one signal across all batches.

    Attributes:
        signals: One per batch; None where the batch has no measurement.
        directions: One per batch: 1 above the normal range, -1 below it, and otherwise 0.
        baseline: The mean value in the baseline batches; None until there is one.
    """

    name: str
    unit: str
    signals: tuple[Signal | None, ...]
    directions: tuple[int, ...]
    baseline: float | None

    def value(self, index: int) -> float | None:
        """Return the value in the batch at `index`, or None if it was not measured."""
        signal = self.signals[index]
        return signal.value if signal is not None else None


class EventTrend(NamedTuple):
    """The number of occurrences of one event in each batch.

    Attributes:
        name: Process and event, such as "payd charged".
        deviation: How far the latest count is above (positive) or below (negative) the normal range, as a multiple
            of the highest baseline count.
        baseline: The mean count in the baseline batches; None until there is one.
    """

    name: str
    counts: tuple[int, ...]
    deviation: float
    baseline: float | None


def baseline_observations(batches: Sequence[ObservedBatch]) -> list[BatchObservation]:
    """Return the baseline: the clean batches before the first impacted one."""
    before = takewhile(lambda batch: batch.state != BatchState.IMPACTED, batches)
    return [batch.observation for batch in before if batch.state == BatchState.CLEAN]


def latest_measured_index(batches: Sequence[ObservedBatch]) -> int:
    """Return the index of the newest batch that has signals, or -1. A batch has none until its workload starts."""
    return max((index for index, batch in enumerate(batches) if batch.observation.signals), default=-1)


def signal_trends(batches: Sequence[ObservedBatch]) -> list[SignalTrend]:
    """Return a trend for each signal that any batch has."""
    units = {signal.name: signal.unit for batch in batches for signal in batch.observation.signals}
    baseline = baseline_observations(batches)
    trends = []
    for name, unit in units.items():
        normal = _list_values(name, baseline)
        signals = tuple(batch.observation.signal(name) for batch in batches)
        directions: list[int] = []
        for signal, batch in zip(signals, batches, strict=True):
            # Rates and latencies depend on the time scale, which changes when the host becomes busy.
            same_scale = [observation for observation in baseline if observation.scale == batch.observation.scale]
            direction = compare_with_baseline(signal, same_scale if name in (TRAFFIC, LATENCY) else baseline)
            # In a running batch, totals are incomplete and traffic comes in bursts. A low value or high traffic is
            # therefore marked only if the previous batch had it too.
            is_provisional = batch.state == BatchState.RUNNING and (direction < 0 or name == TRAFFIC)
            directions.append(0 if is_provisional and directions[-1:] != [direction] else direction)
        trends.append(SignalTrend(name, unit, signals, tuple(directions), fmean(normal) if normal else None))
    return trends


def _list_values(name: str, observations: Sequence[BatchObservation]) -> list[float]:
    signals = (observation.signal(name) for observation in observations)
    return [signal.value for signal in signals if signal is not None and signal.value is not None]


def compare_with_baseline(signal: Signal | None, baseline: Sequence[BatchObservation]) -> int:
    """Return 1 if a signal is above the normal range of the `baseline`, -1 if it is below, and otherwise 0."""
    baseline_values = _list_values(signal.name, baseline) if signal is not None else []
    if signal is None or signal.value is None or len(baseline_values) < BASELINE_BATCHES_MIN:
        return 0
    share, constant = _TOLERANCES.get(signal.name, _BUSINESS_TOLERANCE)
    margin = max(baseline_values) - min(baseline_values) + share * abs(fmean(baseline_values)) + constant
    if signal.value > max(baseline_values) + margin:
        return 1
    return -1 if signal.value < min(baseline_values) - margin else 0


def format_measurement(value: float | None, unit: str = "") -> str:
    """Format a metric's value with its unit, such as `4.2/s` or `354 ms`. A missing value is a dash."""
    if value is None:
        return "-"
    number = f"{value:.1f}".removesuffix(".0") if abs(value) < 10 else f"{value:.0f}"
    return f"{number}{unit}"


def event_trends(batches: Sequence[ObservedBatch]) -> list[EventTrend]:
    """Return the event counts, sorted by deviation (largest first) and then by name."""
    names = dict.fromkeys(name for batch in batches for name in batch.observation.counts)
    baseline = baseline_observations(batches)
    last = next((batch.observation for batch in reversed(batches) if batch.state != BatchState.RUNNING), None)
    running = next((batch.observation for batch in batches if batch.state == BatchState.RUNNING), None)
    trends = [
        EventTrend(
            name,
            tuple(batch.observation.counts.get(name, 0) for batch in batches),
            # The counts of a running batch are incomplete, so only an excess is a deviation.
            max(0.0, _event_count_deviation(name, baseline, running)) or _event_count_deviation(name, baseline, last),
            fmean(_count_per_period(name, observation, last) for observation in baseline) if baseline else None,
        )
        for name in names
    ]
    return sorted(trends, key=lambda trend: (-abs(trend.deviation), _natural_sort_key(trend.name)))


def _natural_sort_key(name: str) -> list[tuple[int, str]]:
    """Return a natural sort key, so that s2 sorts before s10."""
    return [(int(part), "") if part.isdecimal() else (-1, part) for part in re.split(r"(\d+)", name)]


def _count_per_period(event: str, observation: BatchObservation, other: BatchObservation | None) -> float:
    """Return an event's count in `observation`, as if that batch had been as long as the `other`."""
    count = observation.counts.get(event, 0)
    if other is None or not other.counted_s or not observation.counted_s:
        return count
    return count * other.counted_s / observation.counted_s


def _event_count_deviation(event: str, baseline: Sequence[BatchObservation], batch: BatchObservation | None) -> float:
    """Return the `EventTrend.deviation` of an event's count in `batch`."""
    if batch is None or len(baseline) < BASELINE_BATCHES_MIN:
        return 0.0
    baseline_counts = [_count_per_period(event, observation, batch) for observation in baseline]
    count = batch.counts.get(event, 0)
    highest = max(baseline_counts)
    lowest = min(baseline_counts)
    spread = highest - lowest  # the margin of the normal range
    shortest_s = min(observation.counted_s for observation in baseline)
    if shortest_s and batch.counted_s and highest:
        # The counts follow the traffic. One line more or less, at the edge of a batch, is scaled up too.
        spread += _TOLERANCES[TRAFFIC][0] * highest + max(1.0, batch.counted_s / shortest_s)
    return (max(0, count - highest - spread) - max(0, lowest - spread - count)) / max(1, highest)
