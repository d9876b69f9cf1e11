"""Scores a drill, and re-exports the types of the drill's log and score.

The scoring rules have several versions. A drill is scored under the version that its log records (`DrillLog.rules`). A
*batch* is one run of the service's workload.

Invariants:
- The score is a pure function of the log and, under version 1 only, of the target times in the incident's `DrillSpec`.
- A batch without a valid result is not scored. If that applies to more than a third of the batches, the drill has no
  score.
"""

from __future__ import annotations

from scenarios.drill.log import (
    INVALID_SHARE_MAX,
    RECOVERY_BATCHES,
    SERVED_MIN,
    ActionRecord,
    BatchResult,
    DrillLog,
    Remark,
    clean_streak_start_s,
    describe_batch,
    format_violations,
    last_diagnosis,
)
from scenarios.drill.rules import impact, v1, v2
from scenarios.drill.rules.v1 import RECOVERY_TARGET_FACTOR, RELATIVE_IMPACT_MAX
from scenarios.drill.score import (
    ACK_PART,
    COMMUNICATION_PART,
    DIAGNOSIS_PART,
    EVIDENCE_PART,
    HINT_COST,
    IMPACT_PART,
    MAX_POINTS,
    PART_NAMES,
    RECOVERY_PART,
    CustomerImpact,
    ResponseTimes,
    Score,
)
from scenarios.spec.drill import DrillSpec

__all__ = [
    "ACK_PART",
    "COMMUNICATION_PART",
    "CURRENT_RULES",
    "DIAGNOSIS_PART",
    "EVIDENCE_PART",
    "HINT_COST",
    "IMPACT_PART",
    "INVALID_SHARE_MAX",
    "MAX_POINTS",
    "PART_NAMES",
    "RECOVERY_BATCHES",
    "RECOVERY_PART",
    "RECOVERY_TARGET_FACTOR",
    "RELATIVE_IMPACT_MAX",
    "SERVED_MIN",
    "ActionRecord",
    "BatchResult",
    "CustomerImpact",
    "DrillLog",
    "Remark",
    "ResponseTimes",
    "Score",
    "clean_streak_start_s",
    "describe_batch",
    "format_violations",
    "last_diagnosis",
    "preventable_batches",
    "score_drill",
]

CURRENT_RULES = 2  # the version of the scoring rules for new drills


def score_drill(log: DrillLog, drill: DrillSpec) -> Score:
    """Score a drill. Only version 1 of the rules reads `drill`."""
    return v1.score_drill(log, drill) if log.rules == 1 else v2.score_drill(log)


def preventable_batches(log: DrillLog, drill: DrillSpec) -> list[BatchResult]:
    """Return the incident's batches that ran so late that their impact counts against the trainee."""
    return v1.preventable_batches(log, drill) if log.rules == 1 else impact.preventable_batches(log)
