"""Text and glyphs for the state of runs and processes, shared by the incident panes.

A side is a variant of the incident: "broken", or "canonical" for the fixed one. A run in progress shows only its
elapsed time, never a provisional verdict. The runner is the process that executes a run and reports its events.
"""

from __future__ import annotations

import re
from typing import NamedTuple

from scenarios.watch.run_view import ObservedFault, ObservedProcess, RunView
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
SIDE_LABELS = {"broken": "BROKEN", "canonical": "FIXED"}
_NUMBERED_NAME = re.compile(r"[a-z]+\d+")  # a process name such as "kv4"
# Maps each result of `display_state` to the state of a lab node whose glyph and style the process is drawn with.
_NODE_STATE_BY_PROCESS_STATE = {
    "waiting": "starting",
    "up": "follower",
    "paused": "paused",
    "down": "dead",
    "exited": "learner",
}


def describe_run_state(view: IncidentView, side: str, verb: str = "running", *, compact: bool = False) -> Span:
    """Return the text and style of a run's state: "FAIL  10 violations", "running 9 of about 21 s", "not run yet".

    For a run in progress, the text starts with `verb`, and `compact` shortens it to "running 9/~21 s".
    """
    run = view.runs.get(side)
    if side in view.queued_sides:
        return "queued", "dim"
    if run is None:
        return ("starting", "dim") if side in view.running_sides else ("not run yet", "dim")
    if run.outcome is not None:
        return _describe_verdict(run)
    if run.lost_reason:
        return "ended without a verdict", "bad"
    if run.pending_faults:  # a manual run that is waiting for the user to choose a fault
        return f"FROZEN {run.frozen_ns // 1_000_000_000} s", "warn"
    return (
        _describe_progress(view, side, verb, compact=compact) if run.phase == "running" else PHASE_LABELS[run.phase]
    ), "accent"


def _describe_progress(view: IncidentView, side: str, verb: str = "running", *, compact: bool = False) -> str:
    """Describe a run's elapsed time, as in "running 9 of about 21 s".

    The total is the expected duration or, if that is unknown, the spec's time limit.
    """
    run = view.runs[side]
    assert run.description is not None
    expected_s = view.expected_duration_s.get(side, 0.0)
    if run.workload_elapsed_s < expected_s:
        total = f"{'/~' if compact else ' of about '}{max(1.0, expected_s):.0f}"
    else:
        total = f"{'/' if compact else ' of at most '}{run.description.duration_s:.0f}"
    return f"{verb} {run.workload_elapsed_s:.0f}{total} s".lstrip()


def describe_run_state_briefly(view: IncidentView, side: str, verb: str = "running", *, compact: bool = False) -> Span:
    """Describe a run's state briefly: "FAIL 10", "PASS". `verb` and `compact` apply to a run in progress."""
    text, style = describe_run_state(view, side, verb, compact=compact)
    run = view.runs.get(side)
    if run is not None and run.outcome is not None:
        violations = run.outcome.violations.count
        return f"{run.outcome.verdict}{f' {format_number(violations)}' if violations else ''}", style
    return text, style


class SettingLabel(NamedTuple):
    """A setting's value in one run. `is_changed` is true if the user changed it from the variant's default."""

    name: str
    value: str
    is_changed: bool


def notable_settings(view: IncidentView, side: str) -> list[SettingLabel]:
    """Return the settings of a side's displayed run that differ between the variants or that the user changed."""
    values = view.shown_values(side)
    labels: list[SettingLabel] = []
    for setting in view.settings:
        is_changed = values.get(setting.name) != setting.default_value(side)
        if is_changed or setting.broken_value != setting.fixed_value:
            labels.append(SettingLabel(setting.name, values.get(setting.name, ""), is_changed))
    return labels


def _describe_verdict(run: RunView) -> Span:
    assert run.outcome is not None
    verdict = run.outcome.verdict
    text = f"{verdict}  {count(run.outcome.violations.count, 'violation')}" if verdict in ("FAIL", "PASS") else verdict
    return text, VERDICT_STYLES[verdict]


def elapsed_us(run: RunView) -> int:
    """Return how long the workload has been running, or ran."""
    return int(run.workload_elapsed_s * 1e6)


def display_state(process: ObservedProcess, run: RunView) -> str:
    """Return the state to display for a process: "waiting" (not started), "up", "paused", "down" or "exited".

    The runner reports every process that has ended as "gone". Such a process is "down" if a signal killed it during
    the workload, and "exited" if it ended by itself or when the run shut down.
    """
    if process.state != "gone":
        return "exited" if run.lost_reason else process.state  # an aborted run stops all its processes
    ended_with_run = bool(run.ended_ns and process.spans and process.spans[-1].from_ns >= run.ended_ns)
    return "exited" if process.exit_status >= 0 or ended_with_run else "down"


def process_glyph(process: ObservedProcess, run: RunView, *, ascii: bool) -> Span:
    """Return the glyph and style for a process's state."""
    node_state = _NODE_STATE_BY_PROCESS_STATE[display_state(process, run)]
    shape, plain, _ = NODE_GLYPHS[node_state]
    return plain if ascii else shape, node_state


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
