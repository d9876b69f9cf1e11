"""The incident catalog pane: incidents by family, with their latest verdicts and a marker on the running one.

A *family* is a group of related incidents. If the latest run ended without a verdict, the pane keeps the previous
verdict and shows the error beside it.
"""

from scenarios.records.outcome import format_incident_number
from tui.modes.incidents.details import CatalogEntry
from tui.modes.incidents.panes.run_status import VARIANT_LABELS, VERDICT_STYLES
from tui.modes.incidents.state import VARIANTS, IncidentState
from tui.modes.incidents.view import IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, fit, pad, width_of, window_around

TITLE_WIDTH_MIN = 30  # a narrower pane omits the verdicts
VERDICT_WIDTH = 8  # fits "VACUOUS"; a longer text takes its room from the title


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the heading and the part of the list around the selected incident."""
    if not view.catalog:
        return fit([[Span(" loading incidents", "dim")]], width, height)
    lines, selected_line = _render_list(view, ui, width)
    list_height = max(0, height - 1)
    shown = window_around(len(lines), selected_line, list_height)
    return fit([_render_heading(width), *(lines[i] for i in shown)], width, height, ascii=ui.ascii)


def _render_heading(width: int) -> list[Span]:
    headings = [Span(VARIANT_LABELS[variant].lower().ljust(VERDICT_WIDTH), "axis") for variant in VARIANTS]
    return _join_columns([Span("    incident", "axis")], headings, width)


def _join_columns(title: list[Span], verdicts: list[Span], width: int) -> list[Span]:
    title_width = width - width_of(verdicts)
    if title_width < TITLE_WIDTH_MIN:
        return title
    spans = list(clip(title, title_width - 1))
    pad(spans, title_width)
    return [*spans, *verdicts]


def _render_list(view: IncidentView, ui: UiState, width: int) -> tuple[list[list[Span]], int]:
    """Render all incidents below their family headings. Return the lines and the index of the selected one."""
    lines: list[list[Span]] = []
    family = ""
    selected_line = 0
    running_view = view.running_view
    for entry in view.catalog:
        if entry.family != family:
            family = entry.family
            lines.append([Span(f" {family}", "heading")])
        is_selected = entry.slug == ui.mode_state(IncidentState).slug
        if is_selected:
            selected_line = len(lines)
        running = (
            _running_state_by_variant(running_view)
            if running_view is not None and running_view.slug == entry.slug
            else {}
        )
        lines.append(_render_entry(entry, width, running, is_selected=is_selected))
    return lines, selected_line


def _running_state_by_variant(running_view: IncidentView) -> dict[str, str]:
    awaiting_input = {variant for variant, run in running_view.runs.items() if run.pending_faults}
    return {
        variant: "needs input"
        if variant in awaiting_input
        else "running"
        if variant in running_view.running_variants
        else "queued"
        for variant in (*running_view.running_variants, *running_view.queued_variants)
    }


def _render_entry(
    entry: CatalogEntry, width: int, running_state_by_variant: dict[str, str], *, is_selected: bool
) -> list[Span]:
    highlight = "+selected" if is_selected else ""
    mark = Span("▸", "selected") if is_selected else Span("▶", "accent") if running_state_by_variant else Span(" ")
    spans: list[Span] = [mark, Span(f"{format_incident_number(entry.number)} ", f"axis{highlight}")]
    spans.append(Span(entry.title, f"{'text' if entry.implemented else 'dim'}{highlight}"))
    if not entry.implemented:
        text, style = Span("invalid spec", "bad") if entry.spec_error else Span("not implemented", "faint")
        return _join_columns(spans, [Span(text.ljust(2 * VERDICT_WIDTH), style)], width)
    verdicts: list[Span] = []
    for i, variant in enumerate(VARIANTS, 1):
        verdict = entry.last_verdicts.get(variant, "")
        if variant in running_state_by_variant:
            verdicts.append(Span(running_state_by_variant[variant], "accent"))
        else:
            verdicts.append(Span(verdict or "–", VERDICT_STYLES.get(verdict, "faint")))
            if variant in entry.errors and verdict != "ERROR":
                verdicts.append(Span(", ERROR", VERDICT_STYLES["ERROR"]))  # a later run ended without a verdict
        pad(verdicts, max(i * VERDICT_WIDTH, width_of(verdicts) + 1))
    return _join_columns(spans, verdicts, width)
