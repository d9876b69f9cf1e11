"""The CHANGES pane of the on-call console: the service's change log (releases and trainee changes), oldest first.

A *release* is a simulated deployment that changes a setting. It may or may not have triggered the incident. Each
change by others has a number, which also marks its time below the charts.
"""

from itertools import cycle

from cluster.text.durations import format_minutes
from tui.modes.drill.panes.charts import Mark
from tui.modes.drill.panes.rendering import is_focused, overflow_key, render_heading
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.blocks import visible_blocks
from tui.widgets.drawing.spans import fit, wrap_to_rows

CHANGE_ROWS_MAX = 3
OWN_MARK = "◆"
_NUMBERS = "123456789abcdefghijk"  # one cell each, to fit on the time axis


def list_marks(view: DrillView) -> list[Mark]:
    """Return the mark of each change."""
    numbers = cycle(_NUMBERS)
    return [
        Mark(
            change.at_s,
            *(Span(OWN_MARK, "accent") if change.author == "trainee" else Span(next(numbers), "badge.warn")),
        )
        for change in view.changes
    ]


def change_ids(view: DrillView) -> list[str]:
    """Return an identifier for each change, as stored in `DrillState.selected_item` when the change is selected."""
    return [f"{change.at_s} {change.text}" for change in view.changes]


def selected_index(view: DrillView, ui: UiState) -> int:
    """Return the index of the selected change, by default the newest."""
    state = ui.mode_state(DrillState)
    keys = change_ids(view)
    return keys.index(state.selected_item) if state.selected_item in keys else len(keys) - 1


def count_rows(view: DrillView, width: int) -> int:
    """Return the height that shows every change in full."""
    return 1 + sum(len(_change_rows(view, index, mark, width)) for index, mark in enumerate(list_marks(view)))


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    layout = _lay_out(view, ui, width, height - 1)
    hidden = len(view.changes) - len({index for index, _ in layout})
    hint: Row = (Span(f"{overflow_key(ui, 'changes')} ", "key"), Span(f"{hidden} more", "dim")) if hidden else ()
    heading = render_heading(ui, "changes", "CHANGES", width, () if view.changes else (Span("none yet", "dim"),), hint)
    return fit([heading, *(row for _, row in layout)], width, height, ascii=ui.ascii)


def item_at(view: DrillView, ui: UiState, width: int, height: int, line: int) -> int | None:
    """Return the index of the change in row `line` below the heading, or None."""
    layout = _lay_out(view, ui, width, height - 1)
    return layout[line][0] if 0 <= line < len(layout) else None


def _lay_out(view: DrillView, ui: UiState, width: int, height: int) -> list[tuple[int, Row]]:
    """Return the visible rows, each with the index of its change."""
    if not view.changes or height < 1:
        return []
    marks = list_marks(view)
    selected = selected_index(view, ui) if is_focused(ui, "changes") else -1

    def render(index: int, rows_max: int = CHANGE_ROWS_MAX) -> list[Row]:
        return _change_rows(view, index, marks[index], width, min(rows_max, height), is_selected=index == selected)

    if selected >= 0:
        blocks = [render(index) for index in range(len(marks))]
        return [(index, row) for index in visible_blocks(blocks, selected, height) for row in blocks[index]]
    # Any release may be the cause, whereas the responders know their own changes. So the releases come first, nearest
    # to the page first, and they are shortened before one is hidden. But a team must see its latest change.
    page_s = view.pages[0].at_s if view.pages else view.now_s
    own = [index for index in reversed(range(len(marks))) if marks[index].text == OWN_MARK]
    others = sorted({*range(len(marks))} - {*own}, key=lambda index: abs(marks[index].at_s - page_s))
    heights = dict.fromkeys([*own[: height > 1], *others][:height], 1)
    for index in (*heights, *own):
        if (spare := height - sum(heights.values())) > 0:
            heights[index] = len(render(index, min(CHANGE_ROWS_MAX, heights.get(index, 0) + spare)))
    return [(index, row) for index in sorted(heights) for row in render(index, heights[index])]


def _change_rows(
    view: DrillView, index: int, mark: Mark, width: int, rows_max: int = CHANGE_ROWS_MAX, *, is_selected: bool = False
) -> list[Row]:
    change = view.changes[index]
    author = {"release": view.release_ids.get(change.text, "release"), "ops": ""}.get(
        change.author, change.author_label
    )
    lead: Row = (
        Span("▸", "selected") if is_selected else Span(" "),
        Span(mark.text, mark.style),
        Span(f" {format_minutes(change.at_s)} ", "dim"),
    )
    style = "text+selected" if is_selected else "text"
    text = f"{author}  {change.summary}".strip()
    first, *more = wrap_to_rows(text, width, style, "".join(text for text, _ in lead), lines_max=rows_max)
    return [(*lead, first[1]), *more]
