"""Text and glyphs for the state of incident runs and their processes, shared by the incident panes.

A run in progress shows only its elapsed time, never a provisional verdict.
"""

import re
from enum import Enum, auto
from typing import NamedTuple

from scenarios.watch.run_view import ObservedFault, ObservedProcess, RunView
from tui.modes.incidents.setting_values import displayed_values
from tui.modes.incidents.state import BROKEN, FIXED
from tui.modes.incidents.view import IncidentView
from tui.state import Span
from tui.widgets.drawing.node_glyphs import NODE_GLYPHS
from tui.widgets.drawing.spans import count, format_number

VERDICT_STYLES = {"FAIL": "bad", "PASS": "good", "VACUOUS": "warn", "ERROR": "bad"}
# Maps `RunView.phase` to the text that is shown while a run is starting or finishing.
PHASE_LABELS = {
    "": "starting",
    "servers": "starting servers",
    "processes": "starting processes",
    "waiting": "ready",
    "ending": "checking records",
}
CHANGED_MARK = "*"  # marks a setting that differs from the spec
VARIANT_LABELS = {BROKEN: "BROKEN", FIXED: "FIXED"}
_NUMBERED_NAME = re.compile(r"[a-z]+\d+")  # a process name such as "kv4"
# Processes are drawn with the glyphs of lab nodes. The keys are the results of `display_state`.
_NODE_STATE_BY_PROCESS_STATE = {
    "waiting": "starting",
    "up": "follower",
    "paused": "paused",
    "down": "dead",
    "exited": "learner",
}


class ProgressFormat(Enum):
    """How the elapsed time of a run in progress is written."""

    LONG = auto()  # "running 9 of about 21 s"
    SHORT = auto()  # "running 9/~21 s"
    NUMBERS_ONLY = auto()  # "9/~21 s"


def describe_run_state(view: IncidentView, variant: str) -> Span:
    """Return a run's state for its own pane: "FAIL  10 violations", "running 9 of about 21 s", "not run yet"."""
    return _describe_state(view, variant, ProgressFormat.LONG)


def abbreviate_run_state(
    view: IncidentView, variant: str, progress_format: ProgressFormat = ProgressFormat.LONG
) -> Span:
    """Return a run's state for a title, in which a verdict is shortened to "FAIL 10" or "PASS"."""
    text, style = _describe_state(view, variant, progress_format)
    run = view.runs.get(variant)
    if run is not None and run.outcome is not None:
        violations = run.outcome.violations.count
        return Span(f"{run.outcome.verdict}{f' {format_number(violations)}' if violations else ''}", style)
    return Span(text, style)


def _describe_state(view: IncidentView, variant: str, progress_format: ProgressFormat) -> Span:
    run = view.runs.get(variant)
    if variant in view.queued_variants:
        return Span("queued", "dim")
    if run is None:
        return Span("starting", "dim") if variant in view.running_variants else Span("not run yet", "dim")
    if run.outcome is not None:
        return _describe_verdict(run)
    if run.lost_reason:
        return Span("ended without a verdict", "bad")
    if run.pending_faults:  # a manual run that is waiting for the user to choose a fault
        return Span(f"FROZEN {run.frozen_ns // 1_000_000_000} s", "warn")
    if run.phase != "running":
        return Span(PHASE_LABELS[run.phase], "accent")
    return Span(_describe_progress(run, view.expected_duration_s.get(variant, 0.0), progress_format), "accent")


def _describe_progress(run: RunView, expected_s: float, progress_format: ProgressFormat) -> str:
    """Describe the elapsed time, as in "9 of about 21 s". After `expected_s`, the total shown is the time limit."""
    assert run.description is not None
    is_long = progress_format is ProgressFormat.LONG
    if run.workload_elapsed_s < expected_s:
        total = f"{' of about ' if is_long else '/~'}{max(1.0, expected_s):.0f}"
    else:
        total = f"{' of at most ' if is_long else '/'}{run.description.duration_s:.0f}"
    numbers = f"{run.workload_elapsed_s:.0f}{total} s"
    return numbers if progress_format is ProgressFormat.NUMBERS_ONLY else f"running {numbers}"


class SettingLabel(NamedTuple):
    """A setting's value in one run. `is_changed` is true if the user changed it from the variant's default."""

    name: str
    value: str
    is_changed: bool


def notable_settings(view: IncidentView, variant: str) -> list[SettingLabel]:
    """Return the settings of a variant's displayed run that differ between the variants or that the user changed."""
    values = displayed_values(view, variant)
    labels: list[SettingLabel] = []
    for setting in view.settings:
        is_changed = values.get(setting.name) != setting.default_value(variant)
        if is_changed or setting.broken_value != setting.fixed_value:
            labels.append(SettingLabel(setting.name, values.get(setting.name, ""), is_changed))
    return labels


def _describe_verdict(run: RunView) -> Span:
    assert run.outcome is not None
    verdict = run.outcome.verdict
    text = f"{verdict}  {count(run.outcome.violations.count, 'violation')}" if verdict in ("FAIL", "PASS") else verdict
    return Span(text, VERDICT_STYLES[verdict])


def elapsed_us(run: RunView) -> int:
    """Return how long the workload has been running, or ran."""
    return int(run.workload_elapsed_s * 1e6)


def display_state(process: ObservedProcess, run: RunView) -> str:
    """Return the state to display for a process.

    - "waiting": It has not started.
    - "up": It is running.
    - "paused": It is suspended.
    - "down": A signal killed it during the workload.
    - "exited": It ended by itself, or when the run shut down.
    """
    if process.state != "gone":
        return "exited" if run.lost_reason else process.state  # an aborted run stops all its processes
    ended_with_run = bool(run.ended_ns and process.spans and process.spans[-1].from_ns >= run.ended_ns)
    return "exited" if process.exit_status >= 0 or ended_with_run else "down"


def process_glyph(process: ObservedProcess, run: RunView, *, ascii: bool) -> Span:
    """Return the glyph and style for a process's state."""
    node_state = _NODE_STATE_BY_PROCESS_STATE[display_state(process, run)]
    shape, plain, _ = NODE_GLYPHS[node_state]
    return Span(plain if ascii else shape, node_state)


def process_state_letter(process: ObservedProcess, run: RunView) -> str:
    """Return the state letter beside a process's glyph: "Z" paused, "X" down, "." exited, "…" not started."""
    return {"waiting": "…", "up": "", "paused": "Z", "down": "X", "exited": "."}[display_state(process, run)]


def describe_proxy_ends(process: ObservedProcess) -> str:
    """Name the two processes that a proxy connects ("checkout and payd"). Return "" if `process` is not a proxy."""
    return " and ".join(process.link_ends)


def effective_target(run: RunView, fault: ObservedFault) -> str:
    """Return a fault's target without the processes that this run does not have.

    A spec can target "kv4 kv5" although a setting reduces the cluster to four members. The result is then "kv4".
    """
    words = [word for word in fault.target.split() if word in run.processes or not _NUMBERED_NAME.fullmatch(word)]
    return " ".join(words) if any(word in run.processes for word in words) else fault.target


def has_manual_actions(run: RunView) -> bool:
    """Return whether the user injected a fault or action that the spec did not plan."""
    return any(fault.step < 0 for fault in run.faults)
