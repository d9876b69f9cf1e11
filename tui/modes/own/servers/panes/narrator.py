"""The narrator pane of a lab that runs the user's real servers, such as etcd.

In two rows, the pane shows a `Narration`: the most important fact about the run, and a suggested next step. Each
`_narrate_*` function is a *rule* that covers one situation. A rule that does not apply returns None.
"""

from __future__ import annotations

from collections.abc import Callable

from cluster.commands import display_command
from cluster.telemetry import traffic
from cluster.telemetry.server_names import name_servers
from cluster.telemetry.servers import UNRESPONSIVE
from cluster.telemetry.view import ClusterView
from tui.modes.own.panes.narration import (
    Narration,
    narrate_down_nodes,
    narrate_run_error,
    narrate_shutdown,
    narrate_verdict,
    narration_rows,
)
from tui.modes.own.servers.view import format_connect_command, servers_in_state
from tui.modes.own.view import find_leader
from tui.state import Row, UiState
from tui.widgets.drawing.spans import join_names


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    return narration_rows(narrate(view), ui, width, height)


def narrate(view: ClusterView) -> Narration:
    """Return the narration of the most important rule that applies."""
    narration = next(filter(None, (rule(view) for rule in _RULES)))
    return narration._replace(text=name_servers(view, narration.text))


def _narrate_freeze(view: ClusterView) -> Narration | None:
    if not view.frozen:
        return None
    text = "The lab is frozen. On resume, overdue server timers fire immediately."
    return Narration(text, "warn", "Press f to resume.")


def _narrate_verdict(view: ClusterView) -> Narration | None:
    if down := servers_in_state(view, "dead"):
        step = f"Select {down[0]} to read its log, and press r to restart it."
    else:
        step = "Press C to end the run and see the evidence."
    return narrate_verdict(
        view, suggestion_during_run=step, suggestion_after_run="Press tab to reach the CHECKER pane, or q to quit."
    )


def _narrate_start(view: ClusterView) -> Narration | None:
    if view.traffic.phase != traffic.PHASE_STARTING:
        return None
    starting = join_names(servers_in_state(view, "starting"))
    return Narration(f"Waiting for {starting} to become ready." if starting else "Waiting for a leader.", "dim")


def _describe_roles(view: ClusterView) -> str:
    if not any(server.has_role for server in view.servers):
        return ""
    match servers_in_state(view, "leader", "stale"):
        case []:
            text = " No server reports itself as the leader."
        case [leader]:
            text = f" {leader} is the leader."
        case leaders:
            text = f" Several leaders at once: {join_names(leaders)}."
    unresponsive = servers_in_state(view, UNRESPONSIVE)
    return f"{text} Unresponsive: {join_names(unresponsive)}." if unresponsive else text


def _narrate_active_fault(view: ClusterView) -> Narration | None:
    if not view.faults:
        return None
    fault = view.faults[max(view.faults)].fault
    return Narration(f"Active fault: {display_command(fault.text)}.{_describe_roles(view)}", "warn", "Press H to heal.")


def _narrate_normal_operation(view: ClusterView) -> Narration:
    text = f"No active faults.{_describe_roles(view)}"
    has_workload = view.lab is not None and bool(view.lab.workload)
    if has_workload and view.ops is not None and not view.ops.rate:
        return Narration(f"{text} The workload is off.", "dim", "Press w to start it.")
    if view.ops is not None and view.ops.failed + view.ops.unknown and not view.ops.ok:
        return Narration(
            "No operation has succeeded yet.",
            "warn",
            "Check the `client` setting in the server file.",
            is_command=False,
        )
    style = "warn" if servers_in_state(view, "stale", UNRESPONSIVE) else "good"
    if view.faults_total:
        return Narration(text, style, "Press C to run the final checks, or inject another fault.")
    leader = find_leader(view)
    commands = (format_connect_command(server) for server in view.servers if leader in (None, server.node))
    if command := next(filter(None, commands), ""):
        return Narration(text, style, f"To connect: {command}")
    return Narration(text, style, "Press p and enter to partition the network, or x to crash the selected server.")


# Most important first.
_RULES: tuple[Callable[[ClusterView], Narration | None], ...] = (
    narrate_run_error,
    _narrate_freeze,
    _narrate_verdict,
    narrate_shutdown,
    _narrate_start,
    lambda view: narrate_down_nodes(servers_in_state(view, "dead")),
    _narrate_active_fault,
    _narrate_normal_operation,
)
