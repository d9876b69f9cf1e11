"""Text and glyphs for the state of runs and processes, shared by the incident panes.

A run in progress shows only its elapsed time, never a provisional verdict.
"""

from __future__ import annotations

import re

from scenarios.watch.run_view import FaultSeen, ProcessSeen, RunView
from tui.modes.incidents.view import IncidentView
from tui.state import Span
from tui.widgets.drawing.node_glyphs import SHAPES
from tui.widgets.drawing.spans import count, grouped

VERDICT_STYLES = {"FAIL": "bad", "PASS": "good", "VACUOUS": "warn", "ERROR": "bad"}
PHASES = {
    "": "starting",
    "servers": "starting servers",
    "processes": "starting processes",
    "waiting": "ready",
    "ending": "checking records",
}
CHANGED = "*"  # marks a setting that differs from the spec
# Display names of the sides.
NAMES = {"broken": "BROKEN", "canonical": "FIXED"}
_NUMBERED = re.compile(r"[a-z]+\d+")
# process state -> the node state whose glyph and style it uses
_NODE_STATE_SHOWN = {"waiting": "starting", "up": "follower", "paused": "paused", "gone": "dead", "left": "learner"}


def run_state_text(view: IncidentView, side: str, verb: str = "running", *, compact: bool = False) -> Span:
    """Describe a run's state: "FAIL  10 violations", "running 9 of about 21 s", "not run yet"."""
    run = view.runs.get(side)
    if side in view.waiting:
        return "queued", "dim"
    if run is None:
        return ("starting", "dim") if side in view.going else ("not run yet", "dim")
    if run.outcome is not None:
        return _verdict_text(run)
    if run.lost:
        return "ended without a verdict", "bad"
    if run.asks:
        return f"FROZEN {run.stood_ns // 1_000_000_000} s", "warn"
    return (
        _progress_text(view, side, verb, compact=compact) if run.phase == "running" else PHASES[run.phase]
    ), "accent"


def _progress_text(view: IncidentView, side: str, verb: str = "running", *, compact: bool = False) -> str:
    """Describe progress ("running 9 of about 21 s") against the expected duration, or else the spec's limit."""
    run = view.runs[side]
    assert run.opened is not None
    expected_s = view.expected_s.get(side, 0.0)
    if run.workload_elapsed_s < expected_s:
        total = f"{'/~' if compact else ' of about '}{max(1.0, expected_s):.0f}"
    else:
        total = f"{'/' if compact else ' of at most '}{run.opened.duration_s:.0f}"
    return f"{verb} {run.workload_elapsed_s:.0f}{total} s".lstrip()


def short_run_state(view: IncidentView, side: str, verb: str = "running", *, compact: bool = False) -> Span:
    """Describe a run's state briefly: "FAIL 10", "PASS". `verb` and `compact` apply to a run in progress."""
    text, style = run_state_text(view, side, verb, compact=compact)
    run = view.runs.get(side)
    if run is not None and run.outcome is not None:
        violations = run.outcome.violations.count
        return f"{run.outcome.verdict}{f' {grouped(violations)}' if violations else ''}", style
    return text, style


def differing_toggles(view: IncidentView, side: str) -> list[tuple[str, str, str]]:
    """Return (name, value, style) for each setting that differs between the variants or from its default."""
    values = view.shown_settings(side)
    differing: list[tuple[str, str, str]] = []
    for toggle in view.toggles:
        changed = values.get(toggle.name) != getattr(toggle, side)
        if changed or toggle.broken != toggle.canonical:
            differing.append(
                (
                    toggle.name,
                    f"{values.get(toggle.name, '')}{CHANGED if changed else ''}",
                    "warn" if changed else "dim",
                )
            )
    return differing


def _verdict_text(run: RunView) -> Span:
    assert run.outcome is not None
    verdict = run.outcome.verdict
    text = f"{verdict}  {count(run.outcome.violations.count, 'violation')}" if verdict in ("FAIL", "PASS") else verdict
    return text, VERDICT_STYLES[verdict]


def elapsed_us(run: RunView) -> int:
    """Return how long the workload has been running, or ran."""
    return int(run.workload_elapsed_s * 1e6)


def state_of(process: ProcessSeen, run: RunView) -> str:
    """Return a process's display state. "left" means that it exited by itself or at the end of the run."""
    if process.state != "gone":
        return "left" if run.lost else process.state  # an aborted run stops all its processes
    with_the_run = bool(run.ended_ns and process.spans and process.spans[-1].from_ns >= run.ended_ns)
    return "left" if process.status >= 0 or with_the_run else "gone"


def process_glyph(process: ProcessSeen, run: RunView, *, ascii: bool) -> Span:
    """Return the glyph and style for a process's state."""
    node_state = _NODE_STATE_SHOWN[state_of(process, run)]
    shape, plain, _ = SHAPES[node_state]
    return plain if ascii else shape, node_state


def letter_of(process: ProcessSeen, run: RunView) -> str:
    """Return the state letter beside a process's glyph: "Z" paused, "X" down, "." exited, "…" not started."""
    return {"waiting": "…", "up": "", "paused": "Z", "gone": "X", "left": "."}[state_of(process, run)]


def proxied_processes(process: ProcessSeen) -> str:
    """Name the two ends of a proxy ("checkout and payd"), or return "" for any other process."""
    return " and ".join(process.between)


def effective_target(run: RunView, fault: FaultSeen) -> str:
    """Return a fault's target without group members that exist only under other settings."""
    words = [word for word in fault.target.split() if word in run.processes or not _NUMBERED.fullmatch(word)]
    return " ".join(words) if any(word in run.processes for word in words) else fault.target


def has_manual_actions(run: RunView) -> bool:
    """Return whether the user injected a fault or action, which has no step in the spec."""
    return any(fault.step < 0 for fault in run.faults)
