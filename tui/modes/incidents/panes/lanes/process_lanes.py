"""Draws the lanes of an incident's timeline, one row per process.

A lane shows when the process was up, paused or down, and when it wrote log records.
"""

from cluster.text.phrases import shorten
from scenarios.watch.run_view import TIMELINE_SLOT_NS, ObservedProcess, RunView
from tui.modes.incidents.panes.lanes.time_axis import (
    LABEL_WIDTH,
    TimeAxis,
)
from tui.modes.incidents.panes.run_status import process_glyph, process_state_letter
from tui.state import Line, Span, UiState
from tui.widgets.drawing.spans import merge_spans, width_of

NAME_WIDTH = 10
PID_WIDTH = LABEL_WIDTH - NAME_WIDTH - 5
ABBREVIATION_LENGTH_MIN = 3  # letters that an abbreviated process name keeps


def render_process_lane(
    run: RunView, process: ObservedProcess, axis: TimeAxis, ui: UiState, *, is_selected: bool
) -> Line:
    """Render a process's lane with its label: name, state and PID."""
    glyph, style = process_glyph(process, run, ascii=ui.ascii)
    highlight = "+selected" if is_selected else ""
    pid_text = str(process.pid) if process.pid and not ui.presenting else ""
    name = f"{process.name[:NAME_WIDTH]:<{NAME_WIDTH}} "
    state = Span(f"{glyph}{process_state_letter(process, run):<1} ", style)
    spans: list[Span] = [Span("▸" if is_selected else " ", "selected" if is_selected else "")]
    if process.link_ends:  # a proxy's name is uninformative, so show its link in place of the PID
        link_width = LABEL_WIDTH - 1 - len(process.name) - 1 - len(state[0])
        link = _link_label(process.link_ends, link_width - 1)
        spans += [Span(f"{process.name} ", f"title{highlight}"), state, Span(f"{link:<{link_width}}", "dim")]
    else:
        spans += [Span(name, f"title{highlight}"), state, Span(f"{pid_text:<{PID_WIDTH}}"[:PID_WIDTH], "dim")]
    assert width_of(spans) == LABEL_WIDTH, "process and fault lanes must align"
    return [*spans, *render_process_activity(run, process, axis)]


def _link_label(ends: tuple[str, ...], max_width: int) -> str:
    """Label a network proxy with the two processes that it connects, as "client>server".

    Abbreviate the client if necessary: "amer.>warehouse".
    """
    label = ">".join(ends)
    kept = max_width - len(label) + len(ends[0]) - 1
    if len(label) > max_width and kept >= ABBREVIATION_LENGTH_MIN:
        return ">".join((f"{ends[0][:kept]}.", *ends[1:]))
    return shorten(label, max_width)


def render_process_activity(run: RunView, process: ObservedProcess, axis: TimeAxis) -> Line:
    """Render a process lane without its label."""
    cells = [Span(" ")] * axis.cell_count
    for i, span in enumerate(process.spans):
        if span.state == "gone" and run.phase == "ending" and process.exit_status >= 0:
            continue
        until_ns = process.spans[i + 1].from_ns if i + 1 < len(process.spans) else axis.now_ns
        if span.from_ns > axis.now_ns:
            continue
        begin = axis.cell_at(span.from_ns)
        end = axis.cell_at(until_ns)
        mark = {"up": Span("─", "follower"), "paused": Span("‖", "paused"), "gone": Span(" ")}[span.state]
        for index in range(begin, end + 1):
            cells[index] = mark
        if span.state == "gone":
            cells[begin] = Span("✖", "dead")
    for folder, glyph, style in (("trace", "•", "follower"), ("history", "•", "accent"), ("ledger", "┃", "title")):
        for key, slots in run.timeline_slots.items():
            if key.startswith(f"{folder}/{process.name}.jsonl:"):
                for slot in slots:
                    if axis.start_ns <= (slot + 1) * TIMELINE_SLOT_NS and slot * TIMELINE_SLOT_NS <= axis.now_ns:
                        cells[axis.cell_at(slot * TIMELINE_SLOT_NS)] = Span(glyph, style)
    return merge_spans(cells)
