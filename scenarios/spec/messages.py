"""Formats the parts that validation error messages share."""

from __future__ import annotations

from collections.abc import Collection

from cluster.commands.words import did_you_mean

_CHOICES_SHOWN_MAX = 20


def format_choices(text: str, known: Collection[str]) -> str:
    """Format the end of an error about an unknown name: the closest match, and the valid names."""
    names = sorted(set(known))
    more = f" and {len(names) - _CHOICES_SHOWN_MAX} more" if len(names) > _CHOICES_SHOWN_MAX else ""
    return f"{did_you_mean(text, names)}; valid values: {', '.join(names[:_CHOICES_SHOWN_MAX]) or 'none'}{more}"
