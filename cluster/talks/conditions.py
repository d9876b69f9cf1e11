"""The conditions of a step's `until` and `expect`.

A condition is a comparison (`{votes} >= 3`), a duration (`2s`), a pattern of the debugger (`role leader`), or the
absence of a pattern (`no role leader`).
"""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Mapping
from typing import Any, Final

from cluster.causes.lab.breakpoints import parse_breakpoints
from cluster.causes.patterns import OPERATORS, Pattern, find_matches
from cluster.causes.picture.clip import Footage
from cluster.commands.quantities import parse_duration
from cluster.core.errors import UsageError
from cluster.core.types import NodeId
from cluster.talks.values import PLACEHOLDER, Duration, Lookup, Observation, Value, fill, look_up

_COMPARISON: Final = re.compile(r"(\{[^{}]*\}) ?([!<>=]=|[=<>]) ?(.+)")
_TYPE_NAMES: Final[dict[type, str]] = {Duration: "a duration", int: "a whole number", str: "a name"}


class Condition:
    """A parsed condition. `earlier` has the values of earlier steps. Raises `UsageError` if the text is invalid."""

    def __init__(self, text: str, earlier: Mapping[str, Lookup]) -> None:
        self.text = " ".join(text.split())
        self._earlier = earlier
        is_duration = parse_duration(self.text.replace(" ", "")) is not None
        self._comparison = _COMPARISON.fullmatch(f"{{elapsed}} >= {self.text}" if is_duration else self.text)
        self.is_negated = self.text.lower().split()[:1] == ["no"]
        self.pattern: Pattern | None = None
        if self._comparison is None:
            pattern = fill(self.text[3:] if self.is_negated else self.text, earlier)
            try:
                (self.pattern,) = parse_breakpoints((pattern,))
            except UsageError as error:
                raise UsageError(f"{error}; conditions look like 'role leader', '2s' or '{{term}} > 1'") from None

    def compare(self, values: Lookup) -> bool:
        """Evaluate a comparison. It does not hold if the run lacks one of its values."""
        assert self._comparison is not None, "the condition is not a pattern"
        left: Any = self._read_operand(self._comparison[1], values)
        right: Any = self._read_operand(self._comparison[3], values)
        if left is None or right is None:
            return False
        operator = self._comparison[2].replace("==", "=")
        if type(left) is not type(right):
            raise UsageError(f"cannot compare {_TYPE_NAMES[type(left)]} with {_TYPE_NAMES[type(right)]}")
        if isinstance(left, str) and operator not in ("=", "!="):
            raise UsageError(f"names have no order: use = or != instead of {operator}")
        return OPERATORS[operator](left, right)

    def holds(self, footage: Footage, peer: NodeId) -> bool:
        if self.pattern is None:
            return self.compare(Observation(footage, peer))
        return (self.find_stop(footage, peer) is None) == self.is_negated

    def find_stop(self, footage: Footage, peer: NodeId) -> int | None:
        """Return the step of the pattern's first match, or one at which the comparison becomes true, or None."""
        if self.pattern is not None:
            match = next(find_matches(footage.trace, self.pattern, footage.first_step), None)
            return match.step if match is not None and match.step <= footage.last_step else None
        if not self.holds(footage, peer):
            return None
        # Go back in growing strides, because the comparison may also have held before the step's commands.
        stride = 1
        steps = range(footage.first_step, footage.last_step + 1)

        def holds_at(step: int) -> bool:
            return self.holds(footage._replace(last_step=step), peer)

        while stride < len(steps) and holds_at(steps[-stride]):
            stride += max(1, stride // 4)
        return steps[bisect_left(steps, True, lo=max(0, len(steps) - stride), key=holds_at)]

    def describe_miss(self, footage: Footage, peer: NodeId) -> str:
        """Say what the run shows instead."""
        if self.pattern is not None:
            return f"'{self.pattern.text}' {'occurred' if self.is_negated else 'did not occur'}"
        steps: dict[str, Lookup] = {**self._earlier, "": Observation(footage, peer)}
        values = {name: look_up(name, steps) for name in PLACEHOLDER.findall(self.text) or ["elapsed"]}
        found = ", ".join(f"{name}: {'none' if value is None else str(value)}" for name, value in values.items())
        return f"'{self.text}' does not hold ({found})"

    def _read_operand(self, text: str, values: Lookup) -> Value | None:
        if (placeholder := PLACEHOLDER.fullmatch(text)) is not None:
            return look_up(placeholder[1], {**self._earlier, "": values})
        if text.isdecimal():
            return int(text)
        duration_us = parse_duration(text.replace(" ", ""))
        return text.lower() if duration_us is None else Duration(duration_us)
