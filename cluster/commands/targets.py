"""Target expressions: the nodes, roles and network links that a command names, before they are resolved to node IDs.

An *endpoint* is one end of a link: a node, or in a lab of servers also `CLIENT` or one proxied port ("n1.peer").

A zone is typed and shown as `eu`, but stored as `zone:eu`, so that a stored command parses without the lab's zones.
"""

import re

import msgspec

ROLES = ("leader", "followers", "any", "minority", "majority", "rest", "all")
CLIENT = "client"  # every process that connects to a proxy port and is not a server
CLIENT_NAME_PATTERN = r"c(?:0|[1-9][0-9]{0,8})"  # a client of user-supplied nodes, such as c10
ZONE_PREFIX = "zone:"
ZONE_NAME_PATTERN = r"[a-z][a-z0-9-]{0,11}"  # a longer name would not fit above a zone's nodes

# The targets of a command, in the order given. Each is a node ("n3"), one of `ROLES`, the Nth running follower
# ("followers.2"), the voter N places after the leader in the list of voters ("leader+1"), or a zone ("zone:eu").
Targets = tuple[str, ...]


class Links(msgspec.Struct, frozen=True):
    """The directed links from each `source` to each `target`. Without a `target`, all links from and to `source`."""

    source: Targets
    target: Targets = ()


class Selection(msgspec.Struct, frozen=True):
    """Limits a fault to some of the TCP connections on its links: the first one, or each with probability `chance`."""

    once: bool = False
    chance: float = 1.0


def is_client_name(name: str) -> bool:
    return re.fullmatch(CLIENT_NAME_PATTERN, name) is not None


def format_zone(name: str) -> str:
    """Return a zone's stored spelling."""
    return ZONE_PREFIX + name


def find_zone_name(target: str) -> str:
    """Return "eu" for "zone:eu", and "" for any other kind of target."""
    return target.removeprefix(ZONE_PREFIX) if target.startswith(ZONE_PREFIX) else ""


def is_port(target: str) -> bool:
    return re.match(r"n[0-9]+\.", target) is not None


def is_client_or_port(target: str) -> bool:
    return target == CLIENT or is_port(target)


def without_port(endpoint: str) -> str:
    """Return the server of a port, such as n1 for "n1.peer". Any other endpoint is returned unchanged."""
    return endpoint.partition(".")[0]


def format_targets(targets: Targets) -> str:
    """Format targets in command syntax."""
    return ",".join(targets)
