"""Draws the cells of one log, and the note that follows them."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from rich.cells import cell_len, set_cell_size

from tui.state import Span
from tui.widgets.cluster_picture.scene import Label
from tui.widgets.drawing.spans import count
from tui.widgets.log_cells import term_style, word_entry
from tui.widgets.logs_picture.comparison import Fate, Standing
from tui.widgets.logs_picture.description import Log, Replaced

COMMITTED_MARK = "✓"
OVERWRITTEN_MARK = "✗"
UNDECIDED_MARK = "?"
_PADDED_WIDTH_MIN = 13  # narrower cells need the room for "t2 put k3"


class Grid(NamedTuple):
    """What all rows share. A cell is `cell_width` wide, and follows a gap of one. `names` are by index and term."""

    columns: Sequence[range]
    cell_width: int
    names: Mapping[tuple[int, int], str]


def draw_log(grid: Grid, standing: Standing) -> list[Span]:
    spans: list[Span] = []
    for column in grid.columns:
        if column.start > standing.log.last_index:
            break
        last = min(column[-1], standing.log.last_index)
        term = standing.log.term_at(last)
        style = term_style(term) if term else "dim"
        mark, fill = COMMITTED_MARK if last <= standing.committed else " ", "tinted"
        if standing.fate and column.start >= standing.diverges_at:
            fill = "inverse"
            style = style if standing.fate is Fate.UNDECIDED else "bad"
            mark = {Fate.UNDECIDED: UNDECIDED_MARK, Fate.OVERWRITTEN: OVERWRITTEN_MARK}.get(standing.fate, mark)
        elif (old := standing.node.replaced) and old.first_index <= column.start <= last <= old.log.last_index:
            fill = "inverse"
        spans += _draw_cell(grid, standing.log, column, mark, f"{style}+{fill}")
    return spans


def draw_replaced(grid: Grid, replaced: Replaced) -> list[Span]:
    spans: list[Span] = []
    for column in grid.columns:
        if column.start < replaced.first_index:
            spans.append(Span(" " * (grid.cell_width + 1)))
        elif column.start <= replaced.log.last_index:
            spans += _draw_cell(grid, replaced.log, column, OVERWRITTEN_MARK, "bad+tinted")
    return spans


def _draw_cell(grid: Grid, log: Log, column: range, mark: str, style: str) -> list[Span]:
    padding = " " if grid.cell_width >= _PADDED_WIDTH_MIN else ""
    width = grid.cell_width - 1 - 2 * len(padding)
    text = Label(_word_cell(grid, log, column, is_narrow=not padding)).fitted(width)
    return [Span(" "), Span(f"{padding}{set_cell_size(text, width)}{mark}{padding}", style)]


def _word_cell(grid: Grid, log: Log, column: range, *, is_narrow: bool) -> tuple[str, ...]:
    last = min(column[-1], log.last_index)
    first_term, term = log.term_at(column.start), log.term_at(last)
    if len(column) == 1:
        name = log.names.get(last) or grid.names.get((last, term), "")
        if name:  # without the term, the colour still shows it
            return (name,) if is_narrow else (word_entry(term, name)[1], name)
    terms = str(term) if first_term == term else f"{first_term or '?'}–{term}"
    if last < column[-1]:
        return f"t{terms} to {last}" if term else f"to {last}", f"to {last}"
    if not term:
        return "older entries", "older"
    return word_entry(term, "") if first_term == term else (f"terms {terms}", f"t{terms}")


def write_note(standing: Standing, width: int) -> Span:
    """Say what is wrong with a log, if that fits into `width` cells."""
    wordings: tuple[str, ...] = (standing.node.obstacle,) if standing.node.obstacle else ()
    if standing.behind:
        lag = f"{standing.behind} behind"
        cause = f": {standing.node.obstacle}" if standing.node.obstacle else ""
        wordings = (f"{count(standing.behind, 'entry', 'entries')} behind{cause}", f"{lag}{cause}", lag)
    style = "warn"
    if standing.fate is Fate.OVERWRITTEN:
        fate = "← will be overwritten"
        wordings = (*(f"{fate}; {each}" for each in wordings[-2:]), fate, *wordings[-1:])
        style = "bad"
    elif standing.fate is Fate.CONFLICT:
        wordings, style = ("← committed a different entry", "← conflict"), "bad"
    elif standing.fate is Fate.ELECTED:
        wordings, style = ("← lacks a committed entry", "← conflict"), "bad"
    elif standing.fate is Fate.UNDECIDED:
        wordings = ("← differs; may be overwritten", "← differs")
    elif not standing.log.last_index:
        wordings, style = (*(f"empty log, {each}" for each in wordings), "empty log"), "warn" if wordings else "dim"
    return fit_note(wordings, style, width)


def fit_note(wordings: Sequence[str], style: str, width: int) -> Span:
    return Span(next((f" {each}" for each in wordings if cell_len(each) < width), ""), style)
