"""The parts that the narrators for user-supplied nodes and for real servers share.

A narrator shows two rows below the panes: the most important fact about the run, and a suggested next step. Each
`narrate_*` function covers one situation, and returns None if the run is not in it.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from cluster.telemetry import traffic
from cluster.telemetry.view import ClusterView
from tui.modes.own.view import describe_verdict
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit, join_names
from tui.widgets.narration import wrap_narration


class Narration(NamedTuple):
    """A fact about the run, and a suggested next step.

    `is_command` is true if the step sends a command to the lab. Such a step is not shown to a read-only client.
    """

    text: str
    style: str
    next_step: str = ""
    is_command: bool = True


def narration_rows(narration: Narration, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the rows of a narration. The next step has its own row, so that a long text cannot displace it."""
    if not narration.next_step or (narration.is_command and ui.observer):
        return fit(wrap_narration(narration.text, narration.style, ui, width, height), width, height, ascii=ui.ascii)
    fact = wrap_narration(narration.text, narration.style, ui, width, height - 1)
    return fit([*fact, ((f" {narration.next_step}", "text"),)], width, height, ascii=ui.ascii)


def narrate_failure(view: ClusterView) -> Narration | None:
    """Report an error that stopped the run itself, as opposed to a violation that a checker found."""
    return Narration(f"The run failed: {view.traffic.failure}", "bad") if view.traffic.failure else None


def narrate_verdict(view: ClusterView, *, step_during_run: str, step_after_run: str) -> Narration | None:
    """Report the verdict, with the next step that suits the phase of the run."""
    verdict = describe_verdict(view)
    if not verdict.label:
        return None
    is_running = view.traffic.phase == traffic.PHASE_RUNNING
    next_step = step_during_run if is_running else step_after_run
    return Narration(f"{verdict.label}: {verdict.reason}", verdict.style, next_step, is_command=is_running)


def narrate_end(view: ClusterView) -> Narration | None:
    """Report that the lab has stopped, or that the final checks are running."""
    if view.closed:
        return Narration(f"The lab has stopped: {view.closed}.", "dim")
    if view.traffic.phase == traffic.PHASE_FINISHING:
        return Narration("All faults are healed. The final reads and checks are running.", "accent")
    return None


def narrate_down(names: Sequence[str]) -> Narration | None:
    """Report the nodes or servers that are down, if there are any."""
    if not names:
        return None
    return Narration(f"Down: {join_names(names)}.", "warn", f"Select {names[0]} and press r to restart it.")
