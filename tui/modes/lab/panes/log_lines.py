"""Filters the event log and tracks the selection in it, for the EVENTS and JOURNAL panes."""

from collections import Counter
from collections.abc import Callable, Sequence

from cluster.core.types import Micros
from cluster.telemetry.reducers.log_lines import LogLine, display_tag
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.log_groups import LARGE_CLUSTER_MIN, LineGroup, group_lines
from tui.modes.lab.state import GroupId, LabState
from tui.state import UiState
from tui.widgets.drawing.spans import format_clock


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


def group_ids(groups: Sequence[LineGroup]) -> list[GroupId]:
    occurrences = Counter[Micros]()
    ids = []
    for group in groups:
        ids.append((group.first_us, occurrences[group.first_us]))
        occurrences[group.first_us] += 1
    return ids


def selected_index(groups: Sequence[LineGroup], ui: UiState) -> int:
    """Return the index of the selected group. While the pane follows new events, that is the newest group."""
    state = ui.mode_state(LabState)
    if ui.follow or not groups:
        return len(groups) - 1
    ids = group_ids(groups)
    if state.selected_group_id in ids:
        return ids.index(state.selected_group_id)
    # The selected group is gone, so select the next older one.
    return max((index for index, group_id in enumerate(ids) if group_id <= state.selected_group_id), default=0)


def group_id_after_move(groups: Sequence[LineGroup], ui: UiState, offset: int) -> GroupId | None:
    """Return the ID of the group `offset` places after the selected one, or None if that is past the newest group."""
    index = (len(groups) if ui.follow else selected_index(groups, ui)) + offset
    return group_ids(groups)[max(0, index)] if index < len(groups) else None
