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
from tui.modes.own.panes.narrator import Narration, narration_rows
from tui.modes.own.servers.view import format_connect_command, servers_in_state
from tui.modes.own.view import describe_verdict, find_leader
from tui.state import Row, UiState
from tui.widgets.drawing.spans import join_names


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    return narration_rows(narrate(view), ui, width, height)


def narrate(view: ClusterView) -> Narration:
    """Return the narration of the most important rule that applies."""
    narration = next(filter(None, (rule(view) for rule in _RULES)))
    return narration._replace(text=name_servers(view, narration.text))


def _narrate_failure(view: ClusterView) -> Narration | None:
    """Report an error that stopped the run itself, as opposed to a violation that a checker found."""
    return Narration(f"The run failed: {view.traffic.failure}", "bad") if view.traffic.failure else None


def _narrate_freeze(view: ClusterView) -> Narration | None:
    if not view.frozen:
        return None
    text = "The lab is frozen. On resume, overdue server timers fire immediately."
    return Narration(text, "warn", "Press f to resume.")


def _narrate_verdict(view: ClusterView) -> Narration | None:
    verdict, reason, style = describe_verdict(view)
    if not verdict:
        return None
    text = f"{verdict}: {reason}"
    if view.traffic.phase != traffic.RUNNING:
        return Narration(text, style, "Press tab to reach the CHECKER pane, or q to quit.", is_command=False)
    if down := servers_in_state(view, "dead"):
        return Narration(text, style, f"Select {down[0]} to read its log, and press r to restart it.")
    return Narration(text, style, "Press C to end the run and see the evidence.")


def _narrate_start_or_end(view: ClusterView) -> Narration | None:
    if view.closed:
        return Narration(f"The lab has stopped: {view.closed}.", "dim")
    if view.traffic.phase == traffic.STARTING:
        starting = join_names(servers_in_state(view, "starting"))
        return Narration(f"Waiting for {starting} to become ready." if starting else "Waiting for a leader.", "dim")
    if view.traffic.phase == traffic.FINISHING:
        return Narration("All faults are healed. The final reads and checks are running.", "accent")
    return None


def _narrate_servers_down(view: ClusterView) -> Narration | None:
    down = servers_in_state(view, "dead")
    if not down:
        return None
    return Narration(f"Down: {join_names(down)}.", "warn", f"Select {down[0]} and press r to restart it.")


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
    _narrate_failure,
    _narrate_freeze,
    _narrate_verdict,
    _narrate_start_or_end,
    _narrate_servers_down,
    _narrate_active_fault,
    _narrate_normal_operation,
)
