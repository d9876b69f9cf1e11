"""The PHI CHART pane: shows how four failure detectors react when a node's heartbeats stop.

For example, if n2 is paused, the chart shows how long each detector on n1 takes to suspect n2.

These parts share one time axis, from top to bottom:
- The plot of each detector's suspicion level, φ (see `plot`).
- The arrivals of the peer's heartbeats.
- The peer's actual state, with a bar for each outage.
- One *lane* (a horizontal strip) per detector, with a bar wherever that detector suspects the peer.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from cluster.commands.tuning import Tuning
from cluster.core.detect.phi import DETECTORS
from cluster.core.types import SECOND, Micros
from cluster.telemetry.queries.ground_truth import CAUSE_BY_OUTAGE
from cluster.telemetry.queries.outages import Outage
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.reducers.heartbeat_reports import NO_HEARTBEAT, PeerSample, latest_sample
from cluster.telemetry.reducers.suspicions import display_cause
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.detector.description import DETECTOR_ORDER, explain_missing_data
from tui.modes.lab.panes.detector.names import render_name
from tui.modes.lab.panes.detector.pair import NodePair, selected_pair
from tui.modes.lab.panes.detector.plot import Plot, TimeAxis, compute_columns
from tui.modes.lab.panes.detector.reading import describe_current_silence, is_outdated
from tui.modes.lab.panes.detector.silences import PairHistory, build_history, is_notable_silence
from tui.modes.lab.panes.detector.window import select_window
from tui.modes.lab.panes.suspicion import format_phi
from tui.modes.lab.state import LabState
from tui.state import Row, Span, UiState
from tui.widgets.drawing.canvas import Canvas
from tui.widgets.drawing.spans import duration, fit, width_of, wrap_to_rows

LABEL_WIDTH = 12  # the row names, left of the time axis
VALUE_WIDTH = 11  # the current values, right of the time axis
TIME_COLUMNS_MIN = 20
PLOT_ROWS_MIN = 3
# One row each for the heading, the heartbeats, the peer's state, the four detectors and the time axis.
FIXED_ROWS = 8
# The minimum pane height for each optional part.
SETTINGS_HEIGHT_MIN = 13
LEGEND_HEIGHT_MIN = 16
CAPTIONS_HEIGHT_MIN = 26  # see `_Layout.has_captions`
THICK_BARS_HEIGHT_MIN = 38  # bars that are two rows high
TICK_INTERVALS_US = (SECOND // 2, SECOND, 2 * SECOND, 5 * SECOND, 10 * SECOND, 20 * SECOND)
TICK_WIDTH_MIN = 9  # minimum distance between two ticks of the time axis, in columns


class _Layout(NamedTuple):
    """The row at which each part of the chart starts.

    Attributes:
        has_captions: Whether text gets its own rows, above each lane's bars and below the time axis.
        bar_height: The height of a lane's bars, in rows.
    """

    plot_row: int
    heartbeats_row: int
    peer_state_row: int
    first_lane_row: int
    time_axis_row: int
    has_captions: bool
    bar_height: int

    def first_bar_row(self, lane_index: int) -> int:
        """Return the first row of the bars in a lane, counting lanes from 0."""
        return self.first_lane_row + lane_index * (self.has_captions + self.bar_height) + self.has_captions


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the chart of the selected observer and peer, or a notice that explains why it cannot be drawn."""
    pair = selected_pair(view, ui)
    if pair is None:
        return render_notice("The chart needs at least two nodes: an observer and a peer.", ui, width, height)
    if width < LABEL_WIDTH + TIME_COLUMNS_MIN + VALUE_WIDTH or height < FIXED_ROWS + PLOT_ROWS_MIN - 1:
        return render_notice("The chart does not fit. Enlarge the terminal.", ui, width, height)
    now_us = lab_us(view, view.now_us)
    window = select_window(view, ui)
    axis = build_time_axis(window.end_us, window.span_us, width)
    history = build_history(window.view, pair, axis.start_us)
    sample = latest_sample(view, *pair)
    if sample is None or not history.samples:
        return render_notice(explain_missing_data(view, pair), ui, width, height)
    footer = [_render_legend(ui, pair, width)] if height >= LEGEND_HEIGHT_MIN else []
    footer += [_render_settings(ui, sample.tuning, width)] if height >= SETTINGS_HEIGHT_MIN else []
    layout = _lay_out(height, len(footer))
    canvas = Canvas(width, height - len(footer))
    columns = compute_columns(history, axis)
    plotted = history.samples[-1].tuning  # a held chart can predate the current settings
    plot = Plot(canvas, axis, layout.plot_row, layout.heartbeats_row - layout.plot_row, columns, plotted.threshold)
    plot.draw(plotted.detector, ascii=ui.ascii, colour=ui.colour)
    _draw_heartbeats(canvas, axis, layout.heartbeats_row, history)
    _draw_peer_state(canvas, axis, layout, ui, pair, history, now_us)
    for detector in DETECTOR_ORDER:
        _draw_lane(canvas, axis, layout, ui, detector, history, sample)
    _draw_observer_outages(canvas, axis, layout, pair, history.observer_outages, now_us)
    _draw_time_axis(canvas, axis, layout, now_us - window.end_us, ascii=ui.ascii)
    return fit(
        [_render_heading(view, ui, pair, sample, width), *canvas.to_rows()[1:], *footer], width, height, ascii=ui.ascii
    )


def build_time_axis(now_us: Micros, span_us: Micros, width: int) -> TimeAxis:
    """Return a time axis that covers about `span_us` and ends at `now_us`."""
    return TimeAxis.ending_at(now_us, span_us, width - LABEL_WIDTH - VALUE_WIDTH, LABEL_WIDTH)


def render_notice(text: str, ui: UiState, width: int, height: int) -> list[Row]:
    return fit(wrap_to_rows(text, width - 1, "dim", prefix=" "), width, height, ascii=ui.ascii)


def _lay_out(height: int, footer_rows: int) -> _Layout:
    """Give the plot all rows that the other parts do not need."""
    has_captions = height >= CAPTIONS_HEIGHT_MIN
    bar_rows = 2 if height >= THICK_BARS_HEIGHT_MIN else 1
    axis_row = height - footer_rows - 1 - has_captions
    lanes = axis_row - len(DETECTOR_ORDER) * (has_captions + bar_rows)
    return _Layout(1 + has_captions, lanes - 2, lanes - 1, lanes, axis_row, has_captions, bar_rows)


# ---- the rows on the time axis --------------------------------------------------------------------------------------


def _draw_labels(canvas: Canvas, axis: TimeAxis, y: int, label: Span, value: Span) -> None:
    """Write a row's name left of the time axis, and its current value on the right."""
    canvas.put(axis.left_x - 1 - len(label.text), y, *label)
    canvas.put(axis.left_x + axis.column_count + 1, y, *value)


def _draw_heartbeats(canvas: Canvas, axis: TimeAxis, y: int, history: PairHistory) -> None:
    _draw_labels(canvas, axis, y, Span("heartbeats", "text"), Span(f"~{duration(history.samples[-1].mean_us)}", "dim"))
    for sample in history.samples:
        for arrival_us in sample.arrivals_us:
            for column in axis.columns_between(arrival_us, arrival_us):
                canvas.put(axis.left_x + column, y, "•", "text")


def _draw_peer_state(
    canvas: Canvas, axis: TimeAxis, layout: _Layout, ui: UiState, pair: NodePair, history: PairHistory, now_us: Micros
) -> None:
    """Draw the peer's outages as bars, and shade the plot above them."""
    y = layout.peer_state_row
    _draw_labels(canvas, axis, y, Span(f"{pair.peer} state", "text"), Span("limit:", "dim"))  # heads the lanes' values
    for column in axis.columns_between(history.samples[0].lab_us, now_us):
        canvas.put(axis.left_x + column, y, "─", "line")
    for outage in history.peer_outages:
        end_us = outage.ended_us or now_us
        columns = axis.columns_between(outage.began_us, end_us)
        cause = CAUSE_BY_OUTAGE[outage.kind]
        name = display_cause(cause).upper()
        texts = (f"{name} {duration(end_us - outage.began_us)}", name, cause.upper())
        _draw_bar(canvas, axis, y, ui, columns, "text")
        _label_bar(canvas, axis, y, columns, "text", texts)
        for row in range(layout.plot_row, y):
            canvas.overlay_style(axis.left_x + columns.start, row, len(columns), "shaded")


def _draw_lane(
    canvas: Canvas,
    axis: TimeAxis,
    layout: _Layout,
    ui: UiState,
    detector: str,
    history: PairHistory,
    sample: PeerSample,
) -> None:
    """Draw one detector's lane, with a bar wherever the detector suspects the peer. `sample` is the latest."""
    y = layout.first_bar_row(DETECTOR_ORDER.index(detector))
    style = f"detector.{detector}"
    label = f"*{detector}" if detector == sample.tuning.detector else detector
    limit_us = sample.silence_limits_us[DETECTORS.index(detector)]
    _draw_labels(canvas, axis, y, Span(label, f"{style}+bold"), Span(duration(limit_us), style))
    # A gap between heartbeats gets a thin line if any detector suspected the peer in it, or if the peer had an outage.
    notable_silences = [silence for silence in history.silences if is_notable_silence(history, silence)]
    for silence in notable_silences:
        for column in axis.columns_between(silence.start_us, silence.end_us):
            canvas.put(axis.left_x + column, y, "┄", style)
    for silence in reversed(notable_silences):  # newest first, because an older caption yields to a newer one
        conviction = silence.convictions.get(detector)
        if conviction is None or not (columns := axis.columns_between(conviction.at_us, silence.end_us)):
            continue
        for row in range(y, y + layout.bar_height):
            _draw_bar(canvas, axis, row, ui, columns, "bad")
        after = duration(conviction.silence_us)
        verb = "suspects" if detector == silence.segments[-1].sample.tuning.detector else "would suspect"
        texts = (f"{verb} after {after}", f"after {after}", after)
        if layout.has_captions:
            _draw_caption(canvas, axis, axis.left_x + columns.start, y - 1, f"{style}+bold", texts)
        else:
            _label_bar(canvas, axis, y, columns, "bad", texts, may_overflow=False)


def _draw_bar(canvas: Canvas, axis: TimeAxis, y: int, ui: UiState, columns: range, style: str) -> None:
    canvas.put(axis.left_x + columns.start, y, ("#" if ui.ascii else "█") * len(columns), style)


def _label_bar(
    canvas: Canvas, axis: TimeAxis, y: int, columns: range, style: str, texts: Sequence[str], may_overflow: bool = True
) -> None:
    """Write the first of `texts` that fits inside the bar that covers `columns`.

    If none fits and `may_overflow` is true, write the last text to the left of the bar instead.
    """
    x = axis.left_x + columns.start
    if text := next((text for text in texts if len(text) + 2 <= len(columns)), ""):
        canvas.put(x + 1, y, text, f"{style}+inverse")
    elif may_overflow and columns and columns.start > len(texts[-1]) + 2:
        canvas.put(x - len(texts[-1]) - 2, y, f" {texts[-1]} ", f"{style}+bold")


def _draw_caption(canvas: Canvas, axis: TimeAxis, x: int, y: int, style: str, texts: Sequence[str]) -> None:
    """Write the first of `texts` that fits in the free space at (x, y)."""
    # Only the last text may extend beyond the time axis.
    candidates = [*(text for text in texts if x + len(text) <= axis.left_x + axis.column_count + 1), texts[-1]]
    fitting = (text for text in candidates if canvas.is_blank(x, y, len(text) + 1))
    canvas.put(x, y, next(fitting, ""), style)


def _draw_observer_outages(
    canvas: Canvas, axis: TimeAxis, layout: _Layout, pair: NodePair, outages: Iterable[Outage], now_us: Micros
) -> None:
    """Hatch the periods in which the observer did not run, and so measured nothing."""
    for outage in outages:
        columns = axis.columns_between(outage.began_us, outage.ended_us or now_us)
        x = axis.left_x + columns.start
        for y in (*range(layout.plot_row, layout.peer_state_row), *range(layout.first_lane_row, layout.time_axis_row)):
            canvas.put(x, y, "╱" * len(columns), "nodata")
        text = f" observer {pair.observer} {outage.kind} "
        if len(text) <= len(columns):
            canvas.put(x + (len(columns) - len(text)) // 2, layout.heartbeats_row, text, "warn")


def _draw_time_axis(canvas: Canvas, axis: TimeAxis, layout: _Layout, held_us: Micros, *, ascii: bool) -> None:
    """Draw the time axis, labelled in seconds before now. It ends `held_us` before now."""
    y = layout.time_axis_row
    # Without a row for captions, the labels replace the tick marks.
    label_row = y + layout.has_captions
    tick = "+" if ascii else "┬"
    canvas.put(axis.left_x, y, "─" * (axis.column_count - 1) + tick, "line")
    _draw_labels(canvas, axis, label_row, Span("lab time", "axis"), Span(""))
    end = f" {duration(held_us)} ago" if held_us else " now"
    canvas.put(axis.left_x + axis.column_count - 3, label_row, end, "warn" if held_us else "axis")
    step_us = next(
        (step for step in TICK_INTERVALS_US if step >= TICK_WIDTH_MIN * axis.column_us), TICK_INTERVALS_US[-1]
    )
    for age_us in range(step_us, axis.column_count * axis.column_us, step_us):
        column = axis.column_count - 1 - round(age_us / axis.column_us)
        text = f" −{round((age_us + held_us) / SECOND, 1):g} s "
        if column >= len(text) // 2:
            canvas.put(axis.left_x + column, y, tick, "line")
            canvas.put(axis.left_x + column - len(text) // 2, label_row, text, "axis")


# ---- the heading, the legend and the settings -----------------------------------------------------------------------


def _render_heading(view: ClusterView, ui: UiState, pair: NodePair, sample: PeerSample, width: int) -> Row:
    """Return the heading: the two nodes, the keys that change them, and whether the observer suspects the peer."""
    left: list[Span] = [
        Span(" observer ", "dim"),
        render_name(ui, pair.observer, "title"),
        Span(" < >", "key"),
        Span("   peer ", "dim"),
        render_name(ui, pair.peer, "title"),
        Span(" ↑ ↓", "key"),
    ]
    if ui.presenting:  # as in a talk, where these keys do nothing
        left = [Span(text, style) for text, style in left if style != "key"]
    else:
        left += (
            [Span("   a", "key"), Span(" auto", "dim")]
            if ui.mode_state(LabState).observer_node
            else [Span("   (auto)", "dim")]
        )
    verdict, details = _verdict_spans(view, ui, pair, sample)
    while details and width_of([*left, *details, verdict]) + 3 > width:
        details.pop()
    return (*left, Span(" " * max(1, width - width_of([*left, *details, verdict]) - 1)), *details, verdict)


def _verdict_spans(view: ClusterView, ui: UiState, pair: NodePair, sample: PeerSample) -> tuple[Span, list[Span]]:
    """Return a label that says whether the observer suspects the peer, and details such as φ, most important first."""
    process = view.nodes[pair.observer].process
    if process != "up":
        return Span(f"{pair.observer} is {process}", "warn"), []
    if is_outdated(view, pair, sample):
        return Span(f"{pair.observer} has restarted", "warn"), []
    verdict = Span("not suspected", "good") if sample.alive else Span(" SUSPECTED ", "badge.bad")
    if sample.silence_us == NO_HEARTBEAT:
        return verdict, [Span("no heartbeat yet  ", "dim")]
    return verdict, [
        Span(f"{'phi' if ui.ascii else 'φ'} {format_phi(sample.phi_tenths):<3}  ", "title"),
        Span(f"{describe_current_silence(view, pair.observer, sample):<13}  ", "dim"),
    ]


def _render_legend(ui: UiState, pair: NodePair, width: int) -> Row:
    """Return the legend entries that fit, the most important first."""
    entries: list[Row] = [
        (Span("#" if ui.ascii else "█", "bad"), Span(" suspects", "dim")),
        (Span("┄", "text"), Span(" tolerates", "dim")),
        (Span("*", "text"), Span(" decides", "dim")),
        (Span("limit:", "text"), Span(" silence allowed", "dim")),
        (Span("•", "text"), Span(f" heartbeat of {pair.peer}", "dim")),
        (Span("~", "text"), Span(" mean interval", "dim")),
    ]
    spans: list[Span] = [Span(" ")]
    for entry in entries:
        if width_of(spans) + width_of(entry) < width:
            spans += [*entry, Span("   ")]
    return tuple(spans[:-1])


def _render_settings(ui: UiState, tuning: Tuning, width: int) -> Row:
    """Return the observer's detector settings. If there is room, start with the key that changes them."""
    fields = ("detector", "threshold", "acceptable-pause", "timeout", "fanout", "interval")
    key: list[Span] = [] if ui.observer or ui.presenting else [Span(" s", "key"), Span(" tune: ", "dim")]
    spans: list[Span] = []
    # A narrow row omits the detector, which the lanes already mark, then the key, and then the last settings.
    for prefix, names in ((key, fields), (key, fields[1:]), ([], fields[1:]), ([], fields[1:-1]), ([], fields[1:-2])):
        spans = [*prefix]
        for field in names:
            spans += [
                Span(f"{'  ' if len(spans) > len(prefix) else ' '}{field} ", "dim"),
                Span(tuning.format_value(field), "text"),
            ]
        if width_of(spans) <= width:
            break
    return tuple(spans)
