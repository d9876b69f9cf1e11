"""Draws a picture of the form "diagram": its latest steps as lines of text, above the layout of the incident's view."""

from cluster.telemetry.display.sequence import Sequence
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes.drawings import editor_texts, strips
from tui.modes.incidents.panes.drawings.run_panel import render_diagram
from tui.modes.incidents.panes.drawings.run_table import render_table
from tui.modes.incidents.panes.values import counter_mark
from tui.state import Line, Row, Span, UiState
from tui.widgets.drawing.spans import draw_bar
from tui.widgets.sequence import render_step_line

_STEPS_MAX = 4  # more would crowd out the diagram
_LAYOUT_HEIGHT_MIN = 5  # a heading and four rows, or a short table


def render_with_steps(
    run: RunView, runs: list[RunView], sequence: Sequence, ui: UiState, width: int, height: int
) -> list[Row]:
    """Draw the steps, the layout and its legend. The steps that have not happened yet keep their rows."""
    gauges = _render_gauges(run, width)
    layout_height = len(gauges) or min(_LAYOUT_HEIGHT_MIN, len(run.rows) + (not run.view_spec.texts))
    room = max(0, min(_STEPS_MAX, len(sequence.steps), height - layout_height))
    happened = sequence.steps[max(0, sequence.happened_count - room) : sequence.happened_count]
    steps = [*map(render_step_line, happened), *[()] * (room - len(happened))]
    has_legend = bool(run.view_spec.note) and height - room > (len(gauges) or len(run.rows) + 1)
    free = height - room - has_legend
    layout = _render_layout(run, runs, ui, width, free) or gauges or render_table(run, runs, ui, width, free)
    legend = [(Span(f" {run.view_spec.note}", "dim"),)] * has_legend
    gap = [()] * (0 < room < height - len(layout) - has_legend)
    return [*steps, *gap, *map(tuple, layout), *legend]


def _render_layout(run: RunView, runs: list[RunView], ui: UiState, width: int, height: int) -> list[Line] | None:
    view = run.view_spec
    if view.texts and width >= editor_texts.MIN_WIDTH and 0 < height < editor_texts.MIN_LINES * len(run.rows):
        return editor_texts.render_excerpts(run, ui, width)
    if view.column and view.column[-1].strip:
        return strips.render_strips(run, width, height, can_scroll=False)
    return render_diagram(run, runs, ui, width, height + bool(view.note))  # which keeps a row free for the note


def _render_gauges(run: RunView, width: int) -> list[Line]:
    """Draw each counter that has a `gauge` as a wide bar."""
    counters = {index: counter for index, counter in enumerate(run.view_spec.counter) if counter.gauge}
    title_width = max((len(counter.title) for counter in counters.values()), default=0)
    lines: list[Line] = []
    for index, counter in counters.items():
        value = run.counters[index].value
        share = value / counter.gauge if isinstance(value, int | float) else 0
        label = f" {counter.title:<{title_width}} {share:6.1%} "
        room = max(0, width - len(label) - 1)
        bar = draw_bar(share, room).rstrip()
        style = counter_mark(run, index)[1] or "accent"
        lines.append([Span(label, "text"), Span(bar, style), Span("·" * (room - len(bar)), "faint")])
    return lines
