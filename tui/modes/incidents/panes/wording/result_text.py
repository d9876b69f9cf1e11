"""Describes the result of an incident's finished runs, and suggests what to press next.

A typical description is: "The broken run had 10 violations. Press v to run both variants with the same seed."

A run is *inconclusive* (VACUOUS) if it lacks a precondition for passing or failing, for example because its fault was
skipped.
"""

from msgspec.structs import replace

from scenarios.records.outcome import Outcome, variant_name
from scenarios.spec.view import rule_display_name
from scenarios.watch.messages import NO_FAULT
from scenarios.watch.run_view import RunView
from tui.modes.incidents.details import IncidentDetails
from tui.modes.incidents.panes import manual_prompt
from tui.modes.incidents.state import BROKEN, FIXED, IncidentState
from tui.modes.incidents.view import IncidentView
from tui.state import Span, UiState
from tui.widgets.drawing.spans import count, format_number, join_names

UNMET_CONDITIONS_MAX = 2  # the most unmet preconditions to name for an inconclusive run; the rest are counted
# The number of characters that fit in two rows of 80 columns. A longer text may omit the names of the failed checks.
TWO_ROWS_LENGTH = 150


def describe_finished_runs(view: IncidentView, incident: IncidentDetails, ui: UiState) -> Span:
    """Summarize the finished runs and suggest the next key to press."""
    state = ui.mode_state(IncidentState)
    outcomes = {variant: run.outcome for variant, run in view.runs.items() if run.outcome is not None}
    broken = outcomes.get(BROKEN)
    fixed = outcomes.get(FIXED)
    failures = {
        variant: f"The {variant_name(variant)} run ended without a verdict: {run.lost_reason}."
        for variant, run in view.runs.items()
        if run.lost_reason
    }
    if failures and (state.variant in failures or not outcomes):
        return Span(failures.get(state.variant, next(iter(failures.values()))), "bad")
    if broken is None and fixed is None:
        return Span(_first_run_hint(view, incident), "text")
    if view.comparable_outcomes is not None and (sentence := _describe_pair(view, *view.comparable_outcomes)):
        return sentence
    fixed_only = fixed is not None and (
        broken is None or (view.is_from_earlier_session(BROKEN) and not view.is_from_earlier_session(FIXED))
    )
    shown = fixed if fixed_only else broken
    assert shown is not None
    return _describe_single_run(view, incident, shown, state.setting)


def _describe_pair(view: IncidentView, broken: Outcome, fixed: Outcome) -> Span | None:
    """Compare the broken and the fixed run of one seed, or return None if describing the broken run is enough."""
    if (broken.verdict, fixed.verdict) == ("FAIL", "PASS"):
        circumstances = "Under the same faults" if view.runs[BROKEN].faults else "With the same workload"
        message = f"{circumstances}, the broken run {_describe_result(broken)} and the fixed run passed."
        return Span(f"{message} Press t to change one setting, or v to rerun both.", "good")
    if broken.manual_action_log:
        results = {outcome.variant: _describe_result(outcome) for outcome in (broken, fixed)}
        if len({*results.values()}) == 1:
            result = f"both {results[BROKEN]}"
        else:
            result = " and ".join(f"the {variant_name(variant)} run {text}" for variant, text in results.items())
        return Span(
            f"Applied to both runs: {join_names(broken.format_manual_actions())}. "
            f"Result: {result}. "
            "Press b or c to use the original faults.",
            "warn",
        )
    return _explain_fixed_run(view, broken, fixed)


def _describe_single_run(
    view: IncidentView, incident: IncidentDetails, outcome: Outcome, selected_setting: str
) -> Span:
    """Describe one run's result and suggest the next key to press."""
    if outcome.verdict == "VACUOUS":
        return _explain_inconclusive(view.runs[outcome.variant], outcome)
    if outcome.verdict == "ERROR":
        return Span(f"The run ended without a verdict: {outcome.error}", "bad")
    if outcome.manual_action_log:
        return Span(_describe_manual_run(incident, view.runs[outcome.variant], outcome), "warn")
    if modified := _describe_changed_settings(incident, outcome):
        is_part_of_fix = outcome.variant == BROKEN and selected_setting in {
            assignment.partition("=")[0] for assignment in incident.missing_fix_settings(outcome)
        }
        next_keys = (
            f"Press t to change {selected_setting}, then b to rerun."
            if is_part_of_fix
            else "Press S and ↓ to select a setting. Press v to run both."
        )
        return Span(f"{_describe_changed_run(view, incident, outcome, modified)} {next_keys}", "text")
    rules = join_names(_violated_rules(view.runs[outcome.variant], outcome), 3)
    result = f"{_describe_result(outcome)}{f': {rules}' if rules else ''}"
    return Span(
        f"The {variant_name(outcome.variant)} run {result}. Press v to run both variants with the same seed.", "text"
    )


def _explain_fixed_run(view: IncidentView, broken: Outcome, fixed: Outcome) -> Span | None:
    """Explain an unexpected result of the fixed run, or return None if describing the broken run is enough."""
    if (broken.verdict, fixed.verdict) == ("FAIL", "VACUOUS"):
        message, style = _explain_inconclusive(view.runs[FIXED], fixed)
        return Span(f"Fixed run: {message[0].lower()}{message[1:]}", style)
    if fixed.verdict == "FAIL":
        failed = f"The fixed run {'also ' if broken.verdict == 'FAIL' else ''}{_describe_result(fixed)}"
        cause = fixed.describe_stall() or "this machine may be overloaded"
        return Span(f"{failed}, which is unexpected: {cause}. Press v to rerun both.", "warn")
    return None


def _describe_manual_run(incident: IncidentDetails, run: RunView, outcome: Outcome) -> str:
    """Describe the user's actions in a manual run and their result, and say how to rerun both variants."""
    repeated = run.answers and {*run.answers} != {NO_FAULT}  # otherwise v uses the spec's faults
    result = f"{outcome.verdict} with {count(outcome.violations.count, 'violation')}"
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
        comparison = f" (before: {count(before, 'violation')})" if before else ""
        return f"{message} passed{comparison}.{fix_note}"
    rules = join_names(_violated_rules(view.runs[outcome.variant], outcome), 3)
    failed = f"{'still ' if 0 < before <= outcome.violations.count else ''}{_describe_result(outcome)}"
    failed += f" instead of {format_number(before)}" if before > outcome.violations.count else ""
    needed = _describe_missing_settings(incident, outcome) if broken else ""
    full_text = f"{message} {failed}{f': {rules}' if rules else ''}.{needed}"
    return full_text if len(full_text) <= TWO_ROWS_LENGTH or not needed else f"{message} {failed}.{needed}"


def _violated_rules(run: RunView, outcome: Outcome) -> list[str]:
    """Return the names of the checks (rules) that the run violated, most frequent first."""
    by_count = sorted(outcome.violations.by_rule, key=lambda rule: -outcome.violations.by_rule[rule])
    return [rule_display_name(run.view_spec, rule) for rule in by_count]


def _describe_missing_settings(incident: IncidentDetails, outcome: Outcome) -> str:
    """Name the settings that belong to the fix but that this failed run lacked."""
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


def _explain_inconclusive(run: RunView, outcome: Outcome) -> Span:
    """Explain why a run is inconclusive."""
    if run.answers and set(run.answers) == {NO_FAULT} and outcome.violations.count:
        impact = (
            f"the run still had {count(outcome.violations.count, 'violation')}: "
            f"{join_names(_violated_rules(run, outcome), 3)}"
        )
        explanation = "For a verdict, press v to run both variants with the fault."
        return Span(f"You skipped the fault, and {impact}. {explanation}", "warn")
    if run.answers and set(run.answers) == {NO_FAULT}:
        return Span(
            "You skipped the fault, and the run had no violations. Press v to run both variants with the fault.",
            "text",
        )
    if outcome.stall is not None and outcome.stall.explains_verdict:
        return Span(f"Inconclusive: {outcome.stall.description}. Press v to retry with more time.", "warn")
    if run.timed_out:
        return Span(
            "Inconclusive: the run timed out because this machine is busy. Press v to retry with more time.",
            "warn",
        )
    unmet = join_names([name for name, met in outcome.labelled_coverage().items() if not met], UNMET_CONDITIONS_MAX)
    if outcome.manual_action_log and (fault_summary := manual_prompt.summarize_manual_faults(run)):
        # A killed process that was never restarted can leave the workload unfinished.
        unfinished = replace(run, faults=()).timed_out and not outcome.violations.count
        result = (
            "the workload never finished, so the run is inconclusive"
            if unfinished
            else f"the run {_describe_result(outcome)}"
        )
        return Span(f"{fault_summary}. Result: {result}. Press m to retry.", "text")
    rerun_hint = "" if outcome.manual_action_log else " Press v to retry."
    return Span(f"The run is inconclusive. Conditions not met: {unmet}.{rerun_hint}", "warn")


def _describe_result(outcome: Outcome) -> str:
    if outcome.verdict == "FAIL" or outcome.violations.count:
        return f"had {count(outcome.violations.count, 'violation')}"
    return "passed" if outcome.verdict == "PASS" else "had no violations"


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
