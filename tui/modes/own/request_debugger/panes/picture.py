"""The REQUESTS pane: the rows around the selection, as a sequence picture. In a comparison, the older branch's."""

from functools import lru_cache

from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.debugger.user_systems.requests.rows import RequestRow
from cluster.debugger.user_systems.requests.timeline import Entry, RequestTimeline
from cluster.debugger.user_systems.requests.wording import build_request_arrow, build_response_arrow
from cluster.telemetry.display.sequence import Actor, Condition, Sequence, Step, Tone
from tui.modes.debugger.panes import diagram
from tui.modes.debugger.panes.branch_alignment import compared_branches
from tui.modes.debugger.view import Branch, DebugView
from tui.modes.own.request_debugger.panes.logs import shorten_line
from tui.modes.own.request_debugger.state import RequestsState, find_row, list_rows, selected_entry, shown_timeline
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit
from tui.widgets.sequence import render_scrolling

_TONE_BY_KIND: dict[str, Tone] = {"fault": "network", "check": "harm", "log": "log"}
_TONE_BY_CONDITION: dict[str, Tone] = {"down": "down", "paused": "paused"}


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    if shown_timeline(view, ui) is None:
        return diagram.rows(view, ui, width, height)
    branches = compared_branches(view, ui) or (view.branch,)
    return fit([row for _, row in draw_branch(branches[0], view, ui, width, height)], width, height, ascii=ui.ascii)


def draw_branch(
    branch: Branch, view: DebugView, ui: UiState, width: int, height: int
) -> list[tuple[Entry | None, Row]]:
    """Draw a branch at the time of the selection. Each line comes with its entry."""
    timeline = branch.requests
    if timeline is None:
        return [(None, (Span(" No request was recorded in this branch.", "dim"),))]
    state = ui.mode_state(RequestsState)
    entry = selected_entry(view, ui)
    if branch is not view.branch:
        entry = timeline.find_until(entry.at_us)
    shown = list_rows(branch, state)
    selected = find_row(branch, shown, entry.index)
    first = max(0, selected - height)
    near = shown[first : selected + height]
    nodes = _list_columns(branch, replace(state, entry=0))
    steps = []
    for row in near:
        conditions = {timeline.name(node): timeline.find_condition(node, row.entry.step) for node in nodes}
        steps.append(replace(_build_step(timeline, row, branch.followed_id, conditions), conditions=conditions))
    actors = [Actor(name, "", condition=condition) for name, condition in steps[selected - first].conditions.items()]
    drawn = render_scrolling(Sequence(tuple(actors), tuple(steps)), selected - first, width, height)
    return [(None if index is None else near[index].entry, line) for index, line in drawn]


@lru_cache(maxsize=8)
def _list_columns(branch: Branch, state: RequestsState) -> list[str]:
    """Order the programs as work flows: the drivers, what serves them, the workers, and what only responds."""
    assert branch.requests is not None, "requests are shown"
    assert branch.own_lab is not None, "an application has a lab"
    drivers = {server.node for server in branch.own_lab.servers if server.is_driver}
    callers = {request.source for request in branch.requests.requests.values()}
    targets = {request.target for request in branch.requests.requests.values()}
    shown = set()
    for row in list_rows(branch, state):
        if request := row.entry.request:
            shown |= {request.source, request.target}
    return sorted(shown, key=lambda node: (node not in drivers, node not in callers, node not in targets, node))


def _build_step(timeline: RequestTimeline, row: RequestRow, followed_id: str, conditions: dict[str, Condition]) -> Step:
    entry = row.entry
    at_s = entry.at_us / SECOND
    if entry.request and entry.kind == "request":
        return build_request_arrow(entry.request, at_s, timeline.name, followed_id, has_result=row.has_result)
    if entry.request:
        return build_response_arrow(entry.request, at_s, timeline.name, followed_id)
    name = timeline.name(entry.node)
    if entry.kind == "log":
        return Step(at_s, f"{name}: {shorten_line(entry.text)}", tone="log")
    if name in conditions:
        return Step(at_s, entry.text, receiver=name, tone=_TONE_BY_CONDITION.get(conditions[name], ""))
    return Step(at_s, entry.text, tone=_TONE_BY_KIND.get(entry.kind, ""))
