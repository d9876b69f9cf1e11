"""ALERTS: the newest alert in full, and those before it; until there is one, what is expected of the service."""

from __future__ import annotations

from itertools import chain

from tui.modes.drill.panes.marks import minutes, scrolled
from tui.modes.drill.view import DrillView, Hint, Page
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit, wrapped


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """The newest first; above all the last hint, and those before it at the end."""
    hints = [_hint(one, width) for one in reversed(view.hints)]
    hint = [*chain(*hints[:1])]
    if not view.pages:
        told = wrapped(
            f"{view.task}." if view.task else "Starting the drill.",
            width - 2,
            "text",
            " Service objective: " if view.task else " ",
        )
        return fit(
            scrolled(ui, "page", [*hint, *told, ((" No alerts.", "dim"),)], height), width, height, ascii=ui.ascii
        )
    newest, *older = reversed(view.pages)
    told = wrapped(newest.says, width - 4, "text", "   ")
    lines = [
        *hint,
        _newest_page(view, newest),
        *told,
        *chain(*(_older_page(page, width) for page in older)),
        *chain(*hints[1:]),
    ]
    return fit(scrolled(ui, "page", lines, height), width, height, ascii=ui.ascii)


def _newest_page(view: DrillView, newest: Page) -> Row:
    """Whether it is still so, and whether somebody has taken it: one takes the first page, and with it what comes after."""
    ago = f"   {minutes(view.now_s - newest.at_s)} ago, batch {newest.batch}"
    if view.taken_s is None:
        return (" ▲ ", "bad"), (newest.name, "bad"), (ago, "dim"), ("   press a to ack", "key")
    judged = next((batch for batch in reversed(view.over) if batch.state != "strained"), None)
    if judged is not None and judged.state == "clean" and judged.number > newest.batch:
        return (" ✓ ", "good"), (newest.name, "text"), (ago, "dim"), (f"   cleared in batch {judged.number}", "good")
    which = "acked" if len(view.pages) == 1 else "first page acked"
    return (
        (" ▲ ", "bad"),
        (newest.name, "bad"),
        (ago, "dim"),
        (f"   {which} after {minutes(view.taken_s - view.pages[0].at_s)}", "good"),
    )


def _hint(one: Hint, width: int) -> list[Row]:
    return wrapped(one.text, width - 2, "accent", f" {one.by[:1].upper()}{one.by[1:]}: " if one.by else " Hint: ")


def _older_page(page: Page, width: int) -> list[Row]:
    return wrapped(f"{page.name}: {page.says}", width - 2, "dim", f"   {minutes(page.at_s):>5}  batch {page.batch:<3} ")
