"""The debugger's title bar: the name of the run, the selected step and the current branch."""

from cluster.debugger.answers.descriptions import format_seconds
from cluster.debugger.traces.participants import is_node
from tui.modes.debugger.panes import selection
from tui.modes.debugger.state import DebuggerState
from tui.modes.debugger.view import DebugView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, fit, width_of
from tui.widgets.tabs import title_width, with_tabs

# Below this width, the timeline tab omits the program name and the node count, and a re-enactment omits the former.
_PROGRAM_NAME_WIDTH_MIN = 140


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the title bar, omitting the parts that do not fit."""
    state = ui.mode_state(DebuggerState)
    branch = view.branch
    at = format_seconds(selection.selected_time_us(view, ui)) if branch.rows else ""
    step = selection.selected_step(view, ui)
    node_count = sum(map(is_node, branch.nodes))  # clients and services also have columns
    badge = "TIMELINE" if state.is_timeline_tab else "DEBUG"
    description = f"no data for {ui.silent_s} s" if ui.silent_s else view.description
    if view.reenactment is not None:
        badge = "SIMULATION"
        description = "of the live run" if view.reenactment.is_faithful else "differs from the live run"
        if branch.parent or view.is_saved_branch:
            description = "with your change"
    parts: list[list[Span]] = [
        [Span(badge, "badge"), Span(f" {description}", "title")],
        *([[Span(f"line {branch.line_of_step(step)}", "title")]] if branch.line_of_step else []),
        [
            Span(f"step {step:,}", "title"),
            Span(f" of {branch.step_count:,}" if branch.is_finished else "", "dim"),
        ],
        [Span(at, "text")],
        *(
            []
            if view.is_live or state.is_timeline_tab or branch.line_of_step
            else [[Span("branch ", "dim"), Span(branch.name, "title" if branch.parent else "text")]]
        ),
        *(
            []
            if state.is_timeline_tab and width < _PROGRAM_NAME_WIDTH_MIN
            else [[Span(count(node_count, "node"), "dim")]]
        ),
    ]
    if view.reenactment is not None and ui.has_lab:
        parts.insert(1, [Span("esc", "key"), Span(" back", "dim")])
    free_width = title_width(ui, width) if state.is_timeline_tab else width
    if not (state.is_timeline_tab or view.reenactment) or width >= _PROGRAM_NAME_WIDTH_MIN:
        parts.insert(0, [Span("faultline", "title")])
    spans: list[Span] = [Span(" ╱╱ ", "accent"), *parts[0]]
    if width_of(spans) > free_width:
        spans = [Span(f" {description}", "title")]  # the current tab already names the screen
    for part in parts[1:]:
        if width_of(part) and width_of([*spans, *part]) + 3 <= free_width:
            spans += [Span(" │ ", "line"), *part]
    return fit([with_tabs(spans, ui, width) if state.is_timeline_tab else spans], width, height, ascii=ui.ascii)
