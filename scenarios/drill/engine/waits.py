"""Finds what the trainee of a drill is waiting for after the page, and for how long.

Invariant: a wait follows only from what the trainee has done and can see. It is the same for every cause, and for a
right and a wrong repair. So the wait for a recovery assumes full batches, and may end early.
"""

from scenarios.drill.engine.journal import Journal
from scenarios.drill.engine.pace import Pace
from scenarios.drill.model.action_records import ActionOutcome
from scenarios.drill.model.recovery import RECOVERY_BATCHES, final_clean_streak
from scenarios.drill.trainee.countdown import Awaited, Precision, Wait

_BATCH_END_DELAY_S = 0.3  # lets a failing batch end first; otherwise the countdown would start too high, and jump


def find_steady_wait(journal: Journal, pace: Pace, interval_s: float, *, is_resolving: bool) -> Wait | None:
    """Return the wait in a lab or server drill."""
    now_s = journal.now_s()
    if now_s < journal.repair_due_s:
        return Wait(Awaited.REPAIR, journal.repair_due_s - now_s)
    is_failing = now_s - journal.failed_s < pace.quiet_s + _BATCH_END_DELAY_S
    if is_failing or (journal.recovered and not is_resolving):
        return None
    remaining_s = journal.batch_offset_s + interval_s - now_s
    if journal.recovered:
        return Wait(Awaited.RECOVERY, remaining_s, Precision.UPPER_BOUND)
    clean = final_clean_streak(journal.valid_affected_batches)
    if pace.has_batch_failures:  # the running batch may not count
        remaining_s += RECOVERY_BATCHES * interval_s
    elif clean and clean[-1] is journal.batches[-1]:  # count on, without revealing whether that batch was short
        remaining_s = max(remaining_s, clean[0].began_s + RECOVERY_BATCHES * interval_s - now_s)
    else:
        remaining_s += (RECOVERY_BATCHES - 1) * interval_s
    return Wait(Awaited.RECOVERY, remaining_s, Precision.UPPER_BOUND)


def find_incident_wait(journal: Journal, next_batch_in_s: float, *, is_resolving: bool) -> Wait | None:
    """Return the wait in an incident drill, where a change has no result until a batch has run with it."""
    deferred = [record for record in journal.actions if record.outcome == ActionOutcome.DEFERRED]
    if deferred and deferred[-1].at_s >= journal.batch_offset_s:
        return Wait(Awaited.CHANGE, next_batch_in_s, Precision.ESTIMATE)
    if journal.recovered and not is_resolving:
        return None
    if journal.is_batch_running:
        result_in_s = estimate_batch_end_s(journal) - journal.now_s()
    else:
        result_in_s = next_batch_in_s + estimate_batch_s(journal)
    has_relapsed = journal.is_batch_running and journal.failed_s >= journal.batch_offset_s
    if final_clean_streak(journal.valid_affected_batches) and not has_relapsed:
        return Wait(Awaited.RECOVERY, result_in_s, Precision.ESTIMATE)
    if journal.is_batch_running and journal.batches and journal.changed_s >= journal.batches[-1].began_s:
        return Wait(Awaited.EFFECT, result_in_s, Precision.ESTIMATE)
    return None


def estimate_batch_s(journal: Journal) -> float:
    """Return how long an incident's batch will run: as long as the last one. Return 0 before the first has ended."""
    return next((batch.ended_s - batch.began_s for batch in reversed(journal.batches)), 0.0)


def estimate_batch_end_s(journal: Journal) -> float:
    return journal.batch_offset_s + estimate_batch_s(journal)
