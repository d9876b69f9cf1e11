"""`CustomInvariant`: runs one of the user's own functions over the states of all nodes.

A `KeyError` skips the step, because a node may be down, or a field not reported yet. A key that is no node, and that no
state ever had at any depth, is *unknown*. It may be a typo, or a field that only a longer run reports, so it makes the
verdict unknown if the user's file spells it, and is a note otherwise. An invariant is *incomplete* if it skipped most
steps and had no result in the others. That is an error.
"""

from collections.abc import Callable, Collection, Mapping
from typing import Any, Final

from cluster.check.states.fields import ProgramState
from cluster.check.states.log import format_value
from cluster.check.violation import Observation, Violation
from cluster.commands.words import did_you_mean
from cluster.core.types import MS, Micros, NodeId
from cluster.text.phrases import shorten

States = dict[NodeId, dict[str, Any]]

# In real time, one node's report can be older than another's. The states then show a moment that never existed.
CONFIRM_US: Final[Micros] = 500 * MS
KEY_REMEDY: Final = "correct the key, or read it with get() if it is optional"
_SHOWN_CHARS_MAX: Final = 200
_SKIPS_BEFORE_WARNING: Final = 40  # in real time; the nodes may still be starting
_KEYS_MAX: Final = 10_000  # the keys of a state can be data, of which a long run has any amount


class InvariantError(Exception):
    """The function raised an exception, or returned an invalid value."""


class InvariantTimeout(InvariantError):
    """The function did not return."""


class MissingKey(InvariantError):
    """The function raised a `KeyError`. If `has_failed`, it did so in the message of an `assert` that failed."""

    def __init__(self, text: str, key: object, *, has_failed: bool) -> None:
        super().__init__(text)
        self.key = key
        self.has_failed = has_failed


class CustomInvariant:
    """One function's results in one run.

    Args:
        evaluate: Returns why the states violate the invariant, "" if they do not, or None if it had no case to check.
            It may raise `InvariantError`.
        literals: The strings in the user's file.

    Attributes:
        returned, skipped: How many calls returned, and how many had an error.
        error: An error that no missing node or field explains.
        is_in_sweep: Whether to leave unknown keys and incompleteness to the sweep, because another seed may differ.
    """

    def __init__(
        self,
        function_name: str,
        evaluate: Callable[[States], str | None],
        literals: Collection[str] = (),
        nodes: Collection[NodeId] = (),
    ) -> None:
        self.name = f"invariant {function_name}"
        self.returned = 0
        self.skipped = 0
        self.error: InvariantError | None = None
        self.is_in_sweep = False
        self._evaluate = evaluate
        self._literals = literals
        self._results = 0
        self._keys = set(nodes)
        self._scanned: dict[NodeId, ProgramState] = {}
        self._missing: dict[object, str] = {}  # the first error of each key
        self._last_skip = ""
        self._suspected: Violation | None = None
        self._is_violated = False
        self._has_warned = False

    @property
    def checked(self) -> int:
        """How many calls had a result. A function that does not work has none."""
        return 0 if self.describe_failure() else self._results

    @property
    def known_literals(self) -> list[str]:
        return [key for key in self._literals if key in self._keys]

    def check(
        self, states: Mapping[NodeId, ProgramState], node: NodeId, at_us: Micros, confirm_us: Micros
    ) -> Violation | None:
        """Return the first violation, once it has lasted for `confirm_us`. `node` is the one that changed last."""
        if self._is_violated or isinstance(self.error, InvariantTimeout):
            return None
        reason = self._call(states)
        if not reason:
            self._results += reason is not None
            self._suspected = None
            return None
        if self._suspected is None:
            names = sorted(states, key=lambda name: name != node)
            observations = tuple(Observation(name, at_us, _summarize(states[name])) for name in names)
            self._suspected = Violation(self.name, at_us, reason, observations=observations)
        self._is_violated = at_us - self._suspected.at_us >= confirm_us
        self._results += self._is_violated
        return self._suspected if self._is_violated else None

    def _call(self, states: Mapping[NodeId, ProgramState]) -> str | None:
        for node, state in states.items():
            self._learn_keys(node, state)
        try:
            reason = self._evaluate({name: _build_argument(state) for name, state in states.items()})
        except InvariantError as error:
            if not (isinstance(error, MissingKey) and error.has_failed and not self._is_typo(error.key)):
                self._skip(error)
                return None
            reason = str(error)
        self.returned += 1
        return reason

    def _skip(self, error: InvariantError) -> None:
        self.skipped += 1
        if isinstance(error, MissingKey) and not error.has_failed:
            self._last_skip = str(error)
            if len(self._missing) < _KEYS_MAX or error.key in self._literals:
                self._missing.setdefault(error.key, str(error))
        elif self.error is None or isinstance(error, InvariantTimeout):
            self.error = error

    def _learn_keys(self, node: NodeId, state: ProgramState) -> None:
        """Collect the keys in the parts of a state that have changed."""
        before = self._scanned.get(node) or ProgramState()
        self._scanned[node] = state
        self._keys.add(node)
        values: list[Any] = [{name: each for name, each in state.fields.items() if each is not before.fields.get(name)}]
        self._keys.update(state.fields)
        if state.log is not None and state.log is not before.log:
            self._keys.update(("log", "log_first"))
            old = () if before.log is None else before.log.entries
            values += state.log.entries[len(old) :] if state.log.entries[: len(old)] == old else state.log.entries
        while values:
            value = values.pop()
            if isinstance(value, dict):
                self._keys.update(key for key in value if len(self._keys) < _KEYS_MAX or key in self._literals)
                values += value.values()
            elif isinstance(value, list):
                values += value

    def _is_typo(self, key: object) -> bool:
        return key in self._literals and key not in self._keys

    def _suggest(self, key: object) -> str:
        return did_you_mean(str(key), sorted(self._keys))

    def describe_mistake(self) -> str:
        """Return the error in the function itself, or ""."""
        if self._is_violated or self.error is None:
            return ""
        if isinstance(self.error, InvariantTimeout):
            return f"{self.name} {self.error}"
        suggestion = self._suggest(self.error.key) if isinstance(self.error, MissingKey) else ""
        return self._format_error(f"{self.error}{suggestion}")

    def _list_unknown_literals(self) -> dict[str, str]:
        return {
            str(key): f"{text}, which no node ever reported{self._suggest(key)}"
            for key, text in self._missing.items()
            if self._is_typo(key)
        }

    def list_key_notes(self) -> dict[str, str]:
        """Return a note for each unknown key that the user's file spells."""
        return {key: self._format_skips(text) for key, text in self._list_unknown_literals().items()}

    def describe_incompleteness(self) -> str:
        if self._results or self.skipped <= self.returned:
            return ""
        return self._format_error("; ".join(self._list_unknown_literals().values()) or self._last_skip)

    def describe_failure(self) -> str:
        """Return why the invariant was not really checked, or ""."""
        if not self.returned and not self.skipped:
            return f"{self.name} never ran, because no node reported any state"
        return self.describe_mistake() or ("" if self.is_in_sweep else self.describe_incompleteness())

    def take_warning(self) -> str:
        """Return the failure once, as soon as the function appears not to work. Otherwise return ""."""
        if self._has_warned or not (self.error or (self.skipped >= _SKIPS_BEFORE_WARNING and not self.returned)):
            return ""
        self._has_warned = True
        return self.describe_failure()

    def describe_gap(self) -> str:
        """Return what an invariant without a result lacked."""
        if self.skipped and self.describe_failure():
            return "it had an error"
        if self._suspected is not None:
            return "it was false too briefly to count"
        if self.skipped:
            return "a key was missing"
        return "no call reached an assert" if self.returned else "no node reported any state"

    def describe_caveat(self) -> str:
        """Return what an invariant without a failure left unchecked, or ""."""
        if self._is_violated or self.describe_failure():
            return ""
        if self._suspected is not None:
            return f"{self.name} was false at the end, but too briefly to count: {self._suspected.evidence}"
        if notes := self.list_key_notes():
            return "" if self.is_in_sweep else "; ".join(notes.values())
        if self.skipped > self.returned:
            return self._format_skips(self._last_skip)
        return next((self._format_skips(text) for key, text in self._missing.items() if key not in self._keys), "")

    def _format_skips(self, text: str) -> str:
        return f"{self.name} skipped {'most' if self.skipped > self.returned else 'some'} steps: {text}"

    def _format_error(self, text: str) -> str:
        advice = (
            ""
            if self.returned or any(map(self._suggest, self._missing))
            else "; if it is a helper, start its name with an underscore"
        )
        return f"{self.name} had an error in {self.skipped:,} of {self.skipped + self.returned:,} calls: {text}{advice}"


def _build_argument(state: ProgramState) -> dict[str, Any]:
    if state.log is None:
        return dict(state.fields)
    return {**state.fields, "log": list(state.log.entries), "log_first": state.log.first_index}


def _summarize(state: ProgramState) -> str:
    parts = [f"{name}={format_value(value)}" for name, value in state.fields.items()]
    parts += [f"log ends at {state.log.last_index}"] if state.log else []
    return shorten(", ".join(parts), _SHOWN_CHARS_MAX)
