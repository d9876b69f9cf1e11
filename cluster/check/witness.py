"""Why a history cannot be explained, in as few operations as show it.

Law 1: what is shown cannot be explained by itself, whatever the key held before: every reduction is judged again before it is believed.
Law 2: a reduction proves something about the whole. A read may always be left out: it only constrains. Changes may be left out where
nothing that stays saw any of them: whoever explains the whole explains the rest without them.
Law 3: what an operation "could have seen" is judged with the history around it, not with the few operations shown.
Law 4: the work is bounded, however long the history: excerpts of its end are looked at, the shortest first (see `excerpt`).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from copy import copy

import msgspec

from cluster.check.excerpt import (
    BudgetedJudge,
    Excerpt,
    excerpt,
    observed_value,
    overlooked_write_proof,
    without_older_operations,
    without_unneeded,
)
from cluster.check.judge import KeyViolation
from cluster.check.models import State
from cluster.check.operations import NEVER, Operation, until
from cluster.check.reasons import INITIAL, Reason, reason_of
from cluster.check.search import TooHard

COULD_SEE_MAX = 8
_EARLIER_SHOWN = 8
_EXCERPT_SIZES = (16, 64, 256, 1_024, 4_096, 16_384)
# What is around an operation says what it could have seen.
_SURROUNDING_OPERATIONS = 48


class Shown(msgspec.Struct, frozen=True, kw_only=True):
    """One operation of a witness, as it stood when the violation showed. `could_see`: the values that a read or swap could have met
    (None: it sees nothing, or that was too hard). `begun` and `ended` are places in the history; `ended` is None while it is open."""

    operation: Operation
    begun: int
    ended: int | None
    culprit: bool
    could_see: tuple[State, ...] | None
    more: bool = False  # it could have seen others as well


class Witness(msgspec.Struct, frozen=True):
    """`before`: a value that the key could have before the first operation shown; `left_out`: operations of the key up to the
    violation that are not needed to see it; `reason`: what speaks against the culprit, where one fact does. `proven` is false when the
    work was bounded before the operations shown were a proof by themselves."""

    key: str
    before: State
    left_out: int
    shown: tuple[Shown, ...]
    reason: Reason | None = None
    proven: bool = True


def witness(finding: KeyViolation, operations: Sequence[Operation]) -> Witness:
    """The witness of a finding, from all operations of its key."""
    known = until(operations, finding.place)
    culprit = finding.operation
    kept = _proof(finding, known, culprit)
    numbers = {o.number for o in kept or _last_operations(known, culprit)} | {culprit.number}
    reason = reason_of(finding, operations, [o for o in known if o.number in numbers])
    if reason is not None and reason.failed is not None:
        numbers.add(reason.failed.number)
    near, skipped = without_older_operations(known, next(place for place, o in enumerate(known) if o.number in numbers))
    places = [place for place, o in enumerate(near) if o.number in numbers]
    bench = BudgetedJudge(finding.grows)
    try:
        before = _value_before(near, places[0], [near[place] for place in places], finding, bench)
    except TooHard:
        before = _last_seen(near[: places[0]])
    if reason is not None and reason.kind == INITIAL and reason.operation is not None:
        before = observed_value(reason.operation)
    shown = tuple(_witness_operation(near, place, near[place] is culprit, finding, bench) for place in places)
    return Witness(finding.key, before, skipped + len(near) - len(shown), shown, reason, kept is not None)


def _witness_operation(
    near: Sequence[Operation], at: int, culprit: bool, finding: KeyViolation, bench: BudgetedJudge
) -> Shown:
    operation = near[at]
    ended = None if operation.told == NEVER or operation.outcome == "info" else operation.told
    sees = operation.f in ("read", "cas") and operation.outcome == "ok"
    could_see: tuple[State, ...] | None = None
    more = False
    if sees:
        try:
            could_see, more = _could_see(near, at, finding, bench)
        except TooHard:
            pass
    if culprit and could_see is not None and observed_value(operation) in could_see:
        could_see, more = None, False  # the excerpt does not tell enough
    return Shown(
        operation=operation, begun=operation.begun, ended=ended, culprit=culprit, could_see=could_see, more=more
    )


# ---- what to show ---------------------------------------------------------------------------------------------------


def _proof(finding: KeyViolation, known: Sequence[Operation], culprit: Operation) -> list[Operation] | None:
    """Few operations that have no explanation; None when the work that may go into it did not suffice."""
    at = next(place for place, o in enumerate(known) if o is culprit)
    if not finding.grows and culprit.outcome == "ok":
        part = overlooked_write_proof(known, at, finding.starts)
        if part is not None:
            return _shrunk_proof(part, culprit, BudgetedJudge(grows=False))
    bench = BudgetedJudge(finding.grows)
    for size in _EXCERPT_SIZES:
        part = excerpt(known, at - size, finding.starts)
        if bench.explained(part) is False:
            return _shrunk_proof(part, culprit, bench)
        if at <= size:
            break
    return None


def _last_operations(known: Sequence[Operation], culprit: Operation) -> list[Operation]:
    """Without a proof: what went before."""
    earlier = [o for o in known if o.constrains and o.ended < culprit.begun][-_EARLIER_SHOWN:]
    return [*earlier, culprit]


def _shrunk_proof(part: Excerpt, culprit: Operation, bench: BudgetedJudge) -> list[Operation]:
    """Fewer operations that have no explanation either: halves are tried first, then smaller pieces (Zeller's ddmin)."""
    kept = list(part.operations)
    piece = max(1, len(part.operations) // 2)
    while bench.left > 0:
        start = 0
        smaller = False
        while start < len(kept) and bench.left > 0:
            rest = without_unneeded(kept, kept[start : start + piece], culprit, bench.grows)
            if len(rest) < len(kept) and bench.explained(Excerpt(tuple(rest), part.starts)) is False:
                kept = rest
                smaller = True
            else:
                start += piece
        if piece == 1 and not smaller:
            break
        piece = max(1, piece // 2)
    return kept


# ---- what the key held, and what could have been seen ---------------------------------------------------------------


def _value_before(
    near: Sequence[Operation], first: int, shown: Sequence[Operation], finding: KeyViolation, bench: BudgetedJudge
) -> State:
    """A value that the key could have when the first operation shown began: what that or another saw, if it can have been that."""
    wanted = [observed_value(o) for o in shown if o.f in ("read", "cas")]
    if first == 0:
        return _initial_value([value for value in wanted if value in finding.starts], shown, finding, bench)
    begun = near[first].begun
    # What failed by now had no effect, although nobody knew it then.
    earlier = until([o for o in near[:first] if o.outcome != "fail"], begun - 1)
    part = excerpt(earlier, len(earlier) - _SURROUNDING_OPERATIONS, finding.starts)
    probe = copy(near[first])
    probe.f = "read"
    probe.outcome = "ok"
    probe.ended = begun + 1
    probe.told = begun + 1
    others = [value for value in _candidates(part.operations, probe, part, bench) if value not in wanted]
    values = _observable_values((*wanted, *reversed(others)), part.operations, probe, part, bench)
    proof = tuple(o for o in shown if o.constrains)
    return next((value for value in values if not bench.explained(Excerpt(proof, (value,)))), None)


def _initial_value(
    candidates: Sequence[State], shown: Sequence[Operation], finding: KeyViolation, bench: BudgetedJudge
) -> State:
    """Choose the initial value to display: if possible, one that explains every operation shown except the culprit."""
    others = tuple(o for o in shown if o.constrains and o.number != finding.operation.number)
    consistent = (value for value in candidates if bench.explained(Excerpt(others, (value,))))
    return next(consistent, candidates[0] if candidates else finding.starts[0])


def _last_seen(earlier: Sequence[Operation]) -> State:
    """What was certainly there not long before."""
    return next((o.value for o in reversed(earlier) if o.outcome == "ok" and o.f != "append"), None)


def _could_see(
    near: Sequence[Operation], at: int, finding: KeyViolation, bench: BudgetedJudge
) -> tuple[tuple[State, ...], bool]:
    """Values that an operation could have seen or swapped, given all that had returned by its own return; and whether there are more."""
    operation = near[at]
    part = excerpt(until(near, operation.ended), at - _SURROUNDING_OPERATIONS, finding.starts)
    others = [o for o in part.operations if o.number != operation.number]
    found = list(_observable_values(_candidates(others, operation, part, bench), others, copy(operation), part, bench))
    return tuple(sorted(found[-COULD_SEE_MAX:], key=_by_size)), len(found) > COULD_SEE_MAX or part.left_out > 0


def _observable_values(
    values: Iterable[State], others: Sequence[Operation], probe: Operation, part: Excerpt, bench: BudgetedJudge
) -> Iterator[State]:
    """Those of `values` that `probe` could have seen among the others. Raises `TooHard` when the work that may go into it is done."""
    for value in values:
        if probe.f == "read":
            probe.value = value
        else:
            probe.expect = value
        answer = bench.explained(Excerpt((*others, probe), part.starts))
        if answer is None:
            raise TooHard
        if answer:
            yield value


def _candidates(
    others: Sequence[Operation], operation: Operation, part: Excerpt, bench: BudgetedJudge
) -> Iterable[State]:
    if bench.grows:
        return bench.values(Excerpt(tuple(others), part.starts))[0]
    changes = [o for o in others if o.f != "read"]
    # What was over before another change began, which was over before this operation did, cannot be there any more.
    covered = max((o.begun for o in changes if o.outcome == "ok" and o.ended < operation.begun), default=-1)
    values = dict.fromkeys(o.value for o in changes if o.ended > covered)
    if covered < 0:
        values |= dict.fromkeys(part.starts or [observed_value(o) for o in others if o.f != "write"])
    return values


def _by_size(value: State) -> tuple[int, int, str]:
    """Absent, then whole numbers, then the rest."""
    if value is None:
        return 0, 0, ""
    return (1, len(value), value) if value.isdecimal() else (2, 0, value)
