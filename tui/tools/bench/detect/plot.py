"""Draws the text plot of `bench detect`: false positives against detection time, on logarithmic axes.

Each point is one setting of a failure detector, marked with that detector's letter.
"""

from collections.abc import Sequence
from math import floor, log, log10
from typing import Final

from tui.tools.bench.detect.sweep import SettingResult

PLOT_WIDTH: Final = 61
_TICK_SPACING: Final = 12
_LABEL_WIDTH: Final = 12
_OVERLAP_MARK: Final = "+"


def plot_tradeoff(results: Sequence[SettingResult]) -> list[str]:
    """Return the lines of the plot.

    Each row covers a factor of ten in the false positive rate. The last row has the settings without false positives.
    """
    times_ms = [max(1.0, result.detection_p50_ms) for result in results]
    fastest_ms = min(times_ms)
    span = max(2.0, max(times_ms) / fastest_ms)
    decades = [_false_positive_exponent(result) for result in results]
    nonzero = [decade for decade in decades if decade is not None]
    rows: dict[int | None, list[str]] = {
        decade: [" "] * PLOT_WIDTH
        for decade in (*range(max(nonzero, default=-1), min(nonzero, default=0) - 1, -1), None)
    }
    # The current setting is drawn last, so that nothing hides it.
    for result, time_ms, decade in sorted(zip(results, times_ms, decades, strict=True), key=lambda p: p[0].is_current):
        row = rows[decade]
        column = round(log(time_ms / fastest_ms, span) * (PLOT_WIDTH - 1))
        letter = result.detector[0]
        if result.is_current:
            row[column] = letter.upper()
        else:
            row[column] = letter if row[column] in (" ", letter) else _OVERLAP_MARK
    lines = ["  False positives per hour"]
    for decade, row in rows.items():
        label = "none" if decade is None else f"≥ {10**decade:,}"
        lines.append(f"{label:>{_LABEL_WIDTH}} │{''.join(row)}".rstrip())
    indent = " " * (_LABEL_WIDTH + 1)
    lines.append(indent + "└" + "".join("─" if column % _TICK_SPACING else "┬" for column in range(PLOT_WIDTH)))
    ticks_ms = [fastest_ms * span ** (column / (PLOT_WIDTH - 1)) for column in range(0, PLOT_WIDTH, _TICK_SPACING)]
    lines.append((indent + " " + "".join(f"{tick_ms:<{_TICK_SPACING}.0f}" for tick_ms in ticks_ms)).rstrip())
    lines.append(f"{indent} Median detection time, ms (log scale)")
    legend = ", ".join(f"{name[0]} {name}" for name in dict.fromkeys(result.detector for result in results))
    lines.append(f"  {legend}, {_OVERLAP_MARK} overlapping points; uppercase: current setting")
    return lines


def _false_positive_exponent(result: SettingResult) -> int | None:
    """Return the power of ten at or below the false positive rate, or None if there were no false positives."""
    return floor(log10(result.false_positives_per_hour)) if result.false_positives else None
