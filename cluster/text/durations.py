"""Formats durations for people. Commands and JSON keep their exact values, and do not use this module.

A duration is rounded by `format_duration`. Only a setting, or a figure that the reader must add to or compare with
another, uses `format_precise_duration`.
"""

# allow-file(prose): converts the units in finished text for display

import re

_LONG_MILLISECONDS = re.compile(r"\b(\d{4,}) ms\b")
_PRECISE_MS_MAX = 10_000  # a fifth digit would be hard to read, and would not fit the columns of tables


def round_to_ms(duration_us: float) -> int:
    return int(duration_us + 500) // 1_000


def format_duration(duration_us: float) -> str:
    """Format a duration as `420 ms`, `3.2 s`, `1:45` or `2:03:10`. A negative duration is `0 ms`."""
    duration_ms = round_to_ms(max(0, duration_us))
    if duration_ms < 1_000:
        return f"{duration_ms} ms"
    tenths = int(duration_us + 50_000) // 100_000
    if tenths < 1_000:
        return f"{tenths // 10}.{tenths % 10} s"
    minutes, seconds = divmod(tenths // 10, 60)  # rounded down, like the clock beside it
    hours, minutes = divmod(minutes, 60)
    return f"{hours}:{minutes:02}:{seconds:02}" if hours else f"{minutes}:{seconds:02}"


def format_precise_duration(duration_us: int) -> str:
    """Format a duration as `format_duration` does, unless that would lose milliseconds: `0.5 ms`, `1168 ms`."""
    if 0 < duration_us < 1_000:
        return f"{duration_us / 1_000:g} ms"
    duration_ms = round_to_ms(duration_us)
    if duration_ms % 100 and duration_ms < _PRECISE_MS_MAX:
        return f"{duration_ms} ms"
    return format_duration(duration_us)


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
