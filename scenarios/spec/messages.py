"""Formats the parts that validation error messages share."""

from collections.abc import Collection

from cluster.commands.words import did_you_mean

_CHOICES_SHOWN_MAX = 20


def format_choices(unknown_name: str, valid_names: Collection[str]) -> str:
    """Format the end of an error about an unknown name: the closest match, and the valid names."""
    names = sorted(set(valid_names) - {""})
    more = f" and {len(names) - _CHOICES_SHOWN_MAX} more" if len(names) > _CHOICES_SHOWN_MAX else ""
    return f"{did_you_mean(unknown_name, names)}; valid values: {', '.join(names[:_CHOICES_SHOWN_MAX]) or 'none'}{more}"
