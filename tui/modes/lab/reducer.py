"""Pure updates to the UI state of the lab mode, and the lookup of the fault that the undo key would end.

Each `ModeChange` class is one user action, and its `apply` method returns the new state. The *cursor* is the selected
node. If any nodes are *marked*, the fault keys target them instead.
"""

from msgspec.structs import replace

from cluster.commands import BY_STORED_NAME
from cluster.commands.model import Tune
from cluster.core.types import sorted_by_number
from cluster.telemetry.queries.zones import find_zone_named_by
from cluster.telemetry.run_story.wording import name_zones
from cluster.telemetry.view import ClusterView, FaultView
from tui.modes.lab.state import GroupId, LabState
from tui.shell.reducer import ModeChange
from tui.state import StatusText, UiState

NODE_SORT_ORDERS = ("side", "id", "commit")  # by partition side, node number or commit index
TOPOLOGY_LAYOUTS = ("cards", "grid")  # arrangements of the nodes in the cluster picture


class CursorMoved(ModeChange, frozen=True):
    """Moves the cursor `offset` places along `nodes`, the nodes in display order."""

    offset: int
    nodes: tuple[str, ...]

    def apply(self, ui: UiState) -> UiState:
        if not self.nodes:
            return ui
        cursor = ui.mode_state(LabState).selected_node
        index = self.nodes.index(cursor) + self.offset if cursor in self.nodes else 0
        return ui.with_mode_fields(LabState, selected_node=self.nodes[min(max(index, 0), len(self.nodes) - 1)])


class NodeMarkToggled(ModeChange, frozen=True):
    def apply(self, ui: UiState) -> UiState:
        state = ui.mode_state(LabState)
        if state.selected_node in state.marked_nodes:
            return ui.with_mode_fields(
                LabState, marked_nodes=tuple(node for node in state.marked_nodes if node != state.selected_node)
            )
        return ui.with_mode_fields(LabState, marked_nodes=(*state.marked_nodes, state.selected_node))


def mark_next_zone(state: LabState, view: ClusterView) -> LabState:
    """Mark the selected node's zone. If a zone is marked already, move the marks and the cursor to the next one."""
    zones = [zone for zone in view.zones.zones if view.nodes.keys() & zone.nodes]
    names = [zone.name for zone in zones]
    if marked := find_zone_named_by(view, state.marked_nodes):
        index = (names.index(marked) + 1) % len(names)
    elif (own := view.zones.zone_of(state.selected_node)) in names:
        index = names.index(own)
    else:
        return state
    nodes = tuple(node for node in zones[index].nodes if node in view.nodes)
    selected = state.selected_node if state.selected_node in nodes else nodes[0]
    return replace(state, marked_nodes=nodes, selected_node=selected)


class OptionCycled(ModeChange, frozen=True):
    """Selects the next node sort order if `option` is "order", or the next topology layout if it is "layout"."""

    option: str

    def apply(self, ui: UiState) -> UiState:
        values = {"order": NODE_SORT_ORDERS, "layout": TOPOLOGY_LAYOUTS}[self.option]
        current = getattr(ui.mode_state(LabState), self.option)
        next_value = values[(values.index(current) + 1) % len(values)] if current in values else values[0]
        return ui.with_mode_fields(LabState, **{self.option: next_value})


class LogGroupSelected(ModeChange, frozen=True):
    """Selects the event log entry with the ID `group_id`. None makes the log follow new events again."""

    group_id: GroupId | None

    def apply(self, ui: UiState) -> UiState:
        if self.group_id is None:
            return replace(ui, follow=True)
        return replace(ui, follow=False).with_mode_fields(LabState, selected_group_id=self.group_id)


class RumourSelected(ModeChange, frozen=True):
    """Selects the rumour that is `offset` places older, out of `rumour_count` rumours."""

    offset: int
    rumour_count: int

    def apply(self, ui: UiState) -> UiState:
        rumour = ui.mode_state(LabState).rumour_index + self.offset
        return ui.with_mode_fields(LabState, rumour_index=min(max(0, rumour), max(0, self.rumour_count - 1)))


def drop_missing_nodes(ui: UiState, view: ClusterView) -> UiState:
    """Move the cursor off a node that has left the cluster, and drop the marks of such nodes."""
    nodes = view.nodes
    state = ui.mode_state(LabState)
    if nodes and state.selected_node not in nodes:
        ui = ui.with_mode_fields(LabState, selected_node=sorted_by_number(nodes)[0])
    if any(node not in nodes for node in state.marked_nodes):
        ui = ui.with_mode_fields(LabState, marked_nodes=tuple(node for node in state.marked_nodes if node in nodes))
    return ui


def newest_own_fault(view: ClusterView, client_name: str) -> FaultView | None:
    """Return the fault that `undo` would end: the newest active one that this client injected."""
    own_faults = [fault for fault in view.faults.values() if not client_name or fault.fault.by == client_name]
    return max(own_faults, key=lambda fault: fault.fault.id, default=None)


def describe_undo(view: ClusterView, client_name: str) -> StatusText:
    """Describe the fault or setting change that the undo key would revert.

    For a fault, the text also describes the effect of undoing it. The short form, for narrow terminals, omits that.
    """
    newest = newest_own_fault(view, client_name)
    changes = [(each.at_us, name_zones(view, each.text)) for each in view.undoable_places if each.by == client_name][
        -1:
    ]
    if tuning := view.undoable_tuning(client_name):
        changes.append((tuning.at_us, Tune(tuning.changes).canonical()))
    if changes and (newest is None or max(changes)[0] >= newest.fault.at_us):
        return StatusText(max(changes)[1])
    if newest is None:
        return StatusText()
    verb = BY_STORED_NAME.get(newest.fault.kind)
    undo_effect = verb.undo if verb is not None else ""
    state_note = "; in-memory state is lost" if verb is not None and verb.danger == "residue" else ""
    text = name_zones(view, newest.fault.text)
    return StatusText(text + (f" ({undo_effect}{state_note})" if undo_effect else ""), text)
