"""The rows of a detailed report that quote and explain a failed `[check.NAME]`."""

from collections.abc import Callable, Iterable

from cluster.failure_story.model import FailureStory
from cluster.telemetry.event_types.check_output import CheckOutput
from tui.cli.script_report import Row

_STDOUT = "  stdout"
_STDERR = "  stderr"


def output_rows(output: CheckOutput) -> list[Row]:
    rows = [(_STDOUT, line) for line in output.stdout.list_lines()]
    return rows + [(_STDERR, line) for line in output.stderr.list_lines()]


def advice_rows(story: FailureStory | None) -> list[Row]:
    return [("  note", text) for text in story.advice] if story else []


def name_rows(rows: Iterable[Row], name_servers: Callable[[str], str]) -> list[Row]:
    """Replace node IDs by names, except in a check's output, where "n1" can be an order's ID."""
    return [(label, text if label in (_STDOUT, _STDERR) else name_servers(text)) for label, text in rows]
