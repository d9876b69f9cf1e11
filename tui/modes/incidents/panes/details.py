"""The details pane of the incident catalog: the selected incident's description and settings."""

from tui.modes.incidents.details import SettingInfo
from tui.modes.incidents.view import IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of, wrap_to_rows

PARAGRAPH_LINES_MAX = 40  # per paragraph; the pane scrolls


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the details from offset `ui.scroll`, with a count of the remaining lines."""
    if view.incident is None:
        return fit([[Span(" select an incident with ↑ ↓, then press enter", "dim")]], width, height, ascii=ui.ascii)
    lines = _render_all_lines(view, width)
    start = min(ui.scroll, max(0, len(lines) - height))
    shown = lines[start : start + height]
    if start + height < len(lines) and shown:
        shown[-1] = (Span(f" … {len(lines) - start - height + 1} more lines: ", "warn"), Span("pgdn", "key"))
    return fit(shown, width, height, ascii=ui.ascii)


def _render_all_lines(view: IncidentView, width: int) -> list[Row]:
    incident = view.incident
    assert incident is not None
    lines: list[Row] = wrap_to_rows(
        incident.title, width - 1, "title", f" {incident.number:02} " if incident.number else " ", "title"
    )
    if not incident.implemented:
        problem = (
            f"invalid spec: {incident.spec_error}"
            if incident.spec_error
            else "not implemented; only the original report is available"
        )
        lines += wrap_to_rows(problem, width - 2, "bad" if incident.spec_error else "warn", " ")
    for key, heading, texts in incident.sections:
        lines += [(), (Span(f" {heading}", "heading"),)]
        for text in texts:
            lines += wrap_to_rows(text, width - 2, "", "  ", lines_max=PARAGRAPH_LINES_MAX)
        if key == "canonical" and incident.settings:  # the settings follow the section that describes the fix
            lines += [(), (Span(" SETTINGS  broken → fixed", "heading"),)]
            lines += [row for setting in incident.settings for row in _render_setting(setting, width)]
    return lines


def _render_setting(setting: SettingInfo, width: int) -> list[Row]:
    differs = setting.broken_value != setting.fixed_value
    values = (
        f"{setting.broken_value} → {setting.fixed_value}"
        if differs
        else f"{setting.broken_value} (values: {', '.join(setting.values)})"
    )
    live_note = "  live" if setting.is_live else ""
    head: Row = (
        Span(f"  {setting.name}", "title"),
        Span(f"  {values}", "accent" if differs else "dim"),
        Span(live_note, "warn"),
    )
    description = wrap_to_rows(setting.help, width - 2, "dim", "    ", lines_max=PARAGRAPH_LINES_MAX)
    if width_of(head) <= width:
        return [head, *description]
    name, (_, style), live = head
    return [(name, live), *wrap_to_rows(values, width - 2, style, "    ", lines_max=PARAGRAPH_LINES_MAX), *description]
