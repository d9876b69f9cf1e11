"""Filters the event log and tracks the selection in it, for the EVENTS and JOURNAL panes.

These panes list *groups*. A group (`LineGroup`) is one log line, or several similar lines that are shown as one, such
as three nodes reporting the same suspicion. The user selects a whole group. Every `lines` parameter holds the groups
that the pane lists.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence

from cluster.core.types import Micros
from cluster.telemetry.view import ClusterView, LogLine, display_tag
from tui.modes.lab.panes.log_groups import LARGE_CLUSTER_MIN, LineGroup, group_lines
from tui.modes.lab.state import LabState
from tui.state import UiState
from tui.widgets.drawing.spans import format_clock

# Identifies a group: (start time, index among the groups with that start time). It is unchanged by new events.
LineKey = tuple[Micros, int]


def filtered_groups(view: ClusterView, ui: UiState) -> tuple[LineGroup, ...]:
    """Return the groups of the log lines that match the filter, oldest first."""
    matches = build_line_filter(view, ui)
    return group_lines(
        view.log if not ui.filter.split() else filter(matches, view.log),
        is_large_cluster=len(view.nodes) >= LARGE_CLUSTER_MIN,
    )


def build_line_filter(view: ClusterView, ui: UiState) -> Callable[[LogLine], bool]:
    """Return a predicate that matches lines containing every filter word, in any order and case."""
    words = ui.filter.lower().split()
    zero_us = view.lab.at_us if view.lab is not None else 0

    def matches(line: LogLine) -> bool:
        tags = f"{line.kind} {display_tag(line.kind)}"
        text = f"{format_clock(line.at_us, zero_us)} {line.node} {tags} {line.text} #{line.fault}".lower()
        return all(word in text for word in words)

    return matches


def server_name_width(view: ClusterView) -> int:
    """Return the width of the server name column in a lab of real servers, such as etcd. Return 0 in any other lab."""
    # Leave room for the count of further servers that reported the same event, as in `etcd1+2`.
    return max((len(server.name) + 2 for server in view.servers), default=0)


def line_keys(lines: Sequence[LineGroup]) -> list[LineKey]:
    """Return the `LineKey` of each group."""
    occurrences = Counter[Micros]()
    keys = []
    for line in lines:
        keys.append((line.first_us, occurrences[line.first_us]))
        occurrences[line.first_us] += 1
    return keys


def selected_index(lines: Sequence[LineGroup], ui: UiState) -> int:
    """Return the index of the selected group. While the pane follows new events, that is the newest group."""
    state = ui.of(LabState)
    if ui.follow or not lines:
        return len(lines) - 1
    keys = line_keys(lines)
    if state.line in keys:
        return keys.index(state.line)
    # The selected group is gone, so select the next older one.
    return max((index for index, key in enumerate(keys) if key <= state.line), default=0)


def key_after_move(lines: Sequence[LineGroup], ui: UiState, offset: int) -> LineKey | None:
    """Return the key of the group `offset` places after the selected one, or None if that is past the newest group."""
    index = (len(lines) if ui.follow else selected_index(lines, ui)) + offset
    return line_keys(lines)[max(0, index)] if index < len(lines) else None
