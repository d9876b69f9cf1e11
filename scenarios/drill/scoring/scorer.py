"""Scores a drill under the version of the scoring rules that its log names.

Invariants:
- The score is a pure function of the log and, under version 1 only, of the target times in the incident's `DrillSpec`.
- A batch without a valid result is not scored. If more than a third of the batches have no valid result, the drill has
  no score.
"""

from msgspec.structs import replace

from scenarios.drill.engine.batch_result import BatchResult
from scenarios.drill.engine.log import DrillLog
from scenarios.drill.scoring.rules import assessment, impact, servers, v1, v2, v3
from scenarios.drill.scoring.score import Assessment, Score
from scenarios.spec.drill import DrillSpec

CURRENT_RULES_VERSION = 3  # for new drills


def score_drill(log: DrillLog, drill_spec: DrillSpec) -> Score:
    """Score a drill. Only version 1 of the rules reads `drill_spec`."""
    if log.rules_version == 1:
        return v1.score_drill(log, drill_spec)
    if log.rules_version == 2:
        score = v2.score_drill(log)
        return _name_stopgaps(score, score_under_current_rules(log)) if log.is_v2_script else score
    score = v3.score_drill(log)
    return score if log.servers is None else servers.apply_outcome(score, log.servers)


def score_under_current_rules(log: DrillLog) -> Score:
    """Score a log with `is_v2_script` under the latest rules. No stakeholder has asked a question in it."""
    return v3.score_drill(replace(log, rules_version=CURRENT_RULES_VERSION, is_v1_script=False))


def _name_stopgaps(score: Score, current: Score) -> Score:
    """Reassess the helpful changes that were only partial mitigations. The points stay the same."""
    partial = {change.action: change for change in current.changes if change.assessment == Assessment.PARTIAL}
    changes = (
        partial.get(change.action, change) if change.assessment == Assessment.HELPFUL else change
        for change in score.changes
    )
    return replace(score, changes=tuple(changes))


def list_late_batches(log: DrillLog, drill_spec: DrillSpec) -> list[BatchResult]:
    """Return the incident's batches that started after the trainee's deadline. Their customer impact costs points."""
    return v1.list_late_batches(log, drill_spec) if log.rules_version == 1 else impact.list_late_batches(log)


def mitigation_time_s(log: DrillLog) -> float | None:
    """Return the time of the change that ended the incident, or None if the service has not recovered."""
    return v1.mitigation_time_s(log) if log.rules_version == 1 else assessment.mitigation_time_s(log)
