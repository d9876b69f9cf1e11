"""Orders the senders and receivers of a run's messages.

The nodes come first, by number. A run of user-supplied nodes also has clients and Maelstrom services, such as `lin-kv`,
which follow the nodes.
"""

from collections.abc import Iterable
from typing import Final

from cluster.core.types import is_node_id, node_number
from cluster.telemetry.event_types.traffic import ALL_CLIENTS

OTHER_PARTICIPANTS: Final = (ALL_CLIENTS, "lin-kv", "seq-kv", "lww-kv", "lin-tso")
_FIRST_OTHER_NUMBER: Final = 900  # above every node number


def is_node(name: str) -> bool:
    """Return whether `name` has the form of a node's ID. User-supplied nodes count from n0."""
    return name == "n0" or is_node_id(name)


def participant_number(name: str) -> int:
    """Return a participant's sort key: 3 for `n3`, and a number above every node's for a client or service."""
    return node_number(name) if is_node(name) else _FIRST_OTHER_NUMBER + OTHER_PARTICIPANTS.index(name)


def sort_participants(names: Iterable[str]) -> list[str]:
    return sorted(names, key=participant_number)
