"""The Phi screen's third page: how φ's limit has changed, and a tally of its alarms beside the timeout's.

A tall terminal also shows it below the picture.
"""

from collections.abc import Sequence

from cluster.core.types import SECOND, Micros
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.reducers.heartbeat_reports import ARCHIVE_US, PeerSample, archived_samples, latest_sample
from cluster.telemetry.view import ClusterView, SuspicionCause
from cluster.text.durations import format_precise_duration
from tui.modes.lab.panes.detector.chart import render_notice
from tui.modes.lab.panes.detector.description import explain_missing_data
from tui.modes.lab.panes.detector.limit import style_of
from tui.modes.lab.panes.detector.pair import NodePair, selected_pair
from tui.modes.lab.panes.detector.plot import TimeAxis, draw_column
from tui.modes.lab.panes.detector.reading import choose_phi_detector, list_disturbances
from tui.modes.lab.panes.suspicion import name_phi
from tui.state import Row, Span, UiState
from tui.widgets.drawing.canvas import Canvas
from tui.widgets.drawing.rule import render_rule
from tui.widgets.drawing.spans import fit

WIDTH_MIN = 56  # for the tally, the values and a few columns of the chart
_HEIGHT_MIN = 4  # the rule and the tally
_TALLY_WIDTH = 33
_VALUE_WIDTH = 15  # "timeout 700 ms"
_SPANS_US = (30 * SECOND, 60 * SECOND, 120 * SECOND, ARCHIVE_US)
_TALLY_ROWS = {
    "false alarms": (SuspicionCause.FALSE,),
    "pause alarms": (SuspicionCause.PAUSED,),
    "true alarms": (SuspicionCause.CRASHED, SuspicionCause.PARTITIONED),
}


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    pair = selected_pair(view, ui)
    if pair is None:
        return render_notice("Failure detection needs at least two nodes: an observer and a peer.", ui, width, height)
    if width < WIDTH_MIN or height < _HEIGHT_MIN:
        return render_notice("The chart does not fit. Enlarge the terminal.", ui, width, height)
    if latest_sample(view, *pair) is None:
        return render_notice(explain_missing_data(view, pair), ui, width, height)
    return fit(render_learning(view, ui, pair, width, height), width, height, ascii=ui.ascii)


def render_learning(view: ClusterView, ui: UiState, pair: NodePair, width: int, height: int) -> list[Row]:
    samples = archived_samples(view, *pair)
    now_us = lab_us(view, view.now_us)
    span_us = next((each for each in _SPANS_US if each >= now_us - samples[0].lab_us), ARCHIVE_US)
    chart_width = width - _TALLY_WIDTH
    axis = TimeAxis.ending_at(now_us, span_us, chart_width - _VALUE_WIDTH - 2, 1)
    canvas = Canvas(width, height - 1)
    _draw_limits(canvas, axis, ui, samples, range(height - 2))
    _draw_disturbances(canvas, axis, view, pair, now_us)
    _draw_tally(canvas, chart_width + 2, view, ui, choose_phi_detector(samples[-1].tuning))
    title = (
        Span("SILENCE ALLOWED", "heading"),
        Span(f"  by {pair.observer} for {pair.peer}, last {span_us // SECOND} s", "dim"),
    )
    tally_title = (Span("─ ", "frame"), Span("ALARMS", "heading"), Span(" all nodes", "dim"))
    columns = (Span(f"{name_phi(ascii=ui.ascii):>5}", style_of("akka")), Span(f"{'timeout':>9}", style_of("timeout")))
    return [(*render_rule(title, chart_width), *tally_title, *columns), *canvas.to_rows()]


def _draw_limits(canvas: Canvas, axis: TimeAxis, ui: UiState, samples: Sequence[PeerSample], rows: range) -> None:
    """Draw φ's limit as an area, and the timeout as a line across it."""
    latest = samples[-1]
    by_column: dict[int, PeerSample] = {}
    for sample, following in zip(samples, [*samples[1:], latest], strict=True):
        until_us = following.lab_us if following.epoch == sample.epoch else sample.lab_us
        by_column.update(dict.fromkeys(axis.columns_between(sample.lab_us, until_us), sample))
    limits_us = {column: _phi_limit_us(sample) for column, sample in by_column.items()}
    timeout_us = latest.tuning.timeout_us
    row_us = _choose_row_us(max([_phi_limit_us(latest), *limits_us.values()]), timeout_us, len(rows))

    def row_at(limit_us: Micros) -> int:
        return max(0, rows[-1] - int(limit_us / row_us))

    for column, limit_us in limits_us.items():
        x = axis.left_x + column
        draw_column(canvas, x, rows, limit_us / row_us / len(rows), style_of("akka"), ascii=ui.ascii)
        then_us = by_column[column].tuning.timeout_us
        if canvas.is_blank(x, row_at(then_us), 1):
            canvas.put_cell((x, row_at(then_us)), "─", style_of("timeout"))
        elif canvas.character_at(x, row_at(then_us)) == "█":
            canvas.put_cell((x, row_at(then_us)), "─", f"{style_of('akka')}+inverse")
    labels = [(_phi_limit_us(latest), name_phi(ascii=ui.ascii), "akka"), (timeout_us, "timeout", "timeout")]
    y = -1
    for limit_us, name, detector in sorted(labels, reverse=True):
        y = max(y + 1, row_at(limit_us))
        label = f"{name} {format_precise_duration(limit_us)}"
        canvas.put(axis.left_x + axis.column_count + 1, y, label, style_of(detector))


def _phi_limit_us(sample: PeerSample) -> Micros:
    return sample.limit_us(choose_phi_detector(sample.tuning))


def _choose_row_us(highest_us: Micros, timeout_us: Micros, row_count: int) -> float:
    """Return the finest scale that fits both limits and puts the timeout in the middle of a row, where its line is."""
    for rows_below in reversed(range(1, row_count)):
        row_us = timeout_us / (rows_below + 0.5)
        if row_us * row_count >= highest_us:
            return row_us
    return max(highest_us, timeout_us) / row_count


def _draw_disturbances(canvas: Canvas, axis: TimeAxis, view: ClusterView, pair: NodePair, now_us: Micros) -> None:
    """Mark the faults that φ could learn from, and name the latest."""
    y = canvas.height - 1
    disturbances = list_disturbances(view, pair, axis.start_us, now_us)
    end_x = axis.left_x + axis.column_count
    canvas.put(axis.left_x, y, "─" * axis.column_count, "line")
    if canvas.is_blank(end_x + 1, y, 1):
        canvas.put(end_x + 1, y, "now", "axis")
    if not disturbances:
        return
    for disturbance in disturbances:
        columns = axis.columns_between(disturbance.began_us, disturbance.ended_us)
        canvas.put(axis.left_x + columns.start, y, "━" * len(columns), "warn")
    command, began_us, ended_us, _ = disturbances[-1]
    columns = axis.columns_between(began_us, ended_us)
    for label in (f" {command} ", f" {command.split()[0]} "):
        if len(label) + 2 <= len(columns):
            start = columns.start + 1
        elif len(label) <= columns.start:
            start = columns.start - len(label)
        else:
            start = columns.stop
        if start + len(label) <= axis.column_count:
            canvas.put(axis.left_x + start, y, label, "warn")
            return


def _draw_tally(canvas: Canvas, x: int, view: ClusterView, ui: UiState, phi_detector: str) -> None:
    phi = view.alarm_counts.get(phi_detector, {})
    timeout = view.alarm_counts.get("timeout", {})
    for y, (label, causes) in enumerate(_TALLY_ROWS.items()):
        phi_count = sum(phi.get(cause, 0) for cause in causes)
        timeout_count = sum(timeout.get(cause, 0) for cause in causes)
        style = "text" if phi_count or timeout_count else "dim"
        canvas.put(x, y, f"{label:<13}{phi_count:>8,}{timeout_count:>9,}", style)
    excess = phi.get(SuspicionCause.FALSE, 0) - timeout.get(SuspicionCause.FALSE, 0)
    if excess > 0:
        canvas.put(x, len(_TALLY_ROWS), "fewer false alarms: timeout", f"{style_of('timeout')}+bold")
    elif excess < 0:
        canvas.put(
            x, len(_TALLY_ROWS), f"fewer false alarms: {name_phi(ascii=ui.ascii)}", f"{style_of(phi_detector)}+bold"
        )
