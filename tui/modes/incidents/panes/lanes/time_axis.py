"""The horizontal layout of the timeline of an incident run.

Each lane has a label, followed by character cells. Each cell represents an equal interval of time.
"""

from collections.abc import Iterable

from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes.run_status import VARIANT_LABELS, elapsed_us
from tui.state import Line, Span
from tui.widgets.drawing.spans import pad, width_of

LABEL_WIDTH = 23
TIME_SPAN_MIN_NS = 4_000_000_000  # the shortest time that the axis covers
TICK_INTERVALS_S = (0.5, 1, 2, 5, 10, 20, 60, 120)
TICK_WIDTH = 8  # minimum distance between two axis labels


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


def render_axis_labels(variant: str, axis: TimeAxis, span_ns: int) -> Line:
    """Render the timeline's heading: the name of the run's variant (broken or fixed) and the times along the axis."""
    spans = render_label(VARIANT_LABELS[variant], "heading")
    step_s = next((step for step in TICK_INTERVALS_S if step * 1e9 / axis.cell_ns >= TICK_WIDTH), TICK_INTERVALS_S[-1])
    ticks = int(span_ns / (step_s * 1e9))
    for tick in range(ticks + 1):
        offset = LABEL_WIDTH + round(tick * step_s * 1e9 / axis.cell_ns)
        text = f"{tick * step_s:g} s" if tick else "0"
        if offset + len(text) <= LABEL_WIDTH + axis.cell_count and offset >= width_of(spans):
            if offset > width_of(spans):
                pad(spans, offset)
            spans.append(Span(text, "axis"))
    return spans


def render_label(text: str, style: str) -> Line:
    """Render a lane's label, padded or cut to `LABEL_WIDTH`."""
    return [Span(f" {text}"[:LABEL_WIDTH].ljust(LABEL_WIDTH), style)]
