"""Scores a drill, and re-exports the types of the drill's log and score.

The scoring rules have several versions. A drill is scored under the version that its log records (`DrillLog.rules`). A
*batch* is one run of the service's workload.

Invariants:
- The score is a pure function of the log and, under version 1 only, of the target times in the incident's `DrillSpec`.
- A batch without a valid result is not scored. If that applies to more than a third of the batches, the drill has no
  score.
"""

from __future__ import annotations

from scenarios.drill.batch_result import SERVED_MIN as SERVED_MIN  # MOVED
from scenarios.drill.batch_result import BatchResult
from scenarios.drill.log import DrillLog
from scenarios.drill.log import Remark as Remark  # MOVED
from scenarios.drill.rules import impact, v1, v2
from scenarios.drill.score import (
    Score,
)
from scenarios.spec.drill import DrillSpec

CURRENT_RULES = 2  # the version of the scoring rules for new drills


def score_drill(log: DrillLog, drill: DrillSpec) -> Score:
    """Score a drill. Only version 1 of the rules reads `drill`."""
    return v1.score_drill(log, drill) if log.rules == 1 else v2.score_drill(log)


def preventable_batches(log: DrillLog, drill: DrillSpec) -> list[BatchResult]:
    """Return the incident's batches that ran so late that their impact counts against the trainee."""
    return v1.preventable_batches(log, drill) if log.rules == 1 else impact.preventable_batches(log)
