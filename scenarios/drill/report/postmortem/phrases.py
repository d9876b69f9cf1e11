"""Formats phrases and sentences for the post-mortem report of an on-call drill."""

from collections.abc import Iterable
from itertools import groupby

from scenarios.drill.model.batch_result import BatchResult


def format_batches(batches: Iterable[BatchResult]) -> str:
    """Name batches by their numbers: `batch 3`, `batches 3–5, 7`."""
    numbers = sorted({batch.number for batch in batches})
    ranges = []
    for _, run in groupby(enumerate(numbers), key=lambda item: item[1] - item[0]):
        first, *rest = (number for _, number in run)
        ranges.append(f"{first}–{rest[-1]}" if rest else str(first))
    return f"{'batch' if len(numbers) == 1 else 'batches'} {', '.join(ranges)}"


def capitalize(text: str) -> str:
    """Capitalize the first letter, unless the first word is an identifier such as `w1`."""
    return text[:1].upper() + text[1:] if text.partition(" ")[0].rstrip(":,").isalpha() else text


def as_sentence(text: str) -> str:
    """Collapse the spaces in a phrase, capitalize it and end it with a full stop."""
    phrase = capitalize(" ".join(text.split()))
    return phrase if phrase.endswith((".", "?", "!")) else f"{phrase}."
