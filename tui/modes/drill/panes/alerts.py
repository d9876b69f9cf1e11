"""The ALERTS pane of the on-call console: the alerts with their current values, questions and hints."""

from __future__ import annotations

from itertools import chain

from cluster.text.durations import format_minutes
from scenarios.drill.trainee.observations import AlertState
from tui.modes.drill.panes.rendering import visible_rows
from tui.modes.drill.view import DrillView, Hint
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit, width_of, wrap_to_rows


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render a question, the latest hint, the alerts (firing ones first), the page's state and the older hints."""
    hints = [_hint_rows(entry, width) for entry in reversed(view.hints)]
    if view.pages:
        alerts = sorted(view.alerts, key=lambda alert: not alert.is_firing)
        blocks = [_alert_rows(view, alert, width) for alert in alerts]
        if sum(map(len, blocks)) >= height:  # make room by leaving out the former values of cleared alerts
            blocks = [block if alert.is_firing else block[:1] for alert, block in zip(alerts, blocks, strict=True)]
        body = [*chain(*blocks), _page_row(view, ui)]
    else:
        wait = f"within about {view.page_wait_s:.0f} s" if view.page_wait_s >= 1 else "soon"
        body = [((" No alerts.", "dim"), ("" if view.is_paused else f" Expect a page {wait}.", "accent"))]
        if view.objective:
            body += wrap_to_rows(f"{view.objective}.", width - 2, "text", " Service objective: ")
    questions = [wrap_to_rows(asked.text, width - 2, "warn", " Stakeholder: ") for asked in view.open_questions[:1]]
    lines = [*chain(*questions), *chain(*hints[:1]), *body, *chain(*hints[1:])]
    return fit(visible_rows(ui, "alerts", lines, height), width, height, ascii=ui.ascii)


def _alert_rows(view: DrillView, alert: AlertState, width: int) -> list[Row]:
    """Render an alert's name, state and current value, on one row if they fit."""
    heading: Row = (
        ((f" ▲ {alert.name}  FIRING", "bad"),)
        if alert.is_firing
        else ((" ✓ ", "good"), (alert.name, "text"), ("  cleared", "good"))
    )
    text = alert.describe(is_batch_running=view.is_batch_running)
    style = "text" if alert.is_firing else "dim"
    if width_of([*heading, (text, style)]) + 2 < width:
        return [(*heading, (f"  {text}", style))]
    return [heading, *wrap_to_rows(text, width - 4, style, "   ")]


def _page_row(view: DrillView, ui: UiState) -> Row:
    """Render the time of the first page and whether it was acknowledged. One acknowledgement covers all pages."""
    first = view.pages[0]
    paged = (f"   first page at {format_minutes(first.at_s)} in batch {first.batch}", "dim")
    if view.acknowledged_s is None:
        return paged, ("   not acked", "warn") if ui.observer else ("   press a to ack", "key")
    return paged, (f"   acked after {view.acknowledged_s - first.at_s:.0f} s", "good")


def _hint_rows(entry: Hint, width: int) -> list[Row]:
    return wrap_to_rows(
        entry.text,
        width - 2,
        "accent",
        f" {entry.author[:1].upper()}{entry.author[1:]}: " if entry.author else " Hint: ",
    )
