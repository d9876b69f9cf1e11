"""Replaces node IDs with server names in displayed text, such as n2 with etcd2.

When the cluster consists of real servers such as etcd, events still identify each server by a node ID.
"""

import re
from collections.abc import Mapping

from cluster.core.types import NodeId
from cluster.telemetry.view import ClusterView

# Matches a node ID, unless it is part of a longer name, a range such as n1-n3, or a path.
_NODE_ID = re.compile(r"(?<![\w/-])n[1-9][0-9]*(?![\w/-])")


def substitute_names(names: Mapping[NodeId, str], text: str) -> str:
    """Replace each node ID in `text` that has an entry in `names`."""
    return _NODE_ID.sub(lambda found: names.get(found[0], found[0]), text) if names else text


def name_servers(view: ClusterView, text: str) -> str:
    """Replace the node IDs in `text` with the servers' names. If `view` has no servers, nothing changes."""
    return substitute_names({server.node: server.name for server in view.servers}, text)
