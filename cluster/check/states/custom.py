"""`CustomInvariant`: runs one of the user's own functions over the states of all nodes."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Final

from cluster.check.states.fields import ProgramState
from cluster.check.states.log import format_value
from cluster.check.violation import Observation, Violation
from cluster.core.types import MS, Micros, NodeId

States = dict[NodeId, dict[str, Any]]

# In real time, one node's report can be older than another's. The states then show a moment that never existed.
CONFIRM_US: Final[Micros] = 500 * MS
_SHOWN_CHARS_MAX: Final = 200


class InvariantError(Exception):
    """The function raised an exception. It is `is_missing_key` if a node or a field was not in the states."""

    def __init__(self, text: str, *, is_missing_key: bool) -> None:
        super().__init__(text)
        self.is_missing_key = is_missing_key


class CustomInvariant:
    """`evaluate` returns why the states violate the invariant, or "". It may raise `InvariantError`.

    Attributes:
        checked, skipped: How many calls had a result, and how many had an error.
    """

    def __init__(self, function_name: str, evaluate: Callable[[States], str]) -> None:
        self.name = f"invariant {function_name}"
        self.checked = 0
        self._evaluate = evaluate
        self.skipped = 0
        self._error: InvariantError | None = None
        self._suspected: Violation | None = None
        self._is_violated = False

    def check(
        self, states: Mapping[NodeId, ProgramState], node: NodeId, at_us: Micros, confirm_us: Micros
    ) -> Violation | None:
        """Return the first violation, once it has lasted for `confirm_us`. `node` is the one that changed last."""
        if self._is_violated:
            return None
        try:
            reason = self._evaluate({name: _build_argument(state) for name, state in states.items()})
        except InvariantError as error:
            self.skipped += 1
            self._suspected = None
            if self._error is None or self._error.is_missing_key:
                self._error = error
            return None
        self.checked += 1
        if not reason:
            self._suspected = None
            return None
        if self._suspected is None:
            names = sorted(states, key=lambda name: name != node)
            observations = tuple(Observation(name, at_us, _summarize(states[name])) for name in names)
            self._suspected = Violation(self.name, at_us, reason, observations=observations)
        self._is_violated = at_us - self._suspected.at_us >= confirm_us
        return self._suspected if self._is_violated else None

    def describe_failure(self) -> str:
        """Return why the invariant was not really checked, or "". A key may be missing for a while, as in a restart."""
        if self._is_violated:
            return ""
        if self._error is not None and (not self._error.is_missing_key or self.skipped > self.checked):
            calls = f"{self.skipped:,} of {self.skipped + self.checked:,} calls"
            advice = "" if self.checked else "; if it is a helper, start its name with an underscore"
            return f"{self.name} had an error in {calls}: {self._error}{advice}"
        return "" if self.checked else f"{self.name} never ran, because no node reported any state"


def _build_argument(state: ProgramState) -> dict[str, Any]:
    if state.log is None:
        return dict(state.fields)
    return {**state.fields, "log": list(state.log.entries), "log_first": state.log.first_index}


def _summarize(state: ProgramState) -> str:
    parts = [f"{name}={format_value(value)}" for name, value in state.fields.items()]
    parts += [f"log ends at {state.log.last_index}"] if state.log else []
    return ", ".join(parts)[:_SHOWN_CHARS_MAX]
