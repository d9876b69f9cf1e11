"""Draws who was suspected when, on the timeline's axis. Each accuracy has its own row, so none needs a colour.

A node that is cut off suspects all the others, and so nearly every partition makes every node a suspect. A bar
therefore names its *main* subjects, which had the most observers for the longest time.
"""

from collections import Counter
from dataclasses import dataclass

from cluster.core.types import NodeId
from cluster.telemetry.impact.model import Accuracy
from cluster.telemetry.run_story.wording import list_nodes
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.faults.chart import Chart
from tui.modes.lab.panes.leader_timeline import FORGOTTEN_CELL
from tui.state import Span
from tui.widgets.cluster_picture.scene import Label
from tui.widgets.drawing.spans import count, merge_spans

# The name, glyph and style of each row.
_LOOKS = {
    Accuracy.RIGHT: ("suspected rightly", "━", "good"),
    Accuracy.PAUSED: ("suspected, only paused", "━", "paused"),
    Accuracy.FALSE: ("suspected falsely", "╳", "bad"),
}
_MAIN_SHARE_MIN = 0.75  # in a partition of five nodes, the larger side has two thirds of the smaller one's observers
_NOTABLE_SHARE_MIN = 0.1  # of the largest bar's weight; a brief flicker says little about who was suspected
_NAMES_MAX = 5  # the whole default cluster


@dataclass
class _Bar:
    """Adjacent columns with suspicions. `weights` has each subject's observers, multiplied by their time."""

    columns: range
    weights: Counter[NodeId]


def list_accuracies(view: ClusterView) -> list[Accuracy]:
    """Return the accuracies that get a row. Users' nodes and servers may never report a suspicion."""
    accuracies = [accuracy for accuracy in Accuracy if accuracy in view.suspicion_history.periods]
    if accuracies or view.has_user_nodes:
        return accuracies
    return [Accuracy.RIGHT]


def draw_suspicions(view: ClusterView, chart: Chart, accuracy: Accuracy) -> tuple[str, list[Span], Label]:
    """Return a row's name, its bars, and who was suspected in them."""
    if not view.suspicion_history.periods:
        return "suspected", [], Label(("nobody",), "dim")
    name, glyph, style = _LOOKS[accuracy]
    cells: list[Span] = [Span(" ")] * len(chart.find_columns(0, 0))
    forgotten = range(0)
    if accuracy in view.suspicion_history.forgotten_us:
        forgotten = chart.find_columns(0, view.suspicion_history.forgotten_us[accuracy])
    for column in forgotten:
        cells[column] = FORGOTTEN_CELL

    bars = _list_bars(view, chart, accuracy)
    for bar in bars:
        text = _label_bar(view, bar).ljust(len(bar.columns), glyph)
        for column, letter in zip(bar.columns, text, strict=True):
            cells[column] = Span(letter, style)
    if not bars:
        return name, merge_spans(cells), Label(("no longer known" if forgotten else "nobody in this period",), "dim")
    return name, merge_spans(cells), Label(_name_subjects(view, bars, is_partial=bool(forgotten)), style)


def _list_bars(view: ClusterView, chart: Chart, accuracy: Accuracy) -> list[_Bar]:
    bars: list[_Bar] = []
    for period in view.suspicion_history.periods[accuracy]:
        columns = chart.find_columns(period.began_us, period.ended_us)
        if not columns:
            continue
        if not bars or columns.start > bars[-1].columns.stop:
            bars.append(_Bar(columns, Counter()))
        bar = bars[-1]
        bar.columns = range(bar.columns.start, columns.stop)
        length_us = max(1, (period.ended_us or view.now_us) - period.began_us)
        for subject, observer_count in period.observer_counts.items():
            bar.weights[subject] += observer_count * length_us
    return bars


def _list_main_subjects(bar: _Bar) -> list[NodeId]:
    limit = _MAIN_SHARE_MIN * max(bar.weights.values())
    return [subject for subject, weight in bar.weights.items() if weight >= limit]


def _label_bar(view: ClusterView, bar: _Bar) -> str:
    """Return the names that fit in a bar. A `+` stands for the subjects that are not main ones."""
    main = _list_main_subjects(bar)
    more = "+" if len(main) < len(bar.weights) else ""
    labels = [list_nodes(view, main, names_max) + more for names_max in (_NAMES_MAX, 1)]
    return next((label for label in labels if len(label) <= len(bar.columns)), "")


def _name_subjects(view: ClusterView, bars: list[_Bar], *, is_partial: bool) -> tuple[str, ...]:
    subjects = {subject for bar in bars for subject in bar.weights}
    limit = _NOTABLE_SHARE_MIN * max(bar.weights.total() for bar in bars)
    main = {subject for bar in bars if bar.weights.total() >= limit for subject in _list_main_subjects(bar)}
    names = [list_nodes(view, main, names_max) for names_max in (_NAMES_MAX, 1)]
    if len(subjects) <= 2 or 2 * len(main) > len(subjects):  # "mainly" must single out a few
        wordings = [list_nodes(view, subjects, names_max) for names_max in (_NAMES_MAX, 1)]
    else:
        others = count(len(subjects - main), "other")
        wordings = [f"mainly {names[0]}, also {others}", *(f"mainly {each}" for each in names)]
    if is_partial:
        wordings = [*(f"{each}; ? = not kept" for each in wordings), *wordings]
    return tuple(wordings)
