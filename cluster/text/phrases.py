"""Formats counts and lists as English phrases."""

from collections.abc import Sequence


def pluralize(count: int, singular: str, plural: str = "") -> str:
    """Return the form of a noun that agrees with `count`. The plural defaults to the singular plus "s"."""
    return singular if count == 1 else plural or f"{singular}s"


def format_count(count: int, singular: str, plural: str = "") -> str:
    """Format a count with its noun: `1 batch`, `1,200 batches`."""
    return f"{count:,} {pluralize(count, singular, plural)}"


def format_ordinal(number: int) -> str:
    """Return `1st`, `2nd`, `11th` or `23rd`."""
    if number % 100 in (11, 12, 13):
        return f"{number}th"
    suffix = {1: "st", 2: "nd", 3: "rd"}.get(number % 10, "th")
    return f"{number}{suffix}"


def join_words(words: Sequence[str], conjunction: str = "and") -> str:
    """Join words as a list: `a`, `a and b`, `a, b and c`."""
    return f"{', '.join(words[:-1])} {conjunction} {words[-1]}" if len(words) > 1 else "".join(words)


def shorten(text: str, limit: int) -> str:
    """Cut a text to `limit` characters. The ellipsis also lets a secret that was cut in two be masked."""
    return text if len(text) <= limit else text[: limit - 1] + "…"
