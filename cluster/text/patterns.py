"""Compiles the regular expressions in users' files."""

from __future__ import annotations

import re
import warnings

from cluster.core.errors import UsageError


def compile_pattern(pattern: str) -> re.Pattern[str]:
    """Compile a regular expression. Raise `UsageError` if Python rejects it or warns about it."""
    try:
        with warnings.catch_warnings(action="error"):  # such as for the POSIX class [[:digit:]], which Python lacks
            return re.compile(pattern)
    except (re.error, Warning, OverflowError, RecursionError, ValueError) as error:
        raise UsageError(f"invalid regular expression: {error}") from None
