"""The ALERTS pane: the alerts and hints, or the service objective until the first alert fires."""

from __future__ import annotations

from itertools import chain

from tui.modes.drill.panes.marks import format_minutes, scrolled
from tui.modes.drill.view import DrillView, Hint, Page
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit, wrapped


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the latest hint, then the alerts (newest first), then the older hints."""
    hints = [_hint(hint_entry, width) for hint_entry in reversed(view.hints)]
    hint = [*chain(*hints[:1])]
    if not view.pages:
        description = wrapped(
            f"{view.task}." if view.task else "Starting the drill.",
            width - 2,
            "text",
            " Service objective: " if view.task else " ",
        )
        return fit(
            scrolled(ui, "page", [*hint, *description, ((" No alerts.", "dim"),)], height),
            width,
            height,
            ascii=ui.ascii,
        )
    newest, *older = reversed(view.pages)
    description = wrapped(newest.says, width - 4, "text", "   ")
    lines = [
        *hint,
        _newest_page(view, newest),
        *description,
        *chain(*(_older_page(page, width) for page in older)),
        *chain(*hints[1:]),
    ]
    return fit(scrolled(ui, "page", lines, height), width, height, ascii=ui.ascii)


def _newest_page(view: DrillView, newest: Page) -> Row:
    """Render the newest alert's heading and status. Acknowledging the first page also covers the later ones."""
    ago = f"   {format_minutes(view.now_s - newest.at_s)} ago, batch {newest.batch}"
    if view.taken_s is None:
        return (" ▲ ", "bad"), (newest.name, "bad"), (ago, "dim"), ("   press a to ack", "key")
    last_scored = next((batch for batch in reversed(view.completed_batches) if batch.state != "strained"), None)
    if last_scored is not None and last_scored.state == "clean" and last_scored.number > newest.batch:
        return (
            (" ✓ ", "good"),
            (newest.name, "text"),
            (ago, "dim"),
            (f"   cleared in batch {last_scored.number}", "good"),
        )
    ack_text = "acked" if len(view.pages) == 1 else "first page acked"
    return (
        (" ▲ ", "bad"),
        (newest.name, "bad"),
        (ago, "dim"),
        (f"   {ack_text} after {format_minutes(view.taken_s - view.pages[0].at_s)}", "good"),
    )


def _hint(hint_entry: Hint, width: int) -> list[Row]:
    return wrapped(
        hint_entry.text,
        width - 2,
        "accent",
        f" {hint_entry.by[:1].upper()}{hint_entry.by[1:]}: " if hint_entry.by else " Hint: ",
    )


def _older_page(page: Page, width: int) -> list[Row]:
    return wrapped(
        f"{page.name}: {page.says}", width - 2, "dim", f"   {format_minutes(page.at_s):>5}  batch {page.batch:<3} "
    )
