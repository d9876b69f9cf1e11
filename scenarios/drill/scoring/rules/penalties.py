"""Computes a drill's penalties: points subtracted for particular actions."""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from scenarios.drill.model.actions import Verb
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.recovery import is_resolve_accepted
from scenarios.drill.scoring.score import HINT_COST, AssessedChange, Assessment, Deduction, Reason

# The points subtracted per occurrence.
PENALTY_POINTS = {
    Reason.NEEDLESS_CHANGE: 4,
    Reason.HARMFUL_CHANGE: 8,
    Reason.NEEDLESS_RESTART: 3,
    Reason.WRONG_REPAIR: 15,
    Reason.CHANGED_DIAGNOSIS: 5,
    Reason.PREMATURE_RESOLVE: 5,
    Reason.HINT: HINT_COST,
}
FREE_DIAGNOSIS_SWITCHES = 2  # how often the trainee may switch to another root cause without a penalty


def list_penalties(log: DrillLog, changes: Sequence[AssessedChange]) -> list[Deduction]:
    """Return the penalties in the order of the actions that incurred them."""
    found = [
        *_find_bad_changes(log, changes),
        *_find_diagnosis_switches(log),
        *_find_premature_resolves(log),
        *_find_hints(log),
    ]
    return [Deduction(code, PENALTY_POINTS[code], text, action=index) for index, code, text in sorted(found)]


class _Offense(NamedTuple):
    """An action that incurs a penalty, identified by its index in `DrillLog.actions`."""

    action_index: int
    reason: Reason
    text: str


def _find_bad_changes(log: DrillLog, changes: Sequence[AssessedChange]) -> Iterator[_Offense]:
    for change in changes:
        action = log.actions[change.action].action
        is_restart = action.verb == Verb.RESTART
        if change.assessment == Assessment.WRONG_REPAIR:
            yield _Offense(change.action, Reason.WRONG_REPAIR, "repair of a fault that did not exist")
        elif change.assessment == Assessment.HARMFUL:
            what = f"restart of {action.argument}" if is_restart else action.argument
            yield _Offense(change.action, Reason.HARMFUL_CHANGE, f"harmful change: {what}")
        elif change.assessment == Assessment.NEEDLESS and is_restart:
            yield _Offense(change.action, Reason.NEEDLESS_RESTART, f"needless restart of {action.argument}")
        elif change.assessment == Assessment.NEEDLESS:
            yield _Offense(change.action, Reason.NEEDLESS_CHANGE, f"needless change: {action.argument}")


def _find_diagnosis_switches(log: DrillLog) -> Iterator[_Offense]:
    diagnoses = [
        (index, record.action.root_cause_id)
        for index, record in enumerate(log.actions)
        if record.action.verb == Verb.DIAGNOSE
    ]
    changed = [index for (_, before), (index, after) in pairwise(diagnoses) if before != after]
    for count, index in enumerate(changed, 1):
        if count > FREE_DIAGNOSIS_SWITCHES:
            yield _Offense(index, Reason.CHANGED_DIAGNOSIS, f"diagnosis changed {count} times")


def _find_premature_resolves(log: DrillLog) -> Iterator[_Offense]:
    """Yield each attempt to resolve the incident before the service had recovered."""
    for index, record in enumerate(log.actions):
        if record.action.verb != Verb.RESOLVE or is_resolve_accepted(log.valid_affected_batches, record.at_s):
            continue
        completed = [batch for batch in log.batches if batch.affected and batch.ended_s <= record.at_s]
        # After a batch without a valid result, the trainee could not tell whether the service had recovered.
        if not completed or not completed[-1].invalid:
            yield _Offense(index, Reason.PREMATURE_RESOLVE, "attempt to resolve before recovery")


def _find_hints(log: DrillLog) -> Iterator[_Offense]:
    return (
        _Offense(index, Reason.HINT, "hint")
        for index, record in enumerate(log.actions)
        if record.action.verb == Verb.HINT
    )
