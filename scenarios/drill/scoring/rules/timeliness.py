"""Scores how quickly the trainee responded to the page.

Three parts of the score depend on time:

- Acknowledgement: the time until the trainee acknowledges the page.
- Recovery: the time until the mitigation that restores the service.
- Communication: the time until the severity is set, and the longest gap between status updates.

Each time has a target (see `scoring.targets`). A late response loses some of its points, and a missing one
loses all of them.
"""

from collections.abc import Iterator
from itertools import pairwise

from scenarios.drill.model.action_records import action_times_s
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.log import DrillLog
from scenarios.drill.scoring.rules.assessment import mitigation_time_s
from scenarios.drill.scoring.rules.diagnosis import is_root_cause_correct
from scenarios.drill.scoring.rules.impact import response_start_s
from scenarios.drill.scoring.score import (
    ACK_PART,
    RECOVERY_PART,
    Deduction,
    Reason,
    ResponseTimes,
    score_for_time,
)
from scenarios.drill.scoring.targets import target_times


def measure_response_times(log: DrillLog) -> ResponseTimes:
    """Measure how long after the page the trainee made each response.

    The exception is the diagnosis, which is timed from the acknowledgement if there was one.
    """
    start_s = response_start_s(log)

    def elapsed(at_s: float | None, from_s: float = start_s) -> float | None:
        return None if at_s is None else round(log.elapsed_s(from_s, at_s), 1)

    acked_s = min(action_times_s(log.actions, Verb.ACKNOWLEDGE), default=None)
    diagnosed_s = max(action_times_s(log.actions, Verb.DIAGNOSE)) if is_root_cause_correct(log) else None
    return ResponseTimes(
        page_s=round(start_s, 1) if log.alerts else None,
        acknowledge_s=elapsed(acked_s),
        diagnose_s=elapsed(diagnosed_s, start_s if acked_s is None else acked_s),
        recover_s=elapsed(mitigation_time_s(log)),
        severity_s=elapsed(min(action_times_s(log.actions, Verb.SEVERITY), default=None)),
        update_s=elapsed(min(action_times_s(log.actions, Verb.UPDATE), default=None)),
    )


def recovery_deductions(log: DrillLog, max_points: float, times: ResponseTimes) -> Iterator[Deduction]:
    """Yield the deduction from `max_points` for a late or missing recovery."""
    if times.recover_s is None:
        yield Deduction(Reason.NOT_RECOVERED, max_points, "no recovery was confirmed", RECOVERY_PART)
    else:
        target_s = target_times(log).recovery_s
        yield late_deduction(
            Reason.LATE_RECOVERY, RECOVERY_PART, max_points, "mitigated after", times.recover_s, target_s
        )


def ack_deductions(log: DrillLog, max_points: float, times: ResponseTimes) -> Iterator[Deduction]:
    """Yield the deduction from `max_points` for a late or missing acknowledgement."""
    if not log.alerts:  # the console accepts neither an acknowledgement nor communication before the page
        return
    if times.acknowledge_s is None:
        yield Deduction(Reason.NO_ACK, max_points, "no page was acknowledged", ACK_PART)
    else:
        target_s = target_times(log).ack_s
        yield late_deduction(Reason.LATE_ACK, ACK_PART, max_points, "acknowledged after", times.acknowledge_s, target_s)


def late_deduction(
    reason: Reason, part: str, max_points: float, text_prefix: str, elapsed_s: float, target_s: float
) -> Deduction:
    """Return the deduction from one `part` of the score for a response that took `elapsed_s`; 0 points if on time.

    Its text reads like "acknowledged after 45 s (target 30 s)", where `text_prefix` is "acknowledged after".
    """
    lost = max_points * (1 - score_for_time(elapsed_s, target_s))
    return Deduction(reason, lost, f"{text_prefix} {elapsed_s:.0f} s (target {target_s:.0f} s)", part)


def longest_update_gap_s(log: DrillLog) -> float:
    """Return the longest time without a status update between the page and the mitigation."""
    updates = action_times_s(log.actions, Verb.UPDATE)
    recovered_s = mitigation_time_s(log)
    # If the first update came after the mitigation, the gap lasts until that update.
    end_s = max(updates[0], log.duration_s if recovered_s is None else recovered_s)
    moments = [response_start_s(log), *(at_s for at_s in updates if at_s < end_s), end_s]
    return max(log.elapsed_s(before, after) for before, after in pairwise(moments))
