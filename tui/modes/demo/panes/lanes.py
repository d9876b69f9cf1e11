"""The demo's simplified timeline: a run's faults and its most relevant processes.

Runs that are shown together share one time scale. Processes beyond about `LANES_MAX` are only counted.
"""

from __future__ import annotations

from collections.abc import Sequence

from scenarios.watch.run_view import FaultSeen, ProcessSeen, RunView
from tui.modes.incidents.panes.fault_text import fault_as_command, short_fault_name
from tui.modes.incidents.panes.timeline import Scale, horizon_ns, lane_cells, merge_typed_words
from tui.modes.incidents.process_order import ordered_processes
from tui.state import Span
from tui.widgets.drawing.spans import count, duration, width_of

LABEL_CELLS = 14
FAULTS_MAX = 2
LANES_MAX = 8  # five nodes and their three clients
Lines = list[list[Span]]


def lanes(runs: Sequence[RunView], widths: Sequence[int], height: int) -> list[Lines]:
    """Render each run in at most `height` lines, double-spaced if there is room."""
    horizon = horizon_ns(runs)
    lines_by_run = [_lines_of_run(run, width, height, horizon) for run, width in zip(runs, widths, strict=True)]
    if all(2 * len(lines) <= height + 1 for lines in lines_by_run):
        return [[part for line in lines for part in (line, [])] for lines in lines_by_run]
    return lines_by_run


def _lines_of_run(run: RunView, width: int, height: int, horizon: int) -> Lines:
    scale = Scale(run, width - LABEL_CELLS, horizon)
    faults_by_label: dict[str, list[FaultSeen]] = {}
    for fault in merge_typed_words(run.faults):
        faults_by_label.setdefault(fault_as_command(run, fault), []).append(fault)
    lines = [_fault_lane(label, faults, scale) for label, faults in [*faults_by_label.items()][-FAULTS_MAX:]]
    readers = (
        {member.name for member in run.opened.processes if member.app.endswith("dump")}
        if run.opened is not None
        else set()
    )
    # Omit proxies, which only carry faults, and processes that only dump the final state.
    ordered = [process for process in ordered_processes(run) if not process.between and process.name not in readers]
    room = min(LANES_MAX + 1, height - len(lines))
    shown = room if len(ordered) <= room else max(0, room - 1)
    chosen = sorted(ordered, key=lambda process: _rank(run, process))[:shown]
    lines += [
        [*_label(process.name, "title"), *lane_cells(run, process, scale)] for process in ordered if process in chosen
    ]
    if len(chosen) < len(ordered):
        lines.append([(f"and {count(len(ordered) - len(chosen), 'more process', 'more processes')}", "dim")])
    return lines[: max(0, height)]


def _rank(run: RunView, process: ProcessSeen) -> int:
    """Rank a process: 0 if it paused, exited or restarted during the workload, 1 if it wrote to a ledger, else 2."""
    outages = [
        span for span in process.spans if span.state != "up" and (not run.ended_ns or span.from_ns < run.ended_ns)
    ]
    if outages or process.lives > 1:
        return 0
    return 1 if any(key.startswith(f"ledger/{process.name}.jsonl:") for key in run.counts) else 2


def _label(text: str, style: str) -> list[Span]:
    room = LABEL_CELLS - 1
    return [((text if len(text) <= room else f"{text[: room - 1]}…").ljust(LABEL_CELLS), style)]


def _fault_lane(label: str, group: Sequence[FaultSeen], scale: Scale) -> list[Span]:
    """Render faults with the same label on one line, followed by the longest duration if it fits."""
    kind = group[0].do
    spans = _label(label if len(label) < LABEL_CELLS else short_fault_name(kind), "warn")
    cells = [" "] * scale.cells
    for fault in group:
        begin = scale.place(fault.landed_ns)
        end = scale.place(fault.ended_ns or scale.now_ns)
        cells[begin : end + 1] = "▒" * (end - begin + 1)
    spans.append(("".join(cells).rstrip(), "warn"))
    longest_ns = (
        max(fault.ended_ns - fault.landed_ns for fault in group) if all(fault.ended_ns for fault in group) else 0
    )
    lasted = f" {duration(longest_ns // 1_000)}" if longest_ns > 0 else ""
    return [*spans, (lasted, "dim")] if lasted and width_of(spans) + len(lasted) <= LABEL_CELLS + scale.cells else spans
