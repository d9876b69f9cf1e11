"""Draws the rows that share the timeline's axis: its labels, a fault's span, the suspicions and the request rate.

No fault, outage or suspicion is ever rounded away: each takes at least one cell.
"""

from bisect import bisect_right
from collections.abc import Sequence
from operator import attrgetter

from cluster.core.types import SECOND, Micros
from cluster.telemetry.impact.builder import INTERVALS_MAX, classify_harm, is_schedule
from cluster.telemetry.impact.model import Interval, Level, Tally
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.fault_selection import Fault
from tui.modes.lab.panes.leader_timeline import FORGOTTEN_CELL, draw_leaders
from tui.state import Span
from tui.widgets.drawing.glyphs import BARS, BARS_ASCII
from tui.widgets.drawing.spans import format_clock, merge_spans

SPAN_CELLS = {Level.HEALTHY: Span("━", "text"), Level.DEGRADED: Span("▒", "warn"), Level.OUTAGE: Span("█", "bad")}
_RATE_STYLES = {Level.HEALTHY: "good", Level.DEGRADED: "warn", Level.OUTAGE: "bad"}
_LEAD_US: Micros = 3 * SECOND  # shows the usual rate before the first fault
_TAIL_US: Micros = 30 * SECOND  # the axis then stops, so that a long calm does not squeeze the faults into one cell
_GROWTH_US: Micros = 5 * SECOND  # the axis grows in steps, so that the picture stands still in between
_TICKS_S = (2, 5, 10, 15, 30, 60, 120, 300, 600, 1_800, 3_600)
_TICK_WIDTH = len("╷00:00  ")


class Chart:
    """An axis of `width` cells that covers `faults`. If the newest fault is among them, it continues to the present."""

    def __init__(self, view: ClusterView, faults: Sequence[Fault], width: int, *, has_newest: bool) -> None:
        self._view = view
        self._width = width
        self._zero_us = view.lab.at_us if view.lab else 0
        began_us = min((fault.start.at_us for fault in faults), default=view.now_us - _TAIL_US)
        ends_us = [self._find_end_us(fault) for fault in faults if has_newest or not is_schedule(fault.start)]
        ended_us = max(ends_us, default=view.now_us) + (_TAIL_US if has_newest else _LEAD_US)
        self._first_us = max(self._zero_us, min(view.now_us, began_us) - _LEAD_US)
        length_us = max(0, min(view.now_us, ended_us) - self._first_us)
        self._length_us = (length_us // _GROWTH_US + 1) * _GROWTH_US
        self._past_width = max(1, min(width, self._find_column(view.now_us) + 1))
        self._cells = [self._summarize_column(column) for column in range(self._past_width)]
        self.peak_rate = max((cell.rate for cell in self._cells if cell), default=0.0)
        self.has_only_outages = {cell.level for cell in self._cells if cell} == {Level.OUTAGE}

    def _find_end_us(self, fault: Fault) -> Micros:
        return self._view.now_us if fault.end is None else fault.end.ended_us

    def _find_column(self, at_us: Micros) -> int:
        return (at_us - self._first_us) * self._width // self._length_us

    def _find_time_us(self, column: int) -> Micros:
        return self._first_us + column * self._length_us // self._width

    def _format_time(self, at_us: Micros) -> str:
        return format_clock(at_us, self._zero_us).partition(".")[0]

    def _summarize_column(self, column: int) -> Interval | None:
        """Return the mean rate and the worst level of the intervals in a column, or None if it has none."""
        intervals = self._view.impact.intervals
        began_us = self._find_time_us(column)
        ended_us = self._find_time_us(column + 1)
        first = bisect_right(intervals, began_us, key=attrgetter("ended_us"))
        stop = bisect_right(intervals, ended_us, key=attrgetter("ended_us"))
        inside = intervals[first : max(stop, first + 1)]
        if not inside or inside[0].began_us >= ended_us:
            return None
        levels = {each.level for each in inside}
        worst = next(level for level in reversed(SPAN_CELLS) if level in levels)
        if worst is Level.OUTAGE:  # the burst after a short outage would make its mean the tallest bar
            return Interval(began_us, ended_us, 0.0, worst)
        return Interval(began_us, ended_us, sum(each.rate for each in inside) / len(inside), worst)

    def draw_axis(self) -> list[Span]:
        needed_s = _TICK_WIDTH * self._length_us // self._width // SECOND + 1
        step_us = SECOND * next((step for step in _TICKS_S if step >= needed_s), needed_s)
        first_us = self._first_us + (self._zero_us - self._first_us) % step_us
        text = ""
        for at_us in range(first_us, self._first_us + self._length_us, step_us):
            longer = text.ljust(self._find_column(at_us)) + f"╷{self._format_time(at_us)}"
            if len(longer) <= self._width:
                text = longer
        return [Span(text, "axis")]

    def draw_span(self, fault: Fault) -> list[Span]:
        """Draw when the fault was in place, and how the clients fared meanwhile."""
        first = self._find_column(min(self._view.now_us, fault.start.at_us))
        last = self._find_column(min(self._view.now_us, self._find_end_us(fault)))
        if last < 0:
            return [Span(f"◀ at {self._format_time(fault.start.at_us)}", "dim")]
        if first >= self._width:
            return [Span(f"at {self._format_time(fault.start.at_us)} ▶".rjust(self._width), "dim")]
        harm = self._view.impact.tallies.get(fault.id, Tally()).total
        cells: list[Span] = [Span(" " * first)]
        for cell in self._cells[max(0, first) : last + 1]:
            if is_schedule(fault.start):
                cells.append(Span("┄", "dim"))
            elif cell is None or not harm.cost_us:  # a wide cell can also hold the harm of a neighbor
                cells.append(SPAN_CELLS[Level.HEALTHY])
            else:
                cells.append(SPAN_CELLS[cell.level])
        is_marked = any(each != SPAN_CELLS[Level.HEALTHY] for each in cells[1:])
        if harm.cost_us and not is_marked and 0 <= first <= last < self._width:  # it was reported after the end
            cells[-1] = SPAN_CELLS[classify_harm(harm)]
        if fault.end is None:
            cells.append(Span("▶", "text"))
        return merge_spans(cells)

    def draw_leaders(self, *, ascii: bool) -> list[Span]:
        length_us = self._find_time_us(self._past_width) - self._first_us
        return draw_leaders(self._view, self._first_us, length_us, self._past_width, ascii=ascii)

    def find_columns(self, began_us: Micros, ended_us: Micros) -> range:
        """Return the columns that a period touches, up to the present. An `ended_us` of 0 means that it lasts."""
        first = self._find_column(min(began_us, self._view.now_us))
        last = self._find_column(ended_us or self._view.now_us)
        return range(max(0, first), min(self._past_width, last + 1))

    def draw_rate(self, height: int, *, ascii: bool) -> list[list[Span]]:
        bars = BARS_ASCII if ascii else BARS
        steps = len(bars) - 1
        drawn: list[list[Span]] = [[] for _ in range(height)]
        for cell in self._cells:
            filled = 0
            style = ""
            if cell is not None and (cell.rate or cell.level is not Level.HEALTHY):
                filled = max(1, round(steps * height * cell.rate / (self.peak_rate or 1)))
                style = _RATE_STYLES[cell.level]
            for row in reversed(drawn):
                row.append(Span(bars[min(steps, filled)], style))
                filled = max(0, filled - steps)
        intervals = self._view.impact.intervals
        if len(intervals) == INTERVALS_MAX:
            for column in self.find_columns(0, intervals[0].began_us)[:-1]:
                drawn[-1][column] = FORGOTTEN_CELL
        return [merge_spans(row) for row in drawn]
