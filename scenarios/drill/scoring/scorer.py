"""Scores a drill under the version of the scoring rules that its log names.

Invariants:
- The score is a pure function of the log and, under version 1 only, of the target times in the incident's `DrillSpec`.
- A batch without a valid result is not scored. If more than a third of the batches have no valid result, the drill has
  no score.
"""

from __future__ import annotations

from scenarios.drill.engine.batch_result import BatchResult
from scenarios.drill.engine.log import DrillLog
from scenarios.drill.scoring.rules import assessment, impact, v1, v2, v3
from scenarios.drill.scoring.score import (
    Score,
)
from scenarios.spec.drill import DrillSpec

CURRENT_RULES_VERSION = 3  # for new drills


def score_drill(log: DrillLog, drill_spec: DrillSpec) -> Score:
    """Score a drill. Only version 1 of the rules reads `drill_spec`."""
    if log.rules_version == 1:
        return v1.score_drill(log, drill_spec)
    return v2.score_drill(log) if log.rules_version == 2 else v3.score_drill(log)


def list_late_batches(log: DrillLog, drill_spec: DrillSpec) -> list[BatchResult]:
    """Return the incident's batches that started after the trainee's deadline. Their customer impact costs points."""
    return v1.list_late_batches(log, drill_spec) if log.rules_version == 1 else impact.list_late_batches(log)


def mitigation_time_s(log: DrillLog) -> float | None:
    """Return the time of the change that ended the incident, or None if the service has not recovered."""
    return v1.mitigation_time_s(log) if log.rules_version == 1 else assessment.mitigation_time_s(log)
