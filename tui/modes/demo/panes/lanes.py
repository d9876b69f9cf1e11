"""Draws a compact timeline of an incident's run, for `faultline demo`.

The demo shows this timeline if the incident has no diagram of its own, or if that diagram does not fit. Runs that are
shown together share one time axis. Each run has:
- Up to `FAULT_LANES_MAX` lanes for faults. Repetitions of a fault share a lane.
- Up to `PROCESS_LANES_MAX` lanes for processes, chosen by `_lane_priority`.
- A last line that counts the omitted processes. If only one would be omitted, that line shows its lane instead.
"""

from __future__ import annotations

from collections.abc import Sequence

from scenarios.watch.run_view import ObservedFault, ObservedProcess, RunView
from tui.modes.incidents.panes.fault_lanes import merge_typed_words
from tui.modes.incidents.panes.fault_text import format_as_command, short_fault_name
from tui.modes.incidents.panes.process_lanes import render_process_activity
from tui.modes.incidents.panes.time_axis import TimeAxis, axis_duration_ns
from tui.modes.incidents.process_order import ordered_processes
from tui.state import Span
from tui.widgets.drawing.spans import count, duration, width_of

LABEL_WIDTH = 14
FAULT_LANES_MAX = 3
PROCESS_LANES_MAX = 8  # five nodes and their three clients
Lines = list[list[Span]]


def render_timelines(runs: Sequence[RunView], widths: Sequence[int], height: int) -> list[Lines]:
    """Return the lines of each run, at its width in `widths`. They are double-spaced if `height` allows it."""
    span_ns = axis_duration_ns(runs)
    lines_by_run = [_render_run(run, width, height, span_ns) for run, width in zip(runs, widths, strict=True)]
    if all(2 * len(lines) <= height + 1 for lines in lines_by_run):
        return [[part for line in lines for part in (line, [])] for lines in lines_by_run]
    return lines_by_run


def _render_run(run: RunView, width: int, height: int, axis_duration_ns: int) -> Lines:
    axis = TimeAxis(run, width - LABEL_WIDTH, axis_duration_ns)
    faults_by_label: dict[str, list[ObservedFault]] = {}
    # Use the spec's order, so that faults that start together have the same lanes in both runs.
    for fault in sorted(merge_typed_words(run.faults), key=lambda fault: fault.step):
        faults_by_label.setdefault(format_as_command(run, fault), []).append(fault)
    scale = run.description.scale if run.description is not None else 1.0
    lines = [
        _render_fault_lane(label, faults, axis, scale)
        for label, faults in [*faults_by_label.items()][-FAULT_LANES_MAX:]
    ]
    dumpers = (
        {member.name for member in run.description.processes if member.app.endswith("dump")}
        if run.description is not None
        else set()
    )
    # Omit proxies, which only carry faults, and processes that only dump the final state.
    ordered = [process for process in ordered_processes(run) if not process.link_ends and process.name not in dumpers]
    max_lanes = min(PROCESS_LANES_MAX + 1, height - len(lines))
    shown = max_lanes if len(ordered) <= max_lanes else max(0, max_lanes - 1)
    kept = sorted(ordered, key=lambda process: _lane_priority(run, process))[:shown]
    lines += [
        [*_render_label(process.name, "title"), *render_process_activity(run, process, axis)]
        for process in ordered
        if process in kept
    ]
    if len(kept) < len(ordered):
        lines.append([(f"and {count(len(ordered) - len(kept), 'more process', 'more processes')}", "dim")])
    return lines[: max(0, height)]


def _lane_priority(run: RunView, process: ObservedProcess) -> int:
    """Return a process's priority for a lane, where 0 is the highest.

    - 0: It paused, exited or restarted during the workload.
    - 1: It wrote to a ledger, the file in which a process records side effects such as charges.
    - 2: Any other process.
    """
    outages = [
        span for span in process.spans if span.state != "up" and (not run.ended_ns or span.from_ns < run.ended_ns)
    ]
    if outages or process.start_count > 1:
        return 0
    return 1 if any(key.startswith(f"ledger/{process.name}.jsonl:") for key in run.record_counts) else 2


def _render_label(text: str, style: str) -> list[Span]:
    max_width = LABEL_WIDTH - 1
    return [((text if len(text) <= max_width else f"{text[: max_width - 1]}…").ljust(LABEL_WIDTH), style)]


def _render_fault_lane(label: str, faults: Sequence[ObservedFault], axis: TimeAxis, scale: float) -> list[Span]:
    """Render faults with the same label on one line, followed by the longest duration if it fits.

    The duration is divided by the run's time `scale`, to agree with the question and the large number.
    """
    kind = faults[0].fault_type
    spans = _render_label(label if len(label) < LABEL_WIDTH else short_fault_name(kind), "warn")
    cells = [" "] * axis.cell_count
    for fault in faults:
        begin = axis.cell_at(fault.started_ns)
        end = axis.cell_at(fault.ended_ns or axis.now_ns)
        cells[begin : end + 1] = "▒" * (end - begin + 1)
    spans.append(("".join(cells).rstrip(), "warn"))
    longest_ns = (
        max(fault.ended_ns - fault.started_ns for fault in faults) if all(fault.ended_ns for fault in faults) else 0
    )
    duration_text = f" {duration(round(longest_ns / scale) // 1_000)}" if longest_ns > 0 else ""
    return (
        [*spans, (duration_text, "dim")]
        if duration_text and width_of(spans) + len(duration_text) <= LABEL_WIDTH + axis.cell_count
        else spans
    )
