"""Draws an answer: both outcomes on one time axis, and a table of the reruns.

A row is a list of (text, style name). The screen applies the styles, and `--do` prints only the text, so the chart
must be readable without color.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from cluster.core.types import MS, SECOND, Micros, sorted_by_number
from cluster.sim.questions import measures as m
from cluster.sim.questions.answer import Answer
from cluster.sim.questions.faults import format_duration
from cluster.sim.questions.observation import Observation, Period
from cluster.sim.questions.sentence import has_futile_terms
from cluster.text.phrases import format_count

Row = list[tuple[str, str]]

_TEXT_WIDTH = 78
_LABEL_WIDTH = 13
_TERM_COLORS = 6
_TICK_SPACING_MIN = 10  # in cells
_TICK_STEPS_US = tuple(digit * 10**power * MS for power in range(7) for digit in (1, 2, 5))
# An ordinary election has candidates, and even two leaders, for a moment. That does not deserve a lane.
_OPTIONAL_LANES = ("old leader", "candidate")
_OPTIONAL_BAR_MIN_US: Micros = 150 * MS
_MEASURE_LABELS = {
    m.ELECTIONS: "an election",
    m.TERM: "highest term",
    m.TWO_LEADERS: "two leaders",
    m.OUTAGE: "no writes",
    m.SUSPICIONS: "a suspicion",
    m.DETECTION: "first suspicion",
    m.VIOLATIONS: "a failed check",
}
# Only leaders and outages get solid bars, because the other lanes share their colors with some terms.
_SOLID = "+inverse"
_BLANK = (" ", "")


class _Bar(NamedTuple):
    start_us: Micros
    end_us: Micros
    labels: tuple[str, ...]  # the first one that fits is drawn
    style: str
    fill: str = ""


def format_answer(answer: Answer) -> list[str]:
    rows = [[], *draw_chart(answer, _TEXT_WIDTH), [], *draw_table(answer, _TEXT_WIDTH)]
    lines = ["".join(text for text, _ in row).rstrip() for row in rows]
    return [answer.sentence, *lines]


def draw_chart(answer: Answer, width: int, *, is_filled: bool = False) -> list[Row]:
    """Draw both outcomes. A bar is a line. With `is_filled`, a solid one is a colored background instead."""
    cell_count = max(1, width - _LABEL_WIDTH)
    original = _list_lanes(answer.original, answer)
    changed = _list_lanes(answer.changed, answer)
    names = [name for name in original if _is_worth_a_lane(name, original[name] + changed[name])]
    rows: list[Row] = []
    for title, seen, lanes in (("THIS RUN", answer.original, original), ("WHAT IF", answer.changed, changed)):
        heading = _draw_lane(_list_fault_bars(seen, answer), answer, cell_count)
        if seen is answer.changed and not seen.fault:
            heading = [(answer.premise, "dim")]
        rows.append([(title.ljust(_LABEL_WIDTH), "title"), *heading])
        for name in names:
            bars = lanes[name]
            if name == "leader" and seen.end_us < answer.end_us:
                bars = [*bars, _Bar(seen.end_us, answer.end_us, ("the run has ended", "ended"), "dim")]
            cells = _draw_lane(bars, answer, cell_count) if bars else [("–", "dim")]
            rows.append([(f"  {name}".ljust(_LABEL_WIDTH), "dim"), *cells])
        rows.append(_draw_axis(answer, cell_count) if seen is answer.changed else [])
    if is_filled:
        return [[_fill(text, style) for text, style in row] for row in rows]
    return [[(text, style.partition("+")[0]) for text, style in row] for row in rows]


def _fill(text: str, style: str) -> tuple[str, str]:
    if style.endswith(_SOLID):
        return text.replace("━", " ").replace("┃", " "), style
    return text, style


def _is_worth_a_lane(name: str, bars: list[_Bar]) -> bool:
    return name not in _OPTIONAL_LANES or any(bar.end_us - bar.start_us >= _OPTIONAL_BAR_MIN_US for bar in bars)


def _list_fault_bars(seen: Observation, answer: Answer) -> list[_Bar]:
    bars = []
    for period in seen.fault:
        labels: tuple[str, ...] = (answer.fault, answer.fault.split()[0])
        if period.start_us < period.end_us < answer.end_us:
            labels = (f"{answer.fault} for {format_duration(period.end_us - period.start_us)}", *labels)
        bars.append(_Bar(period.start_us, period.end_us, labels, "accent"))
    return bars


def _list_lanes(seen: Observation, answer: Answer) -> dict[str, list[_Bar]]:
    def clip(periods: list[Period]) -> list[Period]:
        end_us = min(seen.end_us, answer.end_us)
        shown = [period for period in periods if period.start_us < end_us]
        return [Period(each.start_us, min(each.end_us, end_us), each.node, each.term) for each in shown]

    votes = clip(seen.candidates)
    campaigns = _group_overlapping(votes + clip(seen.pre_candidates))
    return {
        "leader": [_build_leader_bar(period) for period in clip(seen.leaders)],
        "old leader": [_build_leader_bar(period) for period in clip(seen.stale_leaders)],
        "candidate": [_build_candidate_bar(group, votes) for group in campaigns],
        "no writes": [_build_outage_bar(period) for period in clip(seen.outages)],
        "suspected": [_build_suspicion_bar(group) for group in _group_overlapping(clip(seen.suspicions))],
    }


def _group_overlapping(periods: list[Period]) -> list[list[Period]]:
    groups: list[list[Period]] = []
    end_us = -1
    for period in sorted(periods, key=lambda period: period.start_us):
        if period.start_us > end_us:
            groups.append([])
        groups[-1].append(period)
        end_us = max(end_us, period.end_us)
    return groups


def _build_leader_bar(period: Period) -> _Bar:
    labels = (f"{period.node} term {period.term}", f"{period.node} t{period.term}", period.node)
    return _Bar(period.start_us, period.end_us, labels, f"term.{period.term % _TERM_COLORS}", _SOLID)


def _build_outage_bar(period: Period) -> _Bar:
    return _Bar(period.start_us, period.end_us, (format_duration(period.end_us - period.start_us),), "bad", _SOLID)


def _build_candidate_bar(group: list[Period], votes: list[Period]) -> _Bar:
    times_us = Counter[str]()
    for period in group:
        times_us[period.node] += period.end_us - period.start_us
    # Name the nodes that kept campaigning, and not those that only joined the election at the end.
    longest_us = max(times_us.values())
    nodes = " ".join(sorted_by_number({node for node, time_us in times_us.items() if 2 * time_us >= longest_us}))
    term = max(period.term for period in group)
    labels = (f"{nodes}: pre-votes only, term stays {term}", f"{nodes}: pre-votes", nodes)
    if any(period in votes for period in group):
        labels = (f"{nodes}: term rises to {term}", f"{nodes} term {term}", nodes)
    return _Bar(group[0].start_us, max(period.end_us for period in group), labels, "candidate")


def _build_suspicion_bar(group: list[Period]) -> _Bar:
    counts = Counter(period.node for period in group)
    # An isolated node suspects all others, which would hide the node that everyone else suspects.
    most = max(counts.values())
    nodes = " ".join(sorted_by_number({node for node, count in counts.items() if count == most}))
    others = sum(count < most for count in counts.values())
    labels: tuple[str, ...] = (nodes, format_count(len(counts), "node"))
    if others:
        labels = (f"mainly {nodes}", *labels)
    return _Bar(group[0].start_us, max(period.end_us for period in group), labels, "warn")


def _find_cell(at_us: Micros, answer: Answer, cell_count: int) -> int:
    cell = round((at_us - answer.start_us) * cell_count / (answer.end_us - answer.start_us))
    return max(0, min(cell, cell_count))


def _draw_lane(bars: Sequence[_Bar], answer: Answer, cell_count: int) -> Row:
    cells = [_BLANK] * cell_count
    extents = []
    end = 0
    for bar in bars:
        # Every bar gets a cell of its own, however short it is.
        start = min(max(end, _find_cell(bar.start_us, answer, cell_count)), cell_count - 1)
        end = max(start + 1, _find_cell(bar.end_us, answer, cell_count))
        cells[start:end] = [("━", bar.style + bar.fill)] * (end - start)
        cells[start] = ("┃", bar.style + bar.fill)
        extents.append((start, end))
    for bar, (start, end) in zip(bars, extents, strict=True):
        _draw_label(cells, bar, start, end)
    return cells


def _draw_label(cells: Row, bar: _Bar, start: int, end: int) -> None:
    """Write a label inside the bar, or else in the free cells after or before it."""
    for label in bar.labels:
        size = len(label) + 1
        style = bar.style
        free = [_BLANK] * size
        if size <= end - start:
            text = f"{label} "[: end - start - 1]
            at = start + 1
            style += bar.fill
        elif cells[end : end + size] == free:
            text = f" {label}"
            at = end
        elif start >= size and cells[start - size : start] == free:
            text = f"{label} "
            at = start - size
        else:
            continue
        cells[at : at + len(text)] = [(character, style) for character in text]
        return


def _draw_axis(answer: Answer, cell_count: int) -> Row:
    length_us = answer.end_us - answer.start_us
    wide_enough = (step_us for step_us in _TICK_STEPS_US if step_us * cell_count >= _TICK_SPACING_MIN * length_us)
    axis = ""
    for offset_us in range(0, length_us, next(wide_enough, length_us)):
        label = f"┼ +{format_duration(offset_us)} " if offset_us else "┼ 0 "
        cell = _find_cell(answer.start_us + offset_us, answer, cell_count)
        if cell + len(label) <= cell_count:
            axis = axis.ljust(cell, "─") + label
    origin = f"from {answer.start_us / SECOND:.1f} s"
    return [(origin.ljust(_LABEL_WIDTH), "dim"), (axis.ljust(cell_count, "─"), "axis")]


def draw_table(answer: Answer, width: int) -> list[Row]:
    """Draw the range of each measure in the reruns of both sides, and whether the difference is an effect."""
    table = [([f"{answer.seeds} RERUNS EACH", "unchanged", "what if", "difference"], "axis")]
    for name, label in _MEASURE_LABELS.items():
        measure = answer.measures.get(name)
        if measure is None or not _is_listed(name, answer):
            continue
        verdict = "may be chance"
        if measure.is_effect:
            verdict = "an effect"
        elif sorted(measure.original) == sorted(measure.changed):
            verdict = "none"
        cells = [f"  {label}", _format_values(name, measure.original), _format_values(name, measure.changed), verdict]
        table.append((cells, "title" if measure.is_effect else "dim"))
    widths = [max(map(len, column)) for column in zip(*(cells for cells, _ in table), strict=True)]
    gap = " " * max(1, min(4, (width - sum(widths)) // (len(widths) - 1)))
    return [[(gap.join(map(str.ljust, cells, widths)), style)] for cells, style in table]


def _is_listed(name: str, answer: Answer) -> bool:
    measure = answer.measures[name]
    if name == m.TERM:
        return has_futile_terms(answer.measures)
    if name == m.VIOLATIONS:
        return any(measure.original + measure.changed)
    return name in (m.ELECTIONS, m.OUTAGE, m.SUSPICIONS) or measure.is_effect


def _format_values(name: str, values: Sequence[int]) -> str:
    low = min(values)
    high = max(values)
    if name.endswith("_us"):
        if high >= SECOND:
            return _format_range(f"{low / SECOND:.2f}", f"{high / SECOND:.2f}") + " s"
        return _format_range(str(round(low / MS)), str(round(high / MS))) + " ms"
    if name == m.TERM:
        return _format_range(str(low), str(high))
    runs = f"in {m.count_runs(values)} of {len(values)}"
    return f"{runs} ({_format_range(str(low), str(high))}×)" if high > 1 else runs


def _format_range(low: str, high: str) -> str:
    return low if low == high else f"{low}–{high}"
