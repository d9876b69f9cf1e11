"""The narrator: two rows below the panes, with the most important fact about the run and a suggestion of what to do.

For example: "Down: n2." and "Select n2 and press r to restart it."
"""

from collections.abc import Callable
from typing import NamedTuple

from cluster.commands import display_command
from cluster.commands.targets import CLIENT
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.event_types import traffic
from cluster.telemetry.event_types.servers import UNRESPONSIVE
from cluster.telemetry.view import ClusterView
from tui.modes.own.panes.nodes import UNREAD_WARNING_US
from tui.modes.own.view import describe_verdict, find_leader, format_connect_command, names_in_state, node_noun
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, duration, fit, format_number, join_names
from tui.widgets.narration import wrap_narration

_TIMELINE_HINT = "Press 4 to trace the messages."


class Narration(NamedTuple):
    """A fact about the run, and a suggestion. Observers do not see the suggestion if it `is_command`."""

    text: str
    style: str
    suggestion: str = ""
    is_command: bool = True


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the narration. The suggestion has its own row, so that a long text cannot displace it."""
    narration = narrate(view)
    if not narration.suggestion or (narration.is_command and ui.observer):
        return fit(wrap_narration(narration.text, narration.style, ui, width, height), width, height, ascii=ui.ascii)
    fact = wrap_narration(narration.text, narration.style, ui, width, height - 1)
    return fit([*fact, (Span(f" {narration.suggestion}", "text"),)], width, height, ascii=ui.ascii)


def narrate(view: ClusterView) -> Narration:
    """Return the narration of the first rule in `_RULES` that applies."""
    narration = next(filter(None, (rule(view) for rule in _RULES)))
    return narration._replace(text=name_servers(view, narration.text))


def _narrate_run_error(view: ClusterView) -> Narration | None:
    return Narration(f"The run failed: {view.traffic.failure}", "bad") if view.traffic.failure else None


def _narrate_freeze(view: ClusterView) -> Narration | None:
    if not view.frozen:
        return None
    stopped_at = view.traffic.interception.stopped_at
    where = f" at a breakpoint, before m{stopped_at}" if stopped_at else ""
    if stopped_by := view.traffic.interception.stopped_by:
        where = f" at a breakpoint: {stopped_by}"
    text = f"The lab is frozen{where}. On resume, overdue {node_noun(view)} timers fire immediately."
    step = "" if view.servers else " To step, press 4, then s."
    remove = " Type :break off to remove breakpoints." if where else ""
    return Narration(text, "warn", f"Press f to resume.{step}{remove}")


def _narrate_verdict(view: ClusterView) -> Narration | None:
    verdict = describe_verdict(view)
    if not verdict.label:
        return None
    is_running = view.traffic.phase == traffic.PHASE_RUNNING
    timeline = "" if view.servers else f"{_TIMELINE_HINT} "
    if not is_running:
        step = "Press tab to reach the CHECKER pane, or q to quit." if view.servers else f"{timeline}Press q to quit."
    elif down := names_in_state(view, "dead"):
        step = f"Select {down[0]} to read its {'log' if view.servers else 'stderr'}, and press r to restart it."
    else:
        step = f"{timeline}Press C to end the run and see the evidence."
    return Narration(f"{verdict.label}: {verdict.reason}", verdict.style, step, is_command=is_running)


def _narrate_phase(view: ClusterView) -> Narration | None:
    if view.closed:
        return Narration(f"The lab has stopped: {view.closed}.", "dim")
    if view.traffic.awaited:
        return Narration(f"All faults are healed, and faultline is {view.traffic.awaited}.", "warn")
    if view.traffic.phase == traffic.PHASE_FINISHING:
        steps = (
            "The drivers stop, and then the checks run"
            if view.is_application
            else "The final reads and checks are running"
        )
        return Narration(f"All faults are healed. {steps}.", "accent")
    if view.traffic.phase != traffic.PHASE_STARTING:
        return None
    starting = join_names([view.name_of(node) for node, each in view.nodes.items() if each.process == "starting"])
    if not view.servers:
        return Narration(f"Waiting for {starting or 'the nodes'} to acknowledge init.", "dim")
    if view.is_application and not starting:
        return Narration("Preparing the application. The drivers start after the checks have passed once.", "dim")
    return Narration(f"Waiting for {starting} to become ready." if starting else "Waiting for a leader.", "dim")


def _narrate_held_messages(view: ClusterView) -> Narration | None:
    if not view.traffic.held:
        return None
    text = f"{count(len(view.traffic.held), 'message')} held."
    return Narration(text, "accent", "Press 4 to deliver, drop or edit them, or type :hold off to deliver all.")


def _narrate_down_nodes(view: ClusterView) -> Narration | None:
    down = names_in_state(view, "dead")
    if not down:
        return None
    if view.servers and any(fault.disk in ("fail", "full") for fault in view.plan.nodes):
        return Narration(f"Down: {join_names(down)}.", "warn", "Press H to heal the disks.")
    if any(view.name_of(each.node) == down[0] and each.reason.endswith("(retired)") for each in view.nodes.values()):
        return Narration(f"Down: {join_names(down)}.", "warn", f"An action retired {down[0]}. Type :action to add it.")
    return Narration(f"Down: {join_names(down)}.", "warn", f"Select {down[0]} and press r to restart it.")


def _narrate_unread_input(view: ClusterView) -> Narration | None:
    for node in view.traffic.counts.nodes:
        if node.unread_age_us >= UNREAD_WARNING_US and node.node in names_in_state(
            view, "leader", "stale", "candidate", "follower"
        ):
            waiting = f"{count(node.unread, 'line')} unread for {duration(node.unread_age_us)}"
            suggestion = f"Select {node.node} to read its stderr."
            return Narration(f"{node.node} is not reading stdin: {waiting}.", "warn", suggestion, is_command=False)
    return None


def _narrate_active_fault(view: ClusterView) -> Narration | None:
    if not view.faults:
        return None
    fault = view.faults[max(view.faults)].fault
    text = f"Active fault: {display_command(fault.text)}."
    if view.servers:
        is_on_clients = any(CLIENT in (link.source, link.target) for link in view.plan.links)
        has_clients = any(link.source == traffic.ALL_CLIENTS for link in view.traffic.counts.links)
        advice = " No client has connected to a proxy port yet." if is_on_clients and not has_clients else ""
        if view.verdicts and view.verdicts[-1].at_us > fault.at_us:
            advice += " Press W to see what preceded a suspicion or a new leader."
        return Narration(text + _describe_roles(view), "warn", f"Press H to heal.{advice}")
    if stale := names_in_state(view, "stale"):
        text += f" Stale leader: {join_names(stale)}."
    if dropped := view.traffic.counts.drops_by_fault.get(fault.id):
        text += f" Messages dropped: {format_number(dropped)}."
    elif affected := view.traffic.counts.count_effects(fault.kind):
        text += f" Messages affected in this run: {format_number(affected)}."
    return Narration(text, "warn", "Press H to heal, or 4 to trace the messages.")


def _narrate_waiting_fault(view: ClusterView) -> Narration | None:
    if not (view.servers and view.traffic.interception.rules):
        return None
    text = f"Waiting for a matching request: {display_command(view.traffic.interception.rules[-1])}"
    return Narration(text, "accent", "Press H to cancel.")


def _describe_roles(view: ClusterView) -> str:
    if not any(server.has_role for server in view.servers):
        leader = find_leader(view)
        return "" if leader is None else f" {leader} is the leader."
    match names_in_state(view, "leader", "stale"):
        case []:
            text = " No server reports itself as the leader."
        case [leader]:
            text = f" {leader} is the leader."
        case leaders if not names_in_state(view, "stale"):
            text = f" Shard leaders: {join_names(leaders)}."
        case leaders:
            text = f" Several leaders at once: {join_names(leaders)}."
    unresponsive = names_in_state(view, UNRESPONSIVE)
    return f"{text} Unresponsive: {join_names(unresponsive)}." if unresponsive else text


def _suggest_aimed_fault(view: ClusterView) -> str:
    """Return a command that loses the response to a driver's most frequent request, or ""."""
    drivers = {server.node for server in view.servers if server.is_driver}
    groups = [group for group in view.traffic.requests.groups.values() if group.newest.source in drivers]
    if not groups:
        return ""
    request = max(groups, key=lambda group: group.count).newest
    return f"lose-response {view.name_of(request.source)} after {' '.join(request.shape.split()[:3])}"


def _narrate_normal_operation(view: ClusterView) -> Narration:
    text = f"No active faults.{_describe_roles(view)}"
    has_workload = view.lab is not None and bool(view.lab.workload)
    if has_workload and view.ops is not None and not view.ops.rate:
        return Narration(f"{text} The workload is off.", "dim", "Press w to start it.")
    if view.ops is not None and view.ops.failed + view.ops.unknown and not view.ops.ok:
        advice = "Check the `client` setting in the server file." if view.servers else _TIMELINE_HINT
        return Narration("No operation has succeeded yet.", "warn", advice, is_command=False)
    style = "warn" if view.servers and names_in_state(view, "stale", UNRESPONSIVE) else "good"
    if view.faults_total:
        return Narration(text, style, "Press C to run the final checks, or inject another fault.")
    if example := _suggest_aimed_fault(view):
        return Narration(text, style, f"Try :{example}")
    if len(view.servers) == 1 and view.servers[0].client_proxy_address:
        server = view.servers[0]
        text = f"{text} Connect your application to {server.client_proxy_address}."
        return Narration(text, style, f"Then type :latency client>{server.name} 500ms, or press p and enter.")
    leader = find_leader(view)
    commands = (format_connect_command(server) for server in view.servers if leader in (None, server.node))
    if command := next(filter(None, commands), ""):
        return Narration(text, style, f"To connect: {command}")
    suggestion = f"Press p and enter to partition the network, or x to crash the selected {node_noun(view)}."
    return Narration(text, style, suggestion)


# Most important first. A rule returns None if it does not apply.
_RULES: tuple[Callable[[ClusterView], Narration | None], ...] = (
    _narrate_run_error,
    _narrate_freeze,
    _narrate_verdict,
    _narrate_phase,
    _narrate_held_messages,
    _narrate_down_nodes,
    _narrate_unread_input,
    _narrate_active_fault,
    _narrate_waiting_fault,
    _narrate_normal_operation,
)
