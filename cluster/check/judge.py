"""Is a finished history linearizable? One case per key, heard in turns of bounded work.

Where nothing was written twice to a register, one look may tell that it is (`distinct_values`). If not, its key goes to the judge that
works while clients go on (`linearizability`), which keeps every explanation and is quick; where that is too hard, and for keys that grow
by appends, an order is searched (`orders`), which is patient.
A key may have begun with any first value, if nobody says with which: only what none of them explains is a violation (`beginnings`).

Law 1: no case is heard longer than a turn before all others had theirs: a hard key hides no easy violation on another.
Law 2: memory is bounded by the steps that may be spent in all; what they do not decide is unknown, with the reason, never a guess.
Law 3: a violation comes with the shortest prefix of its key that has no explanation; when a bound prevents the proof that it is the
shortest, with one that certainly has none.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Sequence

import msgspec

from cluster.check.distinct_values import is_plainly_linearizable
from cluster.check.excerpt import BudgetedJudge, excerpt, overlooked_write_proof, without_older_operations
from cluster.check.initial_values import UNSTATED, first_values, normalized_first_value
from cluster.check.mixed_spellings import refuse_mixed_spellings
from cluster.check.models import State, prepare
from cluster.check.operations import NEVER, Operation, Operations, until
from cluster.check.orders import Linearizations, LinearizationSearch
from cluster.check.register_judge import RegisterJudge
from cluster.check.search import TooHard, shortest_unexplained
from cluster.check.unwritten_values import first_read_of_unwritten
from cluster.check.violation import OK, UNKNOWN, VIOLATED

LINEARIZABLE = "linearizable"
NOT_LINEARIZABLE = "not-linearizable"
TURN_STEPS = 500
# A step costs about 20 microseconds, and 300 bytes at most.
STEPS_MAX = 200_000
_PREFIX_STEPS = 2_000
# Of longer histories prefixes are not searched as a whole, but so much of their ends, and for so many returns.
_WHOLE_MAX = 1_000
_EXCERPT = 25
_PLACES_MAX = 100
_STUCK_TURNS = 20
# So many for each operation are no sign of a hard search.
_EASY_STEPS = 2

Progress = Callable[[int, int], None]  # operations heard so far, and steps taken to search an order


class KeyViolation(msgspec.Struct, frozen=True):
    """The prefix of `key` up to `place` in the history cannot be explained, whichever of `starts` the key began with; `operation`
    returned there."""

    key: str
    place: int
    operation: Operation
    grows: bool
    starts: tuple[State, ...] = (None,)


class Judgement(msgspec.Struct, frozen=True):
    """`verdict`: "linearizable" | "not-linearizable" | "unknown". `findings`: at most one per key, earliest first; `undecided`:
    key -> why. `steps`: the work done, the same on every machine.

    `first_values`: for each key that is linearizable only if it did not begin absent, first values that explain it.
    """

    verdict: str
    findings: tuple[KeyViolation, ...]
    undecided: dict[str, str]
    steps: int
    first_values: dict[str, tuple[State, ...]] = {}


class KeyTrial:
    """One key on trial. `hear(steps)` until `state` is no longer "": "ok", "violated" (then `place` is set) or "unknown".

    It began with one of `starts`; `explaining` are those that explain it, the first of them or some of the others.
    """

    def __init__(
        self, key: str, operations: Sequence[Operation], grows: bool, starts: Sequence[State] = (None,)
    ) -> None:
        self.key = key
        self.operations = operations
        self.grows = grows
        self.starts = tuple(starts)
        self.state = self.reason = self.why_unproven = ""  # `why_unproven`: why a violation would prove nothing
        self.explaining: tuple[State, ...] = ()
        self.place = NEVER
        self.steps = 0
        self.patient = grows  # an order is being searched: every step is remembered
        if not grows and is_plainly_linearizable(operations, self.starts[0]):
            self.state, self.explaining, self.steps = OK, self.starts[:1], len(operations)
        self._quick = None if grows or self.state else RegisterJudge(operations, starts)
        self._orders: Linearizations | None = None
        self._trial: LinearizationSearch | None = None
        self._untried_first_values = list(starts)
        self._unwritten_read_at = NEVER  # where a value from nowhere was seen
        self._stuck_at, self._stuck_turns = -1, 0  # the return that no order has got past yet, and for how many turns

    @property
    def searched(self) -> bool:
        """It has had a turn of that."""
        return self._orders is not None

    @property
    def operations_judged(self) -> int:
        """Operations that have returned, as far as the judge has got."""
        return len(self.operations) if self.state or self._quick is None else self._quick.returned

    def hear(self, steps: int) -> None:
        if self._quick is None:
            self._search_order(steps)
            return
        before = self._quick.steps
        self._quick.hear(steps)
        self.steps += self._quick.steps - before
        if self._quick.state == UNKNOWN:
            stuck, self._quick, self.patient = (
                self._quick.place,
                None,
                True,
            )  # too hard for it: search, in the turns to come
            if stuck > 0:
                self._seek_violation_near(stuck)
        elif self._quick.state:
            self.state, self.place, self.explaining = self._quick.state, self._quick.place, self._quick.explaining
            self._quick = None

    def give_up(self, reason: str) -> None:
        """Without a verdict, unless something was seen that needs no search."""
        self.state = UNKNOWN
        self.reason = reason
        if self._unwritten_read_at < NEVER:
            self.state, self.place = VIOLATED, self._unwritten_read_at
        self._orders = self._trial = None

    def _search_order(self, steps: int) -> None:
        """Search an order from one first value after the other."""
        try:
            orders = self._orders = self._orders or self._orders_to_search()
        except TooHard as hard:
            self.give_up(str(hard))
            return
        trial = self._trial = self._trial or LinearizationSearch(orders, self._untried_first_values.pop(0))
        before = trial.steps
        explained = trial.advance(steps)
        self.steps += trial.steps - before
        if explained is None:
            self._try_excerpt_when_stuck(trial.stuck)
            return
        self._trial = None
        if explained:
            self.explaining += (trial.start,)
        if explained and self._unwritten_read_at < NEVER:
            self.state, self.place = VIOLATED, self._unwritten_read_at
        elif self.explaining[:1] == self.starts[:1] or (self.explaining and not self._untried_first_values):
            self.state = OK
        elif not self._untried_first_values:
            self.state, self.place = VIOLATED, self._first_inexplicable(trial.stuck)
        self._orders = None if self.state else orders

    def _try_excerpt_when_stuck(self, stuck: int) -> None:
        """Where no order of a long history gets past a return for many turns, an excerpt may prove that none does."""
        if stuck != self._stuck_at:
            self._stuck_at = stuck
            self._stuck_turns = 0
        self._stuck_turns += 1
        if self._stuck_turns == _STUCK_TURNS:
            self._seek_violation_near(stuck)

    def _seek_violation_near(self, stuck: int) -> None:
        """Of a long history, if an excerpt proves that nothing explains the return at `stuck`, or one soon after it."""
        if len(self.operations) > _WHOLE_MAX:
            ends = sorted(o.ended for o in self.operations if o.outcome == "ok" and o.ended >= stuck)
            place = self._first_violation_near(stuck, ends[:_PLACES_MAX])
            if place:
                self.state = VIOLATED
                self.place = place
                self._orders = self._trial = None

    def _orders_to_search(self) -> Linearizations:
        """Search an order; before a value from nowhere, only whether something else was wrong before it."""
        found = first_read_of_unwritten(self.operations, self.starts)
        self._unwritten_read_at = found.ended if found else NEVER
        return Linearizations(until(self.operations, self._unwritten_read_at - 1))

    def _first_inexplicable(self, certain: int) -> int:
        """Law 3. The search got as far as the return at `certain`, knowing what was to come; without that, it may get further."""
        ends = {o.ended for o in self.operations if o.outcome in ("ok", "fail")}
        places = sorted(place for place in ends if certain <= place < min(self._unwritten_read_at, NEVER))
        if len(self.operations) > _WHOLE_MAX:
            # Where excerpts tell too little: the return that no order got past.
            return self._first_violation_near(certain, places[:_PLACES_MAX]) or certain

        def explained(length: int) -> bool:
            return _is_prefix_linearizable(self.operations, places[length - 1], self.starts) is not False

        reach = 1  # the place is near: look in widening steps, then between the last two
        while reach < len(places) and explained(reach):
            reach = 2 * reach + 1
        return places[shortest_unexplained(min(reach, len(places)), explained) - 1]

    def _first_violation_near(self, certain: int, places: Sequence[int]) -> int:
        """The first of `places`, near the return at `certain`, up to which an excerpt proves that nothing explains the history; 0: none."""
        at = bisect_left(self.operations, certain, key=lambda o: o.begun)
        near, skipped = without_older_operations(self.operations[: at + _PLACES_MAX], at)
        starts = None if skipped else self.starts
        bench = BudgetedJudge(self.grows)
        for place in places:
            known = until(near, place)
            last = next((n for n, o in enumerate(known) if o.ended == place), -1)
            if not self.grows and last >= 0 and overlooked_write_proof(known, last, starts):
                return place
            if bench.explained(excerpt(known, len(known) - _EXCERPT, starts)) is False:
                return place
        return 0


def _is_prefix_linearizable(operations: Sequence[Operation], place: int, starts: Sequence[State]) -> bool | None:
    """Whether the records up to `place` have an explanation; None when a bound leaves it open."""
    try:
        orders = Linearizations(until(operations, place))
    except TooHard:
        return None
    return LinearizationSearch(orders, starts[0], starts[1:]).advance(_PREFIX_STEPS)


def judge(
    operations: Operations, steps_max: int = STEPS_MAX, initial: State = None, tell: Progress | None = None
) -> Judgement:
    """Hear all cases in turns. Raises `Malformed` for values that no key of the model can hold, or that are written in two ways.

    `steps_max`: so many steps may be spent in search of an order, beyond those that an easy search takes.

    `initial`: what every key began with, as written in EDN (None: absent), or `UNSTATED`. `tell` is told of the progress now and then.
    """
    refuse_mixed_spellings(operations.by_key)
    cases = [
        _trial_of_key(key, own, operations.model, None if key in operations.emptied else initial)
        for key, own in operations.by_key.items()
    ]
    spent = _judge_in_turns(cases, steps_max, lambda: any(case.state == VIOLATED for case in cases), tell)
    for case in cases:
        if case.why_unproven and case.state == VIOLATED:
            case.state, case.reason = UNKNOWN, case.why_unproven
    violated = sorted((case for case in cases if case.state == VIOLATED), key=lambda case: case.place)
    findings = tuple(
        KeyViolation(case.key, case.place, _violating_operation(case), case.grows, case.starts) for case in violated
    )
    first_values = {
        case.key: case.explaining for case in cases if case.state == OK and case.starts[0] not in case.explaining
    }
    undecided = {case.key: case.reason for case in cases if case.state == UNKNOWN}
    undecided |= {
        key: f"linearizable only if the initial value was {' or '.join(value or 'nil' for value in values)}"
        for key, values in first_values.items()
    }
    verdict = NOT_LINEARIZABLE if findings else UNKNOWN if undecided or not operations.completed else LINEARIZABLE
    return Judgement(verdict, findings, undecided, spent, first_values)


def _trial_of_key(key: str, operations: Sequence[Operation], model: str, initial: State) -> KeyTrial:
    grows = prepare(operations, model)
    if initial != UNSTATED:
        return KeyTrial(key, operations, grows, (normalized_first_value(initial, operations, model),))
    try:
        return KeyTrial(key, operations, grows, first_values(operations))
    except TooHard as hard:
        case = KeyTrial(key, operations, grows)
        case.why_unproven = str(hard)
        return case


def _judge_in_turns(
    cases: list[KeyTrial], steps_max: int, decided: Callable[[], bool], tell: Progress | None = None
) -> int:
    """Turns until every case is decided, or the steps to be remembered are spent. Returns all steps."""
    waiting = deque(case for case in cases if not case.state)
    spent = 0
    operations_judged = sum(case.operations_judged for case in cases if case.state)
    limit = steps_max + _EASY_STEPS * sum(len(case.operations) for case in cases)
    while waiting:
        case = waiting.popleft()
        before = case.steps
        heard_before = case.operations_judged
        if case.searched and decided():
            case.give_up("search stopped after a violation was found on another key")
            continue
        case.hear(TURN_STEPS)
        spent += case.steps - before if case.patient else 0
        operations_judged += case.operations_judged - heard_before
        if tell is not None:
            tell(operations_judged, spent)
        if not case.state and case.patient and spent >= limit:
            case.give_up(f"search limit of {steps_max} steps reached")
        elif not case.state:
            waiting.append(case)
    return sum(case.steps for case in cases)


def _violating_operation(case: KeyTrial) -> Operation:
    return next(o for o in case.operations if o.ended == case.place)
