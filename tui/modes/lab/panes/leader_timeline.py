"""The LEADERS pane: a timeline of leader terms, and of the periods without a leader (*gaps*) between them.

A gap is never rounded away: it takes at least one cell. The timeline is in wall-clock time, like the event log, and
the lengths of terms and gaps are in lab time.
"""

from itertools import pairwise
from typing import NamedTuple

from cluster.commands import display_command
from cluster.core.types import Micros
from cluster.telemetry.queries.quorum import current_leader, is_running
from cluster.telemetry.reducers.freeze import lab_age_us, lab_duration_us
from cluster.telemetry.view import LEADER_TERMS_MAX, ClusterView, LeaderTerm
from tui.modes.lab.connectivity import highest_term
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import SECOND_US, count, duration, fit, merge_spans
from tui.widgets.log_cells import term_style

WINDOW_MIN_US = 30 * SECOND_US
WINDOW_MAX_US = 600 * SECOND_US
# The timeline reaches back far enough to show this many leader terms.
TERMS_SHOWN = 6
FORGOTTEN_CELL: Span = Span("?", "dim")  # a time whose records the view no longer holds
_MARGINS_WIDTH = len(" ▶ now ")


class LeaderlessPeriod(NamedTuple):
    """A period without a leader.

    Attributes:
        ended_us: When a leader was elected, or 0 if there is still none.
        next_term: The term of that leader, or 0.
    """

    began_us: Micros
    ended_us: Micros
    next_term: int


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the timeline, then its faults, a summary and the newest leader terms if they fit."""
    if view.lab is None:
        return fit([[Span("The lab is starting.", "dim")]], width, height, ascii=ui.ascii)
    gaps = find_leaderless_periods(view)
    lines: list[list[Span]] = [_render_timeline(view, width, ascii=ui.ascii)]
    if height >= 2:
        lines.append(_render_faults(view, width))
    if height >= 3:
        lines.append([Span(" "), *_render_summary(view, gaps)])
    available = height - len(lines)
    if available > 0:
        lines += [_render_term_row(view, leader_term, gaps) for leader_term in reversed(view.leader_terms[-available:])]
    return fit(lines, width, height, ascii=ui.ascii)


def find_leaderless_periods(view: ClusterView) -> list[LeaderlessPeriod]:
    """Return the periods without a leader since the lab started, or since the oldest retained term."""
    zero_us = view.lab.at_us if view.lab is not None else 0
    leader_terms = view.leader_terms
    if not leader_terms:
        return [LeaderlessPeriod(zero_us, 0, 0)]
    # The history is bounded, so the gap before the oldest term is known only if no term was dropped.
    oldest_known = len(leader_terms) < LEADER_TERMS_MAX and zero_us < leader_terms[0].began_us
    gaps = [LeaderlessPeriod(zero_us, leader_terms[0].began_us, leader_terms[0].term)] if oldest_known else []
    gaps += [
        LeaderlessPeriod(earlier.ended_us, later.began_us, later.term)
        for earlier, later in pairwise(leader_terms)
        if earlier.ended_us < later.began_us
    ]
    if leader_terms[-1].ended_us and not view.closed:
        gaps.append(LeaderlessPeriod(leader_terms[-1].ended_us, 0, 0))
    return gaps


def _measure_us(view: ClusterView, period: LeaderTerm | LeaderlessPeriod) -> Micros:
    return lab_duration_us(view, period.began_us, period.ended_us or view.now_us)


def _visible_duration_us(view: ClusterView) -> Micros:
    """Return the timeline's duration, rounded up to 10 s so that the scale does not change every frame."""
    zero_us = view.lab.at_us if view.lab is not None else 0
    uptime_us = view.now_us - zero_us
    since = (
        view.now_us - view.leader_terms[-min(TERMS_SHOWN, len(view.leader_terms))].began_us
        if view.leader_terms
        else uptime_us
    )
    wanted = min(WINDOW_MAX_US, max(WINDOW_MIN_US, since + 2 * SECOND_US))
    stepped = -(-wanted // (10 * SECOND_US)) * 10 * SECOND_US
    return max(SECOND_US, min(stepped, uptime_us))


def _render_timeline(view: ClusterView, width: int, *, ascii: bool) -> list[Span]:
    span = _visible_duration_us(view)
    bar = draw_leaders(view, view.now_us - span, span, max(1, width - _MARGINS_WIDTH), ascii=ascii)
    return [Span(" "), *bar, Span(" end" if view.closed else "▶ now", "axis")]


def draw_leaders(view: ClusterView, first: Micros, span: Micros, bar_width: int, *, ascii: bool) -> list[Span]:
    """Draw `span` from the time `first`: a bar for each leader term, labelled with its term and node, and the gaps."""
    cell_spans: list[Span] = [Span(" ")] * bar_width

    def column(at_us: Micros) -> int:
        return min(bar_width, max(0, (at_us - first) * bar_width // span))

    if view.leader_terms_total > len(view.leader_terms):
        forgotten_width = column(view.leader_terms[0].began_us)
        cell_spans[:forgotten_width] = [FORGOTTEN_CELL] * forgotten_width
    for leader_term in view.leader_terms:
        end = leader_term.ended_us or view.now_us
        if end > first and leader_term.began_us <= first + span:
            _paint_term(
                view,
                leader_term,
                cell_spans,
                column(leader_term.began_us),
                column(end) if leader_term.ended_us else bar_width,
                ascii=ascii,
            )
    for gap in find_leaderless_periods(view):
        end = gap.ended_us or view.now_us
        if end > first and gap.began_us <= first + span:
            _paint_gap(_measure_us(view, gap), cell_spans, column(gap.began_us), column(end), ascii=ascii)
    for leader_term in view.leader_terms:  # draw labels last, so that a gap cannot overwrite their first character
        end = leader_term.ended_us or view.now_us
        if end > first:
            _paint_label(
                view,
                leader_term,
                cell_spans,
                column(leader_term.began_us),
                column(end) if leader_term.ended_us else bar_width,
            )
    return merge_spans(cell_spans)


def _paint_term(
    view: ClusterView,
    leader_term: LeaderTerm,
    cell_spans: list[Span],
    start_column: int,
    end_column: int,
    *,
    ascii: bool,
) -> None:
    style = term_style(leader_term.term)
    node = view.nodes.get(leader_term.node)
    for cell in range(start_column, end_column):
        cell_spans[cell] = Span("=" if ascii else "━", style)
    if not leader_term.ended_us and node is not None and not is_running(node):
        # The node still has the leader role, but its process is not running.
        share = max(
            1,
            min(
                end_column - start_column,
                (end_column - start_column)
                * (view.now_us - node.since_us)
                // max(1, view.now_us - leader_term.began_us),
            ),
        )
        for cell in range(end_column - share, end_column):
            cell_spans[cell] = Span("-" if ascii else "╍", "paused")


def _paint_label(
    view: ClusterView, leader_term: LeaderTerm, cell_spans: list[Span], start_column: int, end_column: int
) -> None:
    style = term_style(leader_term.term)
    name, term = view.name_of(leader_term.node), leader_term.term or "?"
    free = [cell for cell in range(start_column, end_column) if cell_spans[cell].style == style]
    label = next((each for each in (f"{name} term {term} ", f"{name} t{term} ", name) if len(each) < len(free)), "")
    for cell, letter in zip(free, label, strict=False):
        cell_spans[cell] = Span(letter, style)


def _paint_gap(length_us: Micros, cell_spans: list[Span], start_column: int, end_column: int, *, ascii: bool) -> None:
    start_column = min(start_column, len(cell_spans) - 1)
    end_column = max(end_column, start_column + 1)
    for cell in range(start_column, end_column):
        cell_spans[cell] = Span("%" if ascii else "▒", "bad")
    label = f" no leader for {duration(length_us)} "
    label = label if end_column - start_column >= len(label) + 2 else duration(length_us)
    if end_column - start_column >= len(label) + 2:
        left = start_column + (end_column - start_column - len(label)) // 2
        for offset, letter in enumerate(label):
            cell_spans[left + offset] = Span(letter, "bad")


def _render_faults(view: ClusterView, width: int) -> list[Span]:
    """Mark the start of each fault below the timeline, and give its duration if room remains."""
    span = _visible_duration_us(view)
    faults = [active.fault for active in view.faults.values()] + [past.fault for past in view.past_faults]
    text = ""
    for fault in sorted(faults, key=lambda each: each.at_us):
        x = 1 + (fault.at_us - view.now_us + span) * (width - _MARGINS_WIDTH) // span
        if x < 1:
            continue
        verb = display_command(fault.text).partition(" ")[0]
        if x > len(text):
            text = f"{text:<{x}}↑ {verb}"
        elif verb not in text.rpartition("↑")[2]:  # faults in quick succession share an arrow
            text += f", {verb}"
    before, _, verbs = text.rpartition("↑ ")
    if len(text) > width and before.endswith(" " * (len(verbs) + 2)):  # the newest words go left of their arrow
        text = f"{before[: -len(verbs) - 1]}{verbs} ↑"
    age = f" {duration(span)} ago "
    return [Span(text, "warn")] if text[: len(age)].strip() else [Span(age, "axis"), Span(text[len(age) :], "warn")]


def _render_summary(view: ClusterView, gaps: list[LeaderlessPeriod]) -> list[Span]:
    """Summarize the number of leader terms and the time without a leader."""
    gap_lengths = [_measure_us(view, gap) for gap in gaps]
    leaders = count(len(view.leader_terms), "leader term")
    if view.leader_terms_total > len(view.leader_terms):
        leaders = f"Last {len(view.leader_terms)} of {count(view.leader_terms_total, 'leader term')}"
    if not view.leader_terms:
        return [Span(f"No leader yet, {duration(sum(gap_lengths))} after start", "warn")]
    if not gap_lengths:
        return [Span(f"{leaders}, no leaderless periods", "good")]
    totals = (
        f"{leaders}, {count(len(gap_lengths), 'gap')}: {duration(sum(gap_lengths))} without a leader, "
        f"longest {duration(max(gap_lengths))}"
    )
    if gaps[-1].ended_us == 0:
        return [Span(f"No leader for {duration(gap_lengths[-1])}", "bad"), Span(f" · {totals}", "dim")]
    return [Span(totals, "dim")]


def _render_term_row(view: ClusterView, leader_term: LeaderTerm, gaps: list[LeaderlessPeriod]) -> list[Span]:
    elected = (leader_term.term, leader_term.began_us)  # user-supplied nodes may have no terms
    preceding_gap = next((gap for gap in gaps if (gap.next_term, gap.ended_us) == elected), None)
    lasted = duration(_measure_us(view, leader_term))
    spans: list[Span] = [
        Span(f" term {leader_term.term or '?':<4}", term_style(leader_term.term)),
        Span(f" {view.name_of(leader_term.node):<3} ", "title"),
        Span(f" was leader for {lasted}" if leader_term.ended_us else f" leader for {lasted}"),
    ]
    node = view.nodes.get(leader_term.node)
    if not leader_term.ended_us and node is not None and not is_running(node):
        spans.append(Span(f", {node.process} for {duration(lab_age_us(view, node.since_us))}", "paused"))
    if not leader_term.ended_us and not view.has_user_nodes and node and node.state and current_leader(view) is None:
        spans.append(Span(", now stale", "stale"))  # a majority is in a later term, which has no leader yet
    if preceding_gap is not None:
        gap_length = duration(_measure_us(view, preceding_gap))
        first = preceding_gap.began_us == (view.lab.at_us if view.lab else 0)
        text, style = (
            Span(f"first election took {gap_length}", "dim")
            if first
            else Span(f"after {gap_length} without a leader", "warn")
        )
        spans.append(Span(f" · {text}", style))
    elif highest_term(view) < leader_term.term and not view.has_user_nodes:
        spans.append(Span(" · no node reports this term yet", "dim"))
    return spans
