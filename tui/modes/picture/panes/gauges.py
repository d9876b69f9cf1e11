"""Draws each observer's failure detector as two gauges: the peer's silence, and the φ that results from it."""

from cluster.core.types import MS
from cluster.debugger.detector.state import is_suspected, silence_limit_us
from cluster.debugger.picture.frames import Frame
from tui.widgets.cluster_picture.scene import Label
from tui.widgets.drawing.canvas import Canvas
from tui.widgets.drawing.spans import duration

_NAME_WIDTH = 5
_SILENCE_WIDTH = len("10000 ms ")
_PHI_WIDTH = len("φ 99.9 ")
_LIMIT_WIDTH = len("┃900 ms  ")
_THRESHOLD_WIDTH = len("┃12.5")


def draw_gauges(canvas: Canvas, frame: Frame, rows: range, width: int, *, ascii: bool) -> None:
    """Draw a heading in the first row, and the observers that fit below it."""
    observers = [node for node in frame.nodes if node.node != frame.focus.peer]
    has_phi = {node.detector.decider for node in observers if node.detector} != {"timeout"}
    phi_left = width * 3 // 5 if has_phi else width
    silence = range(_NAME_WIDTH + _SILENCE_WIDTH, phi_left - _LIMIT_WIDTH)
    phi = range(phi_left + _PHI_WIDTH, width - _THRESHOLD_WIDTH)
    peer = frame.focus.peer
    title = Label((f" SINCE {peer}'s LAST HEARTBEAT ", f" SILENCE OF {peer} ", " SILENCE "))
    phi_title = Label((" PHI ",) if ascii else (" SUSPICION (φ) ", " φ "))
    canvas.put(0, rows.start, "─" * width, "frame")
    canvas.put(1, rows.start, title.fitted(silence.stop - 7), "heading")
    ending = " threshold " if has_phi else " fixed timeout "
    canvas.put(width - len(ending), rows.start, ending, "dim")
    if has_phi:
        canvas.put(silence.stop - 1, rows.start, " limit ", "dim")
        canvas.put(phi_left - 1, rows.start, phi_title.fitted(phi.stop - phi_left - 5), "heading")
    rows = rows[1:]
    if len(observers) > len(rows) > 0:
        rows = rows[:-1]
        canvas.put(1, rows.stop, f"and {len(observers) - len(rows)} more nodes", "dim")
    pitch = max(1, len(rows) // max(1, len(observers)))
    for node, y in zip(observers, rows[pitch - 1 :: pitch], strict=False):
        canvas.put(1, y, node.node, "title")
        if (detector := node.detector) is None:
            canvas.put(_NAME_WIDTH, y, "no report" if node.process == "up" else node.process, "dim")
            continue
        limit_us = silence_limit_us(detector)
        is_bad = is_suspected(detector)
        elapsed = (
            f"{detector.silence_us // MS} ms" if detector.silence_us < 100_000 * MS else duration(detector.silence_us)
        )
        gauges = [(silence, elapsed, detector.silence_us / limit_us, duration(limit_us), "follower")]
        if has_phi:
            value = max(0, detector.phi_tenths) / 10
            text = f"{' ' if ascii else 'φ'} {value:>4.1f}" if detector.phi_tenths >= 0 else "none"
            gauges.append((phi, text, value / detector.threshold, f"{detector.threshold:g}", "warn"))
        for columns, text, share, limit, style in gauges:
            canvas.put(columns.start - len(text) - 1, y, text, "bad" if is_bad else "text")
            # Bars of full blocks would merge with those of the next row.
            full, empty = ("#", ".") if ascii else ("▆", "▁")
            canvas.put(columns.start, y, empty * len(columns), "line")
            canvas.put(columns.start, y, full * int(min(1, share) * len(columns)), "bad" if is_bad else style)
            canvas.put(columns.stop, y, f"┃{limit}", "text")
