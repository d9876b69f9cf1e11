"""Draws the table of an answer: each measure in the real run and in the reruns of both sides.

For something that happens or not, each rerun is a dot, which is filled if it happened.
"""

from collections.abc import Sequence

from cluster.sim.questions import measures as m
from cluster.sim.questions.answer import CLIENTS_ADDED, Answer
from cluster.sim.questions.measures import Measure
from cluster.sim.questions.zone_writes import ZoneWrites, format_medians
from cluster.text.durations import format_duration

Row = list[tuple[str, str]]  # each is a text and the name of its style

_DOTS_MAX = 12
_GAP_MAX = 4
_UNKNOWN = "?"
# The label of each measure. A count has another one for a row of numbers.
_LABELS = {
    m.ELECTIONS: ("an election", "elections"),
    m.TERM: ("highest term", "highest term"),
    m.TWO_LEADERS: ("two leaders", ""),
    m.OUTAGE: ("outage", ""),
    m.SLOW: ("slow responses", ""),
    m.SUSPICIONS: ("a suspicion", "suspicions"),
    m.DETECTION: ("first suspicion", ""),
    m.RUMOR: ("rumor spreads in", ""),
    m.VIOLATIONS: ("a failed check", "failed checks"),
}


def draw_table(answer: Answer, width: int) -> list[Row]:
    real_title = _name_real_run(answer, is_live=answer.is_live)
    table = _list_zone_rows(answer)
    table.append(([f"{answer.seeds} RERUNS EACH", real_title, "as it was", "what if", ""], "axis"))
    for name in _LABELS:
        if _is_listed(name, answer):
            measure = answer.measures[name]
            table.append((_list_cells(name, answer), "title" if measure.is_effect else "dim"))
    widths = [max(map(len, column)) for column in zip(*(cells for cells, _ in table), strict=True)]
    gap = " " * max(1, min(_GAP_MAX, (width - sum(widths)) // (len(widths) - 1)))
    return [[(gap.join(map(str.ljust, cells, widths, strict=True)).rstrip(), style)] for cells, style in table]


def _name_real_run(answer: Answer, *, is_live: bool) -> str:
    if is_live:
        return "live"
    # A re-enactment can go on past the end of the live run. "This run" would credit the lab with those figures.
    return "simulated" if answer.is_reenactment else "this run"


def _list_zone_rows(answer: Answer) -> list[tuple[list[str], str]]:
    if not answer.zones:
        return []
    real_title = _name_real_run(answer, is_live=answer.are_zones_live)
    rows = [(["MEDIAN WRITE", real_title, "as it was", "what if", ""], "axis")]
    for zone in answer.zones:
        real = format_medians(zone.real) if zone.real else _UNKNOWN
        cells = [f"  from {zone.zone}", real, format_medians(zone.original), format_medians(zone.changed)]
        rows.append(([*cells, _judge_zone(zone)], "title" if zone.is_effect else "text"))
    return rows


def _judge_zone(zone: ZoneWrites) -> str:
    if zone.is_effect:
        return "an effect"
    return "in some reruns" if zone.may_differ else ""


def _is_listed(name: str, answer: Answer) -> bool:
    measure = answer.measures.get(name)
    if measure is None:
        return False
    if name == m.VIOLATIONS:
        return any((*measure.original, *measure.changed, answer.real.get(name)))
    if name == m.SLOW and (answer.unchanged.slow or answer.changed.slow or answer.real.get(name)):
        return True  # the chart has it, or the faults screen
    return name in (m.ELECTIONS, m.OUTAGE, m.SUSPICIONS, m.RUMOR) or name in m.list_effects(answer.measures)


def _list_cells(name: str, answer: Answer) -> list[str]:
    measure = answer.measures[name]
    label, plural = _LABELS[name]
    real = answer.real.get(name)
    reals = () if real is None else (real,)
    if m.is_time(name):
        cells = [
            _format_times(reals, is_unfinished=name in answer.real_unfinished),
            _format_times(measure.original, is_unfinished=bool(measure.original_unfinished)),
            _format_times(measure.changed, is_unfinished=bool(measure.changed_unfinished)),
        ]
    elif name == m.TERM or m.differs_in_number(measure):
        label = plural
        cells = [_format_numbers(values) for values in (reals, measure.original, measure.changed)]
    else:
        happened = _UNKNOWN if real is None else ("yes" if real else "no")
        cells = [happened, _draw_dots(measure.original), _draw_dots(measure.changed)]
    if real == 0 and answer.real_end_us < answer.end_us:
        cells[0] = "not yet"
    has_idle_clients = any(note.code == CLIENTS_ADDED for note in answer.notes)
    if real == 0 and name in (m.OUTAGE, m.SLOW) and has_idle_clients and any(measure.original):
        cells[0] = "not seen"  # they may have sent no request at that time
    return [f"  {label}", *cells, _judge(measure, cells[1], cells[2])]


def _judge(measure: Measure, before: str, after: str) -> str:
    if measure.is_effect:
        return "an effect"
    if before == after:
        return ""
    return "negligible" if measure.is_significant else "may be chance"


def _draw_dots(values: Sequence[int]) -> str:
    count = m.count_runs(values)
    if len(values) > _DOTS_MAX:
        return f"in {count} of {len(values)}"
    return "●" * count + "○" * (len(values) - count)


def _format_numbers(values: Sequence[int]) -> str:
    return _format_range(str(min(values)), str(max(values))) if values else _UNKNOWN


def _format_times(values: Sequence[int], *, is_unfinished: bool) -> str:
    """Format the range of some times. With `is_unfinished`, the longest is a lower bound."""
    if not values:
        return _UNKNOWN
    if not any(values):
        return "none"
    low = format_duration(min(values))
    high = format_duration(max(values))
    number, _, unit = low.partition(" ")
    if low != high and (high.endswith(f" {unit}") or not min(values)):
        low = number
    return _format_range(low, high) + ("+" if is_unfinished else "")


def _format_range(low: str, high: str) -> str:
    return low if low == high else f"{low}–{high}"
