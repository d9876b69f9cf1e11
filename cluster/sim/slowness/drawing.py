"""Draws the answer to `why slow`: the parts on a time axis, the voters, the other zones and the suggestions.

A row is a list of (text, style name). `--do` prints only the text, so a fault's time also has its own glyph.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from cluster.core.types import MS, SECOND, Micros
from cluster.sim.questions.table import Row
from cluster.sim.slowness.answer import Part, PartKind, SlowWrite, Suggestion, Voter, ZoneLatency
from cluster.sim.slowness.sentence import format_ms, round_for_display
from cluster.text.phrases import format_count, shorten

_TEXT_WIDTH: Final = 78
_BAR_WIDTH_MIN: Final = 10
_TICK_SPACING_MIN: Final = 9  # in cells
_TICK_STEPS_US: Final = tuple(digit * 10**power for power in range(2, 8) for digit in (1, 2, 5))
_FAILED_SHARE_MIN: Final = 0.1  # just after an election, a few writes meet a node that knows no leader yet
_LABELS: Final = {
    PartKind.REDIRECT: "redirect",
    PartKind.RETRY: "failed attempt",
    PartKind.REQUEST: "client → leader",
    PartKind.QUEUEING: "queueing",
    PartKind.RESEND: "wait to resend",
    PartKind.REPLICATION: "replication",
    PartKind.DISK: "disk",
    PartKind.ACKNOWLEDGEMENT: "acknowledgement",
    PartKind.COMMIT: "commit",
    PartKind.REPLY: "leader → client",
}
_DISTANCE: Final = ("█", "accent")
_FAULT: Final = ("▓", "warn")
_OTHER: Final = ("░", "dim")


def format_slow_write(answer: SlowWrite) -> list[str]:
    rows: list[Row] = [[]]
    for section in (draw_parts(answer, _TEXT_WIDTH), draw_voters(answer), draw_alternatives(answer)):
        rows += [*section, []] if section else []
    lines = ["".join(text for text, _ in row).rstrip() for row in rows]
    return [answer.sentence, *lines, describe_sample(answer), *answer.notes]


# ---- the parts -------------------------------------------------------------------------------------------------------


def draw_parts(answer: SlowWrite, width: int, selected: int | None = None) -> list[Row]:
    """Draw a heading, one row for each part, and their total."""
    total_us = answer.total_us
    ends_us = [part.start_us + part.duration_us - answer.parts[0].start_us for part in answer.parts]
    table = []
    for part, end_us in zip(answer.parts, ends_us, strict=True):
        # Rounding the ends, and not the durations, makes the figures add up.
        shown_us = round_for_display(end_us, total_us) - round_for_display(end_us - part.duration_us, total_us)
        table.append((_LABELS[part.kind], _locate(answer, part), format_ms(shown_us, total_us)))
    table.append(("total", "", format_ms(total_us, total_us)))
    label_width, place_width, time_width = (max(map(len, column)) for column in zip(*table, strict=True))
    texts = [f"{label:{label_width}}  {place:{place_width}}  {time:>{time_width}}" for label, place, time in table]
    text_width = len(texts[0]) + 4
    cell_count = max(_BAR_WIDTH_MIN, width - text_width)

    heading = shorten(f"CRITICAL PATH  {answer.operation}", text_width - 2).ljust(text_width)
    rows: list[Row] = [[(heading, "axis"), (_draw_axis(total_us, cell_count), "axis")]]
    for position, (part, end_us) in enumerate(zip(answer.parts, ends_us, strict=True)):
        style = "warn" if _list_named_faults(answer, [part]) else "text"
        text = (f"▸ {texts[position]} ", "title+selected") if position == selected else (f"  {texts[position]} ", style)
        rows.append([text, (" ", ""), *_draw_bar(answer, part, end_us, cell_count)])
    rows.append([(f"  {texts[-1]}  ", "title"), *_draw_legend(rows)])
    return rows


def _locate(answer: SlowWrite, part: Part) -> str:
    client = answer.zone or f"c{answer.client}"
    if part.source == part.target or part.kind in (PartKind.REDIRECT, PartKind.RETRY):
        place = f"at {part.target}"
    else:
        place = f"{part.source or client} → {part.target or client}"
    faults = _list_named_faults(answer, [part])
    return f"{place}, {_cite(faults)}" if faults else place


def _list_named_faults(answer: SlowWrite, parts: Iterable[Part]) -> list[int]:
    return sorted({number for part in parts for number in part.fault_delays_us if number in answer.shares.faults})


def _cite(faults: Sequence[int]) -> str:
    return f"fault{'s' if len(faults) > 1 else ''} {' '.join(f'#{number}' for number in faults)}"


def _draw_bar(answer: SlowWrite, part: Part, end_us: Micros, cell_count: int) -> Row:
    """Draw a part's distance, then its faults' time, then the rest. Even the shortest part gets a mark."""

    def find_cell(at_us: Micros) -> int:
        return round(at_us * cell_count / answer.total_us)

    start_us = end_us - part.duration_us
    faults_us = sum(part.fault_delays_us[number] for number in _list_named_faults(answer, [part]))
    first = find_cell(start_us)
    if find_cell(end_us) == first:
        return [(" " * min(first, cell_count - 1), ""), ("│", "dim")]
    row: Row = [(" " * first, "")]
    other_us = part.duration_us - part.distance_us - faults_us
    times_us = {_DISTANCE: part.distance_us, _FAULT: faults_us, _OTHER: other_us}
    # A sliver of the rest could get a whole cell by rounding, so the largest cause takes it.
    if find_cell(other_us) == 0 and other_us < part.duration_us:
        times_us[_OTHER] = 0
        times_us[max(times_us, key=times_us.__getitem__)] += other_us
    for (glyph, style), time_us in times_us.items():
        row.append((glyph * (find_cell(start_us + time_us) - find_cell(start_us)), style))
        start_us += time_us
    return row


def _draw_legend(rows: Sequence[Row]) -> Row:
    """Explain the glyphs of the bars in these rows, unless all time is of the unremarkable kind."""
    drawn = {text[:1] for row in rows for text, _ in row}
    names = {_DISTANCE: "distance", _FAULT: "fault", _OTHER: "other"}
    entries = [mark for mark in names if mark[0] in drawn]
    return [] if entries == [_OTHER] else [span for mark in entries for span in (mark, (f" {names[mark]}  ", "dim"))]


def _draw_axis(total_us: Micros, cell_count: int) -> str:
    step_us = next((each for each in _TICK_STEPS_US if each * cell_count >= _TICK_SPACING_MIN * total_us), total_us)
    axis = ""
    for at_us in range(0, total_us, step_us):
        label = f"{at_us / MS:g} ms" if at_us else "0"
        cell = round(at_us * cell_count / total_us)
        if cell + len(label) <= cell_count:
            axis = axis.ljust(cell) + label
    return axis


# ---- the voters ------------------------------------------------------------------------------------------------------


def draw_voters(answer: SlowWrite) -> list[Row]:
    """Draw the voters in the order in which they confirmed the entry."""
    heading = (f"QUORUM {answer.quorum} of {len(answer.voters)}", "round trip", "disk", "confirmed")
    table = [heading, *(_list_voter_cells(answer, voter) for voter in answer.voters)]
    name_width, *widths = (max(map(len, column)) for column in zip(*table, strict=True))
    texts = [
        "   ".join([name.ljust(name_width), *map(str.rjust, times, widths, strict=True)]) for name, *times in table
    ]
    rows: list[Row] = [[(texts[0], "axis")]]
    is_in_quorum = bool(answer.completed_by)
    for voter, text in zip(answer.voters, texts[1:], strict=True):
        faults = voter.blocking_faults or _list_named_faults(answer, voter.parts)
        row = [(text, "text" if is_in_quorum else "dim"), ("  ", "")]
        if is_in_quorum:
            row.append(("✓ completes the quorum " if voter.node == answer.completed_by else "✓ ", "good"))
        if faults and voter.node != answer.completed_by:
            row.append((_cite(faults), "warn"))
        rows.append(row)
        is_in_quorum &= voter.node != answer.completed_by
    return rows


def _list_voter_cells(answer: SlowWrite, voter: Voter) -> tuple[str, str, str, str]:
    is_leader = voter.node == answer.leader
    name = "  " + " ".join(filter(None, (voter.node, voter.zone, "leader" if is_leader else "")))
    if voter.confirmed_after_us is None:
        return name, "-", "-", "no"
    confirmed_us = round_for_display(voter.confirmed_after_us, answer.total_us)
    disk_us = round_for_display(voter.total_us(PartKind.DISK), answer.total_us)
    trip_us = confirmed_us - disk_us - round_for_display(voter.total_us(PartKind.RESEND), answer.total_us)
    trip = format_ms(max(0, trip_us), answer.total_us) if voter.total_us(PartKind.REPLICATION) else "-"
    return name, trip, format_ms(disk_us, answer.total_us), format_ms(confirmed_us, answer.total_us)


# ---- the other zones and the suggestions -----------------------------------------------------------------------------


def describe_sample(answer: SlowWrite) -> str:
    """Say which write is explained, and how it compares with the others of its zone."""
    latency = answer.latency
    period = f"{answer.start_us / SECOND:.1f}–{answer.end_us / SECOND:.1f} s"
    text = f"This is the median of {format_count(latency.acknowledged, 'write')} in {period}."
    text += f" Slowest: {format_ms(latency.slowest_us or 0, answer.total_us)}."
    is_notable = latency.failed > _FAILED_SHARE_MIN * latency.acknowledged
    return f"{text} Failed: {latency.failed}." if is_notable else text


def draw_alternatives(answer: SlowWrite, selected: int | None = None) -> list[Row]:
    """Draw each zone's median latency, and below it what the suggestions predict."""
    if not answer.zone and not answer.suggestions:
        return []
    heading = ["MEDIAN WRITE", *(f"from {each.zone}" if each.zone else "" for each in answer.zones)]
    now = [["  now", *(_format_median(answer, each) for each in answer.zones)]]
    if any(each.live_us is not None for each in answer.zones):
        now[0][0] = "  simulated"
        now.insert(0, ["  measured live", *(_format_known(answer, each.live_us) for each in answer.zones)])
    predictions = []
    for position, suggestion in enumerate(answer.suggestions):
        mark = "▸" if position == selected else " "
        predictions.append([f"{mark} {suggestion.command}", *_list_predictions(answer, suggestion)])
    name_width, *widths = (max(map(len, column)) for column in zip(heading, *now, *predictions, strict=True))

    def draw(cells: list[str], name_style: str, style: str) -> Row:
        row = [(cells[0].ljust(name_width), name_style)]
        for each, cell, width in zip(answer.zones, cells[1:], widths, strict=True):
            row.append((f"   {cell:>{width}}", "title" if each.zone == answer.zone else style))
        return row

    rows = [draw(heading, "axis", "axis"), *(draw(cells, "text", "text") for cells in now)]
    for position, cells in enumerate(predictions):
        rows.append(draw(cells, "title+selected" if position == selected else "text", "text"))
        if answer.suggestions[position].predicted_us:
            rows[-1].append(("   predicted", "dim"))
    return rows


def _format_median(answer: SlowWrite, latency: ZoneLatency) -> str:
    if latency.median_us is not None:
        return format_ms(latency.median_us, answer.total_us)
    return "no service" if latency.failed else "none sent"


def _list_predictions(answer: SlowWrite, suggestion: Suggestion) -> list[str]:
    return [_format_known(answer, suggestion.predicted_us.get(each.zone)) for each in answer.zones]


def _format_known(answer: SlowWrite, time_us: Micros | None) -> str:
    return "?" if time_us is None else format_ms(time_us, answer.total_us)
