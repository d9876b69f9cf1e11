"""Arranges a drill's metrics for the console: each as one series over the whole drill, with its present value."""

from collections.abc import Iterator
from itertools import pairwise
from statistics import fmean, median
from typing import NamedTuple

from cluster.telemetry.queries.memoize import memoize_last
from scenarios.drill.trainee.observations import ERRORS, LATENCY, NS, TRAFFIC, Signal
from scenarios.drill.trainee.trends import (
    BatchState,
    SignalTrend,
    baseline_observations,
    compare_with_baseline,
    format_measurement,
    signal_trends,
)
from tui.modes.drill.panes.charts import Sample
from tui.modes.drill.view import BatchView, DrillView

IMPACT = "customer impact"
PRESENT_SAMPLES = 5  # one per second; fewer would turn a single slow request into an incident
# The lab's error alert counts the last 3 s, and the bar above it must not average in older seconds. The lab's clients
# send enough requests for so short a period.
LAB_ERROR_SAMPLES = 2
LAST_SAMPLE_MAX_S = 3.0  # a longer time until the next batch is a pause


class Series(NamedTuple):
    """A metric.

    Attributes:
        direction: 1 if `value` is above the normal range, -1 if below, and otherwise 0.
        is_live: Whether `value` is being measured now. Otherwise, it is that of the last completed batch.
    """

    name: str
    unit: str
    samples: tuple[Sample, ...]
    value: float | None
    usual: float | None
    direction: int
    is_live: bool = True

    @property
    def has_deviated(self) -> bool:
        return any(sample.style != "accent" for sample in self.samples)

    def format(self, value: float | None) -> str:
        if self.name == LATENCY and value is not None and value >= 1_000:
            return f"{value / 1_000:.1f} s"
        return format_measurement(value, self.unit)


@memoize_last
def list_series(view: DrillView) -> dict[str, Series]:
    """Return the metrics by name. If failed requests are not the whole impact, the customer impact comes first."""
    trends = signal_trends(view.observed_batches)
    if view.has_steady_traffic:
        return {trend.name: _build_per_second(view, trend) for trend in trends}
    if trends:
        scored = (BatchState.CLEAN, BatchState.IMPACTED)
        signals = tuple(
            Signal(IMPACT, "", each.impact_count) if each.state in scored else None for each in view.batches
        )
        directions = tuple(int(batch.state == BatchState.IMPACTED) for batch in view.batches)
        trends.insert(0, SignalTrend(IMPACT, "", signals, directions, 0))
    return {trend.name: _build_per_batch(view, trend) for trend in trends}


def find_failing_operation(view: DrillView) -> str:
    """Return the operation, such as "write", if only that one has errors. The overall rate would understate them."""
    percents = view.outcomes.error_percents
    failing = [operation for operation, percent in percents.items() if percent]
    return failing[0] if len(failing) == 1 < len(percents) else ""


def _workload_start_s(batch: BatchView) -> float:
    observation = batch.observation
    return observation.setup_s + max(0, observation.began_ns - observation.setup_ns) / NS


def _choose_style(trend: SignalTrend, direction: int, batch: BatchView) -> str:
    if not direction or (direction < 0 and trend.name in (ERRORS, LATENCY)):
        return "accent"
    return "warn" if batch.state == BatchState.CLEAN else "bad"


def _build_per_batch(view: DrillView, trend: SignalTrend) -> Series:
    """Hold each batch's value until the next one, because the service is idle for most of the time between them."""
    count = len(view.batches)
    until_s = view.now_s
    if view.is_batch_running and trend.directions[-1] <= 0:
        # A running batch counts once its rates have settled. Its totals are incomplete, unless already too high.
        signal = trend.signals[-1]
        is_rate = trend.name in (TRAFFIC, ERRORS, LATENCY)
        if not (is_rate and signal is not None and len(signal.samples) > PRESENT_SAMPLES):
            count -= 1
            until_s = _workload_start_s(view.batches[-1]) if view.batches[-1].observation.signals else until_s
    edges_s = [*map(_workload_start_s, view.batches[:count]), until_s]
    samples = tuple(
        Sample(from_s, value, _choose_style(trend, trend.directions[index], view.batches[index]), to_s - from_s)
        for index, (from_s, to_s) in enumerate(pairwise(edges_s))
        if (value := trend.value(index)) is not None
    )
    value, direction = (trend.value(count - 1), trend.directions[count - 1]) if count else (None, 0)
    is_live = count > len(view.completed_batches)
    return Series(trend.name, trend.unit, samples, value, trend.baseline, direction, is_live)


def _build_per_second(view: DrillView, trend: SignalTrend) -> Series:
    samples = tuple(_list_seconds(view, trend))
    now_s = view.now_s
    if not view.is_batch_running:  # nothing is measured during a pause or the final checks
        last = view.batches[-1]
        now_s = _workload_start_s(last) + max((len(signal.samples) for signal in last.observation.signals), default=0)
    count = LAB_ERROR_SAMPLES if trend.name == ERRORS and not view.has_shell else PRESENT_SAMPLES
    # The latest second is incomplete, and a second without a response has no latency.
    recent = [each.value for each in samples if 1 <= now_s - each.at_s < 1 + count]
    value = (median if trend.name == LATENCY else fmean)(recent) if recent else None
    baseline = baseline_observations(view.observed_batches)
    direction = compare_with_baseline(Signal(trend.name, trend.unit, value), baseline)
    return Series(trend.name, trend.unit, samples, value, trend.baseline, direction)


def _list_seconds(view: DrillView, trend: SignalTrend) -> Iterator[Sample]:
    next_starts_s = {batch.began_s: following.began_s for batch, following in pairwise(view.batches)}
    for batch, signal, direction in zip(view.batches, trend.signals, trend.directions, strict=True):
        if signal is None or signal.value is None:
            continue
        # A batch that deviates may also have normal seconds: those that are nearer to the usual value than to its own.
        midpoint = ((trend.baseline or 0.0) + signal.value) / 2
        start_s = _workload_start_s(batch)
        for second, value in enumerate(signal.samples):
            if value is not None:
                is_unusual = (value - midpoint) * direction > 0
                style = _choose_style(trend, direction if is_unusual else 0, batch)
                # The lab does not sample a batch's last fraction of a second, which would look like a gap in traffic.
                rest_s = next_starts_s.get(batch.began_s, 0.0) - start_s - second
                is_last = second == len(signal.samples) - 1
                yield Sample(
                    start_s + second, value, style, rest_s if is_last and 1 < rest_s < LAST_SAMPLE_MAX_S else 1.0
                )
