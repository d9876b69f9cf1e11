"""Labels the nodes that reported an event, for the EVENTS and JOURNAL panes.

If several nodes reported the same event, the label counts them, as in `4 nodes` or `4 servers`.
"""

from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.log_groups import LineGroup
from tui.widgets.drawing.spans import count, join_names

_NAMES_MAX = 6


def label_reporters(view: ClusterView, group: LineGroup) -> str:
    """Return the text of the node column."""
    return count(len(group.nodes), "server") if view.servers and len(group.nodes) > 1 else group.reporters_label


def list_unnamed_reporters(group: LineGroup) -> str:
    """Return the names that the label omits, as a suffix for the event's text: ` (n3 and n4)`, or ""."""
    return f" ({join_names(group.nodes, _NAMES_MAX)})" if len(group.nodes) > 1 else ""


def measure_label_width(view: ClusterView) -> int:
    """Return the width of the longest possible label."""
    everyone = count(len(view.nodes), "server" if view.servers else "node")
    return max([len(everyone), *(len(server.name) for server in view.servers)])


def shorten_name(name: str, width: int) -> str:
    """Shorten a name, but keep its last character, which is usually the instance's number."""
    return name if len(name) <= width else f"{name[: width - 2]}…{name[-1]}"
