"""The UI state of the lab mode."""

from typing import NamedTuple

from cluster.core.types import Micros, NodeId
from cluster.telemetry.view import HeartbeatReport
from tui.state import ModeState, StatusText, UiState
from tui.widgets.cursor import NodeSelection

# The periods that the failure detector chart can show, in seconds. The first is the default.
CHART_SPANS_S = (8, 16, 30, 4)
# Identifies an entry (a group of similar lines) in the event log: (start time, index among the entries with that start
# time). New events do not change an entry's ID.
GroupId = tuple[Micros, int]


class EpisodeReports(NamedTuple):
    """The heartbeat reports of `observer` about the outage or false suspicion that ended at `ended_us`."""

    observer: NodeId = ""
    ended_us: Micros = 0
    reports: tuple[HeartbeatReport, ...] = ()


class LabState(ModeState, frozen=True):
    """The selection and display options on the lab screens.

    Attributes:
        marked_nodes: A selection of several nodes. If it is not empty, the keys that inject faults act on these nodes
            instead of `selected_node`.
        order: The sort order of the nodes: "side" (by side of a network partition), "id" (by node number) or "commit"
            (by commit index).
        layout: The layout of the cluster picture: "cards" or "grid".
        shows_messages: Whether the moving picture replaces the maximized cluster picture.
        selected_group_id: The selected entry of the event log. It is ignored while the log follows new events.
        rumour_index: The selected rumour, where 0 is the newest.
        selected_fault_id: 0 follows the newest fault.
        observer_node: The failure detector chart plots this node's suspicion level (φ) for `selected_node`.
            If it is "", the chart chooses both nodes automatically.
        chart_span_index: An index in `CHART_SPANS_S`.
        recording: Whether the lab is being recorded.
        undo_description: What the undo key would revert.
        unusable_actions: The names of the actions whose command the lab would reject now.
        episode_reports: The data of the episode that the failure detector chart holds.
        pinned_pair: The observer and the peer that the Phi screen explains, wherever the cursor is. In the debugger,
            they are those of a suspicion that changes at the selected step.
    """

    selected_node: NodeId = "n1"
    marked_nodes: tuple[NodeId, ...] = ()
    order: str = "side"
    layout: str = "cards"
    shows_messages: bool = False
    selected_group_id: GroupId = (0, 0)
    rumour_index: int = 0
    selected_fault_id: int = 0
    observer_node: NodeId = ""
    chart_span_index: int = 0
    recording: bool = False
    undo_description: StatusText = StatusText()
    unusable_actions: frozenset[str] = frozenset()
    episode_reports: EpisodeReports = EpisodeReports()
    pinned_pair: tuple[NodeId, NodeId] | None = None
    has_had_fault: bool = False
    has_zones: bool = False
    has_own_settings: bool = False

    @property
    def selection(self) -> NodeSelection:
        return NodeSelection(self.selected_node, self.marked_nodes)


def is_phi_chart_shown(ui: UiState) -> bool:
    """Return whether the Phi screen shows the second of its three panes. Pane numbers wrap around."""
    return ui.screen == "detector" and ui.pane % 3 == 2


def is_in_debugger(ui: UiState) -> bool:
    """Return whether the debugger shows the picture. It has no second page there, and ↑ ↓ select a step."""
    return ui.screen == "timeline"


def is_topology_maximized(ui: UiState) -> bool:
    return ui.screen == "live" and ui.pane == 1 and ui.zoom and ui.mode_state(LabState).shows_messages
