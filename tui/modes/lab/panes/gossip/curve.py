"""Charts how many nodes have a rumor, against the number that `epidemic` expects without faults.

Gossip takes a few rounds, but a fault can last for minutes. So the time axis omits the time between *bursts* of changes.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from functools import lru_cache
from math import ceil
from typing import NamedTuple

from cluster.core.types import Micros, NodeId
from cluster.telemetry.freeze import lab_duration_us
from cluster.telemetry.reach import Reach, measure_reach
from cluster.telemetry.view import ClusterView
from tui.modes.lab.overview import select_rumour
from tui.modes.lab.panes.gossip.epidemic import expected_spread
from tui.modes.lab.panes.gossip.headings import render_rule
from tui.state import Row, UiState
from tui.widgets.drawing.canvas import Canvas
from tui.widgets.drawing.spans import count, duration, fit

_AXIS_WIDTH = 6  # " 100 ┤"
_END_WIDTH = len(" 100 of 100")
_TICK_WIDTH = len("120 ms  ")
_BREAK = "╱╱"
_LATER_BURST_WIDTH = 12  # the break, and a time
_IDLE_ROUNDS = 3  # without a fault, gossip almost never pauses for this long


class Model(NamedTuple):
    """The length of a round, and the expected number of holders after each."""

    interval_us: Micros
    counts: tuple[float, ...]

    @property
    def rounds(self) -> int:
        return len(self.counts) - 1

    def expect(self, delay_us: float) -> int:
        rounds, share = divmod(delay_us / self.interval_us, 1)
        before, after = (self.counts[min(int(each), self.rounds)] for each in (rounds, rounds + 1))
        return round(before + share * (after - before))


class _Burst(NamedTuple):
    columns: range
    start_us: Micros
    length_us: Micros


def build_model(view: ClusterView, at_us: Micros) -> Model:
    """Model a rumor that starts at `at_us`, with the settings of that time."""
    assert view.lab is not None, "the lab has started"
    tuning = view.tuning_at(at_us)
    interval_us = view.lab.gossip_interval_us if tuning is None else tuning.interval_us
    return Model(max(1, interval_us), expected_spread(len(view.nodes), (tuning or view.lab).fanout))


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the chart alone, for a talk."""
    rumour = select_rumour(view, ui)
    lines = render_curve(view, measure_reach(view, rumour), width, height) if rumour else [((" No rumor yet.", "dim"),)]
    return fit(lines, width, height, ascii=ui.ascii)


def render_curve(view: ClusterView, reach: Reach, width: int, height: int) -> list[Row]:
    """Return exactly `height` rows."""
    if view.lab is None or height < 4 or width < _AXIS_WIDTH + _END_WIDTH + _LATER_BURST_WIDTH:
        return [()] * height
    changes = tuple(_count_holders(view, reach))
    return _draw(changes, build_model(view, reach.began_us), len(view.nodes), reach.is_withdrawn, width, height)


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
    changes: tuple[tuple[Micros, int], ...], model: Model, node_count: int, is_withdrawn: bool, width: int, height: int
) -> list[Row]:
    canvas = Canvas(width, height - 1)
    axis_y = height - 2
    columns = range(_AXIS_WIDTH, width - _END_WIDTH)
    delays = [delay_us for delay_us, _ in changes]
    held = changes[-1][1]
    lowest = min(1, *(number for _, number in changes))

    def find_y(number: int) -> int:
        # Only the whole cluster reaches the top row, however few nodes are missing.
        level = round((number - lowest) * (axis_y - 1) / max(1, node_count - lowest))
        return 0 if number >= node_count else max(1, axis_y - 1 - level)

    labels = {find_y(number): str(number) for number in (lowest, node_count, held)}
    for y in range(axis_y):
        canvas.put(0, y, f"{labels.get(y, '')} {'┤' if y in labels else '│'}".rjust(_AXIS_WIDTH), "axis")
    last_y = find_y(1)
    for burst in _place_bursts(delays, model, columns):
        _label_burst(canvas, burst, model, axis_y)
        for index, x in enumerate(burst.columns):
            delay_us = burst.start_us + burst.length_us * index / len(burst.columns)
            canvas.put_cell((x, find_y(model.expect(delay_us))), "┄", "dim")
            y = find_y(changes[bisect_right(delays, delay_us) - 1][1])
            _draw_step(canvas, x, last_y, y)
            last_y = y
    canvas.put(columns.stop + 1, last_y, "withdrawn" if is_withdrawn else f"{held} of {node_count}", "title")
    canvas.put(columns.stop + 1, axis_y, "" if is_withdrawn else "now", "axis")
    key: Row = (("━", "good"), (" actual  ┄ expected", "dim"))
    rounds = f"{count(model.rounds, 'round')} of {duration(model.interval_us)}"
    captions = [(*key, (text, "dim")) for text in (f" without faults: {rounds}", f": {rounds}", "")]
    return [render_rule((("SPREAD", "heading"),), width, *captions), *canvas.to_rows()]


def _place_bursts(delays: Sequence[Micros], model: Model, columns: range) -> list[_Burst]:
    """Give the first burst at least half of the columns, and the rest to the latest ones."""
    spans = [[0, model.rounds * model.interval_us]]
    for delay_us in delays:
        if delay_us > spans[-1][1] + _IDLE_ROUNDS * model.interval_us:
            spans.append([delay_us, delay_us])
        spans[-1][1] = max(spans[-1][1], delay_us)
    later = spans[1:][::-1][: max(1, len(columns) // 2 // _LATER_BURST_WIDTH)][::-1]
    first = columns[: len(columns) - len(later) * _LATER_BURST_WIDTH] or columns[:1]
    # A burst ends well after its last change, so that the last level is visible.
    rounds = ceil(spans[0][1] * 1.1 / model.interval_us) or 1
    bursts = [_Burst(first, 0, rounds * model.interval_us)]
    for start_us, end_us in later:
        left = bursts[-1].columns.stop
        # Its first columns show the level before it.
        length_us = max(model.interval_us, 2 * (end_us - start_us))
        bursts.append(_Burst(range(left, left + _LATER_BURST_WIDTH), start_us - length_us // 4, length_us))
    return bursts


def _label_burst(canvas: Canvas, burst: _Burst, model: Model, y: int) -> None:
    columns = burst.columns
    if burst.start_us:
        canvas.put(columns.start, y, f"{_BREAK} {duration(burst.start_us + burst.length_us // 4)}", "axis")
        return
    rounds = burst.length_us // model.interval_us
    for number in range(0, rounds, ceil(rounds * _TICK_WIDTH / len(columns))):
        x = columns[number * len(columns) // rounds]
        if x + _TICK_WIDTH <= columns.stop:
            canvas.put(x, y, duration(number * model.interval_us) if number else "0", "axis")


def _draw_step(canvas: Canvas, x: int, from_y: int, to_y: int) -> None:
    for y in range(min(from_y, to_y), max(from_y, to_y)):
        canvas.put_cell((x, y), "┃", "good")
    start, end = "━━" if from_y == to_y else "┛┏" if to_y < from_y else "┓┗"
    canvas.put_cell((x, from_y), start, "good")
    canvas.put_cell((x, to_y), end, "good")
