"""The LAG pane: a matrix that shows how far behind each node's copy of every other node's gossip state is.

For example, 10 in row n1 and column n2 means that n1's copy of n2's state is 10 heartbeats old. `lag_table` computes
the values.

Invariant: if an observer has stopped reporting its state, as a paused node does, its row shows `╱` and never zero lag.
"""

from collections.abc import Sequence
from functools import lru_cache

from cluster.core.types import NodeId
from cluster.telemetry.queries.node_settings import find_policy
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import is_partitioned, side_letter, sorted_by_side
from tui.modes.lab.panes.gossip.columns import (
    SIDE_SEPARATOR,
    ColumnLayout,
    align_in_column,
    lay_out_columns,
    nodes_by_column,
    render_column_headings,
)
from tui.modes.lab.panes.gossip.lag_table import (
    NEVER_SEEN,
    NO_DATA,
    OLD_GENERATION,
    OLD_KEYS,
    SELF,
    LagTable,
    compute_lag_table,
    find_largest_lag,
)
from tui.modes.lab.state import LabState
from tui.state import Row, Span, UiState
from tui.widgets.cursor import Cursor
from tui.widgets.drawing.spans import count, duration, fit, merge_spans, pack_into_lines, width_of, wrap_to_rows

# Lags, in heartbeats, shown as a warning and as an error: 0.5 s and 2 s at the usual 100 ms interval.
WARN_HEARTBEATS = 5
BAD_HEARTBEATS = 20
FOOTER_ROWS_MAX = 7
FOOTER_ROWS_WHEN_FULL = 3  # the footer's height if the pane has no row to spare
SPECIAL_VALUE_SYMBOLS = {OLD_KEYS: "v", OLD_GENERATION: "G", NEVER_SEEN: "?", NO_DATA: "╱", SELF: "\\"}


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the lag matrix and its legend. In a small pane, a cell shows the worst lag of several nodes."""
    nodes = sorted_by_side(view, view.nodes)
    if not nodes:
        return fit([[Span("No nodes yet.", "dim")]], width, height, ascii=ui.ascii)
    label = max(len(node) for node in nodes) + (5 if is_partitioned(view) else 3)
    layout = lay_out_columns(view, nodes, max(4, width - label))
    head = render_column_headings(layout, label) if height >= 5 else []
    separator_rows = len(layout.sides) - 1 if height >= 12 else 0
    table = compute_lag_table(view)
    free_rows = height - len(head) - separator_rows
    # Shrink the footer if that avoids pooling the matrix.
    spare = free_rows - len(nodes)
    footer_height = (
        0 if height < 4 else min(FOOTER_ROWS_MAX, spare) if spare >= 1 else min(FOOTER_ROWS_WHEN_FULL, free_rows - 1)
    )
    groups = _observers_by_row(layout, max(1, free_rows - footer_height))
    if footer_height:  # give the footer any rows that pooling has freed
        footer_height = max(footer_height, min(FOOTER_ROWS_MAX, free_rows - len(groups)))
    pooled_by = (max(len(group) for group in groups), layout.nodes_per_column)
    footer = _render_footer(view, table, layout, pooled_by, width, footer_height)
    body: list[list[Span]] = []
    for index, group in enumerate(groups):
        if separator_rows and index and view.nodes[group[0]].side != view.nodes[groups[index - 1][0]].side:
            body.append([Span(" " * label + "┄" * layout.width, "warn")])
        body.append(_render_observer_row(view, ui, table, group, layout, label))
    return fit([*head, *body, *footer], width, height, ascii=ui.ascii)


def _observers_by_row(layout: ColumnLayout, free_rows: int) -> list[tuple[NodeId, ...]]:
    """Return the observers of each row. Observers on different sides of a partition never share a row."""
    observers_per_row = 1
    while True:
        groups = [
            side[i : i + observers_per_row] for side in layout.sides for i in range(0, len(side), observers_per_row)
        ]
        if len(groups) <= free_rows or observers_per_row >= max(len(side) for side in layout.sides):
            return groups
        observers_per_row += 1


def _render_observer_row(
    view: ClusterView,
    ui: UiState,
    table: LagTable,
    observers: Sequence[NodeId],
    layout: ColumnLayout,
    label_width: int,
) -> list[Span]:
    selection = ui.mode_state(LabState).selection
    # A row of several observers is not highlighted, because a fault key strikes only some of them.
    cursor = selection.cursor_at(observers[0]) if len(observers) == 1 else Cursor(selection.node in observers)
    name = observers[0] if len(observers) == 1 else f"{observers[0]}+"
    letter = side_letter(view.nodes[observers[0]].side)
    spans: list[Span] = [cursor.margin]
    if is_partitioned(view):
        spans.append(Span(letter + " ", f"side.{letter.lower()}"))
    spans.append(Span(name, cursor.style_name("")))
    spans.append(Span(" " * (label_width - width_of(spans))))
    cells: list[Span] = []
    for index, side in enumerate(nodes_by_column(layout)):
        if index:
            cells.append(Span(SIDE_SEPARATOR, "warn"))
        cells += [_render_lag(lag, layout.column_width) for lag in _worst_lags(table, observers, side)]
    return spans + merge_spans(cells)


def _worst_lags(
    table: LagTable, observers: Sequence[NodeId], subjects_by_column: Sequence[Sequence[NodeId]]
) -> list[int]:
    """Return the worst lag in each column."""
    known = [table[node] for node in observers if node in table]
    if not known:
        return [SELF if tuple(observers) == tuple(subjects) else NO_DATA for subjects in subjects_by_column]
    if len(known) == 1 and all(len(subjects) == 1 for subjects in subjects_by_column):
        row = known[0]
        return [row.get(subjects[0], SELF) for subjects in subjects_by_column]
    return [max([row.get(subject, SELF) for row in known for subject in subjects]) for subjects in subjects_by_column]


@lru_cache(maxsize=4096)
def _render_lag(lag: int, column_width: int) -> Span:
    if lag in SPECIAL_VALUE_SYMBOLS:
        style = {OLD_KEYS: "warn", OLD_GENERATION: "bad", NEVER_SEEN: "warn", NO_DATA: "nodata", SELF: "dim"}[lag]
        return Span(
            (
                SPECIAL_VALUE_SYMBOLS[lag] * column_width
                if lag == NO_DATA
                else align_in_column(SPECIAL_VALUE_SYMBOLS[lag], column_width)
            ),
            style,
        )
    style = "bad" if lag >= BAD_HEARTBEATS else "warn" if lag >= WARN_HEARTBEATS else "" if lag > 1 else "dim"
    text = "·" if lag <= 1 else str(lag)
    return Span(align_in_column(text if len(text) < max(2, column_width) else "+", column_width), style)


def _render_footer(
    view: ClusterView,
    table: LagTable,
    layout: ColumnLayout,
    nodes_per_cell: tuple[int, int],
    width: int,
    footer_height: int,
) -> list[Row]:
    """Return up to `footer_height` rows: how many nodes a cell covers, the largest lag, and the legend.

    `nodes_per_cell` is (observers per row, subjects per column).
    """
    rows: list[Row] = []
    if footer_height > 1 and max(nodes_per_cell) > 1:
        rows.append((Span(f"Each cell: max lag of {nodes_per_cell[0]}×{nodes_per_cell[1]} pairs.", "dim"),))
    remaining_rows = footer_height - len(rows)
    if remaining_rows > 0:
        text, style = _describe_largest_lag(view, table, width)
        rows += wrap_to_rows(text, width, style, lines_max=max(1, min(2, remaining_rows - 1)))
    remaining_rows = footer_height - len(rows)
    if remaining_rows > 0:
        rows += [(Span(line, "dim"),) for line in _format_legend(layout, width)[:remaining_rows]]
    return rows


def _describe_largest_lag(view: ClusterView, table: LagTable, width: int) -> Span:
    """Return a sentence about the largest lag, and its style."""
    worst, observer, subject = find_largest_lag(table)
    interval = find_policy(view, subject).gossip.interval_us
    # A heartbeat may need a whole gossip exchange, which has three messages, to arrive.
    on_the_way = 3 * view.zones.one_way_us(subject, observer) // max(1, interval)
    if worst < WARN_HEARTBEATS + on_the_way:
        long_text = f"All nodes are up to date, apart from {'distance and ' if view.zones else ''}reporting delay."
        return Span(long_text if width >= len(long_text) else "All nodes are up to date.", "good")
    heartbeats_text = count(worst, "heartbeat")
    age = duration(worst * interval)
    forms = (
        f"Largest lag: {observer}'s view of {subject} is {heartbeats_text} old ({age}).",
        f"{observer}'s view of {subject} is {heartbeats_text} old ({age}).",
        f"{observer}'s view of {subject} is {age} old.",
    )
    text = next((text for text in forms if len(text) <= width), forms[-1])
    return Span(text, "bad" if worst >= BAD_HEARTBEATS else "warn")


def _format_legend(layout: ColumnLayout, width: int) -> list[str]:
    """Return the legend as lines that break only between entries."""
    entries = [
        "· up to date",
        "numbers: heartbeat lag",
        "v stale keys",
        "G old generation",
        "? never seen",
        "╱ no report",
    ]
    if layout.column_width <= 2:
        entries.insert(2, "+ 10 or more")
    axes = "rows: observers, columns: peers"
    return pack_into_lines([axes, *entries] if len("  ".join([axes, *entries])) <= width else entries, width)
