"""The LAG pane: a matrix of how out of date each node's gossip state is for each peer.

A row is an observer, and a column is a subject: a peer whose gossip state the observer keeps a copy of. The lag is the
number of heartbeats by which the observer's copy trails the newest copy that any node has reported. A node's generation
increases each time it restarts, and heartbeats are comparable only within one generation.

Invariants:
- Nodes report at different times, so heartbeats sent after an observer's report do not count as lag. This allowance is
  limited to `REPORT_AGE_MAX_US`.
- An observer that cannot report (paused, down or silent) is hatched, never shown as zero.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache

from cluster.core.types import NodeId
from cluster.telemetry.events import NodeState
from cluster.telemetry.memoize import memoize_last_per_node
from cluster.telemetry.roster import STALE_OBSERVER_US
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import is_partitioned, side_letter, sorted_by_side
from tui.modes.lab.panes.gossip.columns import (
    SIDE_SEPARATOR,
    Columns,
    cell_text,
    columns,
    heading,
    merge_spans,
    nodes_by_column,
)
from tui.modes.lab.state import LabState
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, duration, fit, pack_into_lines, wrap_to_rows

# Lags, in heartbeats, shown as a warning and as an error: 0.5 s and 2 s at the usual 100 ms interval.
WARN_HEARTBEATS = 5
BAD_HEARTBEATS = 20
# The most report age that is discounted from a lag. Reports are up to 250 ms apart.
REPORT_AGE_MAX_US = 500_000
# Special cell values. Larger is worse, so a pooled cell (one shared by several nodes) can take the maximum.
OLD_KEYS = 1_000_000  # the lag is at most one heartbeat, but the observer has an old version of the subject's keys
OLD_GENERATION = 1_000_001  # the observer's copy is from before the subject's latest restart
NEVER = 1_000_002  # the observer has never seen the subject
NO_DATA = -2  # the observer has no current report
SELF = -1  # the observer is the subject
FOOTER_ROWS_MAX = 7
FOOTER_ROWS_POOLED = 3  # the footer's height if the pane has no row to spare
SYMBOLS = {OLD_KEYS: "v", OLD_GENERATION: "G", NEVER: "?", NO_DATA: "╱", SELF: "\\"}


# (generation, heartbeat, key version, report time). A plain tuple, because each frame makes n² comparisons.
NewestState = tuple[int, int, int, int]
_UNKNOWN = (-1, -1, 0)


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the lag matrix and its legend. In a small pane, each cell shows the worst of several pairs."""
    nodes = sorted_by_side(view, view.nodes)
    if not nodes:
        return fit([[("No nodes yet.", "dim")]], width, height, ascii=ui.ascii)
    label = max(len(node) for node in nodes) + (5 if is_partitioned(view) else 3)
    layout = columns(view, nodes, max(4, width - label))
    head = heading(layout, label) if height >= 5 else []
    separator_rows = len(layout.groups) - 1 if height >= 12 else 0
    table = _lag_by_observer(view)
    free_rows = height - len(head) - separator_rows
    # Shrink the footer if that avoids pooling the matrix.
    spare = free_rows - len(nodes)
    footer_height = (
        0 if height < 4 else min(FOOTER_ROWS_MAX, spare) if spare >= 1 else min(FOOTER_ROWS_POOLED, free_rows - 1)
    )
    groups = _row_groups(layout, max(1, free_rows - footer_height))
    if footer_height:  # give the footer any rows that pooling has freed
        footer_height = max(footer_height, min(FOOTER_ROWS_MAX, free_rows - len(groups)))
    pooled_by = (max(len(group) for group in groups), layout.pool)
    foot = _footer(view, table, layout, pooled_by, width, footer_height)
    body: list[list[Span]] = []
    for index, group in enumerate(groups):
        if separator_rows and index and view.nodes[group[0]].side != view.nodes[groups[index - 1][0]].side:
            body.append([(" " * label + "┄" * layout.width, "warn")])
        body.append(_observer_row(view, ui, table, group, layout, label))
    return fit([*head, *body, *foot], width, height, ascii=ui.ascii)


def _row_groups(layout: Columns, free_rows: int) -> list[tuple[NodeId, ...]]:
    """Return the observers of each row. A row never spans two sides."""
    pool = 1
    while True:
        groups = [side[i : i + pool] for side in layout.groups for i in range(0, len(side), pool)]
        if len(groups) <= free_rows or pool >= max(len(side) for side in layout.groups):
            return groups
        pool += 1


def _lag_by_observer(view: ClusterView) -> dict[NodeId, dict[NodeId, int]]:
    """Map observer and subject to the lag in heartbeats, or to a key of `SYMBOLS`. Omit observers without data."""
    newest = _newest_reports(view)
    interval = max(1, view.lab.gossip_interval_us) if view.lab is not None else 1
    table: dict[NodeId, dict[NodeId, int]] = {}
    for name, node in view.nodes.items():
        state = node.state
        if state is None or node.process != "up" or view.now_us - state.at_us > STALE_OBSERVER_US:
            continue
        row: dict[NodeId, int] = {}
        for belief in state.beliefs:
            subject = belief.node
            generation, heartbeat, version, at_us = newest[subject]
            if belief.generation != generation:
                row[subject] = OLD_GENERATION if belief.generation else NEVER
                continue
            behind = heartbeat - belief.heartbeat
            if behind and at_us > state.at_us:
                behind = max(0, behind - min(at_us - state.at_us, REPORT_AGE_MAX_US) // interval - 1)
            row[subject] = OLD_KEYS if behind <= 1 and belief.version < version else behind
        table[name] = row
    return table


def _newest_reports(view: ClusterView) -> dict[NodeId, NewestState]:
    """Map each subject to its newest reported state, with the time of the earliest report that has it."""
    reports = [node.state for node in view.nodes.values() if node.state is not None]
    nodes = tuple(view.nodes)
    heartbeats = zip(*(_heartbeats(state, nodes) for state in reports), strict=True)
    # Within a generation, the newest heartbeat and the newest keys may be in different reports.
    versions = zip(*(_versions(state, nodes) for state in reports), strict=True)
    maxima = zip(nodes, map(max, heartbeats), map(max, versions), strict=False)
    return {
        node: (generation, heartbeat, version, -at_us) for node, (generation, heartbeat, at_us), (_, version) in maxima
    }


@memoize_last_per_node
def _heartbeats(state: NodeState, nodes: tuple[NodeId, ...]) -> tuple[tuple[int, int, int], ...]:
    """Return (generation, heartbeat, -report time) for each node. The negation makes `max` prefer earlier reports."""
    known = {belief.node: (belief.generation, belief.heartbeat, -state.at_us) for belief in state.beliefs}
    return tuple([known.get(node, _UNKNOWN) for node in nodes])


@memoize_last_per_node
def _versions(state: NodeState, nodes: tuple[NodeId, ...]) -> tuple[tuple[int, int], ...]:
    known = {belief.node: (belief.generation, belief.version) for belief in state.beliefs}
    return tuple([known.get(node, _UNKNOWN[:2]) for node in nodes])


def _observer_row(
    view: ClusterView,
    ui: UiState,
    table: dict[NodeId, dict[NodeId, int]],
    group: Sequence[NodeId],
    layout: Columns,
    label: int,
) -> list[Span]:
    is_selected = ui.of(LabState).cursor in group
    name = group[0] if len(group) == 1 else f"{group[0]}+"
    letter = side_letter(view.nodes[group[0]].side)
    spans: list[Span] = [("▸" if is_selected else " ", "cursor")]
    if is_partitioned(view):
        spans.append((letter + " ", f"side.{letter.lower()}"))
    spans.append((name.ljust(label - 1 - (2 if is_partitioned(view) else 0)), "title" if is_selected else ""))
    cells: list[Span] = []
    for index, side in enumerate(nodes_by_column(layout)):
        if index:
            cells.append((SIDE_SEPARATOR, "warn"))
        cells += [_cell(lag, layout.cells) for lag in _lags(table, group, side)]
    return spans + merge_spans(cells)


def _lags(
    table: dict[NodeId, dict[NodeId, int]], group: Sequence[NodeId], side: Sequence[Sequence[NodeId]]
) -> list[int]:
    """Return the worst lag in each column."""
    known = [table[node] for node in group if node in table]
    if not known:
        return [SELF if tuple(group) == tuple(subjects) else NO_DATA for subjects in side]
    if len(known) == 1 and all(len(subjects) == 1 for subjects in side):
        row = known[0]
        return [row.get(subjects[0], SELF) for subjects in side]
    return [max([row.get(subject, SELF) for row in known for subject in subjects]) for subjects in side]


@lru_cache(maxsize=4096)
def _cell(lag: int, cells: int) -> Span:
    if lag in SYMBOLS:
        style = {OLD_KEYS: "warn", OLD_GENERATION: "bad", NEVER: "warn", NO_DATA: "nodata", SELF: "dim"}[lag]
        return (SYMBOLS[lag] * cells if lag == NO_DATA else cell_text(SYMBOLS[lag], cells)), style
    style = "bad" if lag >= BAD_HEARTBEATS else "warn" if lag >= WARN_HEARTBEATS else "" if lag > 1 else "dim"
    text = "·" if lag <= 1 else str(lag)
    return cell_text(text if len(text) < max(2, cells) else "+", cells), style


def _footer(
    view: ClusterView,
    table: dict[NodeId, dict[NodeId, int]],
    layout: Columns,
    pooled_by: tuple[int, int],
    width: int,
    footer_height: int,
) -> list[Row]:
    """Return up to `footer_height` rows: a note on pooling, the largest lag, and the legend.

    `pooled_by` is the number of observers and the number of subjects that share one cell.
    """
    rows: list[Row] = []
    if footer_height > 1 and max(pooled_by) > 1:
        rows.append(((f"Each cell: worst of {pooled_by[0]}×{pooled_by[1]} pairs.", "dim"),))
    remaining_rows = footer_height - len(rows)
    if remaining_rows > 0:
        text, style = _describe_largest_lag(view, table, width)
        rows += wrap_to_rows(text, width, style, lines_max=max(1, min(2, remaining_rows - 1)))
    remaining_rows = footer_height - len(rows)
    if remaining_rows > 0:
        rows += [((line, "dim"),) for line in _legend(layout, width)[:remaining_rows]]
    return rows


def largest_lag(view: ClusterView) -> tuple[int, NodeId, NodeId]:
    """Return the largest lag in heartbeats, with its observer and subject. The lag is 0 if all nodes are up to date."""
    return _largest_in_table(_lag_by_observer(view))


def _largest_in_table(table: dict[NodeId, dict[NodeId, int]]) -> tuple[int, NodeId, NodeId]:
    worst = 0
    observer = ""
    subject = ""
    for name, row in table.items():
        numbers = [behind for behind in row.values() if behind < OLD_KEYS]
        row_max = max(numbers, default=0)
        if row_max > worst:
            worst = row_max
            observer = name
            subject = next(other for other, behind in row.items() if behind == row_max)
    return worst, observer, subject


def _describe_largest_lag(view: ClusterView, table: dict[NodeId, dict[NodeId, int]], width: int) -> tuple[str, str]:
    """Return a sentence about the largest lag, and its style."""
    worst, observer, subject = _largest_in_table(table)
    if worst < WARN_HEARTBEATS:
        long_text = "All nodes are up to date, apart from reporting delay."
        return long_text if width >= len(long_text) else "All nodes are up to date.", "good"
    interval = view.lab.gossip_interval_us if view.lab is not None else 0
    heartbeats_text = count(worst, "heartbeat")
    age = duration(worst * interval)
    forms = (
        f"Largest lag: {observer}'s view of {subject} is {heartbeats_text} old ({age}).",
        f"{observer}'s view of {subject} is {heartbeats_text} old ({age}).",
        f"{observer}'s view of {subject} is {age} old.",
    )
    text = next((text for text in forms if len(text) <= width), forms[-1])
    return text, "bad" if worst >= BAD_HEARTBEATS else "warn"


def _legend(layout: Columns, width: int) -> list[str]:
    """Return the legend as lines that break only between entries."""
    entries = [
        "· up to date",
        "numbers: heartbeat lag",
        "v stale keys",
        "G old generation",
        "? never seen",
        "╱ no report",
    ]
    if layout.cells <= 2:
        entries.insert(2, "+ 10 or more")
    axes = "rows: observers, columns: peers"
    return pack_into_lines([axes, *entries] if len("  ".join([axes, *entries])) <= width else entries, width)
