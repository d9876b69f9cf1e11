"""Checks whether one key's history is linearizable, by a depth-first search from each possible initial value in turn.

The search is *blocked* at the earliest completion that no order tried so far can explain. Trying every order of the
earlier operations can take too long. A search that stays blocked therefore *probes*: it tries to prove a violation from
only the operations near that completion.
"""

from collections.abc import Sequence
from typing import NamedTuple

from cluster.check.models import Value
from cluster.check.operations import NEVER, Operation, Position, history_prefix
from cluster.check.register.linearization_graph import LinearizationGraph, LinearizationSearch
from cluster.check.register.search import SearchLimitExceeded
from cluster.check.register.unwritten_values import find_observer_of_unwritten_value
from cluster.check.register.violation_locator import ViolationLocator
from cluster.check.violation import OK, UNKNOWN, VIOLATED

# Probe after this many calls of `KeySearch.advance` that end blocked at the same completion.
_BLOCKED_CALLS_BEFORE_PROBE = 20


class KeyResult(NamedTuple):
    """The result of checking one key.

    Attributes:
        verdict: "ok", "violated" or "unknown".
        violation_position: For "violated", where the history stops being linearizable.
        valid_initial_values: For "ok", the initial values from which the history was found linearizable.
        unknown_reason: For "unknown", why the check gave up.
    """

    verdict: str
    violation_position: Position = NEVER
    valid_initial_values: tuple[Value, ...] = ()
    unknown_reason: str = ""


class KeySearch:
    """The resumable search of one key. Call `advance` until it returns a result. `steps` is the work done so far."""

    def __init__(self, operations: Sequence[Operation], initial_values: tuple[Value, ...]) -> None:
        self._operations = operations
        self._initial_values = initial_values
        self._untried_initial_values = list(initial_values)
        self._valid_initial_values: tuple[Value, ...] = ()
        self._locator = ViolationLocator(operations, initial_values)
        # Observing a value that was never written is a violation, so only the history before it needs to be searched.
        culprit = find_observer_of_unwritten_value(operations, initial_values)
        self._known_violation_at = NEVER if culprit is None else culprit.effective_by
        self._graph: LinearizationGraph | None = None
        self._search: LinearizationSearch | None = None
        self._blocked_at = -1
        self._blocked_calls = 0
        self.steps = 0

    def advance(self, steps: int) -> KeyResult | None:
        """Search for about `steps` more steps. Return the result, or None if the key is still undecided."""
        if self._graph is None:
            try:
                self._graph = LinearizationGraph(history_prefix(self._operations, self._known_violation_at - 1))
            except SearchLimitExceeded as limit_error:
                return self.give_up(str(limit_error))
        search = self._search = self._search or LinearizationSearch(self._graph, self._untried_initial_values.pop(0))
        steps_before = search.steps
        is_linearizable = search.advance(steps)
        self.steps += search.steps - steps_before
        if is_linearizable is None:
            return self._probe_if_blocked(search.blocked_position)
        self._search = None
        if is_linearizable:
            if self._known_violation_at < NEVER:
                return KeyResult(VIOLATED, self._known_violation_at)
            self._valid_initial_values += (search.initial_value,)
        # The first initial value is the expected one. The others matter only if it does not fit.
        if self._untried_initial_values and self._valid_initial_values[:1] != self._initial_values[:1]:
            return None
        if self._valid_initial_values:
            return KeyResult(OK, valid_initial_values=self._valid_initial_values)
        return KeyResult(VIOLATED, self._locator.find_earliest(search.blocked_position, self._known_violation_at))

    def give_up(self, reason: str) -> KeyResult:
        """Return the result of an unfinished search: unknown, unless a violation is already known."""
        if self._known_violation_at < NEVER:
            return KeyResult(VIOLATED, self._known_violation_at)
        return KeyResult(UNKNOWN, unknown_reason=reason)

    def _probe_if_blocked(self, blocked_position: Position) -> KeyResult | None:
        """Probe once if the search has long been blocked at this position. Return the violation, if one is proved."""
        if blocked_position != self._blocked_at:
            self._blocked_at = blocked_position
            self._blocked_calls = 0
        self._blocked_calls += 1
        if self._blocked_calls != _BLOCKED_CALLS_BEFORE_PROBE:
            return None
        position = self._locator.probe_near(blocked_position)
        return None if position is None else KeyResult(VIOLATED, position)
