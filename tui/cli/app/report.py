"""Formats a table for the terminal: while it fills in, and at the end."""

import sys
from collections.abc import Iterable, Iterator
from typing import Final

from cluster.runtime.standard_streams import TerminalText
from cluster.telemetry.verdict import Verdict
from cluster.text.plaintext import mask_controls
from cluster.text.wrapping import wrap_words
from cluster.user_systems.app_cells.exit_log import ExitLog
from cluster.user_systems.app_cells.story import CellStory
from cluster.user_systems.app_cells.table import Failure, Table
from tui.cli.app import wording
from tui.cli.app.commands import Commands
from tui.cli.app.grid import FAILED, PASSED, UNKNOWN, WAITING, format_grid
from tui.cli.app.unseen import describe_unseen
from tui.cli.launcher_name import with_launcher_name
from tui.cli.report_style import ReportStyle
from tui.cli.script_report import Row

_GRID_ROWS_MAX: Final = 14  # with the headings and the verdict, they fill 24 rows
_PIPE_COLUMNS: Final = 120  # for the table alone, since each other row stays one line there
_HEADLINES_MAX: Final = 5  # below a table that is still filling in
_LIVE_GRID_LINES_MIN: Final = 6  # the headings, two rows, and the counts of the others
_LIVE_STORY_LINES_MIN: Final = 3  # a blank line, the headline, and the note that the story is cut
_REASONS_MAX: Final = 4
_QUOTE_LINES_MAX: Final = 2  # for each line of a log
_CLOSING_ROWS: Final = 8  # the paths, the commands, the verdict and the prompt
# The SGR parameters, by mark or by verdict.
_COLORS: Final = {
    PASSED: "32",
    FAILED: "1;31",
    UNKNOWN: "1;33",
    WAITING: "2",
    "same": "",
    "fault": "33",
    "added": "36",
    "missing": "35",
    "PASS": "1;32",
    "VIOLATION": "1;31",
}


def format_live_table(table: Table, style: ReportStyle, height: int) -> TerminalText:
    """Return at most `height` lines, none of which the terminal wraps. The stories take their room from the rows."""
    report = _Report(table, style)
    heading = report.wrap(wording.describe_baseline(table))
    failures = report.fit_failures(height - len(heading) - _LIVE_GRID_LINES_MIN)
    room = height - len(heading) - len(failures)
    rows_max = max(1, room - len(("request", "lost", "a wrapped summary")))
    grid = format_grid(table, style.width, rows_max, report.paint)
    if len(grid) > room > 0:  # the rows that have failed are never left out of the report
        grid[room - 1 :] = ["… more rows follow in the report"]
    return TerminalText("\n".join([*heading, *grid, *failures][:height]))


def format_explanation(table: Table, failure: Failure, style: ReportStyle) -> TerminalText:
    """Return the lines that follow a failure's headline."""
    report = _Report(table, style)
    return TerminalText("\n".join([*report.list_explanation(failure), *report.list_legend([failure.story])]))


def format_report(
    table: Table, style: ReportStyle, commands: Commands, page: str, *, has_details: bool, height: int = sys.maxsize
) -> TerminalText:
    report = _Report(table, style)
    lines = [*report.list_opening(), *report.list_results(has_details=has_details)]
    if len(table.failures) > 1 and len(lines) > height - _CLOSING_ROWS:  # the first ones have scrolled out of view
        lines += ["", *(report.format_headline(failure, lines_max=1)[0] for failure in table.failures)]
    rows = [*report.list_remarks(has_details=has_details), *_list_next_steps(table, commands, page)]
    verdict = table.derive_verdict()
    rows.append(("verdict", f"{wording.name_verdict(verdict)}: {verdict.reason}"))
    lines += ["", *style.format_rows((label, with_launcher_name(text)) for label, text in rows)]
    return TerminalText("\n".join(lines).lstrip("\n"))


def _list_next_steps(table: Table, commands: Commands, page: str) -> Iterator[Row]:
    if page:
        yield "page", page
    if table.exit_log and table.exit_log_path:
        gap = "" if table.exit_log.is_complete else " (incomplete; the command below keeps every line)"
        yield "log", table.exit_log_path + gap
    if table.baseline_story:
        yield "debug", commands.format_run_without_faults()
    for failure in table.failures[:1]:
        if failure.repro:
            yield "debug", commands.format_debug(failure.repro)
        yield "repeat", commands.format_again(failure.example)
    for cell in [] if table.failures else table.list_cells("unknown")[:1]:
        yield "repeat", commands.format_again(cell)


class _Report:
    def __init__(self, table: Table, style: ReportStyle) -> None:
        self._table = table
        self._style = style

    def paint(self, text: str, kind: str) -> str:
        return self._style.paint(text, _COLORS.get(kind, ""))

    def wrap(self, text: str, indent: int = 0, lines_max: int | None = None) -> list[str]:
        """Wrap a text for a column that starts at `indent`."""
        return wrap_words(mask_controls(text), self._style.width - 1 - indent, split_long=True, lines_max=lines_max)

    def _hang(self, prefix: str, kind: str, text: str, color: str = "", lines_max: int | None = None) -> list[str]:
        first, *rest = (self._style.paint(line, color) for line in self.wrap(text, len(prefix), lines_max))
        return [self.paint(prefix, kind) + first, *(" " * len(prefix) + line for line in rest)]

    def list_opening(self) -> Iterator[str]:
        table = self._table
        if story := table.baseline_story:
            yield from self._hang("VIOLATION  ", "VIOLATION", story.headline, "1")
            yield from self._list_story(story)
        if table.exit_log:
            yield from self._list_excerpt(table.exit_log)
        if table.results:
            yield from self._list_summary()
        for route in table.unseen:
            yield from (self.paint(line, UNKNOWN) for line in self.wrap(describe_unseen(route)))

    def _list_excerpt(self, log: ExitLog) -> Iterator[str]:
        yield ""
        yield from self._hang("    ", "", f"From the output of {log.program.name}:")
        for line in log.choose_excerpt():
            yield from self._hang("    | ", WAITING, line, lines_max=_QUOTE_LINES_MAX)

    def _list_summary(self) -> Iterator[str]:
        table = self._table
        verdict = table.derive_verdict()
        word = wording.name_verdict(verdict)
        kind = word if word in _COLORS else UNKNOWN
        yield from self._hang(f"{word}  ", kind, verdict.reason.partition("; ")[0], "1")
        yield from self.wrap(wording.describe_baseline(table))

    def list_results(self, *, has_details: bool) -> Iterator[str]:
        table = self._table
        if not table.results:
            return
        rows_max = None if has_details else _GRID_ROWS_MAX
        yield from format_grid(table, min(self._style.width, _PIPE_COLUMNS), rows_max, self.paint)
        if any(len(cell.row.shapes) > 1 for cell in table.cells):
            yield from (self.paint(line, WAITING) for line in self.wrap(wording.STATEMENTS_LEGEND))
        stories: list[CellStory] = []
        for failure in table.failures:
            yield ""
            yield from self.format_headline(failure)
            yield from self.list_explanation(failure, has_details=has_details)
            stories += failure.stories.values() if has_details else [failure.story]
        yield from self.list_legend(stories)
        yield from self._list_unknown(has_details=has_details)

    def list_explanation(self, failure: Failure, *, has_details: bool = False) -> Iterator[str]:
        for cell in failure.stories if has_details else [failure.example]:
            if has_details:
                yield from self._hang("    ", "", cell.describe(), "1")
            yield from self._list_story(failure.stories[cell])
        if failure.repro:
            yield self.paint(mask_controls(f"      saved as {failure.repro}"), WAITING)

    def list_legend(self, stories: Iterable[CellStory]) -> list[str]:
        if any(line.mark in ("added", "missing") for story in stories for line in story.lines):
            return ["", self.paint(f"    {wording.MARKS_LEGEND}", WAITING)]
        return []

    def fit_failures(self, room: int) -> list[str]:
        """Return the latest failures, with as many of the newest stories as fit in `room` lines."""
        failures = self._table.failures[-_HEADLINES_MAX:]
        if not failures:
            return []
        for brief_count in range(len(failures)):
            lines = self._list_live_failures(failures[:brief_count], failures[brief_count:])
            if len(lines) <= room:
                return lines
        lines = self._list_live_failures([], failures[-1:])
        room = max(room, _LIVE_STORY_LINES_MIN)
        if len(lines) > room:
            lines[room - 1 :] = ["    … the rest follows in the report"]
        return lines

    def _list_live_failures(self, brief: list[Failure], explained: list[Failure]) -> list[str]:
        """Leave out the repros' paths, because a long one would wrap."""
        lines = [""] if brief else []
        lines += [self.format_headline(failure, lines_max=1)[0] for failure in brief]
        for failure in explained:
            lines += ["", *self.format_headline(failure), *self._list_story(failure.story)]
        return [*lines, *self.list_legend(failure.story for failure in explained)]

    def format_headline(self, failure: Failure, lines_max: int | None = None) -> list[str]:
        return self._hang(f"{FAILED}{failure.letter}  ", FAILED, wording.describe_failure(failure), "1", lines_max)

    def _list_story(self, story: CellStory) -> Iterator[str]:
        for line in story.lines:
            yield from self._hang(f"    {wording.MARKS[line.mark]} ", line.mark, line.text, _COLORS[line.mark])
        for advice in story.advice:
            yield from self._hang("    ", "", advice)

    def _list_unknown(self, *, has_details: bool) -> Iterator[str]:
        groups = list(wording.group_unknown(self._table).items())
        shown = groups if has_details else groups[:_REASONS_MAX]
        for reason, cells in shown:
            yield ""
            yield from self._hang(f"{UNKNOWN}   ", UNKNOWN, with_launcher_name(reason), "1")
            names = [cell.describe() for cell in cells]
            if len(names) > 1 and not has_details:
                names = [f"{names[0]}, and {len(names) - 1} more"]
            for name in names:
                yield from self._hang("      ", "", name)
            if clue := self._table.results[cells[0]].clue:
                yield from self._hang("      ", "", f"Probably a bug: {clue}")
        if len(groups) > len(shown):
            yield f"    {len(groups) - len(shown)} more reasons are on the page, and in --details"

    def list_remarks(self, *, has_details: bool) -> Iterator[Row]:
        table = self._table
        for remark in wording.list_notes(table):
            yield "note", remark
        if has_details and table.start_note:
            yield "note", table.start_note
        for cell, result in table.results.items() if has_details else ():
            for note in result.notes:
                yield "note", f"{cell.describe()}: {note}"
        if table.plan is None or not table.results:
            return
        # After a violation, only the requests without a cell are worth the room.
        is_violated = table.derive_verdict().kind is Verdict.VIOLATION and not has_details
        for text in wording.list_omissions(table) if is_violated else wording.list_untried(table):
            yield "not tried", text
