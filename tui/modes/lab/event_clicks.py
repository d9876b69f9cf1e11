"""Finds the entry of the event log that a click on the story, the full list or the journal selects."""

from collections.abc import Sequence

from cluster.core.types import Micros, NodeId
from cluster.telemetry.reducers.log_lines import KIND_AUDIT, KIND_CHECK, KIND_FAILED, KIND_MEMBERS, KIND_RUMOUR
from cluster.telemetry.run_story.model import ActionKind, EffectKind
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes import events, story
from tui.modes.lab.panes.faults import journal
from tui.modes.lab.panes.log_groups import LineGroup
from tui.modes.lab.panes.log_lines import filtered_groups, group_ids
from tui.modes.lab.state import GroupId
from tui.shell.controller import Click
from tui.shell.dashboard import PaneSize
from tui.state import UiState

# The kinds of log line that report each effect. The log has no line for the others, such as an outage.
_KINDS_BY_EFFECT = {
    EffectKind.ELECTED: ("LEADER",),
    EffectKind.STEPPED_DOWN: ("RESIGN", "STALL"),
    EffectKind.MEMBERS_CHANGED: (KIND_MEMBERS,),
    EffectKind.SUSPECTED: ("SUSPECT",),
    EffectKind.MARKED_FAILED: (KIND_FAILED,),
    EffectKind.CLEARED: ("CLEAR",),
    EffectKind.AUDIT_PASSED: (KIND_AUDIT,),
    EffectKind.VIOLATED: (KIND_CHECK,),
    EffectKind.WARNED: ("WARN",),
}
# Any other action is found by its time alone.
_KINDS_BY_ACTION = {ActionKind.FAULT: ("FAULT",), ActionKind.REPAIR: ("HEAL",), ActionKind.RUMOUR: (KIND_RUMOUR,)}


def find_clicked_event(view: ClusterView, ui: UiState, click: Click, pane: PaneSize) -> GroupId | None:
    """Return the ID of the clicked entry, or None if the log has no entry for what is there."""
    groups = filtered_groups(view, ui)
    width, height = pane.content_width, pane.content_height
    row = click.line - 1  # the first line has the title, with or without a border
    if click.pane == "story":
        pick = story.find_pick(view, ui, width, height, row=row, column=click.column - pane.framed)
        index = None if pick is None else _find_picked_group(view, groups, pick)
    elif click.pane == "events":
        index = events.find_group(view, ui, width, height, row)
    else:
        index = journal.find_group(view, ui, width, height, row)
    return None if index is None else group_ids(groups)[index]


def _find_picked_group(view: ClusterView, groups: Sequence[LineGroup], pick: story.Pick) -> int | None:
    """Return the index of the group that reports a line of the story, or else the action that caused it."""
    if pick.effect in _KINDS_BY_EFFECT:
        index = _find_group(groups, pick.at_us, _KINDS_BY_EFFECT[pick.effect], pick.subjects)
        if index is not None:
            return index
    action = next(entry for entry in view.story.entries if entry.id == pick.entry)
    if action.kind is ActionKind.NONE:
        return None
    index = _find_group(groups, action.at_us, _KINDS_BY_ACTION.get(action.kind, ()))
    if index is not None:
        return index
    return next((index for index, group in enumerate(groups) if group.first_us == action.at_us), None)


def _find_group(
    groups: Sequence[LineGroup], at_us: Micros, kinds: Sequence[str], subjects: Sequence[NodeId] = ()
) -> int | None:
    found = [
        index for index, group in enumerate(groups) if group.kind in kinds and group.first_us <= at_us <= group.last_us
    ]
    # The two sides of a partition suspect each other in the same period.
    return max(found, key=lambda index: groups[index].subject in subjects, default=None)
