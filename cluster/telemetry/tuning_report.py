"""The `tunings` section of a headless report, which compares gossip and failure detector settings within one run.

Every change of the settings, for example by `tune`, starts a *period*. The section gives the false suspicions and
detection times of each period. A suspicion counts in the period in which the observer raised it.
"""

from __future__ import annotations

from typing import Any

import msgspec

from cluster.commands.tuning import Tuning
from cluster.core.types import MS, SECOND, Micros
from cluster.telemetry.capped_list import CappedList
from cluster.telemetry.freeze import lab_us
from cluster.telemetry.view import ClusterView, TuningPeriod, VerdictView

PERIODS_REPORTED_MAX = 200


class _PeriodCounts(msgspec.Struct):
    """The suspicions of one period. `ended_us` is None while it lasts; the `lab_us` fields are in lab time."""

    period: TuningPeriod
    began_lab_us: Micros
    ended_us: Micros | None = None
    ended_lab_us: Micros = 0
    false_suspicions: int = 0
    detections: int = 0
    detection_total_us: Micros = 0
    detection_max_us: Micros = 0


class TuningReport:
    """Accumulates the periods. Call each method with the view after the event that it records."""

    def __init__(self) -> None:
        self.periods = CappedList[_PeriodCounts](PERIODS_REPORTED_MAX)

    def begin_period(self, view: ClusterView, period: TuningPeriod) -> None:
        """End the current period, if there is one, and start `period`."""
        began_lab_us = lab_us(view, period.since_us)
        if self.periods.items and (last := self.periods.items[-1]).ended_us is None:
            last.ended_us = period.since_us
            last.ended_lab_us = began_lab_us
        self.periods.append(_PeriodCounts(period, began_lab_us))

    def record_suspicion(self, verdict: VerdictView) -> None:
        """Count a suspicion. Its report may arrive after the next period has started."""
        counts = next((item for item in reversed(self.periods.items) if item.period.since_us <= verdict.at_us), None)
        if counts is None or (counts.ended_us is not None and counts.ended_us <= verdict.at_us):
            return  # in a period beyond the limit
        if verdict.truth == "false":
            counts.false_suspicions += 1
        else:
            counts.detections += 1
            counts.detection_total_us += verdict.detection_us
            counts.detection_max_us = max(counts.detection_max_us, verdict.detection_us)

    def document(self, view: ClusterView) -> list[dict[str, Any]]:
        """Return one JSON-compatible entry per period, oldest first."""
        entries = []
        previous: Tuning | None = None
        for counts in self.periods.items:
            entries.append(_build_period_entry(view, counts, previous))
            previous = counts.period.tuning
        return entries


def _build_period_entry(view: ClusterView, counts: _PeriodCounts, previous: Tuning | None) -> dict[str, Any]:
    tuning = counts.period.tuning
    opened_us = view.lab.at_us if view.lab else 0
    ended_lab_us = lab_us(view, view.now_us) if counts.ended_us is None else counts.ended_lab_us
    duration_us = max(0, ended_lab_us - counts.began_lab_us)
    changed = previous.changed_fields(tuning) if previous else ()
    return {
        "at_ms": _to_ms(counts.period.since_us - opened_us),
        "ended_ms": None if counts.ended_us is None else _to_ms(counts.ended_us - opened_us),
        "duration_ms": _to_ms(duration_us),
        "cause": counts.period.cause,
        "changes": {field: tuning.format_value(field) for field in changed},
        "values": {
            "detector": tuning.detector,
            "threshold": tuning.threshold,
            "acceptable_pause_ms": tuning.acceptable_pause_us / MS,
            "timeout_ms": tuning.timeout_us / MS,
            "fanout": tuning.fanout,
            "interval_ms": tuning.interval_us / MS,
        },
        "false_suspicions": counts.false_suspicions,
        "false_per_min": round(counts.false_suspicions * 60 * SECOND / duration_us, 1) if duration_us else None,
        "detections": counts.detections,
        "detection_mean_ms": _to_ms(counts.detection_total_us / counts.detections) if counts.detections else None,
        "detection_max_ms": _to_ms(counts.detection_max_us) if counts.detections else None,
    }


def _to_ms(duration_us: float) -> float:
    return round(duration_us / MS, 1)
