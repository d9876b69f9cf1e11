"""Draws the text plot of `bench detect`: false positives against detection time, on logarithmic axes.

Each point is one setting of a failure detector, marked with that detector's letter.
"""

from __future__ import annotations

from collections.abc import Sequence
from math import floor, log, log10
from typing import Final

from tui.tools.bench.detect.sweep import SettingResult

COLUMNS: Final = 61
_TICK_COLUMNS: Final = 12
_LABEL_COLUMNS: Final = 12
_OVERLAP: Final = "+"


def plot_tradeoff(results: Sequence[SettingResult]) -> list[str]:
    """Return the lines of the plot.

    Each row covers a factor of ten in the false positive rate. The last row has the settings without false positives.
    """
    times_ms = [max(1.0, result.detection_p50_ms) for result in results]
    fastest_ms = min(times_ms)
    span = max(2.0, max(times_ms) / fastest_ms)
    decades = [_decade(result) for result in results]
    nonzero = [decade for decade in decades if decade is not None]
    rows: dict[int | None, list[str]] = {
        decade: [" "] * COLUMNS for decade in (*range(max(nonzero, default=-1), min(nonzero, default=0) - 1, -1), None)
    }
    # The current setting is drawn last, so that nothing hides it.
    for result, time_ms, decade in sorted(zip(results, times_ms, decades, strict=True), key=lambda p: p[0].is_current):
        row = rows[decade]
        column = round(log(time_ms / fastest_ms, span) * (COLUMNS - 1))
        letter = result.detector[0]
        if result.is_current:
            row[column] = letter.upper()
        else:
            row[column] = letter if row[column] in (" ", letter) else _OVERLAP
    lines = ["  False positives per hour"]
    for decade, row in rows.items():
        label = "none" if decade is None else f"≥ {10**decade:,}"
        lines.append(f"{label:>{_LABEL_COLUMNS}} │{''.join(row)}".rstrip())
    indent = " " * (_LABEL_COLUMNS + 1)
    lines.append(indent + "└" + "".join("─" if column % _TICK_COLUMNS else "┬" for column in range(COLUMNS)))
    ticks_ms = [fastest_ms * span ** (column / (COLUMNS - 1)) for column in range(0, COLUMNS, _TICK_COLUMNS)]
    lines.append((indent + " " + "".join(f"{tick_ms:<{_TICK_COLUMNS}.0f}" for tick_ms in ticks_ms)).rstrip())
    lines.append(f"{indent} Median detection time, ms (log scale)")
    legend = ", ".join(f"{name[0]} {name}" for name in dict.fromkeys(result.detector for result in results))
    lines.append(f"  {legend}, {_OVERLAP} overlapping points; uppercase: current setting")
    return lines


def _decade(result: SettingResult) -> int | None:
    """Return the power of ten at or below the false positive rate, or None if there were no false positives."""
    return floor(log10(result.false_positives_per_hour)) if result.false_positives else None
