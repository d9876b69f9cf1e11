"""Metric definitions and samples, and the store that turns successive samples into time series.

A counter's raw value can restart from zero, for example when a process restarts. An *epoch* identifies one period
between such resets.

Invariants:
- A counter never decreases, and its series never disappears, even if the process that it counts restarts.
- A metric has at most `SERIES_MAX` series, and a label value has at most `LABEL_CHARS_MAX` characters.
"""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable
from typing import Final, NamedTuple

from cluster.text.escaping import escape_line

SERIES_MAX: Final = 500
LABEL_CHARS_MAX: Final = 120

Labels = tuple[str, ...]  # the values of a metric's labels


class Metric(NamedTuple):
    """A metric's name, help text and label names. It is a counter if its name ends in `_total`, otherwise a gauge."""

    name: str
    help: str
    labels: tuple[str, ...] = ()

    @property
    def is_counter(self) -> bool:
        return self.name.endswith("_total")

    def sample(self, value: float, *labels: str, epoch: Hashable = None) -> Sample:
        """Return a sample. For a counter, `epoch` must change whenever `value` starts again from zero."""
        assert len(labels) == len(self.labels), "a sample has one value per label"
        return Sample(self, labels, float(value), epoch)


class Sample(NamedTuple):
    """The present value of one series."""

    metric: Metric
    labels: Labels
    value: float
    epoch: Hashable


SampleSource = Callable[[], Iterable[Sample]]  # returns the latest samples, and may be called from any thread


class _Count(NamedTuple):
    """A counter's total over its earlier epochs, and its highest value in the present one."""

    earlier: float
    current: float
    epoch: Hashable


class SeriesStore:
    """Holds the latest value of each gauge, and the total of each counter over all its epochs. Not thread-safe."""

    def __init__(self) -> None:
        self._gauges: defaultdict[Metric, dict[Labels, float]] = defaultdict(dict)
        self._counters: defaultdict[Metric, dict[Labels, _Count]] = defaultdict(dict)

    def update(self, samples: Iterable[Sample]) -> None:
        """Replace all gauges, and advance the counters. New series beyond the limit are dropped."""
        self._gauges.clear()
        for metric, raw_labels, value, epoch in samples:
            labels = tuple(map(_limit_label, raw_labels))
            series = self._counters[metric] if metric.is_counter else self._gauges[metric]
            if labels not in series and len(series) == SERIES_MAX:
                continue
            if metric.is_counter:
                self._advance(metric, labels, value, epoch)
            else:
                self._gauges[metric][labels] = value

    def _advance(self, metric: Metric, labels: Labels, value: float, epoch: Hashable) -> None:
        count = self._counters[metric].get(labels, _Count(0.0, 0.0, epoch))
        if count.epoch != epoch:
            count = _Count(count.earlier + count.current, 0.0, epoch)
        self._counters[metric][labels] = _Count(count.earlier, max(count.current, value), epoch)

    def read(self) -> dict[Metric, dict[Labels, float]]:
        """Return a copy of all series, ordered by metric name."""
        found = {metric: dict(series) for metric, series in self._gauges.items()}
        for metric, counts in self._counters.items():
            found[metric] = {labels: count.earlier + count.current for labels, count in counts.items()}
        return dict(sorted(found.items()))


def _limit_label(value: str) -> str:
    return (value if value.isprintable() else escape_line(value))[:LABEL_CHARS_MAX]
