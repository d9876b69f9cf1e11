"""Labels the nodes that reported an event, for the EVENTS and JOURNAL panes.

Several nodes are labeled by the first one and a count of the others, as in `n2+3`. Real servers have names, for which
that form is cryptic, so they are labeled `4 servers`.
"""

from __future__ import annotations

from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.log_groups import LineGroup
from tui.widgets.drawing.spans import count, join_names

_NAMES_MAX = 6


def label_reporters(view: ClusterView, group: LineGroup) -> str:
    """Return the text of the node column."""
    return count(len(group.nodes), "server") if view.servers and len(group.nodes) > 1 else group.reporters_label


def list_unnamed_reporters(view: ClusterView, group: LineGroup) -> str:
    """Return the names that the label omits, as a suffix for the event's text: ` (also n3 and n4)`, or ""."""
    if len(group.nodes) == 1:
        return ""
    if view.servers:
        return f" ({join_names(group.nodes, _NAMES_MAX)})"
    return f" (also {join_names(group.nodes[1:], _NAMES_MAX)})"


def server_label_width(view: ClusterView) -> int:
    """Return the width of the longest possible label in a lab of real servers, or 0 in any other lab."""
    if not view.servers:
        return 0
    return max(len(count(len(view.servers), "server")), *(len(server.name) for server in view.servers))
