"""The debugger's time bar: an overview of the whole run, with leader terms, faults and the selected step.

During a search, it marks the matches instead of the faults.
"""

from functools import lru_cache
from itertools import dropwhile, pairwise
from math import ceil

from cluster.core.types import SECOND
from cluster.telemetry.events import FaultBegan, ProcessChanged
from tui.modes.debugger.panes import lifelines, matches, selection
from tui.modes.debugger.view import Branch, DebugView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit
from tui.widgets.log_cells import term_mark, term_style

# Built-in nodes start sooner. A later first step means that the clock was set to agree with a lab's event log.
_STARTUP_MAX_US = 2 * SECOND


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the bar, as in ` ▒1━━━┼▒2━●━━ 1.188 of 16.2 s`.

    In the bar, a digit or `★` is a leader term, `▒` is a period without a leader, `┼` is a fault, and `●` is the
    selected step. The text after the bar gives the time of that step and the length of the run.
    """
    branch = view.branch
    if view.is_live and not branch.step_count:  # still loading: the bar would show a run without a leader
        return fit([[Span("")]], width, height)
    at_us = selection.selected_time_us(view, ui)
    length_s = ceil(branch.length_us / 100_000) / 10  # rounded up, so that no step is later than the end
    times = f" {at_us / 1e6:.3f} of {length_s:.1f} s "
    bar_width = max(1, width - len(times) - 1)
    line = list(_draw_bar(branch, bar_width, ui.filter))
    line[_column_at(at_us, branch, bar_width)] = Span("●", "marked")
    return fit([(Span(" "), *line, Span(times, "text"))], width, height, ascii=ui.ascii)


def _column_at(at_us: int, branch: Branch, width: int) -> int:
    """Return the column of a time. If the trace begins in the middle of a run, so does the bar."""
    start_us = branch.trace.turns[0].at_us if _begins_mid_run(branch) else 0
    length_us = branch.length_us - start_us
    return min(width - 1, max(0, at_us - start_us) * width // length_us) if length_us > 0 else 0


def _begins_mid_run(branch: Branch) -> bool:
    trace = branch.trace
    if not trace.turns:
        return False
    first = trace.turns[0]
    if first.at_us > _STARTUP_MAX_US and not trace.protocols.has_user_nodes:
        return True
    return trace.gap_at(first.node, 0) is not None


@lru_cache(maxsize=8)
def _draw_bar(branch: Branch, width: int, pattern_text: str) -> tuple[Span, ...]:
    """Draw the bar without the selection. Leaderless periods are drawn last, so that short ones stay visible."""
    trace = branch.trace
    steps = {turn.step: turn.at_us for turn in trace.changes_on_all_nodes("role")}
    steps |= {
        external.step: external.event.at_us for external in trace.events if isinstance(external.event, ProcessChanged)
    }
    leads = [(steps[step], _highest_term_with_leader(branch, step)) for step in sorted(steps)]
    if _begins_mid_run(branch):  # a leader is unknown until its first report
        leads = list(dropwhile(lambda lead: not lead[1], leads))
    # Many user-supplied protocols have no leader, or no terms.
    has_terms = not trace.protocols.has_user_nodes or any(term for _, term in leads)
    leaderless = Span("▒", "warn") if has_terms else Span("─", "line")
    line: list[Span] = [leaderless] * width
    spans = [(began, until, term) for (began, term), (until, _) in pairwise([*leads, (branch.length_us, 0)])]
    for began_us, until_us, term in sorted(spans, key=lambda span: not span[2]):
        first = _column_at(began_us, branch, width)
        last = _column_at(until_us, branch, width)
        for cell in range(first, last + 1):
            line[cell] = Span("━", term_style(term)) if term else leaderless
    for (_, before), (at_us, term) in pairwise([(0, 0), *leads]):
        if term and term != before:
            line[min(width - 1, _column_at(at_us, branch, width) + 1)] = Span(term_mark(term), term_style(term))
    fault_times = [external.event.at_us for external in trace.events if isinstance(external.event, FaultBegan)]
    for at_us in matches.match_times(branch, pattern_text) if pattern_text else fault_times:
        line[_column_at(at_us, branch, width)] = Span("┼", "title")
    return tuple(line)


def _highest_term_with_leader(branch: Branch, step: int) -> int:
    """Return the highest term that has a leader at `step`, or 0."""
    nodes = (lifelines.node_at_step(branch.trace, node, step) for node in branch.nodes)
    return max((node.term for node in nodes if node.state == "leader"), default=0)
