"""The UI state of the lab mode."""

from __future__ import annotations

from cluster.core.types import NodeId
from tui.state import ModeState, StatusText

# The periods that the φ chart can show, in seconds. The first is the default.
CHART_SPANS_S = (8, 16, 30, 4)


class LabState(ModeState, frozen=True):
    """The selection and display options on the lab screens.

    Attributes:
        cursor: The selected node.
        marked: The nodes that faults target instead of the selected one.
        order: The sort order of the nodes: "side" (by side of a network partition), "id" (by node number) or "commit"
            (by commit index).
        layout: The topology layout: "ring" or "grid".
        line: The selected log line while `UiState.follow` is off: its time in µs, and its index among the lines with
            the same time.
        rumour: The index of the selected rumour (a test value that is spread by gossip), where 0 is the newest.
        fault: The id of the selected fault, or 0 for the newest.
        observer_node: The node whose failure detector the φ chart plots. The chart shows this node's suspicion level
            (φ) for the node `cursor`. If `observer_node` is "", the chart selects both nodes automatically.
        chart_span: The index in `CHART_SPANS_S` of the period that the φ chart shows.
        recording: Whether the lab is being recorded.
        undo: A description of what the undo key would revert.
    """

    cursor: NodeId = "n1"
    marked: tuple[NodeId, ...] = ()
    order: str = "side"
    layout: str = "ring"
    line: tuple[int, int] = (0, 0)
    rumour: int = 0
    fault: int = 0
    observer_node: NodeId = ""
    chart_span: int = 0
    recording: bool = False
    undo: StatusText = StatusText()
