"""The course of a run for a whole room: its faults, and the few processes that the harm is about.

Law 1: who stands still, dies or is restarted comes first, then who wrote into a ledger; more than `LANES_MAX` are counted.
Law 2: sides that are shown together have one scale of time.
"""

from __future__ import annotations

from collections.abc import Sequence

from scenarios.watch.run_view import FaultSeen, ProcessSeen, RunView
from tui.modes.incidents.panes.fault_text import fault_as_order, short_fault_name
from tui.modes.incidents.panes.timeline import Scale, course_cells, horizon_ns, merge_typed_words
from tui.modes.incidents.process_order import ordered_processes
from tui.state import Span
from tui.widgets.drawing.spans import count, duration, width_of

LABEL_CELLS = 14
FAULTS_MAX = 2
LANES_MAX = 8  # five nodes and their three clients
Lines = list[list[Span]]


def lanes(runs: Sequence[RunView], widths: Sequence[int], height: int) -> list[Lines]:
    """For each run its lines, at most `height`; with room between them where there is some."""
    horizon = horizon_ns(runs)
    found = [_lines_of_run(run, width, height, horizon) for run, width in zip(runs, widths, strict=True)]
    if all(2 * len(lines) <= height + 1 for lines in found):
        return [[part for line in lines for part in (line, [])] for lines in found]
    return found


def _lines_of_run(run: RunView, width: int, height: int, horizon: int) -> Lines:
    scale = Scale(run, width - LABEL_CELLS, horizon)
    alike: dict[str, list[FaultSeen]] = {}
    for fault in merge_typed_words(run.faults):
        alike.setdefault(fault_as_order(run, fault), []).append(fault)
    lines = [_faults(said, faults, scale) for said, faults in [*alike.items()][-FAULTS_MAX:]]
    readers = (
        {member.name for member in run.opened.processes if member.app.endswith("dump")}
        if run.opened is not None
        else set()
    )
    # A proxy is only a place for faults, and who writes down what is left in the end does nothing to it.
    ordered = [process for process in ordered_processes(run) if not process.between and process.name not in readers]
    room = min(LANES_MAX + 1, height - len(lines))
    chosen = sorted(ordered, key=lambda process: _rank(run, process))[
        : room if len(ordered) <= room else max(0, room - 1)
    ]
    lines += [
        [*_label(process.name, "title"), *course_cells(run, process, scale)] for process in ordered if process in chosen
    ]
    if len(chosen) < len(ordered):
        lines.append([(f"and {count(len(ordered) - len(chosen), 'more process', 'more processes')}", "dim")])
    return lines[: max(0, height)]


def _rank(run: RunView, process: ProcessSeen) -> int:
    """Law 1. The end of the run itself is nobody's fate."""
    struck = [
        span for span in process.spans if span.state != "up" and (not run.ended_ns or span.from_ns < run.ended_ns)
    ]
    if struck or process.lives > 1:
        return 0
    return 1 if any(key.startswith(f"ledger/{process.name}.jsonl:") for key in run.counts) else 2


def _label(text: str, style: str) -> list[Span]:
    room = LABEL_CELLS - 1
    return [((text if len(text) <= room else f"{text[: room - 1]}…").ljust(LABEL_CELLS), style)]


def _faults(said: str, alike: Sequence[FaultSeen], scale: Scale) -> list[Span]:
    """Those that are done to the same ones share a line; the longest says how long it lasted."""
    do = alike[0].do
    spans = _label(said if len(said) < LABEL_CELLS else short_fault_name(do), "warn")
    cells = [" "] * scale.cells
    for fault in alike:
        begin = scale.place(fault.landed_ns)
        end = scale.place(fault.ended_ns or scale.now_ns)
        cells[begin : end + 1] = "▒" * (end - begin + 1)
    spans.append(("".join(cells).rstrip(), "warn"))
    longest_ns = (
        max(fault.ended_ns - fault.landed_ns for fault in alike) if all(fault.ended_ns for fault in alike) else 0
    )
    lasted = f" {duration(longest_ns // 1_000)}" if longest_ns > 0 else ""
    return [*spans, (lasted, "dim")] if lasted and width_of(spans) + len(lasted) <= LABEL_CELLS + scale.cells else spans
