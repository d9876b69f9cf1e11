"""The RAFT LOGS pane: shows the voters' logs one above the other, so that differences between them stand out.

Each voter has one row, its *lane*. Each log entry is drawn as the last digit of its term. For example, `1122┃2` is a
log with two entries from term 1 and three from term 2, and the four entries before `┃` are committed. An entry that
conflicts with the current leader's log is drawn as `!`.

All lanes show the same range of log indexes, the *window*. A log is *lagging* if it ends before the window. The lane of
a lagging log shows the log's last entries instead of the window. During a network partition, the lanes can be grouped
by side of the partition.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from cluster.core.types import NodeId, sorted_by_number
from cluster.telemetry.events import NodeState, PeerProgress
from cluster.telemetry.quorum import current_leader, is_running, leader_of_side, quorum_size, voters_of
from cluster.telemetry.view import ClusterView, NodeView
from tui.modes.lab.connectivity import (
    highest_term,
    is_partitioned,
    side_letter,
    time_in_process_state_us,
    with_current_leader_commit,
)
from tui.modes.lab.state import LabState
from tui.state import Row, Span, UiState
from tui.widgets.drawing.node_glyphs import display_states, node_glyph
from tui.widgets.drawing.spans import count, duration, fit, width_of, window_around
from tui.widgets.log_cells import COMMIT_MARK, NOT_REPORTED, first_overwritten_index, render_entries, term_style

AXIS_TICK_ENTRIES = 10
LAGGING_LOG_ENTRIES = 8  # the number of entries shown for a lagging log
# A log is also lagging if at most this many of its entries are in the window, and none of these is committed.
LAGGING_OVERLAP_MAX = 4
# The columns to the right of the lanes: key, width, and the minimum pane width at which each is shown.
STATUS_COLUMNS = (("next", 6, 100), ("match", 6, 48), ("vote", 5, 70), ("timer", 14, 48))
USER_NODE_STATUS_COLUMNS = (("term", 6, 48), ("commit", 7, 48), ("last", 7, 70), ("vote", 5, 70))
HEADINGS = {"timer": "lease / timer"}  # the other columns are headed by their keys


class _Layout(NamedTuple):
    """The layout that all lanes share. A lane consists of a label, the log entries and the status columns.

    Attributes:
        entry_count: The number of entries in the window.
        first_index: The first log index in the window.
        status_columns: The key and the width of each status column that fits.
        display_states: Each node's role or process state, which selects its glyph.
        progress: Each voter's replication progress, as tracked by the leader on its side of a partition.
    """

    label_width: int
    entry_count: int
    first_index: int
    status_columns: tuple[tuple[str, int], ...]
    display_states: dict[NodeId, str]
    leader: NodeState | None
    progress: dict[NodeId, PeerProgress]


class _SideSeparator(NamedTuple):
    """The line above the lanes of one side of a network partition."""

    side: int


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the index axis, the lanes and the legend."""
    view = with_current_leader_commit(view)
    state = ui.mode_state(LabState)
    voters = voters_of(view)
    if not voters:
        return fit([[("No voters yet: the cluster is starting.", "dim")]], width, height, ascii=ui.ascii)
    layout = _lay_out(view, ui, voters, width)
    axis = _render_axis(layout)[: 2 if height >= 7 else 1]
    legend = _render_legend(view, width, ascii=ui.ascii) if height >= 4 else []
    free_rows = height - len(axis) - len(legend)
    lines = _lanes_and_separators(view, ui, voters)
    focus = lines.index(state.selected_node) if state.selected_node in lines else 0
    shown = window_around(len(lines), focus, free_rows)
    lane_rows = [
        _render_side_separator(view, line.side, layout)
        if isinstance(line, _SideSeparator)
        else _render_lane(view, ui, line, layout)
        for line in (lines[index] for index in shown)
    ]
    if len(shown) < len(lines) and legend:
        hidden = sum(isinstance(line, str) for line in lines) - sum(isinstance(lines[p], str) for p in shown)
        short = _render_legend(view, 0, ascii=ui.ascii)
        hint = "" if ui.presenting else " (↑ ↓ to scroll)"
        legend[0] = [(f"{count(hidden, 'voter')} not shown{hint} · ", "warn"), *short[0]]
    return fit([*axis, *lane_rows, *legend], width, height, ascii=ui.ascii)


def _lay_out(view: ClusterView, ui: UiState, voters: Sequence[NodeId], width: int) -> _Layout:
    name_width = max(len(view.name_of(voter)) for voter in voters)
    left = 2 + (2 if is_partitioned(view) else 0) + name_width + 3
    available = USER_NODE_STATUS_COLUMNS if view.has_user_nodes else STATUS_COLUMNS
    columns = tuple(
        (name, max(cells, name_width + 1) if name == "vote" else cells)
        for name, cells, min_width in available
        if width >= min_width
    )
    entry_count = max(1, width - left - (2 if columns else 0) - sum(cells for _, cells in columns))
    states = [view.nodes[v].state for v in voters]
    newest = max((state.last_index for state in states if state is not None), default=0)
    # The window ends `ui.scroll` entries before the newest entry. It moves in steps of `AXIS_TICK_ENTRIES`, so that
    # growing lanes do not jitter.
    last = max(newest - ui.scroll, min(newest, entry_count - 1))
    needed = last + 2 - entry_count  # one cell more for the commit mark
    first = 1 if needed <= 1 else -(-(needed - 1) // AXIS_TICK_ENTRIES) * AXIS_TICK_ENTRIES + 1
    return _Layout(
        left, entry_count, first, columns, display_states(view), current_leader(view), _progress_by_voter(view, voters)
    )


def _progress_by_voter(view: ClusterView, voters: Sequence[NodeId]) -> dict[NodeId, PeerProgress]:
    """Return each voter's replication progress, as tracked by the leader on its side, even if that leader is stale."""
    by_node: dict[NodeId, PeerProgress] = {}
    for side in sorted({view.nodes[v].side for v in voters}):
        leader = leader_of_side(view, side)
        if leader is not None:
            by_node.update({peer.node: peer for peer in leader.progress if view.nodes[peer.node].side == side})
    return by_node


def _render_axis(layout: _Layout) -> list[list[Span]]:
    """Return the rows of log indexes and tick marks above the lanes."""
    numbers = [" "] * layout.entry_count
    ticks = [" "] * layout.entry_count
    for index in range(
        -(-layout.first_index // AXIS_TICK_ENTRIES) * AXIS_TICK_ENTRIES,
        layout.first_index + layout.entry_count,
        AXIS_TICK_ENTRIES,
    ):
        text = str(index)
        column = index - layout.first_index
        start = column - len(text) + 1
        if start >= 0 and all(cell == " " for cell in numbers[max(0, start - 1) : start]):
            numbers[start : column + 1] = text
            ticks[column] = "╷"
    heads: list[list[Span]] = [
        [("index".ljust(layout.label_width), "axis"), ("".join(numbers), "axis")],
        [(" " * layout.label_width, ""), ("".join(ticks), "axis")],
    ]
    if layout.status_columns:
        heads[0].append(("│ ", "axis"))
        heads[1].append(("│", "axis"))
        heads[0] += [(HEADINGS.get(name, name).ljust(cells), "axis") for name, cells in layout.status_columns]
    return heads


def _lanes_and_separators(view: ClusterView, ui: UiState, voters: Sequence[NodeId]) -> list[NodeId | _SideSeparator]:
    """Return the voters from top to bottom. If they are sorted by partition side, separate the sides."""
    lab_state = ui.mode_state(LabState)
    states = {v: view.nodes[v].state for v in voters}

    def commit(node: NodeId) -> int:
        state = states[node]
        return state.commit if state is not None else -1

    def leader_term(node: NodeId) -> int:
        state = states[node]
        return state.term if state is not None and state.role == "leader" else -1

    nodes = sorted_by_number(voters)
    lines: list[NodeId | _SideSeparator] = []
    if lab_state.order != "side":
        ordered = nodes if lab_state.order == "id" else sorted(nodes, key=commit, reverse=True)
        return [*ordered]
    for side in sorted({view.nodes[v].side for v in nodes}):
        if lines:
            lines.append(_SideSeparator(side))
        side_voters = sorted((v for v in nodes if view.nodes[v].side == side), key=leader_term, reverse=True)
        lines.extend(side_voters)
    return lines


def _render_side_separator(view: ClusterView, side: int, layout: _Layout) -> list[Span]:
    """Draw the separator above a side, with its quorum status."""
    side_voters = [v for v in voters_of(view) if view.nodes[v].side == side]
    alive = [v for v in side_voters if is_running(view.nodes[v])]
    status = "has a quorum" if len(alive) >= quorum_size(view) else f"needs {quorum_size(view)}"
    text = f"╳ {side_letter(side)}: {len(alive)} of {len(voters_of(view))} voters running, {status} "
    if view.has_user_nodes:  # their quorum is unknown
        text = f"╳ {side_letter(side)}: {len(alive)} of {len(voters_of(view))} nodes running "
    line = f"  ┄┄ {text}".ljust(layout.label_width + layout.entry_count, "┄")
    return [
        (line[: layout.label_width + layout.entry_count], "warn"),
        *([("│", "axis")] if layout.status_columns else []),
    ]


def _render_lane(view: ClusterView, ui: UiState, name: NodeId, layout: _Layout) -> list[Span]:
    node = view.nodes[name]
    spans = _render_lane_label(view, ui, node, layout)
    state = node.state
    if state is None:
        spans.append(("no report yet"[: layout.entry_count], "dim"))
    elif state.last_index == NOT_REPORTED:
        spans.append(("log not reported"[: layout.entry_count], "dim"))
    elif _is_lagging(state, layout):
        spans += _render_lagging_log(state, layout, ascii=ui.ascii)
    else:
        overwritten_from = first_overwritten_index(state, layout.leader)
        used = width_of(spans)
        for text, style in render_entries(
            state, layout.first_index, layout.entry_count, overwritten_from, ascii=ui.ascii
        ):
            spans.append((text[: max(0, layout.label_width + layout.entry_count - used)], style))
            used += len(text)
    if layout.status_columns:
        spans.append((" " * max(0, layout.label_width + layout.entry_count - width_of(spans)), ""))
        spans.append(("│ ", "axis"))
        texts = _status_column_values(view, node, layout)
        spans += [(_pad_to_column(texts[name][0], cells), texts[name][1]) for name, cells in layout.status_columns]
    return spans


def _is_lagging(state: NodeState, layout: _Layout) -> bool:
    entries_in_window = state.last_index - layout.first_index + 1
    return entries_in_window <= 0 or (entries_in_window <= LAGGING_OVERLAP_MAX and state.commit < layout.first_index)


def _render_lagging_log(state: NodeState, layout: _Layout, *, ascii: bool) -> list[Span]:
    """Draw the last entries of a lagging log."""
    if not state.last_index:
        return [("empty log"[: layout.entry_count], "dim")]
    where = f" ends at {state.last_index}"
    if layout.entry_count < LAGGING_LOG_ENTRIES + len(where) + 3:
        return [(f"←{where}"[: layout.entry_count], "dim")]
    first = max(1, state.last_index - LAGGING_LOG_ENTRIES + 1)
    entries = render_entries(
        state, first, LAGGING_LOG_ENTRIES + 1, first_overwritten_index(state, layout.leader), ascii=ascii
    )
    return [("← ", "dim"), *entries, (where, "dim")]


def _pad_to_column(text: str, column_width: int) -> str:
    return text[: column_width - 1].ljust(column_width)


def _render_lane_label(view: ClusterView, ui: UiState, node: NodeView, layout: _Layout) -> list[Span]:
    lab_state = ui.mode_state(LabState)
    state = layout.display_states[node.node]
    is_selected = node.node == lab_state.selected_node
    marked = node.node in lab_state.marked_nodes
    spans: list[Span] = [
        (("▸" if is_selected else "•" if marked else " ") + " ", "cursor" if is_selected else "marked")
    ]
    if is_partitioned(view):
        letter = side_letter(node.side)
        spans.append((f"{letter} ", f"side.{letter.lower()}"))
    spans.append(
        (f"{view.name_of(node.node)} ".ljust(layout.label_width - width_of(spans) - 2), "title" if is_selected else "")
    )
    spans.append((node_glyph(state, ui.ascii) + " ", state))
    return spans


def _status_column_values(view: ClusterView, node: NodeView, layout: _Layout) -> dict[str, Span]:
    """Return the text and style of each column on the right, by key."""
    state = node.state
    progress = layout.progress.get(node.node)
    vote = (
        "" if state is None or state.vote is None else ("self" if state.vote == node.node else view.name_of(state.vote))
    )
    return {
        "next": (str(progress.next_index) if progress else "–", ""),
        "match": (str(progress.match_index) if progress else "–", ""),
        "vote": (vote or "–", ""),
        "term": (str(state.term), term_style(state.term)) if state and state.term else ("–", ""),
        "commit": (str(state.commit) if state and state.commit != NOT_REPORTED else "–", ""),
        "last": (str(state.last_index) if state and state.last_index != NOT_REPORTED else "–", ""),
        "timer": _describe_timer(view, node, state),
    }


def _describe_timer(view: ClusterView, node: NodeView, state: NodeState | None) -> Span:
    """Return the text of the timer column.

    - Leader: the time since a quorum last responded.
    - Follower: the time until its election timeout.
    - Stopped node: the time since it stopped.
    """
    if node.process == "paused":
        return f"paused {duration(time_in_process_state_us(view, node))}", "paused"
    if node.process == "down":
        return f"down {duration(time_in_process_state_us(view, node))}", "dead"
    if state is None:
        return "starting", "dim"
    if state.role == "leader":
        age = state.quorum_age_us
        limit = view.lab.election_min_us if view.lab else 0
        if age < 0:
            return "no quorum", "warn"
        return ("EXPIRED", "bad") if age > limit else (f"acked {duration(age)}", "good")
    if state.role in ("candidate", "precandidate"):
        return "campaigning", "candidate"
    return (f"fires {duration(state.election_in_us)}", "dim") if state.election_in_us >= 0 else ("–", "dim")


def _render_legend(view: ClusterView, width: int, *, ascii: bool) -> list[list[Span]]:
    """Return the legend. A wide pane also gives the number of nodes that only gossip and so have no log."""
    leader = current_leader(view)
    term = max(1, leader.term if leader is not None else highest_term(view))
    is_wide = width >= 100
    spans: list[Span] = [
        (str(term % 10), term_style(term)),
        (f" = {'entry from ' if is_wide else ''}term {term} · ", "dim"),
        (COMMIT_MARK[ascii], "commit"),
        (" commit index (later entries are uncommitted)" if is_wide else " commit index", "dim"),
    ]
    if leader is not None:
        conflict_text = (
            f" will be overwritten by {view.name_of(leader.node)}'s log" if is_wide else " to be overwritten"
        )
        spans += [(" · ", "dim"), ("!", "bad"), (conflict_text, "dim")]
    observers = len(view.nodes) - len(voters_of(view))
    if observers and width >= 140:
        spans.append((f" · {count(observers, 'observer has', 'observers have')} no log", "dim"))
    return [spans]
