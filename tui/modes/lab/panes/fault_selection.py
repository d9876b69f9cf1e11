"""Lists the active and the past faults together, and finds the selected one."""

from typing import NamedTuple

from cluster.core.types import NodeId
from cluster.telemetry.events import FaultBegan
from cluster.telemetry.impact.builder import is_schedule
from cluster.telemetry.queries.memoize import memoize_last
from cluster.telemetry.view import ClusterView, PastFault
from tui.modes.lab.state import LabState
from tui.state import UiState


class Fault(NamedTuple):
    """`end` is None while the fault is active."""

    start: FaultBegan
    end: PastFault | None = None

    @property
    def id(self) -> int:
        return self.start.id


def is_timeline_focused(ui: UiState) -> bool:
    return ui.screen == "faults" and ui.pane == 1


@memoize_last
def list_faults(view: ClusterView) -> dict[int, Fault]:
    """Return the faults by ID, oldest first."""
    faults = {past.fault.id: Fault(past.fault, past) for past in (*view.older_faults, *view.past_faults)}
    for fault_id, active in view.faults.items():
        faults[fault_id] = Fault(active.fault)
    return dict(sorted(faults.items()))


def selected_fault_id(view: ClusterView, ui: UiState) -> int:
    """Return the ID of the fault that the user chose, else of the newest active one, else of the newest, else 0."""
    chosen = ui.mode_state(LabState).selected_fault_id
    if chosen and any(past.fault.id == chosen for past in (*view.past_faults, *view.older_faults)):
        return chosen
    if chosen in view.faults:
        return chosen
    # The cursor would otherwise jump back to a schedule whenever one of its faults ends.
    active = [fault_id for fault_id, each in view.faults.items() if not is_schedule(each.fault)]
    if active:
        return max(active)
    return max([0, *view.faults, *(past.fault.id for past in view.past_faults)])


def find_selected_fault(view: ClusterView, ui: UiState) -> Fault | None:
    return list_faults(view).get(selected_fault_id(view, ui))


def find_fault_node(view: ClusterView, ui: UiState) -> NodeId:
    """Return the first node that the selected fault affects, or ""."""
    fault = find_selected_fault(view, ui)
    if fault is None:
        return ""
    return next((node for node in fault.start.targets if node in view.nodes), "")
