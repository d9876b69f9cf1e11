"""Target expressions: the nodes, roles and network links that a command names, before they are resolved to node IDs."""

from __future__ import annotations

import re

import msgspec

ROLES = ("leader", "followers", "any", "minority", "majority", "rest", "all")
CLIENT_NAME_PATTERN = r"c(?:0|[1-9][0-9]{0,8})"  # a client of user-supplied nodes, such as c10

# The targets of a command, in the order given. Each is a node ("n3"), one of `ROLES`, the Nth running follower
# ("followers.2"), or the voter N places after the leader in the list of voters ("leader+1").
Targets = tuple[str, ...]


class Links(msgspec.Struct, frozen=True):
    """The directed links from each `source` to each `target`. Without a `target`, all links from and to `source`."""

    source: Targets
    target: Targets = ()


def is_client_name(name: str) -> bool:
    return re.fullmatch(CLIENT_NAME_PATTERN, name) is not None


def format_targets(targets: Targets) -> str:
    """Format targets in command syntax."""
    return ",".join(targets)
