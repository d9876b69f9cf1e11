"""The SELECTED pane: a request or an event in full, and what its programs logged around that time."""

from cluster.debugger.user_systems.requests.timeline import Entry, RequestTimeline
from cluster.debugger.user_systems.requests.wording import describe_aftermath, describe_result
from cluster.text.plaintext import mask_controls
from tui.modes.debugger.panes.selection import debugger_state
from tui.modes.debugger.view import DebugView
from tui.modes.own.request_debugger.panes.logs import render_logs
from tui.modes.own.request_debugger.state import selected_entry, shown_timeline
from tui.modes.own.timeline.panes import message
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, wrap_to_rows


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    timeline = shown_timeline(view, ui)
    if timeline is None or debugger_state(ui).shows_logs:
        return message.rows(view, ui, width, height)
    entry = selected_entry(view, ui)
    lines = render_entry(timeline, entry, width, height)
    nodes = tuple(filter(None, [entry.node]))
    if entry.request:
        nodes = (entry.request.source, entry.request.target)
    if logged := render_logs(timeline, nodes, entry, width, height - len(lines) - 1):
        names = " and ".join(map(timeline.name, nodes)) or "all programs"
        heading = mask_controls(f" LOG of {names} ")
        lines += [(Span(heading, "heading"), Span("─" * (width - len(heading) - 1), "line")), *logged]
    return fit(lines, width, height, ascii=ui.ascii)


def render_entry(timeline: RequestTimeline, entry: Entry, width: int, height: int) -> list[Row]:
    request = entry.request
    if request is None:
        style = "bad" if entry.kind == "check" else "title"
        return wrap_to_rows(mask_controls(entry.text), width, style, " ", lines_max=height)
    style = "warn" if request.is_error else "text"
    outcome = wrap_to_rows(describe_result(request), width, style, " → ", lines_max=max(1, height // 3))
    if aftermath := describe_aftermath(timeline, request):
        is_normal = request.fate == "committed" and not request.loss and request.id not in timeline.strikes
        style = "dim" if is_normal else "warn"
        outcome += wrap_to_rows(aftermath, width, style, " ╳ " if request.loss else "   ", style)
    text = mask_controls(f"{timeline.name(request.source)} to {timeline.name(request.target)}: {request.text}")
    return [*wrap_to_rows(text, width, "title", " ", lines_max=max(1, height - len(outcome))), *outcome]
