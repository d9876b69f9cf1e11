"""Compares the gossip and failure detector settings of one run, for the `tunings` section of a headless report.

Every change of the settings, for example by the `tune` command, starts a *period*. For each period, the section counts
two kinds of suspicion: *false suspicions* of healthy nodes, and *detections* of real outages, with their latency.
"""

from collections import Counter

import msgspec

from cluster.commands.tuning import Tuning
from cluster.core.types import MS, SECOND, Micros
from cluster.reports.capped_list import CappedList
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.view import ClassifiedSuspicion, ClusterView, SuspicionOutcome, TuningPeriod

PERIODS_REPORTED_MAX = 200


class _PeriodCounts(msgspec.Struct):
    """The suspicions of one period.

    `ended_us` is in machine time, and is None while the period lasts. `began_lab_us` and `ended_lab_us` are in lab
    time.
    """

    period: TuningPeriod
    began_lab_us: Micros
    ended_us: Micros | None = None
    ended_lab_us: Micros = 0
    false_suspicions: int = 0
    detections_by_cause: Counter[str] = msgspec.field(default_factory=Counter)
    detection_total_us: Micros = 0
    detection_max_us: Micros = 0


class PeriodEntry(msgspec.Struct, frozen=True):
    """One period, with the keys of the JSON report."""

    at_ms: float
    ended_ms: float | None
    duration_ms: float
    cause: str
    changes: dict[str, str]
    values: dict[str, object]
    false_suspicions: int
    false_per_min: float | None
    detections: int
    detections_by_cause: dict[str, int]
    detection_mean_ms: float | None
    detection_max_ms: float | None


class TuningReport:
    """Collects the periods of a run and counts their suspicions."""

    def __init__(self) -> None:
        self.periods = CappedList[_PeriodCounts](PERIODS_REPORTED_MAX)

    def begin_period(self, view: ClusterView, period: TuningPeriod) -> None:
        """End the current period, if any, and start `period`. `view` must already include the change of settings."""
        began_lab_us = lab_us(view, period.since_us)
        if self.periods.items and (last := self.periods.items[-1]).ended_us is None:
            last.ended_us = period.since_us
            last.ended_lab_us = began_lab_us
        self.periods.append(_PeriodCounts(period, began_lab_us))

    def record_suspicion(self, suspicion: ClassifiedSuspicion) -> None:
        """Count a false suspicion or a detection in the period in which the suspicion began."""
        # The suspicion may arrive here after the next period has started.
        counts = next((item for item in reversed(self.periods.items) if item.period.since_us <= suspicion.at_us), None)
        if counts is None or (counts.ended_us is not None and counts.ended_us <= suspicion.at_us):
            return  # in a period beyond the limit
        if suspicion.outcome == SuspicionOutcome.FALSE_POSITIVE:
            counts.false_suspicions += 1
        else:
            counts.detections_by_cause[str(suspicion.cause)] += 1
            counts.detection_total_us += suspicion.detection_us
            counts.detection_max_us = max(counts.detection_max_us, suspicion.detection_us)

    def list_entries(self, view: ClusterView) -> list[PeriodEntry]:
        """Return one entry per period, oldest first."""
        entries = []
        previous: Tuning | None = None
        for counts in self.periods.items:
            entries.append(_build_period_entry(view, counts, previous))
            previous = counts.period.tuning
        return entries


def _build_period_entry(view: ClusterView, counts: _PeriodCounts, previous: Tuning | None) -> PeriodEntry:
    """Build a period's entry. `previous` holds the settings of the preceding period, to show what changed."""
    tuning = counts.period.tuning
    opened_us = view.lab.at_us if view.lab else 0
    ended_lab_us = lab_us(view, view.now_us) if counts.ended_us is None else counts.ended_lab_us
    duration_us = max(0, ended_lab_us - counts.began_lab_us)
    detections = counts.detections_by_cause.total()
    changed = previous.changed_parameters(tuning) if previous else ()
    return PeriodEntry(
        at_ms=_to_ms(counts.period.since_us - opened_us),
        ended_ms=None if counts.ended_us is None else _to_ms(counts.ended_us - opened_us),
        duration_ms=_to_ms(duration_us),
        cause=counts.period.cause,
        changes={field: tuning.format_value(field) for field in changed},
        values={
            "detector": tuning.detector,
            "threshold": tuning.threshold,
            "acceptable_pause_ms": tuning.acceptable_pause_us / MS,
            "timeout_ms": tuning.timeout_us / MS,
            "fanout": tuning.fanout,
            "interval_ms": tuning.interval_us / MS,
        },
        false_suspicions=counts.false_suspicions,
        false_per_min=round(counts.false_suspicions * 60 * SECOND / duration_us, 1) if duration_us else None,
        detections=detections,
        detections_by_cause=dict(counts.detections_by_cause),
        detection_mean_ms=_to_ms(counts.detection_total_us / detections) if detections else None,
        detection_max_ms=_to_ms(counts.detection_max_us) if detections else None,
    )


def _to_ms(duration_us: float) -> float:
    return round(duration_us / MS, 1)
