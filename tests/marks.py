"""Marks that several test modules share."""

from __future__ import annotations

from collections.abc import Collection, Iterable

import pytest

from cluster.runtime import native

# For tests that monkeypatch part of a module: compiled code does not see the patch.
interpreted = pytest.mark.skipif(native.STATE == native.USED, reason="replaces a part of a compiled module")


def exhaustive_except(values: Iterable[object], default: Collection[object]) -> list[object]:
    """Return `values` as parameters for one argument, with all but those in `default` marked `exhaustive`."""
    values = list(values)
    unknown = [value for value in default if value not in values]
    assert not unknown, f"not among the values: {unknown}"
    return [value if value in default else pytest.param(value, marks=pytest.mark.exhaustive) for value in values]


def slow_except(values: Iterable[object], exhaustive: Collection[object]) -> list[object]:
    """Return `values` as parameters for one argument, marked `exhaustive` if listed there and otherwise `slow`."""
    values = list(values)
    unknown = [value for value in exhaustive if value not in values]
    assert not unknown, f"not among the values: {unknown}"
    return [
        pytest.param(value, marks=pytest.mark.exhaustive if value in exhaustive else pytest.mark.slow)
        for value in values
    ]
