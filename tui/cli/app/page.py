"""Renders a table as one HTML page, with every row and the story of every failed cell."""

import os
from collections.abc import Iterator
from pathlib import Path
from typing import Final
from urllib.parse import quote

from cluster.server_file.passwords import mask_passwords
from cluster.text.phrases import format_count
from cluster.user_systems.app_cells.story import CellStory
from cluster.user_systems.app_cells.table import Failure, Table
from cluster.user_systems.targets import kind_of
from tui.browser.run_page.page import escape_text, render_document
from tui.cli.app import wording
from tui.cli.app.commands import Commands
from tui.cli.app.grid import FAILED, PASSED, UNKNOWN, WAITING, GridRow, list_grid_rows, list_headings
from tui.cli.app.unseen import describe_unseen
from tui.cli.launcher_name import with_public_launcher_name

_MARK_STYLES: Final = {PASSED: "leader", FAILED: "fail", UNKNOWN: "fault", WAITING: "faint"}
_LINE_STYLES: Final = {"same": "", "fault": "fault", "added": "ok", "missing": "info"}


def render_table_page(table: Table, commands: Commands, path: Path) -> str:
    page = _TablePage(table, commands, path)
    title = f"{wording.name_verdict(table.derive_verdict())}: {os.path.basename(table.file.path)}"
    return render_document(page.escape(title), page.list_parts())


def _choose_row_style(row: GridRow) -> str:
    """Return the class by which a phone sorts the rows."""
    if any(mark.startswith(FAILED) for mark in row.marks):
        return "failed"
    return "unknown" if UNKNOWN in row.marks else ""


class _TablePage:
    def __init__(self, table: Table, commands: Commands, path: Path) -> None:
        self._table = table
        self._commands = commands
        self._variables = kind_of(table.file).list_variables()
        self._folder = path.absolute().parent

    def escape(self, text: str) -> str:
        return escape_text(mask_passwords(text, self._variables), self._commands.secrets)

    def _escape_remark(self, text: str) -> str:
        """Escape a sentence of faultline's own, which can suggest a command."""
        return self.escape(with_public_launcher_name(text))

    def list_parts(self) -> Iterator[str]:
        table = self._table
        yield f"<p><b>{self._escape_remark(table.derive_verdict().reason)}</b></p>"
        if table.baseline_story:
            yield f"<h2>{self.escape(table.baseline_story.headline)}</h2>{self._render_story(table.baseline_story)}"
        if table.exit_log:
            excerpt = "\n".join(map(self.escape, table.exit_log.choose_excerpt()))
            yield f"<pre>{excerpt}</pre>"
        yield from (f"<p>{self.escape(describe_unseen(route))}</p>" for route in table.unseen)
        if table.plan:
            yield f"<p>{self.escape(wording.describe_baseline(table))}</p>"
            yield from self._render_grid()
            for failure in table.failures:
                yield from self._render_failure(failure)
            yield from self._render_unknown()
            yield self._render_list("Not tried", wording.list_untried(table))
        notes = [f"{cell.describe()}: {note}" for cell, result in table.results.items() for note in result.notes]
        yield self._render_list("Notes", [*wording.list_notes(table), *notes])
        yield f"<h2>Command</h2><pre>{self.escape(self._commands.format_table())}</pre>"

    def _render_grid(self) -> Iterator[str]:
        headings = "".join(f"<th>{first}<br>{second}</th>" for first, second in list_headings(self._table))
        yield f'<div class="scroll"><table class="cells"><tr class="headings"><td></td><td></td>{headings}</tr>'
        for each in list_grid_rows(self._table):
            row = each.row
            name = self.escape(row.name)
            if row.shapes:
                shapes = self.escape(
                    "\n".join((*row.shapes, f"Sent {format_count(row.count, 'time')} without faults."))
                )
                name = f"<details><summary>{name}</summary><pre>{shapes}</pre></details>"
            marks = "".join(map(self._render_mark, each.marks))
            style = _choose_row_style(each)
            yield f'<tr class="{style}"><td>{self.escape(row.route)}</td><td class="name">{name}</td>{marks}</tr>'
        yield "</table></div>"
        legend = f"{PASSED} passes, {FAILED} breaks a check, {UNKNOWN} has no result, and {WAITING} did not run."
        if any(len(cell.row.shapes) > 1 for cell in self._table.cells):
            legend += f" {wording.STATEMENTS_LEGEND}"
        yield f'<p class="summary">{self.escape(legend)}</p>'

    def _render_mark(self, mark: str) -> str:
        content = mark
        if mark.startswith(FAILED):
            letters = [failure.letter for failure in self._table.failures if failure.letter in mark]
            content = FAILED + "".join(f'<a href="#failure-{letter}">{letter}</a>' for letter in letters)
        return f'<td class="mark {_MARK_STYLES.get(mark[:1], "")}">{content}</td>'

    def _render_failure(self, failure: Failure) -> Iterator[str]:
        heading = self.escape(wording.describe_failure(failure))
        yield f'<h2 id="failure-{failure.letter}"><span class="fail">{FAILED}{failure.letter}</span> {heading}</h2>'
        yield self._render_story(failure.story)
        yield f'<p class="summary">{wording.MARKS_LEGEND}</p>'
        if failure.page:
            link = quote(os.path.relpath(Path(failure.page).absolute(), self._folder), errors="surrogateescape")
            yield f'<p><a href="{link}">The picture and the logs of this run</a></p>'
        commands = [self._commands.format_debug(failure.repro)] if failure.repro else []
        commands.append(self._commands.format_again(failure.example))
        text = self.escape("\n".join(commands))
        yield f"<pre>{text}</pre>"
        for cell, story in failure.stories.items():
            if cell is not failure.example:
                summary = self.escape(f"{cell.describe()}: {story.headline}")
                yield f"<details><summary>{summary}</summary>{self._render_story(story)}</details>"

    def _render_story(self, story: CellStory) -> str:
        rows = []
        for line in story.lines:
            cells = f"<td>{wording.MARKS[line.mark]}</td><td>{self.escape(line.text)}</td>"
            rows.append(f'<tr class="{_LINE_STYLES[line.mark]}">{cells}</tr>')
        advice = "".join(f"<p>{self.escape(text)}</p>" for text in story.advice)
        return f"<table>{''.join(rows)}</table>{advice}"

    def _render_unknown(self) -> Iterator[str]:
        for reason, cells in wording.group_unknown(self._table).items():
            yield self._render_list(f"{UNKNOWN} {reason}", [cell.describe() for cell in cells])

    def _render_list(self, heading: str, texts: list[str]) -> str:
        items = "".join(f"<li>{self._escape_remark(text)}</li>" for text in texts)
        return f"<h2>{self._escape_remark(heading)}</h2><ul>{items}</ul>" if texts else ""
