"""Charts how many nodes have a rumor, against the number that `epidemic` expects without faults.

Gossip takes a few rounds, but a fault can last for minutes. So the axis omits the time between *bursts* of changes.
"""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from functools import lru_cache
from typing import NamedTuple

from cluster.core.types import MS, Micros, NodeId
from cluster.telemetry.queries.reach import Reach, measure_reach
from cluster.telemetry.reducers.freeze import lab_duration_us
from cluster.telemetry.view import ClusterView
from tui.modes.lab.overview import select_rumour
from tui.modes.lab.panes.gossip.epidemic import expect_delays
from tui.state import Row, Span, UiState
from tui.widgets.drawing.canvas import Canvas
from tui.widgets.drawing.rule import render_rule
from tui.widgets.drawing.spans import duration, fit

_AXIS_WIDTH = 6  # " 100 ┤"
_END_WIDTH = len(" 100 of 100")
_TICK_WIDTH = len("120 ms  ")
_BREAK = "╱╱"
_LATER_BURST_WIDTH = 12  # the break, and a time
_IDLE_FACTOR = 4  # without a fault, gossip almost never pauses for this many times the expected spread time
_TICK_STEPS_US = tuple(digit * 10**power * MS for power in range(7) for digit in (1, 2, 5))


class _Burst(NamedTuple):
    columns: range
    start_us: Micros
    length_us: Micros


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the chart alone, for a talk."""
    rumour = select_rumour(view, ui)
    lines = (
        render_curve(view, measure_reach(view, rumour), width, height) if rumour else [(Span(" No rumor yet.", "dim"),)]
    )
    return fit(lines, width, height, ascii=ui.ascii)


def render_curve(view: ClusterView, reach: Reach, width: int, height: int) -> list[Row]:
    """Return exactly `height` rows."""
    if view.lab is None or height < 4 or width < _AXIS_WIDTH + _END_WIDTH + 2 * _LATER_BURST_WIDTH:
        return [()] * height
    changes = tuple(_count_holders(view, reach))
    return _draw(
        changes, expect_delays(view, reach.began_us, reach.deliveries[0].node), reach.is_withdrawn, width, height
    )


def _count_holders(view: ClusterView, reach: Reach) -> Iterator[tuple[Micros, int]]:
    """Yield the delay of each delivery and crash, and the number of holders after it."""
    changes = [(each.at_us, False, each.node) for each in reach.deliveries]
    changes += [
        (each.lost_us or each.at_us, True, each.node)
        for index, each in enumerate(reach.deliveries)
        if reach.holders.get(each.node) != index
    ]
    holders: set[NodeId] = set()
    for at_us, is_loss, node in sorted(changes):
        (holders.discard if is_loss else holders.add)(node)
        yield lab_duration_us(view, reach.began_us, at_us), len(holders)


@lru_cache(maxsize=2)
def _draw(
    changes: tuple[tuple[Micros, int], ...], expected: tuple[Micros, ...], is_withdrawn: bool, width: int, height: int
) -> list[Row]:
    canvas = Canvas(width, height - 1)
    axis_y = height - 2
    columns = range(_AXIS_WIDTH, width - _END_WIDTH)
    delays = [delay_us for delay_us, _ in changes]
    node_count = len(expected)
    lowest = 0 if is_withdrawn else min(1, *(number for _, number in changes))

    def find_y(number: int) -> int:
        # The top and the bottom row have a label, so only those exact numbers may be drawn in them.
        level = max(number > lowest, round((number - lowest) * (axis_y - 1) / max(1, node_count - lowest)))
        return 0 if number >= node_count else max(1, axis_y - 1 - level)

    labels = {find_y(number): f"{number} ┤" for number in (lowest, node_count)}
    for y in range(axis_y):
        canvas.put(0, y, labels.get(y, "│").rjust(_AXIS_WIDTH), "axis")
    held = 1
    for burst in _place_bursts(delays, max(MS, expected[-1]), columns):
        if burst.start_us:  # a row can stand for several numbers
            canvas.put(burst.columns.start - len(f" {held} "), find_y(held), f" {held} ", "title")
        _label_burst(canvas, burst, axis_y)
        for index, x in enumerate(burst.columns):
            delay_us = burst.start_us + burst.length_us * index / len(burst.columns)
            canvas.put_cell((x, find_y(bisect_right(expected, delay_us))), "┄", "dim")
            before, held = held, changes[bisect_right(delays, delay_us) - 1][1]
            _draw_step(canvas, x, find_y(before), find_y(held))
    if is_withdrawn:  # the nodes do not report when they drop it
        _draw_step(canvas, columns[-1], find_y(held), find_y(0))
        held = 0
    canvas.put(columns.stop + 1, find_y(held), "withdrawn" if is_withdrawn else f"{held} of {node_count}", "title")
    canvas.put(columns.stop + 1, axis_y, "" if is_withdrawn else "now", "axis")
    key: Row = (Span("━", "good"), Span(" actual  ┄ expected", "dim"))
    in_time = f": all in {duration(expected[-1])}"
    captions = [(*key, Span(text, "dim")) for text in (f" without faults{in_time}", in_time, "")]
    return [render_rule((Span("SPREAD", "heading"),), width, *captions), *canvas.to_rows()]


def _place_bursts(delays: Sequence[Micros], expected_us: Micros, columns: range) -> list[_Burst]:
    """Give the latest bursts up to three fifths of the columns, and the rest to the first one."""
    spans = [[0, expected_us]]
    for delay_us in delays:
        if delay_us > spans[-1][1] + _IDLE_FACTOR * expected_us:
            spans.append([delay_us, delay_us])
        spans[-1][1] = max(spans[-1][1], delay_us)
    later = spans[1:][-max(1, len(columns) * 3 // 5 // _LATER_BURST_WIDTH) :]
    # A burst ends well after its last change, so that the last level is visible.
    bursts = [_Burst(columns[: len(columns) - len(later) * _LATER_BURST_WIDTH], 0, spans[0][1] * 3 // 2)]
    for start_us, end_us in later:
        left = bursts[-1].columns.stop
        # Its first quarter shows the level before it.
        length_us = max(expected_us, 3 * (end_us - start_us))
        bursts.append(_Burst(range(left, left + _LATER_BURST_WIDTH), start_us - length_us // 4, length_us))
    return bursts


def _label_burst(canvas: Canvas, burst: _Burst, y: int) -> None:
    columns = burst.columns
    if burst.start_us:
        canvas.put(columns.start, y, f"{_BREAK} {duration(burst.start_us + burst.length_us // 4)}", "axis")
        return
    least_us = burst.length_us * _TICK_WIDTH / len(columns)
    step_us = next((each for each in _TICK_STEPS_US if each >= least_us), burst.length_us)
    for delay_us in range(0, burst.length_us, step_us):
        x = columns[delay_us * len(columns) // burst.length_us]
        if x + _TICK_WIDTH <= columns.stop:
            canvas.put(x, y, duration(delay_us) if delay_us else "0", "axis")


def _draw_step(canvas: Canvas, x: int, from_y: int, to_y: int) -> None:
    for y in range(min(from_y, to_y), max(from_y, to_y)):
        canvas.put_cell((x, y), "┃", "good")
    start, end = "━━" if from_y == to_y else "┛┏" if to_y < from_y else "┓┗"
    canvas.put_cell((x, from_y), start, "good")
    canvas.put_cell((x, to_y), end, "good")
