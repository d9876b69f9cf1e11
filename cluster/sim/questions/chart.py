"""Draws the two lanes of an answer on one time axis, and puts an answer together as text.

A row is a list of (text, style name). The screen applies the styles, and `--do` prints only the text, so the chart
must be readable without color.
"""

from collections import Counter
from typing import NamedTuple

from msgspec.structs import replace

from cluster.core.types import MS, SECOND, Micros, sorted_by_number
from cluster.sim.questions import measures as m
from cluster.sim.questions.answer import Answer
from cluster.sim.questions.observation import Observation, Period
from cluster.sim.questions.table import Row, draw_table
from cluster.text.durations import format_duration, format_precise_duration
from cluster.text.phrases import format_count

_TEXT_WIDTH = 78
_LABEL_WIDTH = 13
_TERM_COLORS = 6
_TICK_SPACING_MIN = 10  # in cells
_TICK_STEPS_US = tuple(digit * 10**power * MS for power in range(7) for digit in (1, 2, 5))
_OLD_LEADER = "old leader"
# An ordinary election has candidates, and even two leaders, for a moment. That does not deserve a lane.
_OPTIONAL_LANES = (_OLD_LEADER, "candidate")
_OPTIONAL_BAR_MIN_US: Micros = 150 * MS
_CAMPAIGN_MIN_US: Micros = 15 * MS  # a shorter one is an ordinary election, which the leader's lane shows
# If the screen is too low, these lanes go in this order, first those whose measure has no effect.
_MINOR_LANES = {"slow": m.SLOW, "suspected": m.SUSPICIONS, "candidate": m.TERM, _OLD_LEADER: m.TWO_LEADERS}
_ROWS_BESIDE_LANES = 3  # two headings and the axis
_CLOSE_SHARE = 0.15  # of the chart; a shorter bar has no room for a label
# Slow responses alternate with fast ones. Shorter breaks are drawn as part of the bar, but do not count.
_SLOW_BREAK_MAX_US: Micros = 300 * MS
# An outage begins with a request, so it often begins slightly before its fault. That is less than a cell.
_EARLY_MIN_US: Micros = 50 * MS
# Only leaders and outages get solid bars, because the other lanes share their colors with some terms.
_SOLID = "+inverse"
_BLANK = (" ", "")


class _Bar(NamedTuple):
    start_us: Micros
    end_us: Micros
    labels: tuple[str, ...]  # the first one that fits is drawn
    style: str
    fill: str = ""


class _Lane(NamedTuple):
    """`caption` is about all bars together, such as their total time."""

    bars: list[_Bar]
    caption: str = ""


def format_answer(answer: Answer) -> list[str]:
    rows = [[], *draw_table(answer, _TEXT_WIDTH), [], *draw_chart(answer, _TEXT_WIDTH)]
    lines = ["".join(text for text, _ in row).rstrip() for row in rows]
    return [answer.sentence, *list_notes(answer, is_warning=True), *lines, *list_notes(answer, is_warning=False)]


def list_notes(answer: Answer, *, is_warning: bool) -> list[str]:
    """Return the texts of the warnings, which follow the sentence, or of the other notes, which come last."""
    return list(dict.fromkeys(note.text for note in answer.notes if note.is_warning == is_warning))


def draw_chart(answer: Answer, width: int, height: int | None = None, *, is_filled: bool = False) -> list[Row]:
    """Draw one pair of reruns. A bar is a line. With `is_filled`, a solid one is a colored background instead.

    Minor lanes are left out if the rows that are not blank would exceed `height`.
    """
    cell_count = max(1, width - _LABEL_WIDTH)
    unchanged = _list_lanes(answer.unchanged, answer)
    changed = _list_lanes(answer.changed, answer)
    names = [name for name in unchanged if _is_worth_a_lane(name, unchanged[name].bars + changed[name].bars, answer)]
    for name in sorted(_MINOR_LANES, key=lambda name: answer.measures[_MINOR_LANES[name]].is_effect):
        if name in names and height is not None and 2 * len(names) + _ROWS_BESIDE_LANES > height:
            names.remove(name)

    rows: list[Row] = []
    for title, seen, lanes in (("AS IT WAS", answer.unchanged, unchanged), ("WHAT IF", answer.changed, changed)):
        is_changed = lanes is changed
        heading = _draw_lane(_Lane(_list_fault_bars(seen, answer)), answer, cell_count)
        if is_changed and not seen.fault:
            heading = [(answer.premise, "dim")]
        rows.append([(title.ljust(_LABEL_WIDTH), "title"), *heading])
        for name in names:
            cells = [(_describe_empty_lane(name, seen), "dim")]
            if lanes[name].bars:
                cells = _draw_lane(lanes[name], answer, cell_count)
            rows.append([(f"  {name}".ljust(_LABEL_WIDTH), "dim"), *cells])
        rows.append(_draw_axis(answer, cell_count) if is_changed else [])
    if is_filled:
        return [[_fill(text, style) for text, style in row] for row in rows]
    return [[(text, style.partition("+")[0]) for text, style in row] for row in rows]


def _describe_empty_lane(name: str, seen: Observation) -> str:
    if name == "suspected" and seen.suspicions:
        return "no one new"
    if name == "candidate" and (seen.candidates or seen.pre_candidates):
        return "only for a moment"
    return "none"


def _fill(text: str, style: str) -> tuple[str, str]:
    if style.endswith(_SOLID):
        return text.replace("━", " ").replace("┃", " "), style
    return text, style


def _is_worth_a_lane(name: str, bars: list[_Bar], answer: Answer) -> bool:
    if name == _OLD_LEADER and answer.measures[m.TWO_LEADERS].is_effect:
        return True
    if name in _OPTIONAL_LANES:
        return any(bar.end_us - bar.start_us >= _OPTIONAL_BAR_MIN_US for bar in bars)
    return bool(bars) or name == "leader"


def _list_fault_bars(seen: Observation, answer: Answer) -> list[_Bar]:
    bars = []
    for period in seen.fault:
        labels: tuple[str, ...] = (period.text, period.text.split()[0])
        if period.start_us < period.end_us < answer.end_us:
            length_us = period.end_us - period.start_us - answer.startup_us
            labels = (f"{period.text} for {format_precise_duration(max(0, length_us))}", *labels)
        bars.append(_Bar(period.start_us, period.end_us, labels, "accent"))
    return bars


def _list_lanes(seen: Observation, answer: Answer) -> dict[str, _Lane]:
    def clip(periods: list[Period]) -> list[Period]:
        shown = [period for period in periods if period.start_us < answer.end_us]
        return [replace(period, end_us=min(period.end_us, answer.end_us)) for period in shown]

    def total(name: str, periods: list[Period]) -> str:
        """Return the figure that the sentence and the table have for this lane."""
        figure = format_duration(m.measure(seen, answer.end_us).get(name, 0))
        if m.is_unfinished(seen, name, answer.end_us):
            figure = f"at least {figure}"
        return f"{figure} in all" if len(clip(periods)) > 1 else figure

    slow_groups = _group_overlapping(clip(seen.slow), _SLOW_BREAK_MAX_US)
    slow = [Period(group[0].start_us, group[-1].end_us) for group in slow_groups]
    new_suspicions = [period for period in clip(seen.suspicions) if period.start_us >= answer.start_us]
    votes = clip(seen.candidates)
    campaigns = _group_overlapping(votes + clip(seen.pre_candidates))
    candidate_bars = [_build_candidate_bar(group, votes) for group in campaigns]
    return {
        "also": _Lane(_build_other_fault_bars(clip(seen.other_faults), answer)),
        "leader": _Lane([_build_leader_bar(period) for period in clip(seen.leaders)]),
        _OLD_LEADER: _Lane([_build_leader_bar(period) for period in clip(seen.stale_leaders)]),
        "candidate": _Lane([bar for bar in candidate_bars if bar.end_us - bar.start_us >= _CAMPAIGN_MIN_US]),
        "outage": _Lane(
            _build_plain_bars(clip(seen.client_outages), "bad", _SOLID),
            total(m.OUTAGE, seen.client_outages) + _describe_early_outage(seen),
        ),
        "slow": _Lane(_build_plain_bars(slow, "warn"), total(m.SLOW, slow)),
        "suspected": _Lane([_build_suspicion_bar(group) for group in _group_overlapping(new_suspicions)]),
        "rumor": _Lane(_build_plain_bars(clip(seen.rumor), "accent"), total(m.RUMOR, seen.rumor)),
    }


def _describe_early_outage(seen: Observation) -> str:
    """Explain a figure that is longer than its bar, because the outage began before the chart does."""
    if not seen.client_outages or seen.lacks_outage_start:
        return ""
    early_us = seen.start_us - seen.client_outages[0].start_us
    return f", from -{format_duration(early_us)}" if early_us >= _EARLY_MIN_US else ""


def _build_other_fault_bars(faults: list[Period], answer: Answer) -> list[_Bar]:
    """Give faults that begin close together one bar. A later bar covers an earlier one, and is then marked `+`."""
    close_us = _CLOSE_SHARE * (answer.end_us - answer.start_us)
    groups: list[list[Period]] = []
    for fault in faults:
        if not groups or fault.start_us - max(groups[-1][0].start_us, answer.start_us) > close_us:
            groups.append([])
        groups[-1].append(fault)

    bars: list[_Bar] = []
    for group in groups:
        start_us = group[0].start_us
        end_us = max(fault.end_us for fault in group)
        prefix = ""
        if bars and bars[-1].end_us > start_us:
            end_us = max(end_us, bars[-1].end_us)
            bars[-1] = bars[-1]._replace(end_us=start_us)
            prefix = "+ "
        texts = ", ".join(fault.text for fault in group)
        verbs = ", ".join(fault.text.split()[0] for fault in group)
        labels = tuple(prefix + label for label in (texts, verbs, format_count(len(group), "fault")))
        bars.append(_Bar(start_us, end_us, labels, "accent"))
    return bars


def _build_plain_bars(periods: list[Period], style: str, fill: str = "") -> list[_Bar]:
    return [_Bar(period.start_us, period.end_us, (), style, fill) for period in periods]


def _group_overlapping(periods: list[Period], break_us: Micros = 0) -> list[list[Period]]:
    groups: list[list[Period]] = []
    end_us = -1
    for period in sorted(periods, key=lambda period: period.start_us):
        if not groups or period.start_us > end_us + break_us:
            groups.append([])
        groups[-1].append(period)
        end_us = max(end_us, period.end_us)
    return groups


def _build_leader_bar(period: Period) -> _Bar:
    labels = (f"{period.node} term {period.term}", f"{period.node} t{period.term}", period.node)
    return _Bar(period.start_us, period.end_us, labels, f"term.{period.term % _TERM_COLORS}", _SOLID)


def _build_candidate_bar(group: list[Period], votes: list[Period]) -> _Bar:
    times_us = Counter[str]()
    for period in group:
        times_us[period.node] += period.end_us - period.start_us
    # Name the nodes that kept campaigning, and not those that only joined the election at the end.
    longest_us = max(times_us.values())
    campaigns = [period for period in group if 2 * times_us[period.node] >= longest_us]
    own_votes = [period for period in campaigns if period in votes]
    labels = _label_votes(own_votes, campaigns) if own_votes else _label_pre_votes(campaigns)
    return _Bar(group[0].start_us, max(period.end_us for period in group), labels, "candidate")


def _name_nodes(periods: list[Period]) -> str:
    return " ".join(sorted_by_number({period.node for period in periods}))


def _label_pre_votes(campaigns: list[Period]) -> tuple[str, ...]:
    nodes = _name_nodes(campaigns)
    labels = (f"{nodes}: pre-votes only", f"{nodes}: pre-votes", nodes)
    terms = {period.term for period in campaigns}
    if len(terms) > 1:
        return labels
    return (f"{nodes}: pre-votes only, term stays {terms.pop()}", *labels)


def _label_votes(votes: list[Period], campaigns: list[Period]) -> tuple[str, ...]:
    """Name the nodes that requested votes, with their own last terms. Both lists are in time order."""
    nodes = _name_nodes(votes)
    last_terms = {period.node: period.term for period in votes}
    lowest = min(last_terms.values())
    highest = max(last_terms.values())
    terms = str(highest) if lowest == highest else f"{lowest}–{highest}"
    pre_votes = [period for period in campaigns if period.node in last_terms and period.start_us < votes[0].start_us]
    # "Term rises" over a long wait for pre-votes would suggest the failed elections that pre-vote prevents.
    if _name_nodes(pre_votes) == nodes:
        waited_us = votes[0].start_us - pre_votes[0].start_us
        if waited_us >= max(_OPTIONAL_BAR_MIN_US, votes[-1].end_us - votes[0].start_us):
            return (f"{nodes}: pre-votes, then term {terms}", nodes)
    return (f"{nodes}: term rises to {terms}", f"{nodes} term {terms}", nodes)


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


def _draw_lane(lane: _Lane, answer: Answer, cell_count: int) -> Row:
    bars = lane.bars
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
        # Beside its bar, a leader's name would read as a leader for that time.
        inside = [label for label in bar.labels if len(label) < end - start]
        _draw_label(cells, bar._replace(labels=tuple(inside)) if bar.fill and inside else bar, start, end)
    if lane.caption and bars:
        _draw_caption(cells, bars[0]._replace(labels=(lane.caption,)), extents)
    return cells


def _draw_caption(cells: Row, bar: _Bar, extents: list[tuple[int, int]]) -> None:
    """Write the label in or beside the longest bar that has room. If none has, cover the lane's end with it."""
    for start, end in sorted(extents, key=lambda extent: extent[0] - extent[1]):
        if _draw_label(cells, bar, start, end):
            return
    text = f" {bar.labels[0]}"[: len(cells)]
    cells[-len(text) :] = [(character, bar.style) for character in text]


def _draw_label(cells: Row, bar: _Bar, start: int, end: int) -> bool:
    """Write a label inside the bar, or else in the free cells after or before it. Return whether one fits."""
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
        elif start >= size and all(cell == _BLANK for cell in cells[max(0, start - size - 1) : start]):
            text = f"{label} "
            at = start - size
        else:
            continue
        cells[at : at + len(text)] = [(character, style) for character in text]
        return True
    return False


def _draw_axis(answer: Answer, cell_count: int) -> Row:
    length_us = answer.end_us - answer.start_us
    wide_enough = (step_us for step_us in _TICK_STEPS_US if step_us * cell_count >= _TICK_SPACING_MIN * length_us)
    axis = ""
    for offset_us in range(0, length_us, next(wide_enough, length_us)):
        label = f"┼ +{format_precise_duration(offset_us)} " if offset_us else "┼ 0 "
        cell = _find_cell(answer.start_us + offset_us, answer, cell_count)
        if cell + len(label) <= cell_count:
            axis = axis.ljust(cell, "─") + label
    origin = f"from {answer.start_us / SECOND:.1f} s"
    return [(origin.ljust(_LABEL_WIDTH), "dim"), (axis.ljust(cell_count, "─"), "axis")]
