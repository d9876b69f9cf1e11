"""The Live screen's gossip summary: membership convergence, largest heartbeat lag, and spread of the newest rumor."""

from __future__ import annotations

from cluster.telemetry.roster import current_observers
from cluster.telemetry.rumours import measure_spread_us
from cluster.telemetry.view import ClusterView
from cluster.text.durations import format_duration
from tui.modes.lab.panes.gossip.lag import WARN_HEARTBEATS
from tui.modes.lab.panes.gossip.lag_table import compute_lag_table, find_largest_lag
from tui.modes.lab.panes.gossip.liveness import count_live_sets
from tui.modes.lab.panes.gossip.rumour_rounds import RumourSpread, group_by_round
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, draw_bar, duration, fit, join_names, wrap_to_rows

LABEL_WIDTH = 12
BAR_WIDTH_MIN = 5
BAR_WIDTH_MAX = 30
ROUND_TEXT_WIDTH = 36  # everything in a round's row except the bar


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the status rows, then one bar for each round in which the newest rumor reached a node."""
    if view.lab is None or not current_observers(view):
        return fit([[(" no reports yet", "dim")]], width, height, ascii=ui.ascii)
    lines = [_render_membership_row(view), _render_lag_row(view)]
    if view.rumours:
        lines += _render_rumour_rows(view, ui, group_by_round(view, view.rumours[-1]), width, height - len(lines))
    else:
        hint: Row = () if ui.observer else ((": press ", "dim"), ("n", "key"), (" to start one", "dim"))
        lines.append(_render_labelled_row("rumor", ("none yet", "dim"), *hint))
        schedule = f"{count(view.lab.fanout, 'peer')} every {duration(view.lab.gossip_interval_us)}"
        lines.append(_render_labelled_row("fanout", (schedule, "dim")))
    return fit(lines, width, height, ascii=ui.ascii)


def _render_labelled_row(label: str, *spans: Span) -> Row:
    return ((f" {label}".ljust(LABEL_WIDTH), "dim"), *spans)


def _render_membership_row(view: ClusterView) -> Row:
    views = count_live_sets(view)
    nodes = count(len(current_observers(view)), "node")
    if views == 1:
        return _render_labelled_row("membership", (f"converged on {nodes}", "good"))
    return _render_labelled_row("membership", (f"{views} views across {nodes}", "warn"))


def _render_lag_row(view: ClusterView) -> Row:
    heartbeats, observer, subject = find_largest_lag(compute_lag_table(view))
    if heartbeats < WARN_HEARTBEATS:
        return _render_labelled_row("heartbeats", ("up to date", "good"))
    age = duration(heartbeats * view.lab.gossip_interval_us if view.lab is not None else 0)
    return _render_labelled_row("heartbeats", (f"{observer}'s view of {subject} is {age} old", "warn"))


def _render_rumour_rows(view: ClusterView, ui: UiState, spread: RumourSpread, width: int, height: int) -> list[Row]:
    rumor = spread.rumour
    total = rumor.node_count
    missing = list(rumor.waiting)
    reached = f"{total - len(missing)}/{total} nodes"
    if not missing:
        reached += f" in {format_duration(measure_spread_us(view, rumor))}"
    lines = [_render_labelled_row("rumor", (f"from {rumor.origin}: ", ""), (reached, "warn" if missing else "good"))]
    footer = (
        wrap_to_rows(join_names(missing), width, "warn", prefix=" waiting".ljust(LABEL_WIDTH), lines_max=1)
        if missing
        else []
    )
    numbers = sorted({number for number, _ in spread.receipts.values()})
    free_rows = height - len(lines) - len(footer)
    bar_width = max(BAR_WIDTH_MIN, min(BAR_WIDTH_MAX, width - ROUND_TEXT_WIDTH))
    lines += [
        _render_round(ui, spread, number, bar_width, width)
        for number in (numbers[-free_rows:] if free_rows > 0 else [])
    ]
    return lines + footer


def _render_round(ui: UiState, spread: RumourSpread, round_number: int, bar_width: int, width: int) -> Row:
    total = spread.rumour.node_count
    reached = sum(arrival <= round_number for arrival, _ in spread.receipts.values())
    new = [node for node, (arrival, _) in spread.receipts.items() if arrival == round_number]
    progress = f" {reached}/{total} "
    names = " ".join(new)
    if LABEL_WIDTH + bar_width + len(progress) + len(names) > width:
        names = f"+{len(new)}"
    return _render_labelled_row(
        f" round {round_number}",
        (draw_bar(reached / total, bar_width, ascii=ui.ascii), "accent"),
        (progress, ""),
        (names, "dim"),
    )
