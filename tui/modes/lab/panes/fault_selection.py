"""Lists the active and the past faults together, names them, and finds the selected one."""

from typing import NamedTuple

from cluster.core.types import NodeId
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.events import FaultBegan
from cluster.telemetry.impact.builder import is_schedule
from cluster.telemetry.queries.memoize import memoize_last
from cluster.telemetry.run_story.wording import omit_duration, shorten_fault
from cluster.telemetry.view import ClusterView, PastFault
from cluster.text.plaintext import mask_controls
from tui.modes.lab.state import LabState
from tui.state import UiState
from tui.widgets.cluster_picture.scene import Label


class Fault(NamedTuple):
    """`end` is None while the fault is active."""

    start: FaultBegan
    end: PastFault | None = None

    @property
    def id(self) -> int:
        return self.start.id


def name_fault(view: ClusterView, fault: Fault) -> Label:
    """Return the fault's command without its duration, which the timeline shows."""
    text = fault.start.text
    if len(view.nodes) > 1:
        text = text.replace(",".join(view.nodes), "all").replace(",".join(map(view.name_of, view.nodes)), "all")
    wordings = []
    for names_max in (4, 2):
        command = name_servers(view, shorten_fault(view, text, names_max))
        command = mask_controls(omit_duration(command))
        wordings += [command, command.partition(" | ")[0] if command.count("|") == 1 else command]
    # The details have the whole command, so a narrow row omits a last argument such as "200ms".
    *words, last = wordings[-1].split() or [""]
    if len(words) > 2 and last[:1].isdigit():
        wordings.append(" ".join(words))
    return Label(tuple(wordings))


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
