"""The two-row prompt that asks the user which fault to inject during a manual run of an incident.

A manual run freezes before each fault that the incident spec plans. The first row of the prompt says where the run has
stopped. The second row lists the keys that inject the planned fault, choose another fault or skip it. Each row uses the
longest wording that fits the width. The module also provides the sentence that summarizes the user's faults after the
run.
"""

import re

from msgspec.structs import replace

from scenarios.spec.fault_types import FAULT_TYPES
from scenarios.spec.faults import LINK_FAULTS
from scenarios.watch.run_view import ObservedFault, PendingFault, RunView
from tui.modes.incidents.panes.wording.fault_targets import describe_role, describe_target
from tui.modes.incidents.panes.wording.fault_text import TERMINATING_FAULTS, describe_faults
from tui.modes.incidents.setting_values import find_late_fix
from tui.modes.incidents.view import IncidentView
from tui.state import Row, Span
from tui.widgets.drawing.spans import count, width_of, wrap_to_rows

SUMMARY_FAULTS_MAX = 2  # faults that a summary describes; the rest are counted
FAULTS_WITH_SHORTCUTS = ("pause", "kill", "term")  # for these offers, the prompt also lists g (pause) and x (kill)


def render_prompt(view: IncidentView, run: RunView, width: int) -> list[Row]:
    """Render the question and the keys that answer it. `run` must have at least one pending fault."""
    first = run.pending_faults[0]
    on_links = first.fault_type in LINK_FAULTS
    subject = "the network" if on_links else describe_role(first.target)
    question = "Inject a network fault?" if on_links else f"Inject a fault into {subject}?"
    window = _window_description(view, run, first.target)
    where = window or f"The original fault targets {subject} here"
    full_reason = first.reason.removesuffix(".")
    # The reason follows a colon, so it must not contain one.
    reasons = [phrase for phrase in (full_reason.replace(": ", "; "), re.split("[:;.] ", full_reason)[0]) if phrase]
    about_injection_point = (f"{where}. The run and its clocks are frozen. {question}", f"{where}. {question}")
    about_fault = tuple(f"Original fault: {phrase}. Inject it?" for phrase in reasons)
    if not window:
        questions = (*(f"{where}: {phrase}. {question}" for phrase in reasons), *about_fault, *about_injection_point)
    else:  # the spec's window already describes this point
        questions = (*about_injection_point, *about_fault)
    if (late_fix := find_late_fix(view, run)) is not None:
        assignment, limitation = late_fix
        questions = (
            f"{assignment} is set, but {limitation}. {question}",
            f"{assignment} is set, but {limitation}. Inject a fault?",
            *questions,
        )
    questions = (*questions, f"{where}. Inject a fault?", f"The run is frozen. {question}")
    first_offer = _describe_first_offer(run)
    all_offers = _describe_all_offers(run)
    short_keys = " · g: pause 1–9 s · x: kill" if first.fault_type in FAULTS_WITH_SHORTCUTS else ""
    long_keys = ", g to pause 1–9 s, x to kill" if short_keys else ""
    answers = (
        f"Press enter to {all_offers} (original fault){long_keys}, : for a command, or space to skip.",
        f"enter: {all_offers} (original){short_keys} · space: skip",
        f"enter: {all_offers} (original) · space: skip",
        f"enter: {all_offers} · space: skip",
        f"enter: {first_offer} (original){short_keys} · space: skip",
        f"enter: {first_offer} · space: skip",
        "enter: original fault · space: skip",
    )
    return [_longest_that_fits(questions, width, "warn"), _longest_that_fits(answers, width, "text")]


def _describe_first_offer(run: RunView) -> str:
    """Describe the first offered fault, such as "pause w1 for 2.5 s", and count the others."""
    more = len(run.pending_faults) - 1
    return _describe_offer(run, run.pending_faults[0]) + (f" (and {more} more)" if more else "")


def _describe_all_offers(run: RunView) -> str:
    """Describe all offered faults: "partition kv5 for 10 s, and kill kv1"."""
    return ", and ".join(dict.fromkeys(_describe_offer(run, offer) for offer in run.pending_faults))


def _describe_offer(run: RunView, offer: PendingFault) -> str:
    duration = (
        f"{', restart after' if offer.fault_type in TERMINATING_FAULTS else ' for'} {offer.duration_ms / 1_000:g} s"
        if offer.duration_ms
        else ""
    )
    if offer.fault_type in LINK_FAULTS:
        target = describe_target(run, ObservedFault(0, offer.fault_type, offer.target, "", offer.duration_ms, 0))
    else:
        target = describe_role(offer.target)
    return f"{FAULT_TYPES[offer.fault_type].imperative} {target}{duration}"


def summarize_manual_faults(run: RunView) -> str:
    """Summarize the user's faults, as in "You paused w1 for 2.5 s, inside the window".

    Return "" if the run never prompted the user, had no faults, or had user actions other than faults and setting
    changes.
    """
    faults = tuple(fault for fault in run.faults if fault.fault_type != "set")
    if not (run.answers and faults) or any(fault.fault_type not in FAULT_TYPES for fault in faults):
        return ""
    descriptions = describe_faults(replace(run, faults=faults))
    more = (
        [f"injected {count(len(descriptions) - SUMMARY_FAULTS_MAX, 'more fault')}"]
        if len(descriptions) > SUMMARY_FAULTS_MAX
        else []
    )
    phrases = [*descriptions[:SUMMARY_FAULTS_MAX], *more]
    return f"You {', and '.join(part for part in (', '.join(phrases[:-1]), phrases[-1]) if part)}"


def _window_description(view: IncidentView, run: RunView, target: str) -> str:
    """Return the spec's description of the vulnerable window, or "" if the window does not apply to `target`."""
    window = run.description.window if run.description is not None else None
    if window is not None and window.process == target and view.incident is not None:
        description = view.incident.vulnerable_window
        return description if description.split()[0] in run.processes else description[0].upper() + description[1:]
    return ""


def _longest_that_fits(texts: tuple[str, ...], width: int, style: str) -> Row:
    text = next((text for text in texts if width_of([Span(text)]) + 2 <= width), texts[-1])
    return wrap_to_rows(text, width - 1, style, " ", lines_max=1)[0]
