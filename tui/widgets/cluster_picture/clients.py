"""Draws the band of clients: a row for each zone, with a bar that divides the latency of a write into its parts.

─ CLIENTS ──────────────────────────────────────────────── median latency ─
 us  c1 c4  write  81 ms ██commit 80 ms██                     read  81 ms
 eu  c2     ✗ no service for 4.2 s: cut off from leader n1
 ap  c3     write 231 ms ▒▒▒▒▒round trip 150 ms▒▒▒▒▒██commit 80 ms██
"""

from collections.abc import Sequence
from math import ceil

from cluster.core.types import MS, Micros
from tui.state import Row, Span
from tui.widgets.cluster_picture.scene import ClientGroup, LatencyPart
from tui.widgets.drawing.rule import render_rule
from tui.widgets.drawing.spans import duration, pad, width_of

_DURATION_WIDTH = len("231 ms")
_NAMES_WIDTH_MAX = len("18 clients")
_BAR_WIDTH_MIN = 8  # a shorter bar could not be compared with the others


def draw_clients(groups: Sequence[ClientGroup], width: int, height: int) -> list[Row]:
    """Return a rule and the groups. If the rows run out, those with a problem stay, and then the slowest."""
    ranked = sorted(groups, key=lambda group: (group.problem is None, -(group.write_us or 0)))
    shown = [group for group in groups if group in ranked[: height - 1]]
    captions = ["median latency, and where a write spends it", "median latency"]
    if len(shown) < len(groups):
        captions = [f"median latency, worst {len(shown)} of {len(groups)} zones"]
    rule = render_rule((Span("CLIENTS", "heading"),), width, *((Span(caption, "dim"),) for caption in captions))
    zone_width = max(len(group.zone) for group in groups)
    names_width = max(len(group.names.fitted(_NAMES_WIDTH_MAX)) for group in groups)
    scale_us = _round_up(max(group.write_us or 0 for group in groups))
    rows = [rule]
    for group in shown:
        spans = [
            Span(f" {group.zone:<{zone_width}}  ", "title"),
            Span(f"{group.names.fitted(names_width):<{names_width}}  ", "dim"),
        ]
        rows.append((*spans, *_draw_service(group, width - width_of(spans) - 1, scale_us)))
    return rows


def _round_up(longest_us: Micros) -> Micros:
    """Return the latency of a full bar. It grows in steps, so that the bars stand still while the medians vary."""
    step_us = 10 * MS
    while longest_us > 10 * step_us:
        step_us *= 5
    return step_us * max(1, ceil(longest_us / step_us))


def _draw_service(group: ClientGroup, width: int, scale_us: Micros) -> list[Span]:
    if group.problem is not None:
        return [Span(group.problem.fitted(width), group.problem.style)]
    spans = _draw_latency("write", group.write_us)
    read = _draw_latency("read", group.read_us)
    bar_width = width - width_of(spans) - width_of(read) - 2
    if bar_width >= _BAR_WIDTH_MIN:
        spans += [Span(" "), *_draw_bar(group.parts, bar_width, scale_us)]
    pad(spans, width - width_of(read))
    return [*spans, *read]


def _draw_latency(name: str, latency_us: Micros | None) -> list[Span]:
    text = "–" if latency_us is None else duration(latency_us)
    return [Span(f"{name} ", "dim"), Span(text.rjust(_DURATION_WIDTH), "bold")]


def _draw_bar(parts: Sequence[LatencyPart], width: int, scale_us: Micros) -> list[Span]:
    spans: list[Span] = []
    gap = 0  # after a label that reaches the end of its part
    for label, duration_us in parts:
        cells = width * duration_us // scale_us  # by itself, so that equal parts look equal in every row
        text = label.fitted(cells - gap).center(cells - gap).rjust(cells)
        spans.append(Span(text, label.style))
        if text:
            gap = 0 if text.endswith(" ") else 1
    return spans
