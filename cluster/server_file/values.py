"""Parses the choices and timeouts that occur in several tables of a server file."""

from collections.abc import Collection

from cluster.commands.quantities import parse_duration
from cluster.commands.words import did_you_mean
from cluster.core.types import SECOND, Micros
from cluster.server_file.errors import ServerFileError, quote


def parse_choice(text: str, choices: Collection[str], path: str, key: str) -> str:
    """Return one of `choices`, ignoring case and surrounding spaces."""
    choice = text.strip().lower()
    if choice not in choices:
        raise ServerFileError(path, key, f"unknown value {quote(choice)}{suggest(choice, choices)}")
    return choice


def suggest(text: str, known: Collection[str]) -> str:
    """Return a suffix for an error message: the closest of the `known` names, or else all of them."""
    names = [name for name in known if name]
    return did_you_mean(text[:100], names) or (f" (choose from {', '.join(names)})" if names else "")


def parse_timeout(path: str, key: str, text: str, *, allows_zero: bool = False) -> Micros:
    """Parse a duration of up to an hour. Return 0 if `text` is empty."""
    timeout_us = parse_duration(text[:40]) if text else 0
    timeout_min_us = 0 if allows_zero or not text else 1
    if timeout_us is None or not timeout_min_us <= timeout_us <= 3_600 * SECOND:
        raise ServerFileError(path, key, f'expected a duration of up to 1h, such as "90s", got {quote(text)}')
    return timeout_us
