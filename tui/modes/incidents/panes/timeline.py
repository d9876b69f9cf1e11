"""Draws the timeline pane of an incident run.

From top to bottom, the lanes show:
- The injected faults, such as "pause w1".
- The vulnerable window.
- Each process: whether it was up, paused or down, with a mark wherever it wrote a record to its log files.

If there is room below the lanes, the pane lists the selected process's latest *trace events*: the records in which it
reports its progress.

The runs of the broken and the fixed variant have equally long axes, so that they can be compared.
"""

from scenarios.watch.ratings import Rating, rate_cell
from scenarios.watch.run_view import ObservedProcess, RunView
from tui.modes.incidents.panes.lanes.fault_lanes import render_fault_lanes, render_window_lane
from tui.modes.incidents.panes.lanes.process_lanes import render_process_lane
from tui.modes.incidents.panes.lanes.time_axis import (
    LABEL_WIDTH,
    TimeAxis,
    axis_duration_ns,
    render_axis_labels,
)
from tui.modes.incidents.process_order import ordered_processes
from tui.modes.incidents.state import TIMELINE_PANE, VARIANTS, IncidentState
from tui.modes.incidents.view import IncidentView
from tui.state import Line, Row, Span, UiState
from tui.widgets.drawing.spans import count, fit, width_of

BOTH_VARIANTS_WIDTH_MIN = 104  # a narrower pane shows only the selected variant
# The number of free rows needed below the lanes to list the selected process's latest trace events.
TRACE_ROWS_MIN = 3
PROCESS_LANES_MIN = 3  # the lane of the vulnerable window is shown only if this many process lanes still fit
# Each entry is (symbol, style, meaning). A narrow legend drops entries from the end.
LEGEND = (
    ("─", "follower", "up"),
    ("‖", "paused", "paused"),
    ("✖", "dead", "down"),
    ("▒", "warn", "fault"),
    ("•", "accent", "event"),
    ("┃", "title", "ledger write"),
    ("━", "accent", "vulnerable window"),
    ("○", "learner", "exited"),
    ("◌", "starting", "not started"),
)


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render both variants if the width allows it, or else the selected variant."""
    state = ui.mode_state(IncidentState)
    variants = [variant for variant in VARIANTS if variant in view.runs and view.runs[variant].description is not None]
    if not variants:
        return fit([[Span(" no runs yet", "dim")]], width, height)
    runs = [view.runs[variant] for variant in variants]
    span_ns = axis_duration_ns(runs)
    priorities = _lane_priorities(runs)
    if len(variants) == 1 or width < BOTH_VARIANTS_WIDTH_MIN:
        variant = state.variant if state.variant in variants else variants[0]
        return fit(
            _render_variant(view.runs[variant], variant, ui, width, height, span_ns, priorities),
            width,
            height,
            ascii=ui.ascii,
        )
    half = (width - 1) // 2
    left, right = (
        _render_variant(view.runs[variant], variant, ui, half, height, span_ns, priorities) for variant in VARIANTS
    )
    lines: list[Line] = []
    for i in range(min(height, max(len(left), len(right)))):
        spans = list(fit([left[i]], half, 1)[0]) if i < len(left) else []
        spans.append(Span(" " * (half - width_of(spans))))
        lines.append([*spans, Span("│", "frame"), *(right[i] if i < len(right) else [])])
    return fit(lines, width, height, ascii=ui.ascii)


def render_legend(width: int, *, ascii: bool = False) -> Row:
    """Explain the timeline's symbols in one row, with as many whole entries as fit."""
    spans: list[Span] = []
    for symbol, style, meaning in LEGEND:
        entry = [Span(f"  {symbol}", style), Span(f" {meaning}", "dim")]
        if width_of([*spans, *entry]) > width:
            break
        spans += entry
    return fit([spans], width, 1, ascii=ascii)[0]


def _lane_priorities(runs: list[RunView]) -> dict[str, int]:
    """Return a priority by process name, which decides the lanes to show if not all fit.

    - 0 (highest): The run's results table shows a bad value for the process. The incident spec defines what is bad.
    - 1: Any other process for which `has_events` is true.

    The remaining processes get no entry.
    """
    priorities = {process.name: 1 for run in runs for process in run.processes.values() if has_events(run, process)}
    bad = (
        name
        for run in runs
        for name, cells in run.rows.items()
        if any(rate_cell(run, name, i) is Rating.BAD for i in cells)
    )
    return priorities | dict.fromkeys(bad, 0)


def has_events(run: RunView, process: ObservedProcess) -> bool:
    """Return whether a process wrote a record, or paused, exited or restarted during the workload."""
    had_outage = any(span.state != "up" and (not run.ended_ns or span.from_ns < run.ended_ns) for span in process.spans)
    return (
        had_outage
        or process.start_count > 1
        or any(key.partition("/")[2].startswith(f"{process.name}.jsonl:") for key in run.timeline_slots)
    )


def _render_variant(
    run: RunView, variant: str, ui: UiState, width: int, height: int, span_ns: int, priorities: dict[str, int]
) -> list[Line]:
    """Render one run's time axis, fault lanes, window lane, and as many process lanes as fit."""
    state = ui.mode_state(IncidentState)
    axis = TimeAxis(run, width - LABEL_WIDTH - 1, span_ns)
    processes = ordered_processes(run)
    lines = [render_axis_labels(variant, axis, span_ns), *render_fault_lanes(run, axis)]
    window = render_window_lane(run, axis)
    if height - len(lines) - len(window) >= min(PROCESS_LANES_MIN, len(processes)):
        lines += window
    free_lines = height - len(lines)
    by_priority = sorted(
        (process.name for process in processes),
        key=lambda name: -1 if name == state.process else priorities.get(name, 2),
    )
    kept = frozenset(by_priority if len(by_priority) <= free_lines else by_priority[: max(0, free_lines - 1)])
    selected = state.process if variant == state.variant else ""
    lines += [
        render_process_lane(run, process, axis, ui, is_selected=process.name == selected)
        for process in processes
        if process.name in kept
    ]
    if rest := by_priority[len(kept) :]:
        kind = "more" if priorities.keys() & set(rest) else "quiet"
        # The z key enlarges the focused pane.
        zoom_hint = "z to show" if ui.pane == TIMELINE_PANE else "focus this pane and press z"
        key_hint = "↑ ↓ to scroll" if ui.zoom else zoom_hint
        lines.append([Span(f" … {count(len(rest), f'{kind} process', f'{kind} processes')}: {key_hint}", "dim")])
    elif variant == state.variant and state.process in run.processes:
        lines += _render_trace_events(run, state.process, axis, height - len(lines))
    return lines


def _render_trace_events(run: RunView, process_name: str, axis: TimeAxis, height: int) -> list[Line]:
    """List the latest trace events that a process wrote, if there is room.

    A long gap between two timestamps in the list reveals a pause.
    """
    events = [event for event in run.trace_events if event.process == process_name]
    if height < TRACE_ROWS_MIN or not events:
        return []
    lines: list[Line] = [[Span(f" {process_name} trace", "axis")]]
    for event in events[-(height - 1) :]:
        at_ms = (event.at_ns - axis.start_ns) // 1_000_000
        lines.append([Span(f" {at_ms / 1_000:8.3f} s  ", "axis"), Span(f"{event.event:<22} "), Span(event.text, "dim")])
    return lines
