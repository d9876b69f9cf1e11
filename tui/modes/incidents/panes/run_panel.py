"""One run as the incident wants to be looked at: counters, then a table of what its records say of each thing.

Law 1: red is a hint of the card's, with a sign beside it; the verdict stands in the first row and comes from the files.
Law 2: where there is no room for all rows, those that are red on either side stay, and those that the verdict names.
Law 3: a row stands at the same height on both sides: what is beside each other is the same thing, broken and canonical.
Law 4: no column is cut. Where there is no room for all, those that decide stay, the same ones on both sides, and the others are counted.
"""

from __future__ import annotations

from scenarios.card.view import Column
from scenarios.watch.differences import rank_of_cell, text_of
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes import cells, curves, ring, strips, texts, tiles
from tui.modes.incidents.panes.run_status import changed_by_hand, run_state_text, sign_of
from tui.modes.incidents.panes.servers import current_activity, racks
from tui.modes.incidents.panes.values import counter_sign_and_style, is_fault_handled, sign_and_style, value_with_gauge
from tui.modes.incidents.view import SIDES, IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import duration, figure, fit, pad, width_of, wrapped

GAP = 2
CURVE_ROWS = 3  # that cells leave to each curve, if they can
LEFT_OUT_CELLS = 4  # "  +2"
NAME_CELLS_MAX = 24
RACK_CELLS_MIN = 15  # a narrower rack would truncate the state of its servers


def rows_of(view: IncidentView, side: str, ui: UiState, width: int, height: int) -> list[Row]:
    run = view.runs.get(side)
    lines: list[list[Span]] = [_state_line(view, side)]
    if run is None or run.opened is None:
        key = {"broken": "b", "canonical": "c"}[side]
        if view.card is not None and view.card.built and side not in (*view.going, *view.waiting):
            lines.append([(" ", ""), (key, "key"), (" run this variant  ", "dim"), ("v", "key"), (" run both", "dim")])
        return fit(
            [*lines, *_what_will_happen(view, side, width, height - len(lines) - 1)], width, height, ascii=ui.ascii
        )
    both = [view.runs[one] for one in SIDES if one in view.runs and _has_same_rows(view.runs[one], run)]
    if run.view.counter:
        counters = _counters(run)
        if _do_counters_fit(view, width):
            lines[0] += counters
        else:
            lines.append(
                [(" ", ""), *_counters(run, width - 1)[1:-1]]
            )  # a blank at the end would cost the last one its sign
    lines += _drawing_or_table(run, both, ui, width, height - len(lines))
    lines += [[(f" {run.view.note}", "dim")]] if run.view.note else []
    lines += curves.rows_of(run, both, width, height - len(lines), ascii=ui.ascii)
    return fit(lines, width, height, ascii=ui.ascii)


def _what_will_happen(view: IncidentView, side: str, width: int, room: int) -> list[Row]:
    """Before there is anything to see: what the card says will happen, and what the toggles that prevent it do."""
    if view.card is None or room < 1:
        return []
    if side == "broken":
        told = [text for key, _, texts in view.card.parts if key == "summary" for text in texts]
        least = len(told)
    else:
        enough = view.card.cure
        cures = [toggle for toggle in view.card.toggles if toggle.broken != toggle.canonical]
        cures.sort(key=lambda toggle: f"{toggle.name}={toggle.canonical}" not in enough)
        told = [f"{toggle.name}={toggle.canonical}: {' '.join(toggle.help.split())}" for toggle in cures]
        least = 1  # each setting stands for itself, and those that cure come first
    for kept in range(len(told), least - 1, -1):
        lines = [row for text in told[:kept] for row in wrapped(text, width - 1, "text", " ", lines_max=room + 1)]
        if lines and len(lines) <= room:
            return [(), *lines]
    return []


def _drawing_or_table(run: RunView, both: list[RunView], ui: UiState, width: int, room: int) -> list[list[Span]]:
    """The incident's own drawing, else a table."""
    if (own := drawing(run, both, ui, width, room)) is not None:
        return own
    return _table(run, both, ui, width, room) if run.view.column else _counts(run)


def drawing(run: RunView, both: list[RunView], ui: UiState, width: int, room: int) -> list[list[Span]] | None:
    """The cluster as it stands; None where the card does not say how, or there is no room."""
    view = run.view
    if view.ring and width >= ring.WIDTH_LEAST and room >= ring.HEIGHT_LEAST:
        return ring.rows(run, ui, width, room)
    if view.racks and (width - 1) // len(view.racks) >= RACK_CELLS_MIN:
        return racks(run, ui, width, room)
    if view.texts and width >= texts.WIDTH_LEAST and room > texts.LINES_LEAST * max(1, len(run.rows)):
        return texts.rows(run, ui, width, room - bool(view.note))
    for kept in (bool(view.note) + CURVE_ROWS * len(view.curve), bool(view.note), 0) if view.cells else ():
        if cells.layout(cells.names_of(both), width, room - kept) is not None:
            return cells.rows(run, both, ui, width, room - kept)
    if view.tiles and width >= tiles.WIDTH_LEAST * len(view.column) and room >= tiles.HEIGHT_LEAST:
        return tiles.rows(run, both, ui, width, room - (bool(view.note) and room > tiles.HEIGHT_LEAST))
    if view.column and view.column[-1].strip:
        return strips.rows(run, width, room - bool(view.note))
    return None


def _has_same_rows(other: RunView, run: RunView) -> bool:
    """Law 3 is about the same things: an earlier run of another seed may have had others, which would take the place of these."""
    if other.opened is None or run.opened is None:
        return False
    if not (run.opened.rows or run.view.rows == "process"):  # nobody knew them beforehand: the seed may have named them
        return other.opened.seed == run.opened.seed
    return set(other.opened.rows) == set(run.opened.rows)


def _do_counters_fit(view: IncidentView, width: int) -> bool:
    """Whether on both sides the counters fit behind how the run stands (law 3). The two panes may differ by a cell."""
    runs = {side: view.runs[side] for side in SIDES if side in view.runs and view.runs[side].opened is not None}
    return all(
        width_of(_state_line(view, side)) + width_of(_counters(run)) <= width - width % 2 for side, run in runs.items()
    )


def _state_line(view: IncidentView, side: str) -> list[Span]:
    said, style = run_state_text(view, side)
    run = view.runs.get(side)
    spans: list[Span] = [(f" {said}", style)]
    if run is None or run.opened is None:
        return spans
    if changed_by_hand(run):
        spans.append(("   modified manually", "warn"))
    elif side in view.by_hand:
        spans.append(("   manual", "warn"))
    return spans


def _counters(run: RunView, room: int = 10_000) -> list[Span]:
    """Where there is no room for all, those that decide (law 4)."""
    parts: list[list[Span]] = []
    for i, (counter, cell) in enumerate(zip(run.view.counter, run.counters, strict=True)):
        sign, style = counter_sign_and_style(run, i)
        value = figure(text_of(cell.value)) or "–"
        parts.append([(f"{counter.title} ", "dim"), (f"{value} {sign}".rstrip(), style or "title"), ("  ", "")])
    kept = _columns_that_fit(run.view.counter, [width_of(part) - GAP for part in parts], room)
    return [("   ", ""), *(span for i in kept for span in parts[i])]


def _table(run: RunView, both: list[RunView], ui: UiState, width: int, room: int) -> list[list[Span]]:
    known = list(dict.fromkeys(name for one in both for name in one.rows))
    of_processes = run.view.rows == "process"
    known = sorted(known, key=lambda name: (len(name), name)) if of_processes else known
    names = _rows_worth_showing(known, both, max(0, room - 1))
    hidden = len(known) - len(names) + run.rows_left_out
    texts = _texts(run, names)
    named = _named_by_verdict(run)
    wide = [_texts(one, names) for one in both]
    begin = 1 + GAP + min(NAME_CELLS_MAX, max([len(run.view.title), *map(len, names)], default=0))
    cells = [
        max([len(column.title), *(len(found[name][i][0]) for found in wide for name in names)])
        for i, column in enumerate(run.view.column)
    ]
    columns = _columns_that_fit(run.view.column, cells, width - begin)
    at = {i: begin + sum(cells[other] + GAP for other in columns if other < i) for i in columns}
    lines = [_heading(run, at)]
    for name in names:
        worst = {style for _, style in texts[name]}
        sign = (
            sign_of(run.processes[name], run, ascii=ui.ascii) if of_processes and name in run.processes else (" ", "")
        )
        if name in named and not {"bad", "warn"} & worst and not of_processes:
            sign, worst = ("✖", "bad"), {"bad"}  # what is missing has no cell that could be red
        spans: list[Span] = [sign, (_short(name), "bad" if "bad" in worst else "")]
        for i, column_at in at.items():
            pad(spans, column_at)
            spans.append(texts[name][i])
        lines.append(spans)
    if hidden:
        lines.append([(f" … {hidden} more", "dim")])
    return lines


def _texts(run: RunView, names: list[str]) -> dict[str, list[Span]]:
    """By row, what stands in each column."""
    now_ns = run.ended_ns or run.now_ns
    texts = {name: [_text(run, name, i, now_ns) for i in range(len(run.view.column))] for name in names}
    for name in names if run.view.rows == "process" else ():
        texts[name][0] = current_activity(run, name) if name in run.processes else texts[name][0]
    return texts


def _columns_that_fit(columns: tuple[Column, ...], cells: list[int], room: int) -> list[int]:
    """Law 4. One cell is kept for the sign that some are missing."""
    kept = list(range(len(columns)))
    while len(kept) > 1 and sum(cells[i] + GAP for i in kept) - GAP > room - (
        LEFT_OUT_CELLS if len(kept) < len(columns) else 0
    ):
        kept.remove(max(kept, key=lambda i: (not _is_judged_column(columns[i]), i)))
    return kept


def _is_judged_column(column: Column) -> bool:
    return bool(column.bad or column.good or column.same_as or column.until)


def _short(name: str) -> str:
    """What is too long keeps its end: addresses and the like begin alike."""
    return name if len(name) <= NAME_CELLS_MAX else "…" + name[1 - NAME_CELLS_MAX :]


def _heading(run: RunView, at: dict[int, int]) -> list[Span]:
    spans: list[Span] = [(f" {run.view.title}", "axis")]
    for i, column_at in at.items():
        pad(spans, column_at)
        spans.append((run.view.column[i].title, "axis"))
    missing = len(run.view.column) - len(at)
    return [*spans, (f"  +{missing}", "dim")] if missing else spans


def _text(run: RunView, name: str, i: int, now_ns: int) -> Span:
    cell = run.rows.get(name, {}).get(i)
    column = run.view.column[i]
    if cell is None:
        return "·", "faint"
    if column.until:  # what stands now, and for how long
        return (
            ("–", "faint")
            if cell.value is None
            else (f"{text_of(cell.value)} {duration((now_ns - cell.at_ns) // 1_000)}", "warn")
        )
    sign, style = sign_and_style(run, name, i)
    sign += " handled" if is_fault_handled(run, name, i) else ""
    return f"{value_with_gauge(column, cell.value)}{f' {sign}' if sign else ''}", style


def _rows_worth_showing(known: list[str], both: list[RunView], room: int) -> list[str]:
    """Law 2: all, in their order; or the red ones first, then those that the verdict names, then those that are right on one side only,
    then those on which something stands, then, when all is over, those on which a cure showed, then what changed last.

    One row is left to say how many are missing.
    """
    if len(known) <= room:
        return known
    going = [one for one in both if not one.over] or both  # where an earlier run ended says nothing of this one
    cells = {name: [(one, cell) for one in going for cell in one.rows.get(name, {}).values()] for name in known}
    newest = {name: max((cell.at_ns - one.went_ns for one, cell in cells[name]), default=0) for name in known}
    bad = {name for name in known for one in both if _has_style(one, name, "bad")}
    named = {name for one in both for name in _named_by_verdict(one)}
    unlike = {name for name in known if _is_unlike(both, name)}
    stands = {name for name in known for one in both if _has_open_value(one, name)}
    cured = {name for name in known for one in both if going == both and _has_style(one, name, "good")}
    decisive = (bad, named, unlike, stands, cured)
    wanted = sorted(known, key=lambda name: (*(name not in group for group in decisive), -newest[name]))
    kept = frozenset(wanted[: max(0, room - 1)])
    return [name for name in known if name in kept]


def _named_by_verdict(run: RunView) -> frozenset[str]:
    """Return the rows that the run's violations concern."""
    if run.outcome is None or run.outcome.verdict != "FAIL":
        return frozenset()
    rows = (
        next((name for name in one.subjects or () if name in run.rows), "") for one in run.outcome.violations.evidence
    )
    return frozenset(filter(None, rows))


def _has_open_value(run: RunView, name: str) -> bool:
    """Whether something that will be taken back has not been yet."""
    cells = run.rows.get(name, {})
    return any(
        column.until and (cell := cells.get(i)) is not None and cell.value is not None
        for i, column in enumerate(run.view.column)
    )


def _is_unlike(both: list[RunView], name: str) -> bool:
    """Whether a judged pair has it right on one side only."""
    if len(both) < 2 or any(run.outcome is None for run in both):
        return False
    return any(len({rank_of_cell(run, name, i) for run in both}) > 1 for i in range(len(both[0].view.column)))


def _has_style(run: RunView, name: str, style: str) -> bool:
    """Whether any of its values has this colour."""
    return any(sign_and_style(run, name, i)[1] == style for i in run.rows.get(name, {}))


def _counts(run: RunView) -> list[list[Span]]:
    """Of an incident without a picture of its own: how many records of each kind there are."""
    found = sorted((key, count) for key, count in run.counts.items() if not key.startswith("trace/"))
    return [[(f" {key.replace('.jsonl:', '  '):<32}", "dim"), (str(count), "")] for key, count in found]
