"""The panel of one run: its state, counters, diagram or table, and charts, as defined by the incident spec.

Invariants:
- Red values come from the spec's display conditions and carry a glyph. Only the first row shows the verdict.
- If not all rows fit, rows that are red on either side or named by a violation are kept.
- Corresponding rows are at the same height on both sides.
- Columns are never truncated. If not all fit, both sides keep the same decisive ones and count the rest. A
  column is decisive if the spec gives it a condition (`bad`, `good`, `same_as` or `until`).
"""

from __future__ import annotations

from scenarios.card.view import Column
from scenarios.watch.differences import format_cell, rank_of_cell
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes import cells, curves, ring, strips, texts, tiles
from tui.modes.incidents.panes.run_status import has_manual_actions, process_glyph, run_state_text
from tui.modes.incidents.panes.servers import current_activity, racks
from tui.modes.incidents.panes.values import (
    counter_glyph_and_style,
    glyph_and_style,
    is_fault_handled,
    value_with_gauge,
)
from tui.modes.incidents.view import SIDES, IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import duration, fit, group_digits, pad, width_of, wrapped

GAP = 2
CURVE_ROWS = 3  # rows that the cell grid leaves for each chart, if possible
LEFT_OUT_CELLS = 4  # "  +2"
NAME_CELLS_MAX = 24
RACK_CELLS_MIN = 15  # a narrower rack would truncate the state of its servers


def rows_of(view: IncidentView, side: str, ui: UiState, width: int, height: int) -> list[Row]:
    """Render one side's panel, or a preview of the incident if that side has not run yet."""
    run = view.runs.get(side)
    lines: list[list[Span]] = [_state_line(view, side)]
    if run is None or run.opened is None:
        key = {"broken": "b", "canonical": "c"}[side]
        if view.card is not None and view.card.built and side not in (*view.going, *view.waiting):
            lines.append([(" ", ""), (key, "key"), (" run this variant  ", "dim"), ("v", "key"), (" run both", "dim")])
        return fit([*lines, *_preview(view, side, width, height - len(lines) - 1)], width, height, ascii=ui.ascii)
    both = [
        view.runs[side_run] for side_run in SIDES if side_run in view.runs and _has_same_rows(view.runs[side_run], run)
    ]
    if run.view.counter:
        counters = _counters(run)
        if _do_counters_fit(view, width):
            lines[0] += counters
        else:
            # Drop the trailing space, which could truncate the last counter's glyph.
            lines.append([(" ", ""), *_counters(run, width - 1)[1:-1]])
    lines += _drawing_or_table(run, both, ui, width, height - len(lines))
    lines += [[(f" {run.view.note}", "dim")]] if run.view.note else []
    lines += curves.rows_of(run, both, width, height - len(lines), ascii=ui.ascii)
    return fit(lines, width, height, ascii=ui.ascii)


def _preview(view: IncidentView, side: str, width: int, room: int) -> list[Row]:
    """Render the placeholder before a run: the incident summary (broken) or the fix's settings (fixed)."""
    if view.card is None or room < 1:
        return []
    if side == "broken":
        paragraphs = [text for key, _, texts in view.card.parts if key == "summary" for text in texts]
        least = len(paragraphs)
    else:
        minimal_fix = view.card.cure
        fixes = [toggle for toggle in view.card.toggles if toggle.broken != toggle.canonical]
        fixes.sort(key=lambda toggle: f"{toggle.name}={toggle.canonical}" not in minimal_fix)
        paragraphs = [f"{toggle.name}={toggle.canonical}: {' '.join(toggle.help.split())}" for toggle in fixes]
        least = 1  # the settings are independent, and the minimal fix is listed first
    for kept in range(len(paragraphs), least - 1, -1):
        lines = [row for text in paragraphs[:kept] for row in wrapped(text, width - 1, "text", " ", lines_max=room + 1)]
        if lines and len(lines) <= room:
            return [(), *lines]
    return []


def _drawing_or_table(run: RunView, both: list[RunView], ui: UiState, width: int, room: int) -> list[list[Span]]:
    """Render the incident's diagram, or else a table, or else record counts."""
    if (diagram := drawing(run, both, ui, width, room)) is not None:
        return diagram
    return _table(run, both, ui, width, room) if run.view.column else _counts(run)


def drawing(run: RunView, both: list[RunView], ui: UiState, width: int, room: int) -> list[list[Span]] | None:
    """Render the diagram that the spec defines. Return None if there is none or it does not fit."""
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
    """Return whether two runs have the same rows and can be aligned. Runs with different seeds may not."""
    if other.opened is None or run.opened is None:
        return False
    if not (run.opened.rows or run.view.rows == "process"):  # row names may depend on the seed
        return other.opened.seed == run.opened.seed
    return set(other.opened.rows) == set(run.opened.rows)


def _do_counters_fit(view: IncidentView, width: int) -> bool:
    """Return whether the counters fit on the state line on both sides. The panes' widths may differ by one cell."""
    runs = {side: view.runs[side] for side in SIDES if side in view.runs and view.runs[side].opened is not None}
    return all(
        width_of(_state_line(view, side)) + width_of(_counters(run)) <= width - width % 2 for side, run in runs.items()
    )


def _state_line(view: IncidentView, side: str) -> list[Span]:
    status, style = run_state_text(view, side)
    run = view.runs.get(side)
    spans: list[Span] = [(f" {status}", style)]
    if run is None or run.opened is None:
        return spans
    if has_manual_actions(run):
        spans.append(("   modified manually", "warn"))
    elif side in view.by_hand:
        spans.append(("   manual", "warn"))
    return spans


def _counters(run: RunView, room: int = 10_000) -> list[Span]:
    """Render the counters, keeping the decisive ones if not all fit."""
    parts: list[list[Span]] = []
    for i, (counter, cell) in enumerate(zip(run.view.counter, run.counters, strict=True)):
        glyph, style = counter_glyph_and_style(run, i)
        value = group_digits(format_cell(cell.value)) or "–"
        parts.append([(f"{counter.title} ", "dim"), (f"{value} {glyph}".rstrip(), style or "title"), ("  ", "")])
    kept = _columns_that_fit(run.view.counter, [width_of(part) - GAP for part in parts], room)
    return [("   ", ""), *(span for i in kept for span in parts[i])]


def _table(run: RunView, both: list[RunView], ui: UiState, width: int, room: int) -> list[list[Span]]:
    """Render the spec's table for `run`. `both` holds the runs whose rows and columns must align with it."""
    all_names = list(dict.fromkeys(name for side_run in both for name in side_run.rows))
    of_processes = run.view.rows == "process"
    all_names = sorted(all_names, key=lambda name: (len(name), name)) if of_processes else all_names
    names = _select_rows(all_names, both, max(0, room - 1))
    hidden = len(all_names) - len(names) + run.rows_left_out
    texts = _texts(run, names)
    named = _named_by_verdict(run)
    wide = [_texts(side_run, names) for side_run in both]
    begin = 1 + GAP + min(NAME_CELLS_MAX, max([len(run.view.title), *map(len, names)], default=0))
    cells = [
        max([len(column.title), *(len(rendered[name][i][0]) for rendered in wide for name in names)])
        for i, column in enumerate(run.view.column)
    ]
    columns = _columns_that_fit(run.view.column, cells, width - begin)
    at = {i: begin + sum(cells[other] + GAP for other in columns if other < i) for i in columns}
    lines = [_heading(run, at)]
    for name in names:
        worst = {style for _, style in texts[name]}
        glyph = (
            process_glyph(run.processes[name], run, ascii=ui.ascii)
            if of_processes and name in run.processes
            else (" ", "")
        )
        if name in named and not {"bad", "warn"} & worst and not of_processes:
            glyph, worst = ("✖", "bad"), {"bad"}  # a missing record has no cell to mark red
        spans: list[Span] = [glyph, (_truncate_name(name), "bad" if "bad" in worst else "")]
        for i, column_at in at.items():
            pad(spans, column_at)
            spans.append(texts[name][i])
        lines.append(spans)
    if hidden:
        lines.append([(f" … {hidden} more", "dim")])
    return lines


def _texts(run: RunView, names: list[str]) -> dict[str, list[Span]]:
    """Map each row to its rendered cells."""
    now_ns = run.ended_ns or run.now_ns
    texts = {name: [_text(run, name, i, now_ns) for i in range(len(run.view.column))] for name in names}
    for name in names if run.view.rows == "process" else ():
        texts[name][0] = current_activity(run, name) if name in run.processes else texts[name][0]
    return texts


def _columns_that_fit(columns: tuple[Column, ...], cells: list[int], room: int) -> list[int]:
    """Return the indexes of the columns that fit, preferring decisive ones and leaving room to count the rest."""
    kept = list(range(len(columns)))
    while len(kept) > 1:
        reserved = LEFT_OUT_CELLS if len(kept) < len(columns) else 0
        if sum(cells[i] + GAP for i in kept) - GAP <= room - reserved:
            break
        kept.remove(max(kept, key=lambda i: (not _is_decisive_column(columns[i]), i)))
    return kept


def _is_decisive_column(column: Column) -> bool:
    return bool(column.bad or column.good or column.same_as or column.until)


def _truncate_name(name: str) -> str:
    """Truncate a long name at the front, because addresses and similar names share prefixes."""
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
    if column.until:  # the open value and its age
        return (
            ("–", "faint")
            if cell.value is None
            else (f"{format_cell(cell.value)} {duration((now_ns - cell.at_ns) // 1_000)}", "warn")
        )
    glyph, style = glyph_and_style(run, name, i)
    glyph += " handled" if is_fault_handled(run, name, i) else ""
    return f"{value_with_gauge(column, cell.value)}{f' {glyph}' if glyph else ''}", style


def _select_rows(all_names: list[str], both: list[RunView], room: int) -> list[str]:
    """Select the rows to show, in their original order, leaving one line to count the omitted ones.

    Priority: red, named by a violation, different between the sides, with an open value, green (unless only one run is
    in progress), most recently changed.
    """
    if len(all_names) <= room:
        return all_names
    active = [
        side_run for side_run in both if not side_run.over
    ] or both  # ignore a finished run while another is in progress
    cells = {
        name: [(side_run, cell) for side_run in active for cell in side_run.rows.get(name, {}).values()]
        for name in all_names
    }
    newest = {
        name: max((cell.at_ns - side_run.went_ns for side_run, cell in cells[name]), default=0) for name in all_names
    }
    bad = {name for name in all_names for side_run in both if _has_style(side_run, name, "bad")}
    named = {name for side_run in both for name in _named_by_verdict(side_run)}
    differing = {name for name in all_names if _differs_between_sides(both, name)}
    still_open = {name for name in all_names for side_run in both if _has_open_value(side_run, name)}
    good = {name for name in all_names for side_run in both if active == both and _has_style(side_run, name, "good")}
    decisive = (bad, named, differing, still_open, good)
    wanted = sorted(all_names, key=lambda name: (*(name not in group for group in decisive), -newest[name]))
    kept = frozenset(wanted[: max(0, room - 1)])
    return [name for name in all_names if name in kept]


def _named_by_verdict(run: RunView) -> frozenset[str]:
    """Return the rows that the run's violations concern."""
    if run.outcome is None or run.outcome.verdict != "FAIL":
        return frozenset()
    rows = (
        next((name for name in violation.subjects or () if name in run.rows), "")
        for violation in run.outcome.violations.evidence
    )
    return frozenset(filter(None, rows))


def _has_open_value(run: RunView, name: str) -> bool:
    """Return whether a row has a value in an `until` column that has not been cleared yet."""
    cells = run.rows.get(name, {})
    return any(
        column.until and (cell := cells.get(i)) is not None and cell.value is not None
        for i, column in enumerate(run.view.column)
    )


def _differs_between_sides(both: list[RunView], name: str) -> bool:
    """Return whether a row's values rank differently in two runs that both have verdicts."""
    if len(both) < 2 or any(run.outcome is None for run in both):
        return False
    return any(len({rank_of_cell(run, name, i) for run in both}) > 1 for i in range(len(both[0].view.column)))


def _has_style(run: RunView, name: str, style: str) -> bool:
    """Return whether any value in a row has `style`."""
    return any(glyph_and_style(run, name, i)[1] == style for i in run.rows.get(name, {}))


def _counts(run: RunView) -> list[list[Span]]:
    """Render the record counts by kind, for an incident that defines no table or diagram."""
    counts = sorted((key, count) for key, count in run.counts.items() if not key.startswith("trace/"))
    return [[(f" {key.replace('.jsonl:', '  '):<32}", "dim"), (str(count), "")] for key, count in counts]
