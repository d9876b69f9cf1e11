"""Marks that several test modules share, and shortcuts for `pytest.param` that mark only some cases of a test."""

from collections.abc import Collection, Iterable

import pytest

from cluster.runtime import native

# For tests that monkeypatch part of a module: compiled code does not see the patch.
interpreted = pytest.mark.skipif(native.STATE == native.USED, reason="replaces a part of a compiled module")


def exhaustive_except(values: Iterable[object], default: Collection[object]) -> list[object]:
    """Return `values` as parameters for one argument, with all but those in `default` marked `exhaustive`."""
    return _mark_cases(values, default, chosen_marks=[], other_marks=[pytest.mark.exhaustive])


def slow_except(values: Iterable[object], exhaustive: Collection[object]) -> list[object]:
    """Return `values` as parameters for one argument, marked `exhaustive` if listed there and otherwise `slow`."""
    return _mark_cases(values, exhaustive, chosen_marks=[pytest.mark.exhaustive], other_marks=[pytest.mark.slow])


def _mark_cases(values, chosen, chosen_marks, other_marks):
    values = list(values)
    unknown = [value for value in chosen if value not in values]
    assert not unknown, f"not among the values: {unknown}"
    return [pytest.param(value, marks=chosen_marks if value in chosen else other_marks) for value in values]
