"""The chosen incident as it was reported, and what is known of it here."""

from __future__ import annotations

from tui.modes.incidents.view import IncidentView, Toggle
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit, wrapped

LINES_MAX = 12


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Scrolled by `ui.scroll`; what is left below is counted."""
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
    lines: list[Row] = [((f" {card.n:02} {card.title}", "title"),)]
    if not card.built:
        said = f"invalid spec: {card.wrong}" if card.wrong else "not implemented (report only)"
        lines += wrapped(said, width - 2, "bad" if card.wrong else "warn", " ")
    for key, heading, texts in card.parts:
        lines += [(), ((f" {heading}", "heading"),)]
        for text in texts:
            lines += wrapped(text, width - 2, "", "  ", lines_max=LINES_MAX)
        if key == "canonical" and card.toggles:
            lines += [(), ((" SETTINGS  broken → fixed", "heading"),)]
            lines += [row for toggle in card.toggles for row in _toggle(toggle, width)]
    return lines


def _toggle(toggle: Toggle, width: int) -> list[Row]:
    differs = toggle.broken != toggle.canonical
    values = (
        f"{toggle.broken} → {toggle.canonical}" if differs else f"{toggle.broken} (values: {', '.join(toggle.values)})"
    )
    hot = "  live" if toggle.hot else ""
    head: Row = ((f"  {toggle.name}", "title"), (f"  {values}", "accent" if differs else "dim"), (hot, "warn"))
    return [head, *wrapped(toggle.help, width - 2, "dim", "    ")]
