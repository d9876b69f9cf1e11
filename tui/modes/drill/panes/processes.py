"""PROCESSES: whether each is there, how often it was started, and for how long it has said nothing, now and on a calm day."""

from __future__ import annotations

from scenarios.drill.seen import SeenProcess
from tui.modes.drill.panes.marks import chosen, is_chosen, key_to_more
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.blocks import blocks_around
from tui.widgets.drawing.spans import fit, pad

STATE_CELL = 12
PID_CELL = 18
SILENCE_CELL = 27
UNUSUAL_SILENCE_FACTOR = 3.0  # so many times the silence of a calm batch
SHORT_S = 1.0  # nobody notices less


def processes(view: DrillView, ui: UiState) -> tuple[SeenProcess, ...]:
    """Of the batch that is looked at."""
    batch = view.shown_batch(ui.of(DrillState).batch)
    return batch.seen.processes if batch is not None else ()


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """One row a process."""
    found = processes(view, ui)
    if not found:
        return fit([((" No processes yet.", "dim"),)], width, height, ascii=ui.ascii)
    at = chosen(ui, [one.name for one in found])
    lit = is_chosen(ui, "processes")
    batch = view.shown_batch(ui.of(DrillState).batch)
    at_work = batch is not None and batch.state == "work"
    head: list[Span] = [(" process", "axis")]
    for text, cell in (("state", STATE_CELL), ("pid", PID_CELL), ("longest log gap", SILENCE_CELL)):
        pad(head, cell)
        head.append((text, "axis"))
    each = [[tuple(_row(view, one, at_work=at_work, marked=lit and i == at))] for i, one in enumerate(found)]
    return fit(
        [head, *blocks_around(each, at if lit else 0, height - 1, key_to_more(ui, "processes"))],
        width,
        height,
        ascii=ui.ascii,
    )


def _row(view: DrillView, one: SeenProcess, *, at_work: bool, marked: bool) -> list[Span]:
    spans: list[Span] = [
        ("▸" if marked else " ", "cursor" if marked else ""),
        (one.name, "title+cursor" if marked else "title"),
    ]
    pad(spans, STATE_CELL)
    spans.append(("up", "good") if one.up else ("down", "bad"))
    if one.starts > 1:
        spans.append((f" ×{one.starts}", "warn"))
    pad(spans, PID_CELL)
    spans.append((str(one.pid), "dim"))
    pad(spans, SILENCE_CELL)
    calm_s = _usual_silence_s(view, one.name)
    if one.silence_s is None:
        if calm_s is None:
            return [*spans, ("no log", "faint")]
        return [*spans, ("no output yet", "dim") if at_work else ("no output ↑", "warn")]
    unlike = calm_s is not None and one.silence_s > max(SHORT_S, UNUSUAL_SILENCE_FACTOR * calm_s)
    spans.append((f"{one.silence_s:.1f} s", "warn" if unlike else "text"))
    return [*spans, (f" ↑ usual {calm_s:.1f} s", "warn")] if unlike else spans


def _usual_silence_s(view: DrillView, name: str) -> float | None:
    """The longest silence of the first batch, which was quiet."""
    first = next((batch for batch in view.over if batch.state == "clean"), None)
    return (
        next((one.silence_s for one in first.seen.processes if one.name == name), None) if first is not None else None
    )
