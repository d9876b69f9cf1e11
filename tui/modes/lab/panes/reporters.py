"""Labels the nodes that reported an event, for the EVENTS and JOURNAL panes."""

from __future__ import annotations

from cluster.telemetry.view import ClusterView


def server_name_width(view: ClusterView) -> int:
    """Return the width of the server name column in a lab of real servers, such as etcd. Return 0 in any other lab."""
    # Leave room for the count of further servers that reported the same event, as in `etcd1+2`.
    return max((len(server.name) + 2 for server in view.servers), default=0)
