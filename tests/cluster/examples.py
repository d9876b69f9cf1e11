"""Example counts for Hypothesis tests that scale with the active profile."""

from __future__ import annotations

from hypothesis import settings

_HYPOTHESIS_DEFAULT = 100


def scaled_examples(full: int) -> int:
    """Return `full`, reduced in proportion if the active profile runs fewer examples than Hypothesis's default."""
    return max(1, full * settings().max_examples // _HYPOTHESIS_DEFAULT)
