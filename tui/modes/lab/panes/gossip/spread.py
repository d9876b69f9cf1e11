"""The Live screen's gossip summary: membership convergence, largest heartbeat lag, and spread of the newest rumor.

A rumor is a value given to one node to show how gossip spreads it. A round is one gossip interval.
"""

from __future__ import annotations

from cluster.telemetry.roster import observers
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.gossip.beliefs import live_set_count
from tui.modes.lab.panes.gossip.lag import WARN_HEARTBEATS, largest_lag
from tui.modes.lab.panes.gossip.wave import Wave, build_wave
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, draw_bar, duration, fit, join_names, wrap_to_rows

LABEL_CELLS = 12
BAR_CELLS_MIN = 5
BAR_CELLS_MAX = 30
ROUND_TEXT_CELLS = 36  # everything in a round's row except the bar


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the status rows, then one bar for each round in which the newest rumor reached a node."""
    if view.lab is None or not observers(view):
        return fit([[(" no reports yet", "dim")]], width, height, ascii=ui.ascii)
    lines = [_membership_row(view), _lag_row(view)]
    if view.rumours:
        lines += _rumour_rows(view, ui, build_wave(view, view.rumours[-1]), width, height - len(lines))
    else:
        hint: Row = () if ui.observer else ((": press ", "dim"), ("n", "key"), (" to start one", "dim"))
        lines.append(_labelled_row("rumor", ("none yet", "dim"), *hint))
        schedule = f"{count(view.lab.fanout, 'peer')} every {duration(view.lab.gossip_interval_us)}"
        lines.append(_labelled_row("fanout", (schedule, "dim")))
    return fit(lines, width, height, ascii=ui.ascii)


def _labelled_row(label: str, *spans: Span) -> Row:
    return ((f" {label}".ljust(LABEL_CELLS), "dim"), *spans)


def _membership_row(view: ClusterView) -> Row:
    views = live_set_count(view)
    nodes = count(len(observers(view)), "node")
    if views == 1:
        return _labelled_row("membership", (f"converged on {nodes}", "good"))
    return _labelled_row("membership", (f"{views} views across {nodes}", "warn"))


def _lag_row(view: ClusterView) -> Row:
    heartbeats, observer, subject = largest_lag(view)
    if heartbeats < WARN_HEARTBEATS:
        return _labelled_row("heartbeats", ("up to date", "good"))
    age = duration(heartbeats * view.lab.gossip_interval_us if view.lab is not None else 0)
    return _labelled_row("heartbeats", (f"{observer}'s view of {subject} is {age} old", "warn"))


def _rumour_rows(view: ClusterView, ui: UiState, wave: Wave, width: int, height: int) -> list[Row]:
    rumor = wave.rumour
    total = len(view.nodes)
    missing = [node for node in view.nodes if node not in wave.learned]
    reached = f"{total - len(missing)}/{total} nodes"
    if not missing:
        reached += f" in {duration(max(report.at_us for report in rumor.learned) - rumor.began_us)}"
    lines = [_labelled_row("rumor", (f"from {rumor.origin}: ", ""), (reached, "warn" if missing else "good"))]
    footer = (
        wrap_to_rows(join_names(missing), width, "warn", prefix=" waiting".ljust(LABEL_CELLS), lines_max=1)
        if missing
        else []
    )
    numbers = sorted({number for number, _ in wave.learned.values()})
    free_rows = height - len(lines) - len(footer)
    cells = max(BAR_CELLS_MIN, min(BAR_CELLS_MAX, width - ROUND_TEXT_CELLS))
    lines += [
        _round_row(view, ui, wave, number, cells, width) for number in (numbers[-free_rows:] if free_rows > 0 else [])
    ]
    return lines + footer


def _round_row(view: ClusterView, ui: UiState, wave: Wave, number: int, cells: int, width: int) -> Row:
    total = len(view.nodes)
    reached = sum(arrival <= number for arrival, _ in wave.learned.values())
    new = [node for node, (arrival, _) in wave.learned.items() if arrival == number]
    progress = f" {reached}/{total} "
    names = " ".join(new)
    if LABEL_CELLS + cells + len(progress) + len(names) > width:
        names = f"+{len(new)}"
    return _labelled_row(
        f" round {number}", (draw_bar(reached / total, cells, ascii=ui.ascii), "accent"), (progress, ""), (names, "dim")
    )
