"""The conditions of a step's `until` and `expect`.

A condition is a comparison (`{votes} >= 3`), a duration (`2s`), a pattern of the debugger (`role leader`), or the
absence of a pattern (`no role leader`).
"""

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from cluster.check.invariants import GOSSIP_MONITORS, MONITORS
from cluster.commands.quantities import parse_duration
from cluster.core.errors import UsageError
from cluster.core.types import NodeId
from cluster.debugger.built_in.breakpoints import parse_breakpoints
from cluster.debugger.picture.clip import Footage
from cluster.debugger.search.patterns import OPERATORS, Pattern, find_matches
from cluster.scripts.expectation import CHECK_NAME
from cluster.telemetry.display.check_names import DISPLAY_NAMES, display_check
from cluster.telemetry.tracing.input_kinds import SNAPSHOT, SNAPSHOT_RESPONSE
from scenarios.talks.values import PLACEHOLDER, VALUES, Duration, Lookup, Observation, Value, fill, look_up

_COMPARISON: Final = re.compile(r"(\{[^{}]*\})\s*([!<>=]=|[=<>])\s*(.+)", re.DOTALL)
# In 0.5.0, `{leader} != WORD` tested for a leader with any word. These are the words for which that is no mistake.
_NO_VALUE: Final = ("none", "nobody", "no one", "nothing", "null", "nil", "unknown", "-", '""', "''")
_TYPE_NAMES: Final[dict[type, str]] = {Duration: "a duration", int: "a whole number", str: "a name"}
_CHECK_NAMES: Final = (
    CHECK_NAME,
    *DISPLAY_NAMES.values(),
    *(display_check(monitor.name) for monitor in (*MONITORS, *GOSSIP_MONITORS)),
)


class Condition:
    """A parsed condition. `earlier` has the values of earlier steps. Raises `UsageError` if the text is invalid."""

    def __init__(self, text: str, earlier: Mapping[str, Lookup]) -> None:
        self.text = " ".join(text.split())
        self._earlier = earlier
        self.duration_us = parse_duration(self.text.replace(" ", ""))
        is_duration = self.duration_us is not None
        self._comparison = _COMPARISON.fullmatch(f"{{elapsed}} >= {self.text}" if is_duration else text.strip())
        self._names = [name.strip().lower() for name in PLACEHOLDER.findall(self.text) if name] or ["elapsed"]
        self.is_negated = self.text.lower().split()[:1] == ["no"]
        self.pattern: Pattern | None = None
        if self._comparison is None:
            pattern = fill(self.text[3:] if self.is_negated else self.text, earlier)
            try:
                (self.pattern,) = parse_breakpoints((pattern,))
            except UsageError as error:
                raise UsageError(f"{error}; conditions look like 'role leader', '2s' or '{{term}} > 1'") from None

    @property
    def needs_snapshot(self) -> bool:
        kinds = () if self.pattern is None else self.pattern.kinds
        return SNAPSHOT in kinds or SNAPSHOT_RESPONSE in kinds or "snapshot" in self._names

    def compare(self, values: Lookup) -> bool:
        """Evaluate a comparison. If the run lacks one of its values, only `= none` holds."""
        assert self._comparison is not None, "the condition is not a pattern"
        left: Any = self._read_operand(self._comparison[1], values)
        right: Any = self._read_operand(self._comparison[3], values)
        operator = self._comparison[2].replace("==", "=")
        if self._means_no_value(right) and operator in ("=", "!="):
            return (left is None) == (operator == "=")
        if left is None or right is None:
            return False
        if type(left) is not type(right):
            raise UsageError(f"cannot compare {_TYPE_NAMES[type(left)]} with {_TYPE_NAMES[type(right)]}")
        if isinstance(left, str) and operator not in ("=", "!="):
            raise UsageError(f"names have no order: use = or != instead of {operator}")
        return OPERATORS[operator](left, right)

    def _means_no_value(self, operand: Value | None) -> bool:
        # `none` and `unknown` are values of `{reply}`, and `-` is the `{logs}` of a single empty node.
        return operand in _NO_VALUE and self._names[0].rpartition(".")[2] not in ("reply", "logs")

    def check_comparison(self, examples: Lookup, nodes: Sequence[NodeId]) -> None:
        """Raise `UsageError` if the sides could never be equal, in which case `!=` would always hold."""
        self.compare(examples)
        assert self._comparison is not None, "the condition is not a pattern"
        literal = self._read_operand(self._comparison[3], examples)
        if len(self._names) > 1 or not isinstance(literal, str) or self._means_no_value(literal):
            return
        value_name = self._names[0].rpartition(".")[2]
        if form := VALUES[value_name].form:
            if not re.fullmatch(form, literal):
                raise UsageError(f"{{{value_name}}} cannot be {literal[:40]!r}; it looks like {examples(value_name)!r}")
            return
        noun, known = ("check", _CHECK_NAMES) if value_name == "check" else ("node", nodes)
        # allow(prose): the syntax of a talk's conditions
        for name in re.split(", | and ", literal) if value_name in ("voters", "rejecters") else [literal]:
            if name not in known:
                raise UsageError(f"the lab has no {noun} {name[:40]!r}; write a value in braces, as in {{ID.leader}}")

    def holds(self, footage: Footage, peer: NodeId) -> bool:
        if self.pattern is None:
            return self.compare(Observation(footage, peer))
        return (self.find_stop(footage, peer) is None) == self.is_negated

    def find_stop(self, footage: Footage, peer: NodeId, since_step: int = 0) -> int | None:
        """Return the step of the pattern's first match, or the last one at which the comparison became true, or None.

        For example, if a write takes `{copies}` through 5, 0, 1, 2, 3, then `{copies} = 2` stops at the 2, although it
        no longer holds. `{copies} = 5` has no stop yet: a comparison that held from the start counts only if it still
        holds. A comparison is not tested before `since_step`.
        """
        if self.pattern is not None:
            match = next(find_matches(footage.trace, self.pattern, footage.first_step), None)
            return match.step if match is not None and match.step <= footage.last_step else None
        stop = None
        for step in reversed(self._list_steps_to_test(footage, max(since_step, footage.first_step))):
            if self.holds(footage._replace(last_step=step), peer):
                stop = step
            elif stop is not None:
                return stop
        return stop if stop is not None and self.holds(footage, peer) else None

    def is_reached(self, footage: Footage, peer: NodeId) -> bool:
        """Return whether the condition holds after the footage's last step, given that it did not hold before."""
        if self.pattern is not None:
            return self.holds(footage._replace(first_step=footage.last_step - 1), peer)
        return self._may_change_at(footage, footage.last_step) and self.holds(footage, peer)

    def _list_steps_to_test(self, footage: Footage, first_step: int) -> list[int]:
        later = range(first_step + 1, footage.last_step + 1)
        return [first_step, *(step for step in later if self._may_change_at(footage, step))]

    def _may_change_at(self, footage: Footage, step: int) -> bool:
        # The values of earlier steps are constant.
        return any(VALUES[name].may_change_at(footage.trace, step) for name in self._names if name in VALUES)

    def describe_miss(self, footage: Footage, peer: NodeId) -> str:
        """Say what the run shows instead."""
        if self.pattern is not None:
            return f"'{self.pattern.text}' {'occurred' if self.is_negated else 'did not occur'}"
        steps: dict[str, Lookup] = {**self._earlier, "": Observation(footage, peer)}
        values = {name: look_up(name, steps) for name in self._names}
        found = ", ".join(f"{name}: {'none' if value is None else str(value)}" for name, value in values.items())
        return f"'{self.text}' does not hold ({found})"

    def _read_operand(self, text: str, values: Lookup) -> Value | None:
        if (placeholder := PLACEHOLDER.fullmatch(text)) is not None and placeholder[1] is not None:
            return look_up(placeholder[1], {**self._earlier, "": values})
        if text.startswith(("=", "<", ">")):
            raise UsageError(f"unknown operator; choose from {', '.join(OPERATORS)}")
        if "{" in text.replace("{{", ""):
            raise UsageError("a comparison has one value on each side; give several conditions as a list in `expect`")
        if self._names[0].rpartition(".")[2] == "reply":
            return fill(text, {})  # the case and the spaces of a user's value matter
        text = " ".join(text.split())
        if text.isdecimal():
            return int(text)
        duration_us = parse_duration(text.replace(" ", ""))
        return text.lower() if duration_us is None else Duration(duration_us)
