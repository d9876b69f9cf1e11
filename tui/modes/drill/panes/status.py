"""The status line at the bottom of the drill screens, such as `batch 3 log, matching order-7: 12 lines`."""

from __future__ import annotations

from collections.abc import Sequence

from scenarios.drill.report.attempt_table import Attempt
from tui.modes.drill.panes import log
from tui.modes.drill.panes.rendering import is_focused, is_log_filtered, is_searching_all_batches, selected_older_batch
from tui.modes.drill.state import LOG_PANE, DrillState
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, fit, width_of, wrap_to_rows


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render which log is shown and how it is filtered, the keys that apply to it, and the last action's result.

    In the debrief, compare the drill with the last attempt at the same cause.
    """
    state = ui.mode_state(DrillState)
    if view.debrief is not None:
        text = _describe_progress(view.debrief.attempts)
        return fit(wrap_to_rows(text, width, "accent", " ", lines_max=max(1, height)), width, height, ascii=ui.ascii)
    batch = view.shown_batch(state.batch)
    if batch is None:
        return [()]
    entries = log.matching_entries(view, ui)
    is_search = is_searching_all_batches(ui)
    spans: list[Span] = (
        [(" all batches", "text")] if is_search else [(" batch ", "dim"), (str(batch.number), "text"), (" log", "dim")]
    )
    if state.process_filter:
        spans += [(", ", "dim"), (state.process_filter, "accent")]
    if ui.filter:
        spans += [(", matching ", "dim"), (ui.filter, "accent")]
    spans.append((f": {_describe_search(view, ui) if is_search else count(len(entries), 'line')}", "dim"))
    if state.dialog:
        return fit([spans], width, height, ascii=ui.ascii)
    keys: list[tuple[str, str]] = []
    if is_log_filtered(ui) and not is_focused(ui, "processes"):
        keys.append(("esc", "all lines"))
    elif selected_older_batch(view, ui):
        keys.append(("esc", f"batch {view.batches[-1].number}"))
    if entries and ui.pane == LOG_PANE and not ui.observer:
        reference = entries[log.selected_index(entries, ui)].reference
        keys.append(("e", f"{'unpin' if reference in view.pins else 'pin'} {reference}"))
    for key, label in keys:  # omit a hint that does not fit: a truncated reference would mislead
        more: list[Span] = [(f"   {key} ", "key"), (label, "dim")]
        spans += more if width_of([*spans, *more]) <= width else []
    if ui.status:
        spans += [("   last: ", "dim"), (ui.status.text, "text")]
    return fit([spans], width, height, ascii=ui.ascii)


def _describe_progress(attempts: Sequence[Attempt]) -> str:
    if not attempts:
        return ""
    now, *earlier = attempts
    last = next((past for past in earlier if past.same_cause), None)
    if last is None:
        return f"First try at this cause: recovery {now.recovery_text}, {now.impact_unit} {now.impact:,}"
    text = f"Same cause: recovery {last.recovery_text} → {now.recovery_text}"
    if last.impact_unit == now.impact_unit:
        text += f", {now.impact_unit} {last.impact:,} → {now.impact:,}"
    return f"{text} (see SCORE)" if last.caveats or now.caveats else text


def _describe_search(view: DrillView, ui: UiState) -> str:
    """Count the matches of a search across all batches, and say if the log shows only the newest of them."""
    if log.is_search_pending(view, ui):
        return "searching…"
    result = log.find_matches(view, ui)
    total = sum(result.counts.values())
    return count(total, "line") if total == len(result.entries) else f"last {len(result.entries)} of {total} lines"
