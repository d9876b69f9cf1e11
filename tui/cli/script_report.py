"""Formats the rows that the text reports share: one for each script line, note and warning, and the verdict."""

from collections.abc import Iterable

from cluster.commands import display_command
from cluster.reports.base_report import Remarks, Report
from cluster.reports.skips import RunWarning
from cluster.reports.unchecked import describe_unchecked
from cluster.scripts.results import LineResult
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.text.phrases import format_count
from cluster.text.plaintext import mask_controls
from tui.cli.exits import GOOD, INTERRUPTED, UNKNOWN, VIOLATION, print_error

# A label and its text.
Row = tuple[str, str]
LABEL_WIDTH = 10
_VERDICTS = {GOOD: "PASS", VIOLATION: "VIOLATION", UNKNOWN: "UNKNOWN", INTERRUPTED: "INTERRUPTED"}


def format_rows(rows: Iterable[Row]) -> list[str]:
    """Format each row as a line, with the labels in a column. Mask control characters, which user data may contain."""
    return [mask_controls(f"{label:<{LABEL_WIDTH}} {' '.join(text.splitlines())}") for label, text in rows]


def unchecked_rows(report: Report, *, is_brief: bool = False) -> list[Row]:
    return [("unchecked", describe_unchecked(report.unchecked, is_brief=is_brief))] if report.unchecked else []


def warning_rows(remarks: Remarks) -> list[Row]:
    """Return one row for each note and warning."""
    return [*(("note", note) for note in remarks.notes), *(("warning", each.text) for each in remarks.warnings)]


def list_rows(label: str, lines: Iterable[str]) -> list[Row]:
    """Return one row for each line. Only the first has the label."""
    return [("" if number else label, line) for number, line in enumerate(lines)]


def print_warnings(warnings: Iterable[RunWarning]) -> None:
    """Print warnings to standard error, for a command whose output is not a report."""
    for warning in warnings:
        print_error(warning.text, GOOD)


def verdict_row(exit_code: int, reason: str = "", warning_count: int = 0, label: str = "") -> Row:
    """Return the last row of a report, such as `PASS (2 warnings)`. `label` replaces the name of the exit code."""
    text = label or _VERDICTS.get(exit_code, "ERROR")
    if warning_count and exit_code == GOOD:
        text += f" ({format_count(warning_count, 'warning')})"
    return "verdict", f"{text}: {reason}" if reason else text


def outcome_label(outcome: str) -> str:
    return "MISSED" if outcome == CommandOutcome.MISSED else outcome.replace("_", " ")


def script_rows(results: Iterable[LineResult]) -> list[Row]:
    """Return one row for each script line."""
    return [(outcome_label(result.overall.outcome), _describe_line(result)) for result in results]


def _describe_line(result: LineResult) -> str:
    counts = result.outcome_counts
    if sum(counts.values()) == 1:
        return result.describe()
    parts = [
        f"{counts[outcome]} {outcome_label(outcome).lower()} (first: {result.first_results[outcome].detail})"
        for outcome in result.outcomes
    ]
    if len(result.read_values) > 1:
        values = [f"{'no value' if value is None else value} ({count})" for value, count in result.read_values.items()]
        parts.append(f"values: {', '.join(values)}{', and more' if result.has_uncounted_values else ''}")
    return f"line {result.line.number}: {display_command(result.line.text)}: {'; '.join(parts)}"
