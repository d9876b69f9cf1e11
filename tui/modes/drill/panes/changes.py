"""The CHANGES pane of the on-call console: the service's change log (releases and trainee changes), oldest first.

A *release* is a simulated deployment that changes a setting. It may or may not have triggered the incident.
"""

from __future__ import annotations

from cluster.text.durations import format_minutes
from scenarios.drill.trainee.observations import Change
from tui.modes.drill.panes.rendering import is_focused, overflow_key
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import DrillView
from tui.state import Row, UiState
from tui.widgets.drawing.blocks import block_at, render_visible_blocks
from tui.widgets.drawing.spans import fit, wrap_to_rows


def change_ids(view: DrillView) -> list[str]:
    """Return an identifier for each change, as stored in `DrillState.selected_item` when the change is selected."""
    return [f"{change.at_s} {change.text}" for change in view.changes]


def selected_index(view: DrillView, ui: UiState) -> int:
    """Return the index of the selected change, by default the newest."""
    state = ui.mode_state(DrillState)
    keys = change_ids(view)
    return keys.index(state.selected_item) if state.selected_item in keys else len(keys) - 1


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    if not view.changes:
        return fit([((" No recent changes.", "dim"),)], width, height, ascii=ui.ascii)
    selected = selected_index(view, ui)
    focused = is_focused(ui, "changes")
    blocks = [
        _change_rows(view, change, width, is_selected=focused and i == selected)
        for i, change in enumerate(view.changes)
    ]
    return fit(
        render_visible_blocks(blocks, selected, height, overflow_key(ui, "changes")), width, height, ascii=ui.ascii
    )


def item_at(view: DrillView, ui: UiState, width: int, height: int, line: int) -> int | None:
    """Return the index of the change in row `line`, or None."""
    blocks = [_change_rows(view, change, width, is_selected=False) for change in view.changes]
    return block_at(blocks, selected_index(view, ui), height, line)


def _change_rows(view: DrillView, change: Change, width: int, *, is_selected: bool) -> list[Row]:
    when = f"{'▸' if is_selected else ' '}{format_minutes(change.at_s):>5}  "
    release_id = view.release_ids.get(change.text, "") if change.author == "release" else ""
    author = f"{release_id or change.author_label}  "
    first, *more = wrap_to_rows(change.summary, width - 1, "text+cursor" if is_selected else "text", when + author)
    return [
        (
            (when, "cursor" if is_selected else "dim"),
            (author, "accent" if change.author == "trainee" else "warn"),
            first[1],
        ),
        *more,
    ]
