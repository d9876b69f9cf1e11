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

CHANGE_ROWS_MAX = 3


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
    return fit([row for _, row in _lay_out(view, ui, width, height)], width, height, ascii=ui.ascii)


def item_at(view: DrillView, ui: UiState, width: int, height: int, line: int) -> int | None:
    """Return the index of the change in row `line`, or None."""
    layout = _lay_out(view, ui, width, height) if view.changes else []
    return layout[line][0] if 0 <= line < len(layout) else None


def _lay_out(view: DrillView, ui: UiState, width: int, height: int) -> list[tuple[int | None, Row]]:
    """Return the visible rows, each with the index of its change."""
    selected = selected_index(view, ui)
    key = overflow_key(ui, "changes")

    def render(index: int, rows_max: int = CHANGE_ROWS_MAX) -> list[Row]:
        is_selected = index == selected and is_focused(ui, "changes")
        return _change_rows(view, view.changes[index], width, rows_max, is_selected=is_selected)

    if ui.mode_state(DrillState).selected_item in change_ids(view):  # the trainee is scrolling through the full texts
        blocks = [render(index) for index in range(len(view.changes))]
        visible = render_visible_blocks(blocks, selected, height, key)
        return [(block_at(blocks, selected, height, line), row) for line, row in enumerate(visible)]

    # Any release may be the cause, whereas the responders know their own changes. So after the newest change, the
    # releases come first, and they are shortened before one is hidden.
    older = range(selected - 1, -1, -1)
    essential = [selected, *(index for index in older if view.changes[index].author != "trainee")]
    own = [index for index in older if view.changes[index].author == "trainee"]
    heights = dict.fromkeys(essential if len(essential) <= height else essential[: max(1, height - 1)], 1)
    room = height - 1 if len(heights) < len(view.changes) else height  # the last row counts the hidden changes
    for index in (*reversed(heights), *own):
        spare = room - sum(heights.values())
        if spare > 0:
            heights[index] = len(render(index, min(CHANGE_ROWS_MAX, heights.get(index, 0) + spare)))
    if len(heights) + 1 == len(view.changes) and sum(heights.values()) < height:
        heights = dict.fromkeys(range(len(view.changes)), 1) | heights  # the change fits where its count would be
    layout: list[tuple[int | None, Row]] = [(i, row) for i in sorted(heights) for row in render(i, heights[i])]
    if hidden := len(view.changes) - len(heights):
        layout.append((None, ((f"   {key} {hidden} more", "key"),)))
    return layout


def _change_rows(view: DrillView, change: Change, width: int, rows_max: int, *, is_selected: bool) -> list[Row]:
    when = f"{'▸' if is_selected else ' '}{format_minutes(change.at_s):>5}  "
    release_id = view.release_ids.get(change.text, "") if change.author == "release" else ""
    author = f"{release_id or change.author_label}  "
    first, *more = wrap_to_rows(
        change.summary, width - 1, "text+cursor" if is_selected else "text", when + author, lines_max=rows_max
    )
    return [
        (
            (when, "cursor" if is_selected else "dim"),
            (author, "accent" if change.author == "trainee" else "warn"),
            first[1],
        ),
        *more,
    ]
