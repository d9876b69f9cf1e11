"""Checks the complete history of one key for linearizability, with the cheapest algorithm that can decide it.

The algorithms are tried in this order:
1. `prove_linearizable`, a single pass that works if no value is written twice.
2. `RegisterChecker`, which tracks all possible linearizations and is fast at moderate concurrency.
3. `KeySearch`, a depth-first search. It is the only one that handles append operations.
"""

from collections.abc import Sequence

from cluster.check.models import Value, has_append
from cluster.check.operations import Operation
from cluster.check.register.distinct_values import prove_linearizable
from cluster.check.register.key_search import KeyResult, KeySearch
from cluster.check.register.register_checker import RegisterChecker
from cluster.check.register.violation_locator import ViolationLocator
from cluster.check.violation import OK, UNKNOWN, VIOLATED


class KeyChecker:
    """The resumable check of one key. Call `advance` until `result` is set.

    Attributes:
        initial_values: The values that the key may have had initially. A violation must hold for all of them.
        inference_error: Why the possible initial values could not be inferred, or "".
        uses_search: Whether the key needs the depth-first search.
        steps: The work done so far. One step is roughly one partial linearization examined.
    """

    def __init__(
        self,
        key: str,
        operations: Sequence[Operation],
        initial_values: Sequence[Value] = (None,),
        inference_error: str = "",
    ) -> None:
        self.key = key
        self.operations = operations
        self.initial_values = tuple(initial_values)
        self.inference_error = inference_error
        self.result: KeyResult | None = None
        self.steps = 0
        self._register_checker: RegisterChecker | None = None
        self._search: KeySearch | None = None
        self.has_appends = self.uses_search = has_append(operations)
        if self.has_appends:
            return
        if prove_linearizable(operations, self.initial_values[0]):
            self.result = KeyResult(OK, valid_initial_values=self.initial_values[:1])
            self.steps = len(operations)
        else:
            self._register_checker = RegisterChecker(operations, initial_values)

    @property
    def search_started(self) -> bool:
        """Whether the depth-first search is in progress."""
        return self._search is not None

    @property
    def operations_checked(self) -> int:
        """The number of operations to count as checked in a progress report."""
        return len(self.operations) if self._register_checker is None else self._register_checker.completions_checked

    def advance(self, steps: int) -> None:
        """Continue the check for about `steps` steps."""
        if self._register_checker is None:
            self._advance_search(steps)
        else:
            self._advance_register_checker(self._register_checker, steps)

    def give_up(self, reason: str) -> None:
        """Stop the check. The result is unknown, unless the search has already found proof of a violation."""
        self.result = (
            KeyResult(UNKNOWN, unknown_reason=reason) if self._search is None else self._search.give_up(reason)
        )
        self._search = None

    def _advance_register_checker(self, checker: RegisterChecker, steps: int) -> None:
        steps_before = checker.steps
        checker.advance(steps)
        self.steps += checker.steps - steps_before
        if checker.verdict is None:
            return
        self._register_checker = None
        if checker.verdict == OK:
            self.result = KeyResult(OK, valid_initial_values=checker.valid_initial_values)
        elif checker.verdict == VIOLATED:
            self.result = KeyResult(VIOLATED, checker.violation_position)
        else:
            self.uses_search = True  # too hard for the register checker
            if checker.suspected_position is not None:
                locator = ViolationLocator(self.operations, self.initial_values)
                if (position := locator.probe_near(checker.suspected_position)) is not None:
                    self.result = KeyResult(VIOLATED, position)

    def _advance_search(self, steps: int) -> None:
        search = self._search or KeySearch(self.operations, self.initial_values)
        steps_before = search.steps
        self.result = search.advance(steps)
        self.steps += search.steps - steps_before
        self._search = search if self.result is None else None
