"""Builds the *narration*: two rows below the panes, with the most important fact about the run and a suggestion.

For example: "Down: n2." and "Select n2 and press r to restart it." Each `narrate_*` function covers one situation, and
returns None if the run is not in it. These situations apply to both user-supplied nodes and real servers.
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
    """A fact about the run, and a suggestion of what to do next.

    `is_command` is true if the suggestion is to send a command to the cluster. Such a suggestion is hidden from users
    with read-only access.
    """

    text: str
    style: str
    suggestion: str = ""
    is_command: bool = True


def narration_rows(narration: Narration, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the rows of a narration. The suggestion has its own row, so that a long text cannot displace it."""
    if not narration.suggestion or (narration.is_command and ui.observer):
        return fit(wrap_narration(narration.text, narration.style, ui, width, height), width, height, ascii=ui.ascii)
    fact = wrap_narration(narration.text, narration.style, ui, width, height - 1)
    return fit([*fact, ((f" {narration.suggestion}", "text"),)], width, height, ascii=ui.ascii)


def narrate_run_error(view: ClusterView) -> Narration | None:
    """Report an error that stopped the run itself, as opposed to a violation that a checker found."""
    return Narration(f"The run failed: {view.traffic.failure}", "bad") if view.traffic.failure else None


def narrate_verdict(view: ClusterView, *, suggestion_during_run: str, suggestion_after_run: str) -> Narration | None:
    """Report the verdict, with the suggestion that suits the phase of the run."""
    verdict = describe_verdict(view)
    if not verdict.label:
        return None
    is_running = view.traffic.phase == traffic.PHASE_RUNNING
    suggestion = suggestion_during_run if is_running else suggestion_after_run
    return Narration(f"{verdict.label}: {verdict.reason}", verdict.style, suggestion, is_command=is_running)


def narrate_shutdown(view: ClusterView) -> Narration | None:
    """Report that the lab has stopped, or that the final checks are running."""
    if view.closed:
        return Narration(f"The lab has stopped: {view.closed}.", "dim")
    if view.traffic.phase == traffic.PHASE_FINISHING:
        return Narration("All faults are healed. The final reads and checks are running.", "accent")
    return None


def narrate_down_nodes(names: Sequence[str]) -> Narration | None:
    """Report the nodes or servers that are down, if there are any."""
    if not names:
        return None
    return Narration(f"Down: {join_names(names)}.", "warn", f"Select {names[0]} and press r to restart it.")
