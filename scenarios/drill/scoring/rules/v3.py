"""Scores a drill under version 3 of the scoring rules, which rewards stopping the impact first.

It differs from version 2 in these ways:

- A stopgap earns partial credit (see `stopgaps`), and a change counts from when it takes effect.
- A mitigation without a diagnosis keeps half of its points, and so does a diagnosis without a mitigation. The
  mitigation has twice as many points to start with.
- Communication can be wrong (see `communication`).

Invariant: the score depends only on the `DrillLog`. Once released, these rules do not change; a change needs a new
version.
"""

from collections.abc import Iterator

from scenarios.drill.engine.log import DrillLog
from scenarios.drill.scoring.rules import servers, stopgaps
from scenarios.drill.scoring.rules.communication import communication_deductions
from scenarios.drill.scoring.rules.diagnosis import diagnosis_deductions
from scenarios.drill.scoring.rules.evidence import assess_pins, evidence_deductions
from scenarios.drill.scoring.rules.timeliness import ack_deductions, measure_response_times
from scenarios.drill.scoring.rules.v2 import build_score, find_missing_explanation
from scenarios.drill.scoring.score import (
    ACK_PART,
    COMMUNICATION_PART,
    DIAGNOSIS_PART,
    EVIDENCE_PART,
    IMPACT_PART,
    RECOVERY_PART,
    Deduction,
    Reason,
    Score,
)

MAX_POINTS = {
    IMPACT_PART: 30,
    RECOVERY_PART: 20,
    DIAGNOSIS_PART: 25,
    EVIDENCE_PART: 10,
    ACK_PART: 5,
    COMMUNICATION_PART: 10,
}


def score_drill(log: DrillLog) -> Score:
    times = measure_response_times(log)
    pins = assess_pins(log)
    changes = stopgaps.assess_with_stopgaps(log)
    relief = stopgaps.find_relief(log, changes)
    deductions = [
        *stopgaps.impact_deductions(log, MAX_POINTS[IMPACT_PART], relief),
        stopgaps.recovery_deduction(log, MAX_POINTS[RECOVERY_PART], times, relief),
        *diagnosis_deductions(log, MAX_POINTS[DIAGNOSIS_PART], pins),
        *evidence_deductions(log, MAX_POINTS[EVIDENCE_PART], pins),
        *ack_deductions(log, MAX_POINTS[ACK_PART], times),
        *communication_deductions(log, MAX_POINTS[COMMUNICATION_PART], times),
    ]
    if log.servers is not None:
        left = MAX_POINTS[IMPACT_PART] - sum(each.points for each in deductions if each.part == IMPACT_PART)
        deductions.append(servers.added_impact_deduction(log.servers, MAX_POINTS[IMPACT_PART], left))

    def reduce_parts(parts: dict[str, float]) -> Iterator[Deduction]:
        if missing := find_missing_explanation(log, pins):
            lost = (parts[IMPACT_PART] + parts[RECOVERY_PART] + parts[EVIDENCE_PART]) / 2
            text = f"impact, recovery and evidence points halved: the diagnosis lacks {missing}"
            yield Deduction(Reason.UNEXPLAINED_FIX, lost, text)
        elif times.recover_s is None and relief is None:
            lost = (parts[DIAGNOSIS_PART] + parts[EVIDENCE_PART]) / 2
            yield Deduction(
                Reason.UNMITIGATED, lost, "diagnosis and evidence points halved: the impact was not reduced"
            )

    return build_score(log, MAX_POINTS, deductions, reduce_parts, times, pins, changes)
