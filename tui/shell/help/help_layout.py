"""Lays out the help screen: the main keys, all keys by topic, and the *legend*, which explains the screen's symbols.

Legends take their symbols from the panes' glyph tables and use the same ASCII translation, so they match the panes
with `--ascii` too.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import zip_longest
from typing import Protocol

from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, fit, width_of, wrap_to_rows
from tui.widgets.legend import Legend

KEY_WIDTH = 7
LABEL_WIDTH = 18
SYMBOL_WIDTH = 6
# From this width, the legend is shown beside the keys.
TWO_COLUMNS_MIN_WIDTH = 105
LEGEND_WIDTH = 42
DIVIDER = " │ "
_LINES_PER_ENTRY_MAX = 20  # the limit for wrapping, set so high that no entry is truncated


class Entry(Protocol):
    """A key or command to list, as implemented by `tui.shell.help.help_entries.HelpEntry`.

    Attributes:
        topic: The heading under which the entry is listed.
        text: The description that follows the label.
        allowed: Whether the user may use the entry now. If not, it is drawn as disabled.
    """

    @property
    def topic(self) -> str: ...
    @property
    def keys(self) -> str: ...
    @property
    def label(self) -> str: ...
    @property
    def text(self) -> str: ...
    @property
    def allowed(self) -> bool: ...


def legend_rows(legend: Legend, ui: UiState, query: str, width: int) -> list[Row]:
    """Lay out the symbols that match `query`."""
    return _fit_to_width(
        list(_matching_symbol_rows(legend, ui, query, width))
        or [(Span(f"No symbol matches “{ui.hide_secrets(query.strip())}”.", "dim"),)],
        ui,
        width,
    )


def _matching_symbol_rows(legend: Legend, ui: UiState, query: str, width: int) -> Iterator[Row]:
    for section, symbols in legend.items():
        shown = [
            (symbol.ascii_glyph if ui.ascii and symbol.ascii_glyph else symbol.glyph, symbol) for symbol in symbols
        ]
        found = [
            (glyph, symbol_entry)
            for glyph, symbol_entry in shown
            if all(w in f"{glyph} {symbol_entry.meaning} {section}".lower() for w in query.lower().split())
        ]
        if found:
            yield (Span(f"LEGEND: {section.upper()}", "heading"),)
        for glyph, symbol in found:
            yield from wrap_to_rows(
                symbol.meaning, width, "", f"{glyph} ".ljust(SYMBOL_WIDTH), symbol.style, _LINES_PER_ENTRY_MAX
            )


def key_rows(
    entries: Sequence[Entry], selected: int, legend: Legend, ui: UiState, query: str, width: int
) -> tuple[list[Row], range]:
    """Lay out the keys under their topics. Return all rows, and the range of rows that show the selected entry.

    If `width` is too narrow for a legend column, the symbols that match `query` are listed below the keys.
    """
    column = _key_list_width(width)
    rows: list[Row] = []
    lines = range(0)
    for index, entry in enumerate(entries):
        first = len(rows)
        if index == 0 or entry.topic != entries[index - 1].topic:
            rows += [*([()] if rows else []), (Span(entry.topic.upper(), "heading"),)]
        rows += _entry_rows(entry, column, is_selected=index == selected)
        if index == selected:
            lines = range(first, len(rows))
    symbols = list(_matching_symbol_rows(legend, ui, query, width)) if query else []
    if symbols and column == width:
        rows += [*([()] if rows else []), *symbols]
    elif symbols and not entries:
        rows.append((Span("Matching symbols are listed on the right.", "dim"),))
    elif not entries:
        rows.append((Span(f"No key matches “{ui.hide_secrets(query.strip())}”.", "warn"),))
    return _fit_to_width(rows, ui, column), lines


def first_page_rows(
    entries: Sequence[Entry], selected: int, own_keys: Mapping[str, str], ui: UiState, width: int
) -> tuple[list[Row], range]:
    """Lay out the main keys, and below them `own_keys`: the help's own keys, each with what it shows.

    Return all rows, and the range of rows that show the selected entry.
    """
    rows, lines = key_rows(entries, selected, {}, ui, "", width)
    # Letters that are typed in the help start a search.
    rows[0] = (*rows[0], Span("  to use them, close this help with ", "dim"), Span("esc", "key"))
    rows += [(), (Span("IN THIS HELP", "heading"),)]
    for key, text in own_keys.items():
        rows.append((Span(f" {key.ljust(KEY_WIDTH)}", "key"), Span(text)))
    return _fit_to_width(rows, ui, _key_list_width(width)), lines


def with_legend(rows: list[Row], legend: Legend, ui: UiState, query: str, width: int, visible: range) -> list[Row]:
    """Add the legend as a second column, if `width` allows it.

    `rows` is the whole key list, and `visible` is the range of rows that is on screen. The legend is placed beside the
    visible rows, so it does not scroll.
    """
    column = _key_list_width(width)
    if column == width:
        return rows
    symbols = legend_rows(legend, ui, query, LEGEND_WIDTH)
    if len(symbols) > len(visible):
        symbols[max(0, len(visible) - 1) :] = [(Span("tab", "key"), Span(" shows the full legend", "dim"))]
    pairs = zip_longest(rows[visible.start : visible.stop], symbols, fillvalue=())
    beside = [(*keys, Span(" " * (column - width_of(keys))), Span(DIVIDER, "line"), *symbol) for keys, symbol in pairs]
    return _fit_to_width([*rows[: visible.start], *beside, *rows[visible.stop :]], ui, width)


def _key_list_width(width: int) -> int:
    """Return the width of the key list: all of `width`, or what remains beside the legend in a wide terminal."""
    return width - LEGEND_WIDTH - len(DIVIDER) if width >= TWO_COLUMNS_MIN_WIDTH else width


def _entry_rows(entry: Entry, width: int, *, is_selected: bool) -> list[Row]:
    key, label, text = ("key", "title", "") if entry.allowed else ("disabled",) * 3
    keys = f"{entry.keys} ".ljust(KEY_WIDTH)
    lead: Row = (Span("▸", "selected") if is_selected else Span(" "), Span(keys, key))
    if entry.label:
        padding = " " * (KEY_WIDTH + LABEL_WIDTH - len(keys + entry.label))
        lead = (*lead, Span(entry.label, f"{label}+selected" if is_selected else label), Span(padding))
    first, *others = wrap_to_rows(entry.text, width, text, " " * width_of(lead), lines_max=_LINES_PER_ENTRY_MAX)
    return [clip((*lead, first[1]), width), *others]


def _fit_to_width(rows: list[Row], ui: UiState, width: int) -> list[Row]:
    return fit(rows, width, len(rows), ascii=ui.ascii)
