"""Formats the results of a command script (`--script`) as text, with one row per script line.

The input is the `script` list in the JSON report of `faultline live` or `faultline sim`.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from cluster.commands import display_command
from cluster.telemetry.command_outcome import CommandOutcome
from cluster.text.plaintext import mask_controls

# A label and its text.
Row = tuple[str, str]


def format_rows(rows: Iterable[Row]) -> list[str]:
    """Format each row as a line, with the labels in a column. Mask control characters, which user data may contain."""
    return [mask_controls(f"{label:<10} {text}") for label, text in rows]


def outcome_label(outcome: str) -> str:
    return "MISSED" if outcome == CommandOutcome.MISSED else outcome.replace("_", " ")


def script_rows(entries: Iterable[Mapping[str, Any]]) -> list[Row]:
    """Return one row for each script line."""
    return [(outcome_label(entry["outcome"]), _describe_line(entry)) for entry in entries]


def _describe_line(entry: Mapping[str, Any]) -> str:
    head = f"line {entry['line']}: {display_command(entry['text'])}"
    counts = entry["counts"]
    if sum(counts.values()) == 1:
        return f"{head}: {entry['detail']}"
    parts = [
        f"{count} {outcome_label(outcome).lower()} (first: {entry['details'][outcome]})"
        for outcome, count in counts.items()
    ]
    if len(entry.get("values", ())) > 1:
        values = [
            f"{'no value' if read['value'] is None else read['value']} ({read['count']})" for read in entry["values"]
        ]
        parts.append(f"values: {', '.join(values)}{', and more' if entry['values_truncated'] else ''}")
    return f"{head}: {'; '.join(parts)}"
