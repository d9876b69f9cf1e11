"""Decides whether the service in an on-call drill has recovered.

The service has recovered if its last `RECOVERY_BATCHES` batches were clean.

`affected_batches` are the batches since the incident began, oldest first.
"""

from collections.abc import Sequence
from itertools import takewhile

from scenarios.drill.model.batch_result import BatchResult

RECOVERY_BATCHES = 2  # consecutive clean batches that count as recovery


def clean_streak_start_s(affected_batches: Sequence[BatchResult]) -> float | None:
    """Return when the final streak of clean batches started, or None if it is shorter than `RECOVERY_BATCHES`."""
    clean = final_clean_streak(affected_batches)
    return clean[0].began_s if len(clean) >= RECOVERY_BATCHES else None


def first_recovery_s(affected_batches: Sequence[BatchResult]) -> float | None:
    """Return when the first streak of `RECOVERY_BATCHES` clean batches started. Any later impact is a relapse."""
    starts = (clean_streak_start_s(affected_batches[: last + 1]) for last in range(len(affected_batches)))
    return next((start_s for start_s in starts if start_s is not None), None)


def final_clean_streak(affected_batches: Sequence[BatchResult]) -> list[BatchResult]:
    """Return the clean batches at the end of the sequence."""
    return [*takewhile(lambda batch: batch.clean, reversed(affected_batches))][::-1]


def is_recovery_hidden(batches: Sequence[BatchResult]) -> bool:
    """Return whether the host was overloaded in all the last runs, which could have confirmed a recovery."""
    last = batches[-RECOVERY_BATCHES:]
    return len(last) == RECOVERY_BATCHES and all(batch.affected and batch.host_overloaded for batch in last)


def is_resolve_accepted(affected_batches: Sequence[BatchResult], at_s: float) -> bool:
    """Return whether the trainee may resolve the incident at `at_s`: the latest completed batch must be clean."""
    completed = [batch for batch in affected_batches if batch.ended_s <= at_s]
    return bool(completed) and completed[-1].clean
