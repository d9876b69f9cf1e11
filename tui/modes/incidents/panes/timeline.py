"""Draws the timeline pane of an incident run, as horizontal *lanes* in which time runs from left to right.

From top to bottom, the lanes show:
- The injected faults, such as "pause w1".
- The *vulnerable window*, which is the interval in which a fault triggers the incident's bug.
- Each process: whether it was up, paused or down, with a mark wherever it wrote a record to its log files.

If there is room below the lanes, the pane lists the selected process's latest *trace events*: the records in which it
reports its progress.

The broken run and the fixed run are the two *variants*. They use the same time scale, so that they can be compared.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from operator import attrgetter

from msgspec.structs import replace

from scenarios.watch.ratings import Rating, rate_cell
from scenarios.watch.run_view import TIMELINE_SLOT_NS, ObservedFault, ObservedProcess, RunView
from scenarios.watch.window import describe_window_position, open_periods
from tui.modes.incidents.panes.fault_text import format_as_command
from tui.modes.incidents.panes.run_status import VARIANT_LABELS, elapsed_us, process_glyph, process_state_letter
from tui.modes.incidents.process_order import ordered_processes
from tui.modes.incidents.state import SIDES, TIMELINE_PANE, IncidentState
from tui.modes.incidents.view import IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, duration, fit, merge_spans, pad, width_of

LABEL_WIDTH = 23
NAME_WIDTH = 10
PID_WIDTH = LABEL_WIDTH - NAME_WIDTH - 5
BOTH_VARIANTS_WIDTH_MIN = 104  # a narrower pane shows only the selected variant
TIME_SPAN_MIN_NS = 4_000_000_000  # the shortest time that the axis covers
FAULT_LANES_MAX = 3
TICK_INTERVALS_S = (0.5, 1, 2, 5, 10, 20, 60, 120)
TICK_WIDTH = 8  # minimum distance between two axis labels
ABBREVIATION_LENGTH_MIN = 3  # letters that an abbreviated process name keeps
MANUAL_SUFFIX = " (you)"  # follows the label of a fault that the user injected
MANUAL_LABEL_WIDTH = LABEL_WIDTH - 1 - len(MANUAL_SUFFIX)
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
DEMO_LEGEND_ENTRIES = 6  # the timeline of `faultline demo` shows only this many entries of `LEGEND`


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render both variants if the width allows it, or else the selected variant."""
    state = ui.of(IncidentState)
    variants = [variant for variant in SIDES if variant in view.runs and view.runs[variant].description is not None]
    if not variants:
        return fit([[(" no runs yet", "dim")]], width, height)
    runs = [view.runs[variant] for variant in variants]
    span_ns = axis_duration_ns(runs)
    priorities = _lane_priorities(runs)
    if len(variants) == 1 or width < BOTH_VARIANTS_WIDTH_MIN:
        variant = state.side if state.side in variants else variants[0]
        return fit(
            _render_variant(view.runs[variant], variant, ui, width, height, span_ns, priorities),
            width,
            height,
            ascii=ui.ascii,
        )
    half = (width - 1) // 2
    left, right = (
        _render_variant(view.runs[variant], variant, ui, half, height, span_ns, priorities) for variant in SIDES
    )
    lines: list[list[Span]] = []
    for i in range(min(height, max(len(left), len(right)))):
        spans = list(fit([left[i]], half, 1)[0]) if i < len(left) else []
        spans.append((" " * (half - width_of(spans)), ""))
        lines.append([*spans, ("│", "frame"), *(right[i] if i < len(right) else [])])
    return fit(lines, width, height, ascii=ui.ascii)


def render_legend(width: int, entry_count: int = len(LEGEND), *, ascii: bool = False) -> Row:
    """Explain the timeline's symbols in one row, with as many whole entries as fit."""
    spans: list[Span] = []
    for symbol, style, meaning in LEGEND[:entry_count]:
        entry = [(f"  {symbol}", style), (f" {meaning}", "dim")]
        if width_of([*spans, *entry]) > width:
            break
        spans += entry
    return fit([spans], width, 1, ascii=ascii)[0]


def _lane_priorities(runs: list[RunView]) -> dict[str, int]:
    """Return a priority by process name, which decides the lanes to show if not all fit.

    Priority 0, the highest, is for a process whose row in the run's table has a value that the incident spec rates as
    bad. Priority 1 is for any other process that `has_events`. The remaining processes get no entry.
    """
    priorities = {process.name: 1 for run in runs for process in run.processes.values() if has_events(run, process)}
    bad = (
        name
        for run in runs
        for name, cells in run.rows.items()
        if any(rate_cell(run, name, i) is Rating.BAD for i in cells)
    )
    return priorities | dict.fromkeys(bad, 0)


def axis_duration_ns(runs: Iterable[RunView]) -> int:
    """Return the duration that the time axis covers: that of the longest run, plus a margin."""
    return max([TIME_SPAN_MIN_NS, *(elapsed_us(run) * 1_000 * (105 if run.is_over else 120) // 100 for run in runs)])


class TimeAxis:
    """Maps a run's timestamps to the cells of a lane."""

    def __init__(self, run: RunView, cell_count: int, span_ns: int) -> None:
        self.start_ns = run.workload_start_ns or min(
            (span.from_ns for process in run.processes.values() for span in process.spans), default=0
        )
        self.cell_count = max(1, cell_count)
        self.cell_ns = max(1, span_ns // self.cell_count)
        self.now_ns = max(run.ended_ns or run.now_ns, self.start_ns)

    def cell_at(self, at_ns: int) -> int:
        """Return the index of the cell that contains `at_ns`, clamped to the lane."""
        return min(max(0, (at_ns - self.start_ns) // self.cell_ns), self.cell_count - 1)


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
) -> list[list[Span]]:
    """Render one run's time axis, fault lanes, window lane, and as many process lanes as fit."""
    state = ui.of(IncidentState)
    axis = TimeAxis(run, width - LABEL_WIDTH - 1, span_ns)
    processes = ordered_processes(run)
    lines = [_render_axis_labels(variant, axis, span_ns), *_render_fault_lanes(run, axis)]
    window = _render_window_lane(run, axis)
    if height - len(lines) - len(window) >= min(PROCESS_LANES_MIN, len(processes)):
        lines += window
    free_lines = height - len(lines)
    by_priority = sorted(
        (process.name for process in processes),
        key=lambda name: -1 if name == state.process else priorities.get(name, 2),
    )
    kept = frozenset(by_priority if len(by_priority) <= free_lines else by_priority[: max(0, free_lines - 1)])
    selected = state.process if variant == state.side else ""
    lines += [
        _render_process_lane(run, process, axis, ui, is_selected=process.name == selected)
        for process in processes
        if process.name in kept
    ]
    if rest := by_priority[len(kept) :]:
        kind = "more" if priorities.keys() & set(rest) else "quiet"
        # The z key enlarges the focused pane.
        zoom_hint = "z to show" if ui.pane == TIMELINE_PANE else "focus this pane and press z"
        key_hint = "↑ ↓ to scroll" if ui.zoom else zoom_hint
        lines.append([(f" … {count(len(rest), f'{kind} process', f'{kind} processes')}: {key_hint}", "dim")])
    elif variant == state.side and state.process in run.processes:
        lines += _render_trace_events(run, state.process, axis, height - len(lines))
    return lines


def _render_trace_events(run: RunView, process_name: str, axis: TimeAxis, height: int) -> list[list[Span]]:
    """List the latest trace events that a process wrote, if there is room.

    A long gap between two timestamps in the list reveals a pause.
    """
    marks = [mark for mark in run.trace_events if mark.process == process_name]
    if height < TRACE_ROWS_MIN or not marks:
        return []
    lines: list[list[Span]] = [[(f" {process_name} trace", "axis")]]
    for mark in marks[-(height - 1) :]:
        at_ms = (mark.at_ns - axis.start_ns) // 1_000_000
        lines.append([(f" {at_ms / 1_000:8.3f} s  ", "axis"), (f"{mark.event:<22} ", ""), (mark.text, "dim")])
    return lines


def _render_label(text: str, style: str) -> list[Span]:
    return [(f" {text}"[:LABEL_WIDTH].ljust(LABEL_WIDTH), style)]


def _truncate(text: str, max_width: int) -> str:
    return text if len(text) <= max_width else text[: max_width - 1] + "…"


def _link_label(ends: tuple[str, ...], max_width: int) -> str:
    """Label a network proxy with the two processes that it connects, as "client>server".

    Abbreviate the client if necessary: "amer.>warehouse".
    """
    label = ">".join(ends)
    kept = max_width - len(label) + len(ends[0]) - 1
    if len(label) > max_width and kept >= ABBREVIATION_LENGTH_MIN:
        return ">".join((f"{ends[0][:kept]}.", *ends[1:]))
    return _truncate(label, max_width)


def _render_axis_labels(variant: str, axis: TimeAxis, span_ns: int) -> list[Span]:
    spans = _render_label(VARIANT_LABELS[variant], "heading")
    step_s = next((step for step in TICK_INTERVALS_S if step * 1e9 / axis.cell_ns >= TICK_WIDTH), TICK_INTERVALS_S[-1])
    ticks = int(span_ns / (step_s * 1e9))
    for tick in range(ticks + 1):
        offset = LABEL_WIDTH + round(tick * step_s * 1e9 / axis.cell_ns)
        text = f"{tick * step_s:g} s" if tick else "0"
        if offset + len(text) <= LABEL_WIDTH + axis.cell_count and offset >= width_of(spans):
            if offset > width_of(spans):
                pad(spans, offset)
            spans.append((text, "axis"))
    return spans


def _render_fault_lanes(run: RunView, axis: TimeAxis) -> list[list[Span]]:
    lanes = _faults_by_lane(run)
    shown = lanes[-FAULT_LANES_MAX:]
    lines = [_render_fault_lane(run, faults, axis) for faults in shown]
    if len(lanes) > len(shown):
        before = sum(len(faults) for faults in lanes[: len(lanes) - len(shown) + 1])
        lines[0] = _render_label(f"… {before} earlier faults", "dim")
    return lines


def _faults_by_lane(run: RunView) -> list[list[ObservedFault]]:
    """Group faults into lanes by kind and target, or by kind alone if that needs too many lanes."""
    # Use spec order, which is the same on both variants.
    faults = sorted(merge_typed_words(run.faults), key=lambda fault: (fault.step < 0, max(0, fault.step)))
    lanes: dict[tuple[bool, str], list[ObservedFault]] = {}
    for kind in (partial(format_as_command, run), attrgetter("fault_type")):
        lanes = {}
        for fault in faults:
            lanes.setdefault((fault.step < 0, kind(fault)), []).append(fault)
        if len(lanes) <= FAULT_LANES_MAX:
            break
    return list(lanes.values())


def merge_typed_words(faults: Iterable[ObservedFault]) -> list[ObservedFault]:
    """Merge consecutive `type` faults on the same editor process, so that they do not crowd out other faults.

    In a collaborative editing incident, the run records each word that is typed into an editor as a `type` fault.
    """
    merged: list[ObservedFault] = []
    for fault in faults:
        if (
            fault.fault_type == "type"
            and merged
            and (merged[-1].fault_type, merged[-1].target) == (fault.fault_type, fault.target)
        ):
            merged[-1] = replace(fault, started_ns=merged[-1].started_ns)
        else:
            merged.append(fault)
    return merged


def _fault_lane_label(run: RunView, faults: list[ObservedFault], max_width: int) -> str:
    """Name a lane's first fault and count the others. Abbreviate the label, or truncate it if that is not enough."""
    more = len({format_as_command(run, fault) for fault in faults}) - 1
    full = format_as_command(run, faults[0]) + (f" and {more} more" if more else "")
    compact = format_as_command(run, faults[0], compact=True) + (f" +{more}" if more else "")
    return full if len(full) <= max_width else _truncate(compact, max_width)


def _render_fault_lane(run: RunView, faults: list[ObservedFault], axis: TimeAxis) -> list[Span]:
    """Render one lane of faults: a label, a bar for each fault, and a note if there is space for one."""
    manual = faults[0].step < 0
    # Label manual faults, so that color is not the only signal.
    label = (
        f"{_fault_lane_label(run, faults, MANUAL_LABEL_WIDTH)}{MANUAL_SUFFIX}"
        if manual
        else _fault_lane_label(run, faults, LABEL_WIDTH - 1)
    )
    spans = _render_label(label, "accent" if manual else "warn")
    cells = [" "] * axis.cell_count
    for fault in faults:
        begin = axis.cell_at(fault.started_ns)
        end = axis.cell_at(fault.ended_ns or axis.now_ns)
        cells[begin : end + 1] = "▒" * (end - begin + 1)
    bars = "".join(cells).rstrip()
    begin = len(bars) - len(bars.lstrip())
    note = _describe_fault_timing(run, faults[0]) if len(faults) == 1 else f"×{len(faults)}"
    if note and len(note) + 1 <= axis.cell_count - len(bars):
        return [*spans, (bars, "warn"), (f" {note}", "dim")]
    if note and len(note) + 1 <= begin:  # before the bar
        return [*spans, (f"{note.rjust(begin - 1)} ", "dim"), (bars.lstrip(), "warn")]
    return [*spans, (bars, "warn")]


def _describe_fault_timing(run: RunView, fault: ObservedFault) -> str:
    """Describe how often a fault was triggered, its duration, and its position relative to the vulnerable window."""
    duration_text = (
        duration(((fault.ended_ns or run.ended_ns or run.now_ns) - fault.started_ns) // 1_000)
        if fault.ended_ns != fault.started_ns
        else ""
    )
    return " · ".join(
        filter(None, (f"×{fault.hits}" if fault.hits else "", duration_text, describe_window_position(run, fault)))
    )


def _render_window_lane(run: RunView, axis: TimeAxis) -> list[list[Span]]:
    """Render the lane of the vulnerable window, or no lines if the incident defines no window."""
    window = run.description.window if run.description is not None else None
    if window is None:
        return []
    spans = _render_label("vulnerable window", "accent")
    windows = open_periods(run)
    if not windows:
        return [[*spans, ("never opened" if run.is_over else "not open yet", "faint")]]
    cells = [" "] * axis.cell_count
    for opened_ns, closed_ns in windows:
        begin = axis.cell_at(opened_ns)
        end = axis.cell_at(closed_ns or axis.now_ns)
        cells[begin : end + 1] = "━" * (end - begin + 1)
    return [[*spans, ("".join(cells).rstrip(), "accent")]]


def _render_process_lane(
    run: RunView, process: ObservedProcess, axis: TimeAxis, ui: UiState, *, is_selected: bool
) -> list[Span]:
    """Render a process's lane with its label: name, state and PID."""
    glyph, style = process_glyph(process, run, ascii=ui.ascii)
    highlight = "+cursor" if is_selected else ""
    pid_text = str(process.pid) if process.pid and not ui.presenting else ""
    name = f"{process.name[:NAME_WIDTH]:<{NAME_WIDTH}} "
    state = (f"{glyph}{process_state_letter(process, run):<1} ", style)
    spans: list[Span] = [("▸" if is_selected else " ", "cursor" if is_selected else "")]
    if process.link_ends:  # a proxy's name is uninformative, so show its link in place of the PID
        link_width = LABEL_WIDTH - 1 - len(process.name) - 1 - len(state[0])
        link = _link_label(process.link_ends, link_width - 1)
        spans += [(f"{process.name} ", f"title{highlight}"), state, (f"{link:<{link_width}}", "dim")]
    else:
        spans += [(name, f"title{highlight}"), state, (f"{pid_text:<{PID_WIDTH}}"[:PID_WIDTH], "dim")]
    assert width_of(spans) == LABEL_WIDTH, "process and fault lanes must align"
    return [*spans, *render_process_activity(run, process, axis)]


def render_process_activity(run: RunView, process: ObservedProcess, axis: TimeAxis) -> list[Span]:
    """Render a process lane without its label."""
    cells = [(" ", "")] * axis.cell_count
    for i, span in enumerate(process.spans):
        if span.state == "gone" and run.phase == "ending" and process.exit_status >= 0:
            continue
        until_ns = process.spans[i + 1].from_ns if i + 1 < len(process.spans) else axis.now_ns
        if span.from_ns > axis.now_ns:
            continue
        begin = axis.cell_at(span.from_ns)
        end = axis.cell_at(until_ns)
        mark = {"up": ("─", "follower"), "paused": ("‖", "paused"), "gone": (" ", "")}[span.state]
        for index in range(begin, end + 1):
            cells[index] = mark
        if span.state == "gone":
            cells[begin] = ("✖", "dead")
    for folder, glyph, style in (("trace", "•", "follower"), ("history", "•", "accent"), ("ledger", "┃", "title")):
        for key, beats in run.timeline_slots.items():
            if key.startswith(f"{folder}/{process.name}.jsonl:"):
                for beat in beats:
                    if axis.start_ns <= (beat + 1) * TIMELINE_SLOT_NS and beat * TIMELINE_SLOT_NS <= axis.now_ns:
                        cells[axis.cell_at(beat * TIMELINE_SLOT_NS)] = (glyph, style)
    return merge_spans(cells)
