"""Scrolling for the tables on the run screen of an incident.

A table scrolls only while its pane is zoomed (enlarged to fill the screen). Otherwise, it shows "… N more".
The scroll offset, `UiState.scroll`, is the number of rows above the first visible one.
"""

from bisect import bisect_left
from collections.abc import Callable

from msgspec.structs import replace

from tui.state import Row, UiState

OFFSET_MAX = 100_000  # an offset beyond the end of any table
TYPICAL_OFFSET_MAX = 127  # an offset beyond the end of most tables


def first_visible_row(ui: UiState, hidden_count: int) -> int:
    """Return the index of a table's first visible row. `hidden_count` is the number of rows that do not fit."""
    return min(ui.scroll, hidden_count) if ui.zoom else 0


def describe_hidden_rows(ui: UiState, hidden_count: int) -> str:
    """Return the "… N more" label for `hidden_count` rows.

    In a zoomed pane, add their direction and the scroll keys.
    """
    if not ui.zoom:
        return f"… {hidden_count} more"
    above = first_visible_row(ui, hidden_count)
    counts = (f"{count} more {where}" for count, where in ((above, "above"), (hidden_count - above, "below")) if count)
    return f"… {', '.join(counts)}: ↑ ↓ to scroll"


def find_last_offset(render: Callable[[UiState], list[Row]], ui: UiState, limit: int) -> int:
    """Return the lowest scroll offset at which a pane shows its last row, capped at `limit`.

    Return 0 if the pane does not scroll. `render` draws the pane for a UI state. The offset is found by rendering,
    because only the output shows whether the pane is currently a scrollable table or a diagram.
    """
    end = render(replace(ui, scroll=OFFSET_MAX))

    def is_at_end(offset: int) -> bool:
        return render(replace(ui, scroll=offset)) == end

    low, high = 0, min(limit, OFFSET_MAX)
    # Rendering is expensive, so try the common cases before bisecting: the table extends to the limit, it is already
    # scrolled to its end (two probes), or it is short.
    for probe in (high - 1, ui.scroll, ui.scroll - 1, TYPICAL_OFFSET_MAX):
        if low <= probe < high:
            low, high = (low, probe) if is_at_end(probe) else (probe + 1, high)
    return bisect_left(range(high), True, lo=low, key=is_at_end)
