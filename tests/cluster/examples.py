"""Example counts for Hypothesis tests that scale with the active profile."""

import pytest
from hypothesis import given, settings

_HYPOTHESIS_DEFAULT = 100


def scaled_examples(full: int) -> int:
    """Return `full`, reduced in proportion if the active profile runs fewer examples than Hypothesis's default."""
    return max(1, full * settings().max_examples // _HYPOTHESIS_DEFAULT)


def given_examples(*strategies, ci, slow, **named_strategies):
    """Work like `given`, but make two cases: one of `ci` examples, and a slow one of `slow` examples.

    CI repeats the same examples in every run, so the long search belongs in the slow case.
    """
    counts = [pytest.param(scaled_examples(ci), id="short"), pytest.param(slow, id="long", marks=pytest.mark.slow)]

    def decorate(check):
        @pytest.mark.parametrize("count", counts)
        def test(count):
            search = given(*strategies, **named_strategies)(check)
            settings(max_examples=count)(search)()

        return test

    return decorate
