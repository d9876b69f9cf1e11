"""Decides which command a lab key sends in the current state, and which keys the lab would reject.

The controller, the narrator's hints and the footer all use these functions, so they cannot disagree.
"""

from cluster.commands.verbs.lab_time import PACES
from cluster.core.types import NodeId
from cluster.telemetry.queries.quorum import is_running, voters_of
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.detector.advice import advise
from tui.modes.lab.panes.fault_preview import format_target, target_nodes, target_zone
from tui.modes.lab.panes.fault_selection import is_timeline_focused, selected_fault_id
from tui.modes.lab.state import LabState
from tui.shell.action import Action
from tui.state import UiState


def command_of_key(action: Action, view: ClusterView, ui: UiState) -> str:
    """Return the command that `action` sends now, or "" if it has none."""
    selected = ui.mode_state(LabState).selected_node
    match action.name:
        case "restart":
            return f"restart {','.join(restart_targets(view, ui) or target_nodes(view, ui))}"
        case "workload":
            return f"workload {'off' if view.ops is not None and view.ops.rate else 'on'}"
        case "rumour" if selected in view.nodes and is_running(view.nodes[selected]):
            return f"rumor from {selected}"
        case "apply-advice":
            return advice.command if (advice := advise(view)) else ""
        case "freeze" if view.frozen:
            return "resume"
        case "to-leader" if view.freeze_condition:
            return "resume"
    return action.command.format(T=format_target(view, ui))


def restart_targets(view: ClusterView, ui: UiState) -> tuple[NodeId, ...]:
    """Return the target nodes that are down. If there are none, return all nodes that are down."""
    down = tuple(name for name, node in view.nodes.items() if node.process == "down")
    return tuple(node for node in target_nodes(view, ui) if node in down) or down


def is_workload_stopped(view: ClusterView) -> bool:
    """Return whether the clients of a running built-in lab are stopped."""
    return view.ops is not None and not view.ops.rate and not view.closed and not view.has_user_nodes


def find_unusable_actions(view: ClusterView, ui: UiState) -> frozenset[str]:
    """Return the names of the actions whose command the lab would reject now."""
    state = ui.mode_state(LabState)
    targets = target_nodes(view, ui)
    are_targets_down = all(view.nodes[node].process == "down" for node in targets)
    has_running_voter = any(node in voters_of(view) and is_running(view.nodes[node]) for node in targets)
    can_lead = has_running_voter and (len(targets) == 1 or bool(target_zone(view, ui)))
    if is_timeline_focused(ui):
        can_heal = selected_fault_id(view, ui) in view.faults
    else:
        can_heal = any({*targets} & {*active.fault.targets} for active in view.faults.values())
    is_usable = {
        "create-partition": len(targets) < len(view.nodes) if state.marked_nodes else len(voters_of(view)) >= 3,
        "isolate": len(view.nodes) > 1,
        "pause": not are_targets_down,
        "crash": not are_targets_down,
        "restart": bool(restart_targets(view, ui)),
        "heal": can_heal,
        "undo": bool(state.undo_description),
        "transfer": can_lead and not view.frozen,
        "rumour": any(map(is_running, view.nodes.values())) and not view.frozen,
        "slow-down": view.plan.pace > min(PACES.values()),
        "apply-advice": advise(view) is not None,
    }
    return frozenset(name for name, usable in is_usable.items() if not usable)
