"""Parts of one key's history that can be judged by themselves, so that a violation near the end of a long one is explained in bounded time.

Law 1: an excerpt only ever allows more than the history does: the key may have held anything when it begins, and what was open then may
still take effect or may have done so. What has no explanation here has none in the whole.
Law 2: a bound on the work makes the answer None, never a guess.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from copy import copy

import msgspec

from cluster.check.initial_values import first_values
from cluster.check.models import UNSEEN, State, quoted_content
from cluster.check.operations import NEVER, Operation
from cluster.check.orders import Linearizations, LinearizationSearch, ReachableStates, may_contribute_to
from cluster.check.register_judge import RegisterJudge
from cluster.check.search import TooHard
from cluster.check.violation import OK, UNKNOWN

_WORK_MAX = 60_000
_CHECK_STEPS = 2_000
_NEARBY = 200
# A change that was disregarded is looked for among so many of the last ones.
_OVERLOOKED_CHANGES_MAX = 8
_ADRIFT_MAX = 8


class Excerpt(msgspec.Struct, frozen=True):
    """`operations` of one key, which held one of `starts` before them; None: anything. `left_out`: older writes of unknown outcome that
    can still take effect at any time, but of which nothing here tells."""

    operations: tuple[Operation, ...]
    starts: tuple[State, ...] | None
    left_out: int = 0


def excerpt(known: Sequence[Operation], first: int, starts: tuple[State, ...] | None) -> Excerpt:
    """The history from the operation `first` on, with what was open when that began. `known`: in order of invocation."""
    if first <= 0:
        return Excerpt(tuple(o for o in known if o.constrains), starts)
    begun = known[first].begun
    recent = [o for o in known[first:] if o.constrains]
    open_ = [o for o in known[:first] if o.ended > begun and o.f != "read" and o.constrains]
    adrift = [o for o in open_ if o.ended == NEVER]
    needed = _useful_unknowns(adrift, [*recent, *(o for o in open_ if o.ended != NEVER)])
    kept = [_with_unknown_outcome(o) for o in open_ if o.ended != NEVER or o in needed]
    return Excerpt((*kept, *recent), None, len(adrift) - len(needed))


def without_older_operations(known: Sequence[Operation], first: int) -> tuple[list[Operation], int]:
    """`known` without most of what had ended long before the one at `first`; and how many operations that leaves out."""
    begin = first - _NEARBY
    if begin <= 0:
        return list(known), 0
    older = [_with_unknown_outcome(o) for o in known[:begin] if o.ended > known[begin].begun]
    return [*older, *known[begin:]], begin - len(older)


def _with_unknown_outcome(operation: Operation) -> Operation:
    """As if it had never been known what came of it."""
    unsure = copy(operation)
    unsure.ended = NEVER
    unsure.outcome = operation.outcome and "info"
    return unsure


def _useful_unknowns(adrift: Sequence[Operation], recent: Sequence[Operation]) -> set[Operation]:
    """Those that can have made what was seen lately, or what others of them need for that."""
    wanted = {observed_value(o) for o in recent if o.f in ("read", "cas")}
    found: set[Operation] = set()
    growing = True
    while growing:
        more = [o for o in adrift if o not in found and may_have_made(o, wanted)]
        found.update(more)
        wanted |= {o.expect for o in more if o.f == "cas"}
        growing = bool(more)
    return found


def observed_value(operation: Operation) -> State:
    """What a read or swap met."""
    return operation.value if operation.f == "read" else operation.expect


def may_have_made(operation: Operation, values: set[State]) -> bool:
    """Whether a change can have had a part in one of `values`: never a wrong no."""
    if operation.f == "append":
        return any(may_contribute_to(operation, value or "") for value in values)
    return operation.value in values


def _possible_first_states(operations: Sequence[Operation]) -> tuple[State, ...]:
    """First values as states of their own: absent only where somebody saw that, and one for all that nobody saw."""
    absent = any(observed_value(o) is None for o in operations if o.f in ("read", "cas"))
    return (UNSEEN, *first_values(operations, part=True)[not absent :])


class BudgetedJudge:
    """Judges excerpts until the work that may go into it is done; then every answer is None."""

    def __init__(self, grows: bool, work: int = _WORK_MAX) -> None:
        self.grows = grows
        self.left = work

    def explained(self, part: Excerpt) -> bool | None:
        """Whether some order explains it, from some first value."""
        if len(part.operations) > self.left:
            return None
        self.left -= len(part.operations)
        try:
            starts = first_values(part.operations, part=True) if part.starts is None else part.starts
            # Keeping every explanation is hopeless where much may still take effect; finding one is easy then.
            if not self.grows and sum(o.ended == NEVER for o in part.operations) <= _ADRIFT_MAX:
                quick = RegisterJudge(part.operations, starts)
                quick.judge_all()
                self.left -= quick.steps // 10
                if quick.state != UNKNOWN:
                    return quick.state == OK
            return self._search_linearization(Linearizations(part.operations), starts)
        except TooHard:
            return None

    def values(self, part: Excerpt) -> tuple[list[State], list[State]]:
        """What the key can hold at some time, and after the last return; not all of it, when that is too much."""
        if len(part.operations) > self.left:
            return [], []
        self.left -= len(part.operations)
        try:
            tour = ReachableStates(part.operations)
            self._search_linearization(
                tour, _possible_first_states(part.operations) if part.starts is None else part.starts
            )
        except TooHard:
            return [], []
        return [value for value in tour.states if value != UNSEEN], [value for value in tour.last if value != UNSEEN]

    def _search_linearization(self, orders: Linearizations, starts: Sequence[State]) -> bool | None:
        trial = LinearizationSearch(orders, starts[0], starts[1:])
        answer = trial.advance(max(1, min(_CHECK_STEPS, self.left)))
        self.left -= trial.steps
        return answer


# ---- the shortest proofs --------------------------------------------------------------------------------------------


def overlooked_write_proof(known: Sequence[Operation], at: int, starts: tuple[State, ...] | None) -> Excerpt | None:
    """What the operation `at` saw, beside a change that was over when it began, where nothing explains the two: the commonest violation."""
    culprit = known[at]
    for change in _earlier_changes(known, at):
        part = excerpt(known, change, starts)
        few = without_unneeded(
            part.operations, [o for o in part.operations if o is not known[change]], culprit, grows=False
        )
        found = Excerpt(tuple(few), part.starts)
        if BudgetedJudge(grows=False).explained(found) is False:
            return found
    return None


def _earlier_changes(known: Sequence[Operation], at: int) -> list[int]:
    """The last changes that were over when the culprit began."""
    found: list[int] = []
    for place in range(at - 1, -1, -1):
        operation = known[place]
        if operation.f != "read" and operation.outcome == "ok" and operation.ended < known[at].begun:
            found.append(place)
            if len(found) == _OVERLOOKED_CHANGES_MAX:
                break
    return found


def without_unneeded(
    kept: Sequence[Operation], left_out: Iterable[Operation], culprit: Operation, grows: bool
) -> list[Operation]:
    """`kept` without what of `left_out` may be left out (`witness`, Law 2)."""
    gone = {o for o in left_out if o is not culprit}
    while True:
        values = {observed_value(o) for o in kept if o not in gone and o.f in ("read", "cas")}
        texts: set[State] = {quoted_content(value) for value in values} if grows else values
        back = {o for o in gone if o.f != "read" and may_have_made(o, texts)}
        if not back:
            return [o for o in kept if o not in gone]
        gone -= back
