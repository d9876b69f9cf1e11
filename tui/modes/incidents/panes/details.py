"""The details pane: the selected incident's report and settings."""

from __future__ import annotations

from tui.modes.incidents.view import IncidentView, Toggle
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit, width_of, wrapped

LINES_MAX = 40  # per paragraph; the pane scrolls


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the details from offset `ui.scroll`, with a count of the remaining lines."""
    if view.card is None:
        return fit([[(" select an incident with ↑ ↓, then press enter", "dim")]], width, height, ascii=ui.ascii)
    lines = _lines(view, width)
    start = min(ui.scroll, max(0, len(lines) - height))
    shown = lines[start : start + height]
    if start + height < len(lines) and shown:
        shown[-1] = ((f" … {len(lines) - start - height + 1} more lines: ", "warn"), ("pgdn", "key"))
    return fit(shown, width, height, ascii=ui.ascii)


def _lines(view: IncidentView, width: int) -> list[Row]:
    card = view.card
    assert card is not None
    lines: list[Row] = wrapped(card.title, width - 1, "title", f" {card.n:02} ", "title")
    if not card.built:
        problem = f"invalid spec: {card.wrong}" if card.wrong else "not implemented (report only)"
        lines += wrapped(problem, width - 2, "bad" if card.wrong else "warn", " ")
    for key, heading, texts in card.parts:
        lines += [(), ((f" {heading}", "heading"),)]
        for text in texts:
            lines += wrapped(text, width - 2, "", "  ", lines_max=LINES_MAX)
        if key == "canonical" and card.toggles:
            lines += [(), ((" SETTINGS  broken → fixed", "heading"),)]
            lines += [row for toggle in card.toggles for row in _setting_rows(toggle, width)]
    return lines


def _setting_rows(toggle: Toggle, width: int) -> list[Row]:
    differs = toggle.broken != toggle.canonical
    values = (
        f"{toggle.broken} → {toggle.canonical}" if differs else f"{toggle.broken} (values: {', '.join(toggle.values)})"
    )
    hot = "  live" if toggle.hot else ""
    head: Row = ((f"  {toggle.name}", "title"), (f"  {values}", "accent" if differs else "dim"), (hot, "warn"))
    description = wrapped(toggle.help, width - 2, "dim", "    ", lines_max=LINES_MAX)
    if width_of(head) <= width:
        return [head, *description]
    name, (_, style), live = head
    return [(name, live), *wrapped(values, width - 2, style, "    ", lines_max=LINES_MAX), *description]
