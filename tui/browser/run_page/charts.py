"""Draws the page's two SVG charts. The text of each span must be escaped already."""

import math
from collections.abc import Callable, Iterator, Sequence

from tui.browser.run_page.timeline import Operation, Span

_LEFT, _RIGHT = 70, 980
_LANE_HEIGHT = 34
_DECADE_HEIGHT = 36
_LATENCIES = ("≥ 10 s", "1 s", "100 ms", "10 ms", "1 ms", "≤ 0.1 ms")
_PLOT_TOP = 10
_PLOT_BOTTOM = _PLOT_TOP + _DECADE_HEIGHT * (len(_LATENCIES) - 1)
_CHAR_WIDTH = 7.3  # of the 12 px monospace font


def draw_witness(spans: Sequence[Span]) -> str:
    """Space the starts and ends evenly, because an operation can be a million times shorter than a fault."""
    times = sorted({at for span in spans for at in (span.begin, span.end)})

    def to_x(at: float) -> float:
        return _LEFT + (_RIGHT - _LEFT) * times.index(at) // max(1, len(times) - 1)

    height = len(spans) * _LANE_HEIGHT
    grid = [f'<path class="grid" d="M{to_x(at)} 0v{height}"/>' for at in times]
    return _wrap("Witness", height, [*grid, *_draw_lanes(spans, to_x, 0)])


def draw_latencies(operations: Sequence[Operation], spans: Sequence[Span], end: float) -> str:
    def to_x(at: float) -> float:
        return round(_LEFT + (_RIGHT - _LEFT) * min(at, end) / end)

    def to_y(operation: Operation) -> float:
        return _PLOT_TOP + _DECADE_HEIGHT * (1 - math.log10(min(max(operation.end - operation.begin, 1e-4), 10)))

    parts = [
        f'<path class="fault band" d="M{to_x(span.begin)} 0H{to_x(span.end) + 1}V{_PLOT_BOTTOM}H{to_x(span.begin)}"/>'
        for span in spans
        if span.style == "fault"
    ]
    for number, label in enumerate(_LATENCIES):
        y = _PLOT_TOP + number * _DECADE_HEIGHT
        parts.append(f'<path class="grid" d="M{_LEFT} {y}H{_RIGHT}"/><text y="{y + 4}">{label}</text>')
    step = next(size for power in range(-3, 9) for digit in (1, 2, 5) if (size := digit * 10.0**power) >= end / 12)
    for at in (number * step for number in range(int(end / step) + 1)):
        parts.append(f'<path class="grid" d="M{to_x(at)} 0V{_PLOT_BOTTOM + 6}"/>')
        parts.append(f'<text x="{to_x(at)}" y="{_PLOT_BOTTOM + 20}" text-anchor="middle">{at:g} s</text>')
    for outcome in ("ok", "info", "fail"):
        # Dots that would cover each other are drawn once, which limits the size without losing an outlier.
        dots = {(to_x(each.begin) // 2, to_y(each) // 3) for each in operations if each.outcome == outcome}
        path = "".join(f"M{2 * x + 1:g} {3 * y + 1:g}h0" for x, y in sorted(dots))
        parts.append(f'<path class="dots {outcome}" d="{path}"/>')
    top = _PLOT_BOTTOM + 30
    return _wrap("Latency", top + len(spans) * _LANE_HEIGHT, [*parts, *_draw_lanes(spans, to_x, top)])


def _draw_lanes(spans: Sequence[Span], to_x: Callable[[float], float], top: int) -> Iterator[str]:
    for number, span in enumerate(spans):
        x, y = to_x(span.begin), top + number * _LANE_HEIGHT
        label = f"{span.text} ({span.begin:.4f} to {span.end:.4f} s)"
        yield f'<text x="{max(0, min(x, _RIGHT - len(label) * _CHAR_WIDTH)):.0f}" y="{y + 14}">{label}</text>'
        yield f'<rect class="{span.style}" x="{x}" y="{y + 19}" width="{max(3, to_x(span.end) - x)}" height="9"/>'


def _wrap(label: str, height: int, parts: Sequence[str]) -> str:
    return f'<svg aria-label="{label}" viewBox="0 0 1000 {height}">{"".join(parts)}</svg>'
