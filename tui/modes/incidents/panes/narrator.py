"""Writes the narration line of the incident screens: a sentence or two on the current state, and what to press next.

For example: "The broken run had 10 violations. Press v to run both variants with the same seed."

An incident has a broken and a fixed *variant*, which differ in their settings. The *minimal fix* is the smallest set of
setting changes that fixes the broken variant.

A run injects the faults that the incident's spec plans. In a *manual run*, the user chooses each fault instead.

A finished run is checked against the incident's rules, and each breach is a *violation*. A run is *inconclusive* if a
precondition for passing or failing is unmet, for example because the fault was skipped.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from cluster.core.types import SECOND
from scenarios.records.outcome import Outcome, fault_name, variant_name
from scenarios.spec.faults import RESPONSE_FAULTS
from scenarios.spec.view import rule_display_name
from scenarios.watch.messages import NO_FAULT
from scenarios.watch.run_view import ObservedFault, RunView
from scenarios.watch.window import describe_window_position, is_window_open
from tui.modes.incidents.details import IncidentDetails
from tui.modes.incidents.panes import manual_prompt
from tui.modes.incidents.panes.fault_text import SIMULTANEOUS_NS, TERMINATING_FAULTS, describe_active_fault
from tui.modes.incidents.panes.run_status import PHASE_LABELS, notable_settings
from tui.modes.incidents.setting_values import displayed_values, editable_values
from tui.modes.incidents.state import BROKEN, FIXED, IncidentState
from tui.modes.incidents.view import IncidentView
from tui.state import Row, UiState
from tui.widgets.drawing.spans import duration, fit, format_number, join_names
from tui.widgets.narration import wrap_narration

Sentence = tuple[str, str]  # text and style
UNMET_CONDITIONS_MAX = 2  # the most unmet preconditions to name for an inconclusive run; the rest are counted
# The number of characters that fit in two rows of 80 columns. A longer narration may omit the violated rules.
TWO_ROWS_LENGTH = 150
NARRATED_FAULT_MIN_MS = 300.0  # shorter faults are not narrated, because the text would only flicker


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the narration, or the fault prompt while a manual run waits for the user."""
    frozen_run = next(
        (
            view.runs[variant]
            for variant in (ui.of(IncidentState).side, *view.running_sides)
            if variant in view.runs and view.runs[variant].pending_faults
        ),
        None,
    )
    if frozen_run is not None and ui.screen == "run":
        return fit(manual_prompt.render_prompt(view, frozen_run, width), width, height, ascii=ui.ascii)
    return fit(wrap_narration(*current_sentence(view, ui), ui, width, height), width, height, ascii=ui.ascii)


def current_sentence(view: IncidentView, ui: UiState) -> Sentence:
    """Return the text and style for the catalog, a run in progress, or the finished runs."""
    state = ui.of(IncidentState)
    incident = view.incident
    if ui.screen == "incidents":
        return _describe_catalog_entry(view, ui)
    if incident is None:
        return "Loading the incident.", "dim"
    if incident.spec_error:
        return f"The incident spec is invalid: {incident.spec_error}", "bad"
    if not incident.implemented:
        return f"{incident.slug} is not implemented yet; only its original report is available.", "dim"
    pending = [
        variant for variant in view.running_sides if variant not in view.runs or view.runs[variant].outcome is None
    ]
    for variant in sorted(pending, key=lambda variant: variant != state.side):
        if variant in view.runs and view.runs[variant].description is not None:
            return describe_progress(view, variant, view.runs[variant])
    if pending or view.queued_variants:
        return "The run is starting.", "dim"
    return (
        (_describe_next_run(view, incident, state.side), "text")
        if _has_pending_settings(view, state.side)
        else _describe_finished_runs(view, incident, ui)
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


def _describe_catalog_entry(view: IncidentView, ui: UiState) -> Sentence:
    """Describe the state or latest result of the incident that is selected in the catalog."""
    selected = next((entry for entry in view.catalog if entry.slug == ui.of(IncidentState).slug), None)
    if selected is not None and view.awaits_input:
        return f"{selected.title}: the run is waiting for you to choose a fault. Press enter to open it.", "warn"
    if selected is not None and view.is_busy:
        return f"{selected.title}: a run is in progress. Press enter to open it.", "accent"
    if selected is None:
        return "Each incident runs a broken and a fixed variant on real processes, under the same faults.", "dim"
    if selected.spec_error:
        return f"{selected.title}: the incident spec is invalid: {selected.spec_error}", "bad"
    if not selected.implemented:
        return f"{selected.title}: not implemented yet; only its original report is available.", "dim"
    if selected.errors:
        variant, explanation = next(iter(selected.errors.items()))
        return (
            f"{selected.title}: the latest {variant_name(variant)} run ended without a verdict. {explanation}",
            "warn",
        )
    if selected.last_verdicts.get(BROKEN) == "FAIL" and selected.last_verdicts.get(FIXED) == "PASS":
        return f"{selected.title}: the latest broken run failed and the latest fixed run passed.", "good"
    return f"{selected.title}: press enter to open it, or v to run the broken and fixed variants.", "text"


def describe_progress(view: IncidentView, variant: str, run: RunView, *, at_onset: bool = False) -> Sentence:
    """Describe what is happening in a run.

    Set `at_onset` to describe a fault that has just begun by its planned duration, without the time elapsed.
    """
    name = variant_name(variant)
    if not run.workload_start_ns:
        return f"The {name} run is {PHASE_LABELS.get(run.phase, 'in progress')}.", "dim"
    if run.phase == "ending":
        return "The workload has finished. After the processes exit, the oracle checks the records.", "dim"
    active = [
        fault for fault in run.faults if not fault.ended_ns and not 0 < (fault.duration_ms or 0) < NARRATED_FAULT_MIN_MS
    ]
    if active:
        return _describe_fault(variant, run, _choose_fault_to_narrate(active), at_onset=at_onset)
    if is_window_open(run) and view.incident is not None:
        return f"The vulnerable window is open: {view.incident.vulnerable_window}.", "warn"
    if run.faults and run.faults[-1].step < 0:
        fault = run.faults[-1]
        position = describe_window_position(run, fault)
        return (
            f"Your last command in the {name} run: {fault_name(fault.fault_type)} {fault.target}"
            f"{f', {position}' if position else ''}. "
            "The run is marked as modified.",
            "warn",
        )
    if variant in view.manual_variants and not run.answers:
        return f"The {name} run will freeze before the incident's fault so that you can choose what to inject.", "text"
    if run.answers and set(run.answers) == {NO_FAULT}:
        return f"You skipped the fault in the {name} run. Check whether the run still fails.", "text"
    return _describe_symptoms(view, variant) or f"The {name} run is in progress; its records are shown live.", "text"


def _choose_fault_to_narrate(active_faults: Sequence[ObservedFault]) -> ObservedFault:
    """Return the newest fault. If several started almost together, return the one that the spec lists first."""
    newest = active_faults[-1]
    simultaneous = [
        fault for fault in active_faults if fault.step >= 0 and newest.started_ns - fault.started_ns <= SIMULTANEOUS_NS
    ]
    return min(simultaneous, key=lambda fault: fault.step) if newest.step >= 0 else newest


def _describe_symptoms(view: IncidentView, variant: str) -> str:
    """Return the spec's symptoms to watch for, if this is the broken run with default settings."""
    if variant != BROKEN or view.incident is None or any(label.is_changed for label in notable_settings(view, variant)):
        return ""
    return (
        f"Watch: {'; '.join(text.removesuffix('.') for text in view.incident.symptoms)}."
        if view.incident.symptoms
        else ""
    )


def _describe_fault(variant: str, run: RunView, fault: ObservedFault, *, at_onset: bool) -> Sentence:
    """Describe an active fault: its target, its duration so far, and its purpose in the spec."""
    elapsed_us = (run.now_ns - fault.started_ns) // 1_000
    planned_us = round((fault.duration_ms or 0) * 1_000)
    length = duration(elapsed_us)
    if planned_us > elapsed_us:
        total = duration(planned_us).replace(".0 s", " s")
        length = total if at_onset and elapsed_us < SECOND else f"{length} of {total}"
    planned = (
        run.description.planned_faults[fault.step]
        if run.description is not None and 0 <= fault.step < len(run.description.planned_faults)
        else None
    )
    position = describe_window_position(run, fault)
    # The reason follows a colon. Semicolons also let whole clauses be dropped when space is short.
    reason = planned.reason.replace(": ", "; ").removesuffix(".") if planned is not None else ""
    explanation = f": {reason}" if reason else f", {position}" if position else ""
    manual_note = " (manual)" if fault.step < 0 else ""
    if fault.fault_type in RESPONSE_FAULTS:
        return (
            f"{variant_name(variant).capitalize()} run: "
            f"{_describe_response_fault(fault)}{manual_note}, {fault.hits} affected so far{explanation}.",
            "warn",
        )
    restart_hint = (
        " Press r to restart it."
        if manual_note and fault.fault_type in TERMINATING_FAULTS and not fault.duration_ms
        else ""
    )
    return (
        f"{variant_name(variant).capitalize()} run: "
        f"{describe_active_fault(run, fault)}{manual_note} for {length}{explanation}.{restart_hint}",
        "warn",
    )


def _describe_response_fault(fault: ObservedFault) -> str:
    """Describe a fault that affects RPC responses: "responses from payd to checkout are delayed by 1.5 s each"."""
    caller, _, callee = fault.target.partition(" > ")
    effect = (
        f"delayed by {fault.duration_ms / 1_000:g} s each"
        if fault.fault_type == "hold_response" and fault.duration_ms
        else "dropped after the requests are processed"
    )
    return f"responses from {callee} to {caller} are {effect}"


def _describe_finished_runs(view: IncidentView, incident: IncidentDetails, ui: UiState) -> Sentence:
    """Summarize the finished runs and suggest the next key to press."""
    state = ui.of(IncidentState)
    outcomes = {variant: run.outcome for variant, run in view.runs.items() if run.outcome is not None}
    broken = outcomes.get(BROKEN)
    fixed = outcomes.get(FIXED)
    failures = {
        variant: f"The {variant_name(variant)} run ended without a verdict: {run.lost_reason}."
        for variant, run in view.runs.items()
        if run.lost_reason
    }
    if failures and (state.side in failures or not outcomes):
        return failures.get(state.side, next(iter(failures.values()))), "bad"
    if broken is None and fixed is None:
        return _first_run_hint(view, incident), "text"
    if view.comparable_outcomes is not None and [outcome.verdict for outcome in view.comparable_outcomes] == [
        "FAIL",
        "PASS",
    ]:
        circumstances = "Under the same faults" if view.runs[BROKEN].faults else "With the same workload"
        message = (
            f"{circumstances}, the broken run {_describe_result(view.comparable_outcomes[0])} and the fixed run passed."
        )
        return f"{message} Press t to change one setting, or v to rerun both.", "good"
    if view.comparable_outcomes is not None and view.comparable_outcomes[0].manual_action_log:
        results = {outcome.variant: _describe_result(outcome) for outcome in view.comparable_outcomes}
        is_same = len({*results.values()}) == 1
        result = (
            f"both {results['broken']}"
            if is_same
            else " and ".join(
                f"the {variant_name(variant)} run {description}" for variant, description in results.items()
            )
        )
        return (
            f"Applied to both runs: {join_names(view.comparable_outcomes[0].format_manual_actions())}. "
            f"Result: {result}. "
            "Press b or c to use the original faults.",
            "warn",
        )
    if (
        view.comparable_outcomes is not None
        and (explanation := _explain_fixed_run(view, *view.comparable_outcomes)) is not None
    ):
        return explanation
    fixed_only = fixed is not None and (
        broken is None or (view.is_from_earlier_session(BROKEN) and not view.is_from_earlier_session(FIXED))
    )
    shown = fixed if fixed_only else broken
    assert shown is not None
    if shown.verdict == "VACUOUS":
        return _explain_inconclusive(view.runs[shown.variant], shown)
    if shown.verdict == "ERROR":
        return f"The run ended without a verdict: {shown.error}", "bad"
    if shown.manual_action_log:
        return _describe_manual_run(incident, view.runs[shown.variant], shown), "warn"
    if modified := _describe_changed_settings(incident, shown):
        is_part_of_fix = shown.variant == BROKEN and state.setting in {
            assignment.partition("=")[0] for assignment in incident.missing_fix_settings(shown)
        }
        next_keys = (
            f"Press t to change {state.setting}, then b to rerun."
            if is_part_of_fix
            else "Press tab and ↓ to select a setting. Press v to run both."
        )
        return f"{_describe_changed_run(view, incident, shown, modified)} {next_keys}", "text"
    rules = join_names(_violated_rules(view.runs[shown.variant], shown), 3)
    result = f"{_describe_result(shown)}{f': {rules}' if rules else ''}"
    return f"The {variant_name(shown.variant)} run {result}. Press v to run both variants with the same seed.", "text"


def _explain_fixed_run(view: IncidentView, broken: Outcome, fixed: Outcome) -> Sentence | None:
    """Explain an unexpected result of the fixed run, or return None if describing the broken run is enough."""
    if (broken.verdict, fixed.verdict) == ("FAIL", "VACUOUS"):
        message, style = _explain_inconclusive(view.runs[FIXED], fixed)
        return f"Fixed run: {message[0].lower()}{message[1:]}", style
    if fixed.verdict == "FAIL":
        failed = f"The fixed run {'also ' if broken.verdict == 'FAIL' else ''}{_describe_result(fixed)}"
        return f"{failed}, which is unexpected: this machine may be overloaded. Press v to rerun both.", "warn"
    return None


def _describe_manual_run(incident: IncidentDetails, run: RunView, outcome: Outcome) -> str:
    """Describe the user's actions in a manual run and their result, and say how to rerun both variants."""
    repeated = run.answers and {*run.answers} != {NO_FAULT}  # otherwise v uses the spec's faults
    result = f"{outcome.verdict} with {_format_violation_count(outcome.violations.count)}"
    final_outcome = replace(outcome, settings=outcome.settings | run.settings)  # includes changes made during the run
    modified = _describe_changed_settings(incident, final_outcome)
    fault_summary = manual_prompt.summarize_manual_faults(run)
    if outcome.variant != BROKEN:
        rerun_hint = ""
    elif not repeated:
        rerun_hint = " Press v to run both variants with the original faults."
    elif modified:  # settings changed by hand are not repeated
        rerun_hint = " Press v to run both variants with these faults and default settings."
    else:
        rerun_hint = " Press v to run both variants with these faults."
    if not fault_summary:
        return f"{result} after manual actions: {join_names(outcome.format_manual_actions())}.{rerun_hint}"
    if not modified:
        return f"{fault_summary}: {result}.{rerun_hint}"
    is_partial_fix = (
        outcome.variant == BROKEN and outcome.verdict == "FAIL" and incident.missing_fix_settings(final_outcome)
    )
    needed = _describe_missing_settings(incident, final_outcome) if is_partial_fix else ""
    return f"With {modified}: {result}.{needed} {fault_summary}.{rerun_hint}"


def _describe_changed_run(view: IncidentView, incident: IncidentDetails, outcome: Outcome, changes_text: str) -> str:
    """Describe the result of a run with changed settings: remaining violations and what the fix still needs."""
    broken = outcome.variant == BROKEN
    message = f"With only {changes_text}, the run" if broken else f"With {changes_text}, the fixed run"
    before = view.baseline_violations if broken else 0
    if outcome.verdict != "FAIL":
        lacking = incident.missing_fix_settings(outcome) if broken else []
        fix_note = (
            f" A reliable fix also needs {join_names(lacking, 3)}."
            if 0 < len(lacking) < len(incident.minimal_fix)
            else ""
        )
        return f"{message} passed{f' (before: {_format_violation_count(before)})' if before else ''}.{fix_note}"
    rules = join_names(_violated_rules(view.runs[outcome.variant], outcome), 3)
    failed = f"{'still ' if 0 < before <= outcome.violations.count else ''}{_describe_result(outcome)}"
    failed += f" instead of {format_number(before)}" if before > outcome.violations.count else ""
    needed = _describe_missing_settings(incident, outcome) if broken else ""
    full_text = f"{message} {failed}{f': {rules}' if rules else ''}.{needed}"
    return full_text if len(full_text) <= TWO_ROWS_LENGTH or not needed else f"{message} {failed}.{needed}"


def _violated_rules(run: RunView, outcome: Outcome) -> list[str]:
    """Return the violated rules, most frequent first."""
    by_count = sorted(outcome.violations.by_rule, key=lambda rule: -outcome.violations.by_rule[rule])
    return [rule_display_name(run.view, rule) for rule in by_count]


def _describe_missing_settings(incident: IncidentDetails, outcome: Outcome) -> str:
    """Name the settings that a failed run would also have needed to be fixed."""
    if lacking := incident.missing_fix_settings(outcome):
        return (
            f" The fix also needs {join_names(lacking, 3)}."
            if len(lacking) < len(incident.minimal_fix)
            else f" The fix is {join_names(lacking, 3)}."
        )
    # The run had the whole minimal fix, so name the other settings in which it differs from the fixed variant.
    other_settings = [
        f"{setting.name}={setting.fixed_value}"
        for setting in incident.settings
        if outcome.settings.get(setting.name) != setting.fixed_value
    ]
    return f" The fixed variant also sets {join_names(other_settings, 3)}." if other_settings else ""


def _explain_inconclusive(run: RunView, outcome: Outcome) -> Sentence:
    """Explain why a run is inconclusive."""
    if run.answers and set(run.answers) == {NO_FAULT} and outcome.violations.count:
        impact = (
            f"the run still had {_format_violation_count(outcome.violations.count)}: "
            f"{join_names(_violated_rules(run, outcome), 3)}"
        )
        explanation = "For a verdict, press v to run both variants with the fault."
        return f"You skipped the fault, and {impact}. {explanation}", "warn"
    if run.answers and set(run.answers) == {NO_FAULT}:
        return (
            "You skipped the fault, and the run had no violations. Press v to run both variants with the fault.",
            "text",
        )
    if run.timed_out:
        return (
            "Inconclusive: the run timed out because this machine is busy. Press v to retry with more time.",
            "warn",
        )
    unmet = join_names([name for name, met in outcome.conditions().items() if not met], UNMET_CONDITIONS_MAX)
    if outcome.manual_action_log and (fault_summary := manual_prompt.summarize_manual_faults(run)):
        # A killed process that was never restarted can leave the workload unfinished.
        unfinished = replace(run, faults=()).timed_out and not outcome.violations.count
        result = (
            "the workload never finished, so the run is inconclusive"
            if unfinished
            else f"the run {_describe_result(outcome)}"
        )
        return f"{fault_summary}. Result: {result}. Press m to retry.", "text"
    rerun_hint = "" if outcome.manual_action_log else " Press v to retry."
    return f"The run is inconclusive. Conditions not met: {unmet}.{rerun_hint}", "warn"


def _describe_result(outcome: Outcome) -> str:
    if outcome.verdict == "FAIL" or outcome.violations.count:
        return f"had {_format_violation_count(outcome.violations.count)}"
    return "passed" if outcome.verdict == "PASS" else "had no violations"


def _format_violation_count(violation_count: int) -> str:
    return f"{format_number(violation_count)} violation{'' if violation_count == 1 else 's'}"


def _describe_changed_settings(incident: IncidentDetails, outcome: Outcome) -> str:
    """List the settings that differ from the variant's defaults: "fencing=on"."""
    settings = {setting.name: setting.default_value(outcome.variant) for setting in incident.settings}
    return join_names(
        [f"{name}={value}" for name, value in outcome.settings.items() if settings.get(name, value) != value]
    )


def _first_run_hint(view: IncidentView, incident: IncidentDetails) -> str:
    """Describe how to start the first run and how long it takes."""
    estimate = f" (about {view.expected_total_s:.0f} s)" if view.expected_total_s else ""
    manual_hint = " Press m to inject the faults manually." if incident.fault_kinds else ""
    if not view.stored_runs_loaded:
        return "Looking for earlier runs."
    return f"No runs yet. Press enter to run both variants{estimate}, b for broken or c for fixed.{manual_hint}"
