"""Describes an incident run in progress in one sentence, such as "Broken run: w1 is paused for 1.2 s of 2.5 s".

If a fault is active, the sentence describes it. Otherwise, it says what the user did last or what to watch for.
"""

from collections.abc import Sequence

from cluster.core.types import SECOND
from scenarios.records.outcome import fault_name, variant_name
from scenarios.spec.faults import RESPONSE_FAULTS
from scenarios.watch.messages import NO_FAULT
from scenarios.watch.run_view import ObservedFault, RunView
from scenarios.watch.window import describe_window_position, is_window_open
from tui.modes.incidents.panes.run_status import PHASE_LABELS, notable_settings
from tui.modes.incidents.panes.wording.fault_text import SIMULTANEOUS_NS, TERMINATING_FAULTS, describe_active_fault
from tui.modes.incidents.state import BROKEN
from tui.modes.incidents.view import IncidentView
from tui.state import Span
from tui.widgets.drawing.spans import duration

NARRATED_FAULT_MIN_MS = 300.0  # shorter faults are not narrated, because the text would only flicker


def describe_progress(view: IncidentView, variant: str, run: RunView, *, at_onset: bool = False) -> Span:
    """Describe what is happening in a run.

    With `at_onset`, a fault that has just begun shows only its planned duration: "for 2.5 s", not "for 0.1 s of 2.5 s".
    """
    name = variant_name(variant)
    if not run.workload_start_ns:
        return Span(f"The {name} run is {PHASE_LABELS.get(run.phase, 'in progress')}.", "dim")
    if run.phase == "ending":
        return Span("The workload has finished. After the processes exit, the oracle checks the records.", "dim")
    active = [
        fault for fault in run.faults if not fault.ended_ns and not 0 < (fault.duration_ms or 0) < NARRATED_FAULT_MIN_MS
    ]
    if active:
        return _describe_fault(variant, run, _choose_fault_to_narrate(active), at_onset=at_onset)
    if is_window_open(run) and view.incident is not None:
        return Span(f"The vulnerable window is open: {view.incident.vulnerable_window}.", "warn")
    if run.faults and run.faults[-1].step < 0:
        fault = run.faults[-1]
        position = describe_window_position(run, fault)
        return Span(
            f"Your last command in the {name} run: {fault_name(fault.fault_type)} {fault.target}"
            f"{f', {position}' if position else ''}. "
            "The run is marked as modified.",
            "warn",
        )
    if variant in view.manual_variants and not run.answers:
        return Span(
            f"The {name} run will freeze before the incident's fault so that you can choose what to inject.", "text"
        )
    if run.answers and set(run.answers) == {NO_FAULT}:
        return Span(f"You skipped the fault in the {name} run. Check whether the run still fails.", "text")
    return Span(
        _describe_symptoms(view, variant) or f"The {name} run is in progress; its records are shown live.", "text"
    )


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


def _describe_fault(variant: str, run: RunView, fault: ObservedFault, *, at_onset: bool) -> Span:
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
        return Span(
            f"{variant_name(variant).capitalize()} run: "
            f"{_describe_response_fault(fault)}{manual_note}, {fault.hits} affected so far{explanation}.",
            "warn",
        )
    restart_hint = (
        " Press r to restart it."
        if manual_note and fault.fault_type in TERMINATING_FAULTS and not fault.duration_ms
        else ""
    )
    return Span(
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
