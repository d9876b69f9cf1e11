"""The WHY part of the Phi screen: one silence, measured against the limits of φ and of the fixed timeout.

The axis is the time since the last heartbeat, so the start of a silence never scrolls away. From top to bottom, it
carries φ's curve, a histogram of the gaps between heartbeats, and a lane for each detector.
"""

from collections.abc import Sequence
from math import ceil, exp

from cluster.core.types import MS, Micros
from cluster.telemetry.queries.own_clock import is_misread
from cluster.telemetry.reducers.heartbeat_reports import NO_HEARTBEAT, PeerSample
from cluster.telemetry.view import ClusterView
from cluster.text.durations import format_precise_duration, round_to_ms
from tui.modes.lab.panes.detector.plot import (
    HEAVY_LINE,
    HEAVY_LINE_ASCII,
    LIGHT_LINE_ASCII,
    TimeAxis,
    draw_column,
    draw_curve,
)
from tui.modes.lab.panes.detector.reading import (
    Reading,
    choose_phi_detector,
    describe_age,
    find_countdown_us,
    is_late,
    is_suspended,
)
from tui.modes.lab.panes.detector.silences import list_gaps_us
from tui.modes.lab.panes.suspicion import format_phi, name_phi
from tui.modes.lab.state import is_in_debugger
from tui.state import Row, Span, UiState
from tui.widgets.drawing.canvas import Canvas
from tui.widgets.drawing.rule import render_rule
from tui.widgets.drawing.spans import duration

FIXED_ROWS = 5  # the rule, the axis, two lanes and the formula
_LABEL_WIDTH = 13
_RESULT_WIDTH = 22
_CURVE_ROWS_MIN = 4  # zero, halfway, the threshold and beyond it
_FAINT_LINE = "─│┘┌┐└"  # with square corners, so that the heavy line continues it
_GAPS_MIN = 10  # fewer gaps have no recognizable shape
_HEADROOM = 1.2  # the axis goes beyond the longer limit, to leave room for that detector's suspicion
_SPAN_STEP_US: Micros = 400 * MS  # the scale changes in steps, so that a growing limit visibly moves


def render_limit(view: ClusterView, ui: UiState, reading: Reading, width: int, height: int) -> list[Row]:
    sample = reading.sample
    detectors = (choose_phi_detector(sample.tuning), "timeout")
    span_us = ceil(max(map(sample.limit_us, detectors)) * _HEADROOM / _SPAN_STEP_US) * _SPAN_STEP_US
    columns = width - _LABEL_WIDTH - _RESULT_WIDTH
    axis = TimeAxis(0, span_us // columns, columns, _LABEL_WIDTH)
    canvas = Canvas(width, height - 2)
    axis_row = height - FIXED_ROWS
    # The curve is the point of the screen, so the histogram gets only a quarter of the rows.
    curve_rows = axis_row - axis_row // 4 if axis_row >= _CURVE_ROWS_MIN else 0
    if curve_rows < _CURVE_ROWS_MIN <= axis_row:
        curve_rows = axis_row
    for detector in detectors:
        for y in range(axis_row):
            canvas.put(_x_at(axis, sample.limit_us(detector)), y, "╎", style_of(detector))
    if curve_rows:
        _draw_phi(canvas, axis, view, ui, reading, curve_rows)
    gaps_us = list_gaps_us(view, reading.pair)
    if axis_row > curve_rows:
        _draw_gaps(canvas, axis, ui, sample, gaps_us, range(curve_rows, axis_row))
    _draw_axis(canvas, axis, axis_row, sample)
    _label_silence(canvas, view, reading, width - _RESULT_WIDTH + 1, axis_row)
    if axis.column_at(max([reading.silence_us, *gaps_us])) >= columns:
        canvas.put(_LABEL_WIDTH + columns - 2, axis_row, "╱╱", "axis")
    for y, detector in enumerate(detectors, axis_row + 1):
        _draw_lane(canvas, axis, ui, y, reading, detector)
        canvas.put(width - _RESULT_WIDTH + 1, y, *_describe_result(view, reading, detector))
    return [_render_title(view, ui, reading, width), *canvas.to_rows(), _render_formula(sample)]


def style_of(detector: str) -> str:
    """Return the style of a detector. The chart's color for the timeout is too close to that of a suspicion."""
    return "text" if detector == "timeout" else "detector.akka"


def _x_at(axis: TimeAxis, silence_us: Micros) -> int:
    return axis.left_x + min(axis.column_at(silence_us), axis.column_count - 1)


def _is_past(view: ClusterView, reading: Reading) -> bool:
    """Return whether the silence has ended, or the observer has stopped reporting on it."""
    return bool(reading.ended_us) or view.nodes[reading.pair.observer].process != "up"


def _render_title(view: ClusterView, ui: UiState, reading: Reading, width: int) -> Row:
    observer, peer = reading.pair
    verb = "SUSPECTS" if reading.is_suspected else "TRUSTS"
    when = ""
    if _is_past(view, reading):
        verb = "SUSPECTED" if reading.is_suspected else "TRUSTED"
        when = f"  {describe_age(view, reading)}"
    title = (Span(f"WHY {observer} {verb} {peer}", "heading"), Span(when, "warn"))
    caption = Span("time since last heartbeat →", "dim")
    for fault in view.plan.nodes:
        if fault.node == observer and fault.drift != 1:  # the silence then differs from the age of its cause
            caption = Span(f"{observer}'s clock runs at {fault.drift:g}× →", "warn")
    if is_in_debugger(ui):
        return render_rule(title, width, (caption,))
    key: Row = (Span("tab", "key"), Span(" more charts", "dim"))
    return render_rule(title, width, (caption, Span("  "), *key), key)


def _draw_phi(canvas: Canvas, axis: TimeAxis, view: ClusterView, ui: UiState, reading: Reading, row_count: int) -> None:
    """Draw φ as a function of the silence: bold as far as the silence has come, and faint where it would go on.

    The second row is the threshold. The top row stands for any higher value.
    """
    sample = reading.sample
    detector = choose_phi_detector(sample.tuning)
    style = style_of(detector)
    bottom = row_count - 1
    _draw_phi_axis(canvas, axis, ui, sample.tuning.threshold, bottom)
    heights = _list_phi_heights(axis, sample, detector, bottom)
    limit_column = axis.column_at(sample.limit_us(detector))
    light, heavy = (LIGHT_LINE_ASCII, HEAVY_LINE_ASCII) if ui.ascii else (_FAINT_LINE, HEAVY_LINE)
    draw_curve(canvas, (axis.left_x, bottom), heights[: limit_column + 1], light, "faint")
    if reading.silence_us == NO_HEARTBEAT:
        return
    end_column = _x_at(axis, reading.silence_us) - axis.left_x
    draw_curve(canvas, (axis.left_x, bottom), heights[: end_column + 1], heavy, style)
    phi_tenths = sample.phi_tenths_after(reading.silence_us, detector)
    if not reading.ended_us and detector == sample.tuning.detector:
        phi_tenths = sample.phi_tenths  # as in the peer's row
    tip_style = "bad" if phi_tenths >= 10 * sample.tuning.threshold else f"{style}+bold"
    tip_y = bottom - heights[end_column]
    canvas.put(axis.left_x + end_column, tip_y, "●", tip_style)
    level = format_phi(phi_tenths)
    verb = "reached" if _is_past(view, reading) else "is"
    canvas.put(axis.left_x + axis.column_count + 1, tip_y, f"{name_phi(ascii=ui.ascii)} {verb} {level}", tip_style)


def _draw_phi_axis(canvas: Canvas, axis: TimeAxis, ui: UiState, threshold: float, bottom: int) -> None:
    canvas.put(1, 0, "suspicion" if ui.ascii else "suspicion φ", "dim")
    for y in range(1, bottom + 1):
        canvas.put(axis.left_x - 1, y, "│", "axis")
    label = f"threshold {threshold:g}"
    if len(label) > axis.left_x - 2:
        label = f"{threshold:g}"
    for y, text in ((1, label), (bottom, "0")):
        canvas.put(axis.left_x - 1 - len(text), y, text, "dim")
        canvas.put(axis.left_x - 1, y, "+" if ui.ascii else "┤", "axis")
    canvas.put(axis.left_x, 1, "╍" * axis.column_count, "line")


def _list_phi_heights(axis: TimeAxis, sample: PeerSample, detector: str, top: int) -> list[int]:
    """Return the curve's height in each column. It touches the threshold exactly in the column of the limit."""
    threshold_height = top - 1
    limit_column = axis.column_at(sample.limit_us(detector))
    heights = []
    for column in range(limit_column):
        phi = sample.phi_tenths_after((column + 1) * axis.column_us, detector) / 10
        height = round(threshold_height * phi / sample.tuning.threshold)
        heights.append(min(threshold_height - 1, height))
    return [*heights, threshold_height, *[top] * (axis.column_count - limit_column - 1)]


def _draw_gaps(
    canvas: Canvas, axis: TimeAxis, ui: UiState, sample: PeerSample, gaps_us: Sequence[Micros], rows: range
) -> None:
    """Draw the measured gaps. Once a long outage has displaced them, draw their mean and deviation as a bell."""
    weights = [0.0] * axis.column_count
    if len(gaps_us) >= _GAPS_MIN:
        label = "recent gaps"
        for gap_us in gaps_us:
            weights[_x_at(axis, gap_us) - axis.left_x] += 1
    else:
        label = "usual gaps"
        for column in range(axis.column_count):
            distance_us = (axis.left_x + column - _x_at(axis, sample.mean_us)) * axis.column_us
            weights[column] = round(exp(-((distance_us / max(1, sample.std_us)) ** 2) / 2), 2)
    canvas.put(1, rows[-1], label, "dim")
    highest = max(weights)
    limit_x = _x_at(axis, sample.limit_us())
    for x, weight in enumerate(weights, axis.left_x):
        draw_column(canvas, x, rows, weight / highest, "bad" if x > limit_x else "good", ascii=ui.ascii)


def _draw_axis(canvas: Canvas, axis: TimeAxis, y: int, sample: PeerSample) -> None:
    phi = choose_phi_detector(sample.tuning)
    ticks = [(sample.limit_us(name), style_of(name)) for name in (sample.tuning.detector, phi, "timeout")]
    for at_us, style in (*ticks, (sample.mean_us, "good")):  # the most important first, in case they collide
        label = f" {format_precise_duration(at_us)} "
        x = max(axis.left_x, _x_at(axis, at_us) - len(label) // 2)
        if canvas.is_blank(x, y, len(label)):
            canvas.put(x, y, label, style)
    if canvas.is_blank(axis.left_x, y, 2):  # "0 161 ms" would read as one number
        canvas.put(axis.left_x, y, "0", "axis")
    end_x = axis.left_x + axis.column_count
    for x in range(axis.left_x, end_x):
        if canvas.is_blank(x, y, 1):
            canvas.put_cell((x, y), "─", "line")


def _label_silence(canvas: Canvas, view: ClusterView, reading: Reading, x: int, y: int) -> None:
    """Write the length of the silence beside the axis, and the part of it that the axis leaves out."""
    observer = reading.pair.observer
    if reading.silence_us == NO_HEARTBEAT:
        canvas.put(x, y, "no heartbeat yet", "title")
        return
    if is_misread(view, observer, reading.end_us, reading.length_us):
        canvas.put(x, y, f"{observer} counted {duration(reading.silence_us)}", "title")
        return
    if reading.has_uncounted_part and y and canvas.is_blank(x, y - 1, 1):
        canvas.put(x, y, f"{duration(reading.uncounted_us)} not counted", "warn")
        y -= 1
    length = duration(reading.length_us)
    if reading.ended_us:
        text = f"was silent for {length}"
    elif _is_past(view, reading):
        text = f"silent {length} by then"
    else:
        text = f"silent for {length}"
    canvas.put(x, y, text, "title")


def _draw_lane(canvas: Canvas, axis: TimeAxis, ui: UiState, y: int, reading: Reading, detector: str) -> None:
    """Draw the silence as an arrow that grows towards the detector's limit, and turns red at the suspicion."""
    style = style_of(detector)
    name = detector if detector == "timeout" or ui.ascii else f"φ {detector}"
    canvas.put(1, y, name, f"{style}+bold" if detector == reading.sample.tuning.detector else style)
    limit_x = _x_at(axis, reading.sample.limit_us(detector))
    canvas.put(axis.left_x, y, "┄" * (limit_x - axis.left_x), "line")
    if reading.silence_us != NO_HEARTBEAT:
        end_x = _x_at(axis, reading.silence_us)
        canvas.put(axis.left_x, y, "━" * (end_x - axis.left_x) + "▶", style)
        if detector in reading.suspected_after_us:
            x = _x_at(axis, reading.suspected_after_us[detector])
            canvas.put(x, y, "■" * (end_x - x) + "▶", "bad")
    canvas.put(limit_x, y, "┃", style)


def _describe_result(view: ClusterView, reading: Reading, detector: str) -> Span:
    sample = reading.sample
    is_active = detector == sample.tuning.detector
    if reading.silence_us == NO_HEARTBEAT:
        if not is_active:
            return Span("")
        if reading.is_suspected:
            return Span("SUSPECTED", "bad")
        return Span(f"suspects in {duration(find_countdown_us(view, reading.pair))}", "warn")
    if detector in reading.suspected_after_us:
        after_us = reading.suspected_after_us[detector]
        if is_active:
            return Span(f"SUSPECTED at {format_precise_duration(after_us)}", "bad")
        return Span(f"would suspect: {duration(after_us)}", "text")
    if reading.ended_us:
        return Span("tolerated it" if is_active else "would tolerate it", "text")
    left_us = sample.limit_us(detector) - reading.silence_us
    if left_us > 0 and is_active and is_late(sample):
        return Span(f"suspects in {duration(left_us)}", "warn")
    if left_us > 0:
        return Span(f"{duration(left_us)} left", "dim")
    is_held_back = sample.suspended_us > 0 or is_suspended(view, reading.pair, sample)
    return Span("suspended" if is_held_back else "limit reached", "warn")


def _render_formula(sample: PeerSample) -> Row:
    """Show where the active detector's limit comes from. The terms are in ms, so that they add up."""
    tuning = sample.tuning
    limit_ms = round_to_ms(sample.limit_us())
    mean_ms = sample.mean_us // MS
    total = Span(f"{limit_ms} ms", f"{style_of(tuning.detector)}+bold")
    start: Row = (Span(" limit".ljust(_LABEL_WIDTH), "dim"), total)
    if tuning.detector == "timeout":
        return (*start, Span(", whatever the gaps: the fixed timeout decides", "text"))
    usual: Row = (*start, Span(" = ", "text"), Span(f"{mean_ms} usual gap", "good"))
    if tuning.detector == "cassandra":
        factor = sample.limit_us() / max(1, sample.mean_us)
        return (*usual, Span(f" × {factor:.1f}, for a threshold of {tuning.threshold:g}", "text"))
    pause_ms = tuning.acceptable_pause_us // MS
    jitter_ms = limit_ms - mean_ms - pause_ms
    sign = "-" if jitter_ms < 0 else "+"  # a threshold below 0.3 is reached before the mean
    return (*usual, Span(f" + {pause_ms} acceptable pause {sign} {abs(jitter_ms)} for jitter", "text"))
