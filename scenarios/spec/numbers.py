"""Rejects numbers in an incident spec that are `nan`, infinite or too large."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Any

from cluster.text.input_limits import SPEC_NUMBER_MAX


def number_errors(value: object, key: str = "") -> Iterator[str]:
    """Yield an error for each number in a parsed spec that is `nan`, infinite or too large.

    Each error starts with the number's path in the spec. `key` is the path of `value`, or "" for the whole spec.
    """
    if isinstance(value, dict):
        for name, item in value.items():
            yield from number_errors(item, f"{key}.{name}" if key else name)
    elif isinstance(value, list):
        for index, item in enumerate(value):
            yield from number_errors(item, f"{key}[{index}]")
    elif (
        isinstance(value, int | float) and not abs(value) <= SPEC_NUMBER_MAX and not _is_unlimited_argument(key, value)
    ):
        yield f"{key}: expected a finite number within ±{SPEC_NUMBER_MAX:,}, got {value}"


def without_invalid_numbers(value: Any) -> Any:
    """Return a parsed spec with 1 in place of each out-of-range number, so that validation can continue."""
    if isinstance(value, dict):
        return {name: without_invalid_numbers(item) for name, item in value.items()}
    if isinstance(value, list):
        return [*map(without_invalid_numbers, value)]
    return 1 if isinstance(value, int | float) and not abs(value) <= SPEC_NUMBER_MAX else value


def _is_unlimited_argument(key: str, value: float) -> bool:
    """Return whether this is an infinite process argument, which the incident's own code may read as "no limit"."""
    return key.startswith("proc[") and ".args." in key and math.isinf(value)
