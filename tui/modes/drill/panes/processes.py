"""The PROCESSES pane of the on-call console: each process's state, start count and longest log gap.

A log gap is the time between two consecutive log lines of a process. A gap that is much longer than in a healthy batch
suggests that the process was paused.
"""

from __future__ import annotations

from scenarios.drill.trainee.observations import ObservedProcess
from scenarios.drill.trainee.trends import BatchState
from tui.modes.drill.panes.rendering import is_focused, overflow_key, selected_item_index
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.blocks import block_at, render_visible_blocks
from tui.widgets.drawing.spans import fit, pad

# Where each column starts, in cells from the left edge of the pane.
STATE_OFFSET = 12
PID_OFFSET_MIN = 18
PID_WIDTH = 9
UNUSUAL_GAP_FACTOR = 3.0  # a log gap over this multiple of the baseline is highlighted
UNUSUAL_GAP_MIN_S = 1.0  # shorter log gaps are never highlighted


def displayed_processes(view: DrillView, ui: UiState) -> tuple[ObservedProcess, ...]:
    """Return the processes of the batch that the user has selected, by default the newest."""
    batch = view.shown_batch(ui.mode_state(DrillState).batch)
    return batch.observation.processes if batch is not None else ()


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    observed = displayed_processes(view, ui)
    if not observed:
        return fit([((" No processes yet.", "dim"),)], width, height, ascii=ui.ascii)
    selected = selected_item_index(ui, [process.name for process in observed])
    focused = is_focused(ui, "processes")
    batch = view.shown_batch(ui.mode_state(DrillState).batch)
    running = batch is not None and batch.state == BatchState.RUNNING
    state_width = max(sum(len(text) for text, _ in _state_spans(process)) for process in observed)
    pid_offset = max(PID_OFFSET_MIN, STATE_OFFSET + state_width + 1)
    head: list[Span] = [(" process", "axis")]
    for text, cell in (("state", STATE_OFFSET), ("pid", pid_offset), ("longest silence", pid_offset + PID_WIDTH)):
        pad(head, cell)
        head.append((text, "axis"))
    blocks = [
        [tuple(_process_row(view, process, pid_offset, is_running=running, is_selected=focused and i == selected))]
        for i, process in enumerate(observed)
    ]
    return fit(
        [head, *render_visible_blocks(blocks, selected if focused else 0, height - 1, overflow_key(ui, "processes"))],
        width,
        height,
        ascii=ui.ascii,
    )


def item_at(view: DrillView, ui: UiState, width: int, height: int, line: int) -> int | None:
    """Return the index of the process in row `line`, or None."""
    names = [process.name for process in displayed_processes(view, ui)]
    return block_at([[()] for _ in names], selected_item_index(ui, names), height - 1, line - 1)


def _state_spans(process: ObservedProcess) -> list[Span]:
    state = ("up", "good") if process.up else ("down", "bad")
    return [state, (f" ×{process.starts}", "warn")] if process.starts > 1 else [state]


def _process_row(
    view: DrillView, process: ObservedProcess, pid_offset: int, *, is_running: bool, is_selected: bool
) -> list[Span]:
    spans: list[Span] = [
        ("▸" if is_selected else " ", "cursor" if is_selected else ""),
        (process.name, "title+cursor" if is_selected else "title"),
    ]
    pad(spans, STATE_OFFSET)
    spans += _state_spans(process)
    pad(spans, pid_offset)
    spans.append((str(process.pid), "dim"))
    pad(spans, pid_offset + PID_WIDTH)
    baseline_s = _baseline_gap_s(view, process.name)
    if process.longest_gap_s is None:
        if baseline_s is None:
            return [*spans, ("no log", "faint")]
        return [*spans, ("no output yet", "dim") if is_running else ("no output ↑", "warn")]
    unusual = baseline_s is not None and process.longest_gap_s > max(UNUSUAL_GAP_MIN_S, UNUSUAL_GAP_FACTOR * baseline_s)
    spans.append((f"{process.longest_gap_s:.1f} s", "warn" if unusual else "text"))
    return [*spans, (f" ↑ usual {baseline_s:.1f} s", "warn")] if unusual else spans


def _baseline_gap_s(view: DrillView, name: str) -> float | None:
    """Return the process's longest log gap in the first healthy batch, or None if unknown."""
    first = next((batch for batch in view.completed_batches if batch.state == BatchState.CLEAN), None)
    if first is None:
        return None
    return next((process.longest_gap_s for process in first.observation.processes if process.name == name), None)
