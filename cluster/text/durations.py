"""Formats durations for display."""

# allow-file(prose): converts the units in finished text for display

from __future__ import annotations

import re

_LONG_MILLISECONDS = re.compile(r"\b(\d{4,}) ms\b")


def format_duration(duration_us: int) -> str:
    """Format a duration as `420 ms` or `3.2 s`."""
    return f"{duration_us / 1000:.0f} ms" if duration_us < 1_000_000 else f"{duration_us / 1_000_000:.1f} s"


def format_elapsed(span_us: int) -> str:
    """Format a duration as a clock would, rounded down: `420 ms`, `3.2 s`, `1:45`, `2:03:10`."""
    if span_us < 1_000_000:
        return f"{max(0, span_us) // 1_000} ms"
    if span_us < 100_000_000:
        # Truncate: 99.96 s must not read 100.0 s beside a clock that shows 1:39.
        tenths = span_us // 100_000
        return f"{tenths // 10}.{tenths % 10} s"
    minutes, seconds = divmod(span_us // 1_000_000, 60)
    hours, minutes = divmod(minutes, 60)
    return f"{hours}:{minutes:02}:{seconds:02}" if hours else f"{minutes}:{seconds:02}"


def format_minutes(seconds: float) -> str:
    """Format a duration as `1:05`, rounded down. A negative duration is `0:00`."""
    minutes, rest = divmod(max(0, int(seconds)), 60)
    return f"{minutes}:{rest:02}"


def humanize_durations(reason: str) -> str:
    """Rewrite each duration of 1000 ms or more in the text as seconds."""
    return (
        _LONG_MILLISECONDS.sub(lambda found: format_duration(int(found[1]) * 1_000), reason)
        if " ms" in reason
        else reason
    )
