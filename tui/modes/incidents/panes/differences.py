"""What differs between the broken and the canonical run, and what was learnt from it: one look tells what the toggles changed.

Law 1: what went wrong stands first, then what differs, then what cures it: alike rows are one, and a column is never cut: one that finds no
room is counted.
Law 2: the lesson stands below it, whole.
Law 3: what the settings that cure it do is said where there is room for all of it.
Law 4: sentences are no longer than an eye follows, where there are rows for that.
"""

from __future__ import annotations

from collections.abc import Mapping

from msgspec.structs import replace

from scenarios.watch.differences import Change, Differences, Value
from tui.modes.incidents.panes import final_texts
from tui.modes.incidents.view import IncidentCard, IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import figure, fit, listed, pad, width_of, wrapped

_SIGNS = {-1: (" ✖", "bad"), 0: ("", ""), 1: (" ✓", "good")}
_NAMES_MAX = 30
_NAMES_TOLD_MAX = 3
_GAP = 2
_LABEL = 14  # cells before what a label is for
_READABLE = 118  # cells of a line of sentences, with its label


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Both runs are judged and can be compared."""
    found = view.differences
    if found is None:
        return []
    parts = _parts(view, found, width, sentences=min(width, _READABLE))
    if sum(map(len, parts)) > height:
        parts = _parts(view, found, width)
    above, table, below = _fitted(parts, height, blank_least=1)
    if len(above) + len(table) + len(below) > height:
        above, table, below = _fitted(_parts(view, found, width, explained=False), height)
    room = max(2, height - len(above) - len(below))
    if len(table) > room:
        hidden = len(table) - room + 1
        table = [*table[: room - 1], [(f"  … {hidden} more", "dim")]]
    return fit([*above, *table, *below], width, height, ascii=ui.ascii)


def lines_wanted(view: IncidentView, width: int) -> int:
    """How high the pane has to be for all of it."""
    return sum(map(len, _parts(view, view.differences, width))) if view.differences is not None else 0


def _fitted(parts: tuple[list[list[Span]], ...], height: int, blank_least: int = 0) -> tuple[list[list[Span]], ...]:
    """Without blank lines for which there is no room; the last one that stays is the one above the lesson."""
    above, table, below = (list(part) for part in parts)
    for part in (above, below):
        while part.count([]) > (blank_least if part is below else 0) and len(above) + len(table) + len(below) > height:
            part.remove([])
    return above, table, below


def _parts(
    view: IncidentView, found: Differences, width: int, *, explained: bool = True, sentences: int = 0
) -> tuple[list[list[Span]], ...]:
    """What went wrong; what may be cut short where there is no room; and what stands whole below it. `sentences`: how wide they are."""
    sentences = sentences or width
    card = view.card if view.card is not None else IncidentCard("", 0, "", built=True, parts=())
    wrong = _labelled("root cause", card.mistake if _is_as_reported(view) else "", sentences)
    table = table_of(found, width)
    helps = {toggle.name: toggle.help for toggle in card.toggles} if explained else {}
    lesson = _labelled("lesson", card.lesson, sentences)
    above = [*wrong, *([[]] if wrong and table else [])]
    below = [
        *([[]] if table or wrong else []),
        *_totals(found, width, helps, sentences),
        *([[]] if lesson else []),
        *lesson,
    ]
    return above, table, below


def _is_as_reported(view: IncidentView) -> bool:
    """Whether the card's own faults did what the card tells: another hand may have broken something else."""
    return (
        view.pair is not None
        and [outcome.verdict for outcome in view.pair] == ["FAIL", "PASS"]
        and not view.pair[0].by_hand
    )


def lines_of(found: Differences, width: int) -> list[str]:
    """The same for a terminal without a dashboard."""
    return ["".join(text for text, _ in line).rstrip() for line in [*table_of(found, width), *_totals(found, width)]]


def table_of(found: Differences, width: int) -> list[list[Span]]:
    """A heading and the rows that decide, or what editors ended with; nothing when only the totals do."""
    if not found.rows:
        return final_texts.rows_of(found.texts, width, _LABEL) if found.texts is not None else []
    names = [_joined_names(row.names) for row in found.rows]
    at = [2 + max(len(found.title), *map(len, names)) + _GAP]
    fitting = 0
    for i, title in enumerate(found.columns):
        widest = max(len(title), *(width_of(_value_before_after(row.changes[i])) for row in found.rows))
        if at[-1] + widest > width and fitting:
            break
        at.append(at[-1] + widest + _GAP)
        fitting += 1
    heading: list[Span] = [(f"  {found.title}", "axis")]
    for i, title in enumerate(found.columns[:fitting]):
        pad(heading, at[i])
        heading.append((title.rstrip(":"), "axis"))
    if fitting < len(found.columns):
        heading.append((f"  and {len(found.columns) - fitting} more", "dim"))
    lines = [heading]
    for name, row in zip(names, found.rows, strict=True):
        line: list[Span] = [(f"  {name}", "")]
        for i, change in enumerate(row.changes[:fitting]):
            pad(line, at[i])
            line += _value_before_after(change)
        lines.append(line)
    return lines


def _joined_names(names: tuple[str, ...]) -> str:
    if len(names) <= _NAMES_TOLD_MAX and len(whole := listed(names)) <= _NAMES_MAX:
        return whole
    first = names[0] if len(names[0]) <= _NAMES_MAX else "…" + names[0][1 - _NAMES_MAX :]
    return f"{first} and {len(names) - 1} more" if len(names) > 1 else first


def _totals(
    found: Differences, width: int, helps: Mapping[str, str] | None = None, sentences: int = 0
) -> list[list[Span]]:
    """Lists, each wrapped where it has to be. `helps`: what each toggle does, said of those that cure."""
    counters = {name: change for name, change in found.totals.items() if name != "violations" or not found.rules}
    counted = {found.rule_words.get(name, name): change for name, change in found.rules.items()} | counters
    totals = [[(f"{name} ", "dim"), *_value_before_after(_as_figures(change))] for name, change in counted.items()]
    settings: dict[str, list[Span]] = {
        name: [(f"{name} ", "dim"), (f"{a} → {b}", "")] for name, (a, b) in found.settings.items()
    }
    differ = found.rows or any(change.broken != change.canonical for change in found.totals.values())
    cure = tuple(name for name in settings if differ and name in found.cure)
    return [
        *_wrapped_list("totals", totals, width),
        *(
            _explained(cure, found.settings, helps, sentences or width)
            if helps
            else _wrapped_list("fixed by", [settings[name] for name in cure], width)
        ),
        *_wrapped_list(
            "also set" if cure else "settings", [settings[name] for name in settings if name not in cure], width
        ),
    ]


def _explained(
    cure: tuple[str, ...], settings: Mapping[str, tuple[str, str]], helps: Mapping[str, str], width: int
) -> list[list[Span]]:
    """Each setting with what it does."""
    told = (f"{name} {settings[name][0]} → {settings[name][1]}: {' '.join(helps[name].split())}" for name in cure)
    return [line for number, text in enumerate(told) for line in _labelled("" if number else "fixed by", text, width)]


def _labelled(label: str, text: str, width: int, style: str = "text") -> list[list[Span]]:
    lines = (
        ["".join(part for part, _ in row) for row in wrapped(text, width - _LABEL - 1, style, "", lines_max=8)]
        if text
        else []
    )
    return [
        [(f"  {'' if number else label:<{_LABEL - 2}}", "heading"), (line, style)] for number, line in enumerate(lines)
    ]


def _wrapped_list(title: str, parts: list[list[Span]], width: int) -> list[list[Span]]:
    lines: list[list[Span]] = []
    line: list[Span] = [(f"  {title:<{_LABEL - 2}}", "heading")]
    for part in parts:
        if width_of(line) > _LABEL and width_of(line) + 3 + width_of(part) >= width:
            lines.append(line)
            line = [(" " * _LABEL, "")]
        line += [(" · ", "faint"), *part] if width_of(line) > _LABEL else part
    return [*lines, line] if parts else []


def _as_figures(change: Change) -> Change:
    return Change(*(replace(value, text=figure(value.text)) for value in (change.broken, change.canonical)))


def _value_before_after(change: Change) -> list[Span]:
    struck = change.broken.rank == change.canonical.rank == -1  # it is what the fault did
    return [
        *_value_with_sign(change.broken, struck=struck),
        (" → ", "faint"),
        *_value_with_sign(change.canonical, struck=struck),
    ]


def _value_with_sign(value: Value, *, struck: bool) -> list[Span]:
    sign, style = (" ▒", "warn") if struck else _SIGNS[value.rank]
    return [(f"{value.text or '·'}{sign}", style or ("" if value.text else "faint"))]
