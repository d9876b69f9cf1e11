"""The FAULTS pane: the faults, leaders, suspicions and requests on one axis, above the selected fault's details.

If the faults do not fit, those around the selection set the axis. The worst and the active ones keep a row too.
"""

from collections.abc import Sequence

from cluster.commands.verb import FaultDisplay
from cluster.commands.verbs import FAULT_DISPLAYS
from cluster.core.types import MS
from cluster.telemetry.impact.model import Accuracy, Impact, Source
from cluster.telemetry.queries.memoize import memoize_last
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.fault_selection import Fault, list_faults, name_fault, selected_fault_id
from tui.modes.lab.panes.faults.chart import Chart
from tui.modes.lab.panes.faults.details import draw_details
from tui.modes.lab.panes.faults.narration import has_rivals, has_violation, list_worst_faults
from tui.modes.lab.panes.faults.suspicions import draw_suspicions, list_accuracies
from tui.modes.lab.panes.faults.wording import summarize_outcome
from tui.modes.lab.state import LabState
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, fit, format_number, pad, width_of, window_around

_OTHER_FAULT = FaultDisplay("!", "!", "")  # such as `every` and `wipe`
_INJECT_HINT: Row = (
    Span(" Inject one: ", "dim"),
    *(
        Span("p", "key"),
        Span(" partition, ", "dim"),
        Span("g", "key"),
        Span(" pause, ", "dim"),
        Span("x", "key"),
        Span(" crash.", "dim"),
    ),
)
_WORST = " WORST "
_NAME_WIDTH_MAX = 44
_OUTCOME_WIDTH_MAX = 38
_DETAILS_HEIGHT = 6  # the title, the harm, the fault, its effects, its repair and a note
_RATE_HEIGHT_MAX = 3
_REDRAW_US = 1_000 * MS  # for the ages, if no interval is measured meanwhile


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    cache = _get_cache(view.impact)
    histories = (view.past_faults, view.story.entries, view.leader_terms, view.suspicion_history, view.speeds)
    content = (view.lab, view.clients, view.faults, histories)
    options = (ui.mode_state(LabState).selected_fault_id, ui.ascii, ui.observer, ui.presenting, width, height)
    key = (content, options, has_violation(view), (view.now_us - view.impact.meter.reading.at_us) // _REDRAW_US)
    if not cache or cache[0][0] != key:
        cache[:] = [(key, fit(_Timeline(view, ui, width).draw(height), width, height, ascii=ui.ascii))]
    return cache[0][1]


@memoize_last
def _get_cache(impact: Impact) -> list[tuple[object, list[Row]]]:
    """Return the slot for the rows. The view changes in every frame, but the impact only twice a second."""
    return []


class _Timeline:
    def __init__(self, view: ClusterView, ui: UiState, width: int) -> None:
        self._view = view
        self._ui = ui
        self._width = width
        self._faults = list_faults(view)
        self._selected = selected_fault_id(view, ui)
        self._worst = list_worst_faults(view)
        self._chart_left = min(_NAME_WIDTH_MAX, width // 4 + 6)
        self._outcome_left = width - min(_OUTCOME_WIDTH_MAX, width // 4 + 4)

    def draw(self, height: int) -> list[Row]:
        view = self._view
        details_height = min(height // 2 - 1, max(_DETAILS_HEIGHT, height // 3))
        accuracies = list_accuracies(view)
        room = height - details_height - 1 - bool(view.leader_terms) - len(accuracies)
        rate_height = max(1, min(_RATE_HEIGHT_MAX, room // 4))
        nearby, pinned = self._choose_faults(max(1, room - rate_height))
        has_newest = not nearby or nearby[-1] == max(self._faults)
        chart_width = max(1, self._outcome_left - self._chart_left - 2)
        chart = Chart(view, [self._faults[each] for each in nearby], chart_width, has_newest=has_newest)

        shown = sorted({*nearby, *pinned})
        drawn = [self._join(self._draw_count(len(shown)), chart.draw_axis(), [Span("what followed", "axis")])]
        drawn += [self._draw_fault(chart, self._faults[each]) for each in shown]
        if not shown:
            hint = () if self._ui.observer else _INJECT_HINT
            drawn += [(), (Span(" No faults yet.", "title"), *hint), ()]
        if view.leader_terms:
            drawn.append(self._join([Span(" leader", "dim")], chart.draw_leaders(ascii=self._ui.ascii)))
        drawn += [self._draw_suspicions(chart, accuracy) for accuracy in accuracies]
        drawn += self._draw_rate(chart, rate_height)
        if height - len(drawn) > details_height + 2:
            drawn.append(())
        if shown:
            drawn += draw_details(view, self._ui, self._faults[self._selected], self._width, height - len(drawn))
        return drawn

    def _choose_faults(self, row_count: int) -> tuple[list[int], list[int]]:
        """Return the IDs of the faults around the cursor or the newest ones, and of those that always have a row."""
        ids = list(self._faults)
        if len(ids) <= row_count:
            return ids, []
        focus = len(ids) - 1
        if self._selected == self._ui.mode_state(LabState).selected_fault_id:
            focus = ids.index(self._selected)
        important = dict.fromkeys([self._selected, *self._worst, *reversed(self._view.faults)])
        pinned = list(important)[: row_count // 2 + 1]
        for size in range(row_count, 0, -1):
            nearby = [ids[index] for index in window_around(len(ids), focus, size)]
            if len({*nearby, *pinned}) <= row_count:
                return nearby, pinned
        return sorted(pinned), []

    def _join(self, name: Sequence[Span], chart: Sequence[Span], outcome: Sequence[Span] = ()) -> Row:
        spans = list(clip(name, self._chart_left - 1))
        pad(spans, self._chart_left)
        spans += chart
        pad(spans, self._outcome_left)
        return (*spans, *outcome)

    def _draw_count(self, shown: int) -> Row:
        total = max(self._view.faults_total, len(self._faults))
        if shown < total:
            return Span(" ↑↓ ", "key"), Span(f"{shown} of {total:,} shown", "axis")
        if total <= 1:
            return ()
        keys = ["W"] if self._ui.observer else ["h", "W"]
        if not self._view.has_user_nodes:
            keys.append("I")
        return Span(" ↑↓ ", "key"), Span("select for ", "axis"), Span(" ".join(keys), "key")

    def _draw_fault(self, chart: Chart, fault: Fault) -> Row:
        display = FAULT_DISPLAYS.get(fault.start.kind, _OTHER_FAULT)
        glyph = display.ascii_glyph if self._ui.ascii else display.glyph
        cursor, style = ("▸", "title") if fault.id == self._selected else (" ", "")
        digits = len(str(max(self._faults)))
        name = [Span(cursor, "selected"), Span(f"#{fault.id:<{digits}} ", "key"), Span(f"{glyph} ", display.style)]
        name.append(Span(name_fault(self._view, fault).fitted(self._chart_left - 1 - width_of(name)), style))
        return self._join(name, chart.draw_span(fault), self._draw_outcome(fault))

    def _draw_outcome(self, fault: Fault) -> Row:
        width = self._width - self._outcome_left
        outcome = summarize_outcome(self._view, fault)
        # Faults that share the worst harm are not ranked, and one fault has no rival.
        if self._worst != [fault.id] or not has_rivals(self._view):
            return (Span(outcome.fitted(width), outcome.style),)
        text = outcome.wordings[0]
        if len(text + _WORST) < width:
            return Span(f"{text} ", outcome.style), Span(_WORST, "badge.bad")
        return (Span(outcome.fitted(width), "badge.bad"),)

    def _draw_suspicions(self, chart: Chart, accuracy: Accuracy) -> Row:
        name, bar, subjects = draw_suspicions(self._view, chart, accuracy)
        summary = subjects.fitted(self._width - self._outcome_left)
        return self._join([Span(f" {name}", "dim")], bar, [Span(summary, subjects.style)])

    def _draw_rate(self, chart: Chart, height: int) -> list[Row]:
        impact = self._view.impact
        name = " commits" if impact.meter.reading.source is Source.COMMITS else " successful requests"
        bars = chart.draw_rate(height, ascii=self._ui.ascii)
        scale = f"peak {format_number(round(chart.peak_rate))}/s" if chart.peak_rate else "none measured"
        if chart.has_only_outages:
            scale = "outages throughout"
        first = self._join([Span(name, "dim")], bars[0], [Span(scale, "dim")])
        return [first, *(self._join((), row) for row in bars[1:])]
