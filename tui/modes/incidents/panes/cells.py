"""One large cell for each row, filled by what its value means: fifty nodes that come right one by one are seen from the last seat.

Law 1: a cell says in writing what its colour says: a name, and a sign or the value.
Law 2: all cells are alike and as large as lets all of them in; a row has the same place on both sides, in the order of the names.
Law 3: a process that is down or stands still says that and nothing else.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from scenarios.watch.differences import text_of
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes.run_status import sign_of, state_of
from tui.modes.incidents.panes.values import sign_and_style
from tui.state import Span, UiState

FILLED = "+caret"  # the colour as the ground, and not as the writing
WIDEST = 12
ROOMY = 7  # cells of writing, with a blank before it
# Lines of a cell -> the least width at which it looks like one. The last line of three is the gap to the next.
SHAPES = ((3, 9), (2, 7), (1, 0))


class Layout(msgspec.Struct, frozen=True):
    """`wide` and `tall` with the gap behind and below."""

    across: int
    wide: int
    tall: int


def layout(names: Sequence[str], width: int, room: int) -> Layout | None:
    """None where not all of them have room: below a line of its own, each needs its name and a sign."""
    least = max(map(len, names), default=0) + 2
    for tall, from_wide in SHAPES:
        for wide in range(WIDEST, max(least, from_wide) - 1, -1):
            across = (width - 1) // wide
            if across and (high := -(-len(names) // across)) * tall <= room - 1:
                return Layout(-(-len(names) // high), wide, tall) if high else None
    return None


def names_of(both: Sequence[RunView]) -> list[str]:
    return sorted({name for one in both for name in one.rows}, key=lambda name: (len(name), name))


def rows(run: RunView, both: Sequence[RunView], ui: UiState, width: int, room: int) -> list[list[Span]]:
    """A title, and the cells. Ask `layout` first."""
    names = names_of(both)
    plan = layout(names, width, room)
    assert plan is not None
    right = sum(sign_and_style(run, name, 0)[1] == "good" for name in names)
    lines: list[list[Span]] = [[(f" {run.view.column[0].title} ", "axis"), _how_many_right(right, len(names))]]
    for at in range(0, len(names), plan.across):
        block: list[list[Span]] = [[(" ", "")] for _ in range(plan.tall)]
        for name in names[at : at + plan.across]:
            text, style = _cell(run, name, ui, plan.wide - 1)
            for number, line in enumerate(block):
                gap = number == 2
                line += [((text if not number else "").ljust(plan.wide - 1), "" if gap else style), (" ", "")]
        lines += block
    return lines


def _how_many_right(right: int, number: int) -> Span:
    """A check mark and its colour are for all of them: some that are right are no good news."""
    return (f"{number} of {number} ✓", "good") if right == number else (f"{right} of {number}", "title")


def _cell(run: RunView, name: str, ui: UiState, width: int) -> Span:
    process = run.processes.get(name)
    if process is not None and state_of(process, run) in ("gone", "paused"):  # law 3
        shape, like = sign_of(process, run, ascii=ui.ascii)
        return _cell_text(name, shape, width), like
    sign, style = sign_and_style(run, name, 0)
    cell = run.rows.get(name, {}).get(0)
    value = text_of(cell.value) if cell is not None else ""
    if not value:
        return _cell_text(name, "·", width), "faint"
    return _cell_text(name, "✓" if style == "good" else value, width, sign or "…"), style + FILLED if style else "text"


def _cell_text(name: str, value: str, width: int, sign: str = "") -> str:
    """The value where there is room for it, else the sign: a digit would be read as one of the name."""
    short = sign or value
    written = next((text for text in (f"{name} {value}", f"{name} {short}") if len(text) <= width), f"{name}{short}")
    return f" {written}" if width >= ROOMY else written
