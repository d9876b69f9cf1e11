"""The ALERTS pane of the on-call console: the alerts (pages) and hints, or the service objective until one fires."""

from __future__ import annotations

from itertools import chain

from tui.modes.drill.panes.rendering import format_minutes, scrolled
from tui.modes.drill.view import BatchState, DrillView, Hint, Page
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit, width_of, wrap_to_rows


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the latest hint, then the alerts (newest first), then the older hints."""
    hints = [_hint(entry, width) for entry in reversed(view.hints)]
    hint = [*chain(*hints[:1])]
    if not view.pages:
        description = wrap_to_rows(
            f"{view.objective}." if view.objective else "Starting the drill.",
            width - 2,
            "text",
            " Service objective: " if view.objective else " ",
        )
        return fit(
            scrolled(ui, "alerts", [*hint, *description, ((" No alerts.", "dim"),)], height),
            width,
            height,
            ascii=ui.ascii,
        )
    newest, *older = reversed(view.pages)
    description = wrap_to_rows(newest.message, width - 4, "text", "   ")
    lines = [
        *hint,
        *_wrap_status(_newest_page(view, newest), width),
        *description,
        *chain(*(_older_page(page, width) for page in older)),
        *chain(*hints[1:]),
    ]
    return fit(scrolled(ui, "alerts", lines, height), width, height, ascii=ui.ascii)


def _newest_page(view: DrillView, newest: Page) -> Row:
    """Render the newest alert's heading and status. Acknowledging the first page also covers the later ones."""
    ago = f"   {format_minutes(view.now_s - newest.at_s)} ago, batch {newest.batch}"
    if view.acknowledged_s is None:
        return (" ▲ ", "bad"), (newest.name, "bad"), (ago, "dim"), ("   press a to ack", "key")
    last_scored = next(
        (batch for batch in reversed(view.completed_batches) if batch.state != BatchState.UNSCORED), None
    )
    if last_scored is not None and last_scored.state == BatchState.CLEAN and last_scored.number > newest.batch:
        return (
            (" ✓ ", "good"),
            (newest.name, "text"),
            (ago, "dim"),
            (f"   clear as of batch {last_scored.number}", "good"),
        )
    ack_text = "acked" if len(view.pages) == 1 else "first page acked"
    return (
        (" ▲ ", "bad"),
        (newest.name, "bad"),
        (ago, "dim"),
        (f"   {ack_text} after {format_minutes(view.acknowledged_s - view.pages[0].at_s)}", "good"),
    )


def _wrap_status(heading: Row, width: int) -> list[Row]:
    """Move an alert's status, which ends its heading, to a second row if the heading is too wide."""
    return [heading] if width_of(heading) <= width else [heading[:-1], heading[-1:]]


def _hint(entry: Hint, width: int) -> list[Row]:
    return wrap_to_rows(
        entry.text,
        width - 2,
        "accent",
        f" {entry.author[:1].upper()}{entry.author[1:]}: " if entry.author else " Hint: ",
    )


def _older_page(page: Page, width: int) -> list[Row]:
    return wrap_to_rows(
        f"{page.name}: {page.message}", width - 2, "dim", f"   {format_minutes(page.at_s):>5}  batch {page.batch:<3} "
    )
