"""Draws the narration of the incident screens: a sentence or two on the current state, and what to press next.

This module chooses what to narrate, and builds the text for the catalog and the next run. `wording.progress_text`
describes a run in progress, and `wording.result_text` describes finished runs.
"""

from scenarios.records.outcome import variant_name
from tui.modes.incidents.details import IncidentDetails
from tui.modes.incidents.panes import manual_prompt
from tui.modes.incidents.panes.wording.progress_text import describe_progress
from tui.modes.incidents.panes.wording.result_text import describe_finished_runs
from tui.modes.incidents.setting_values import displayed_values, editable_values
from tui.modes.incidents.state import BROKEN, FIXED, IncidentState
from tui.modes.incidents.view import IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, join_names
from tui.widgets.narration import wrap_narration


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the narration. While a run waits for the user to choose a fault, render that question instead."""
    frozen_run = next(
        (
            view.runs[variant]
            for variant in (ui.mode_state(IncidentState).variant, *view.running_variants)
            if variant in view.runs and view.runs[variant].pending_faults
        ),
        None,
    )
    if frozen_run is not None and ui.screen == "run":
        return fit(manual_prompt.render_prompt(view, frozen_run, width), width, height, ascii=ui.ascii)
    return fit(wrap_narration(*current_sentence(view, ui), ui, width, height), width, height, ascii=ui.ascii)


def current_sentence(view: IncidentView, ui: UiState) -> Span:
    """Return the text and style for the catalog, a run in progress, or the finished runs."""
    state = ui.mode_state(IncidentState)
    incident = view.incident
    if ui.screen == "incidents":
        return _describe_catalog_entry(view, ui)
    if incident is None:
        return Span("Loading the incident.", "dim")
    if incident.spec_error:
        return Span(f"The incident spec is invalid: {incident.spec_error}", "bad")
    if not incident.implemented:
        return Span(f"{incident.slug} is not implemented yet; only its original report is available.", "dim")
    pending = [
        variant for variant in view.running_variants if variant not in view.runs or view.runs[variant].outcome is None
    ]
    for variant in sorted(pending, key=lambda variant: variant != state.variant):
        if variant in view.runs and view.runs[variant].description is not None:
            return describe_progress(view, variant, view.runs[variant])
    if pending or view.queued_variants:
        return Span("The run is starting.", "dim")
    return (
        Span(_describe_next_run(view, incident, state.variant), "text")
        if _has_pending_settings(view, state.variant)
        else describe_finished_runs(view, incident, ui)
    )


def _has_pending_settings(view: IncidentView, variant: str) -> bool:
    """Return whether the user has changed a setting since the displayed run."""
    return bool(view.overrides.get(variant)) and editable_values(view, variant) != displayed_values(view, variant)


def _describe_next_run(view: IncidentView, incident: IncidentDetails, variant: str) -> str:
    """Describe the settings of a variant's next run and the key that starts it."""
    settings = editable_values(view, variant)
    modified = [
        f"{setting.name}={settings[setting.name]}"
        for setting in incident.settings
        if settings[setting.name] != setting.default_value(variant)
    ]
    what = f"uses {join_names(modified)}" if modified else "uses the default settings again"
    if len(modified) == 1:
        what += " as its only change"
    key = "b" if variant == BROKEN else "c"
    message = f"The next {variant_name(variant)} run {what}: press {key} to run it, or v for both."
    if len(modified) != 1:
        return message
    name = modified[0].partition("=")[0]
    description = next(setting.help for setting in incident.settings if setting.name == name)
    return f"{message} {name}: {' '.join(description.split()).replace('; ', ', ').removesuffix('.')}."


def _describe_catalog_entry(view: IncidentView, ui: UiState) -> Span:
    """Describe the state or latest result of the incident that is selected in the catalog."""
    selected = next((entry for entry in view.catalog if entry.slug == ui.mode_state(IncidentState).slug), None)
    if selected is not None and view.awaits_input:
        return Span(f"{selected.title}: the run is waiting for you to choose a fault. Press enter to open it.", "warn")
    if selected is not None and view.is_busy:
        return Span(f"{selected.title}: a run is in progress. Press enter to open it.", "accent")
    if selected is None:
        return Span("Each incident runs a broken and a fixed variant on real processes, under the same faults.", "dim")
    if selected.spec_error:
        return Span(f"{selected.title}: the incident spec is invalid: {selected.spec_error}", "bad")
    if not selected.implemented:
        return Span(f"{selected.title}: not implemented yet; only its original report is available.", "dim")
    if selected.errors:
        variant, explanation = next(iter(selected.errors.items()))
        return Span(
            f"{selected.title}: the latest {variant_name(variant)} run ended without a verdict. {explanation}",
            "warn",
        )
    if selected.last_verdicts.get(BROKEN) == "FAIL" and selected.last_verdicts.get(FIXED) == "PASS":
        return Span(f"{selected.title}: the latest broken run failed and the latest fixed run passed.", "good")
    return Span(f"{selected.title}: press enter to open it, or v to run the broken and fixed variants.", "text")
