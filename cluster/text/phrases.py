"""Formats counts and lists as English phrases."""

from __future__ import annotations

from collections.abc import Sequence


def pluralize(count: int, singular: str, plural: str = "") -> str:
    """Return the form of a noun that agrees with `count`. The plural defaults to the singular plus "s"."""
    return singular if count == 1 else plural or f"{singular}s"


def format_count(count: int, singular: str, plural: str = "") -> str:
    """Format a count with its noun: `1 batch`, `1,200 batches`."""
    return f"{count:,} {pluralize(count, singular, plural)}"


def join_words(words: Sequence[str], conjunction: str = "and") -> str:
    """Join words as a list: `a`, `a and b`, `a, b and c`."""
    return f"{', '.join(words[:-1])} {conjunction} {words[-1]}" if len(words) > 1 else "".join(words)
