"""A workload in which each node sets and deletes its own gossip keys, so that checkers can verify deletion handling.

Invariant: each key is set once and deleted once. A node that holds a key after its deletion therefore holds stale data.
"""

from collections.abc import Mapping

from cluster.core.gossip.messages import KeyValue
from cluster.core.gossip.ready import DeleteKey, SetKey

WORKLOAD_PREFIX = "workload/"
# The usual number of gossip rounds between two key changes (`GossipPolicy.key_workload_rounds`).
KEY_WORKLOAD_ROUNDS = 2
_LIVE_KEYS_MAX = 4
# The workload pauses once a node has this many keys and tombstones of its own. This is well below gossip's limit on
# keys per node, to leave room on the peers: they purge a tombstone later than its owner does.
_STORED_KEYS_MAX = 64


def next_key_change(keys: Mapping[str, KeyValue], version: int) -> SetKey | DeleteKey | None:
    """Return the next change to a node's own `keys`, whose highest version is `version`, or None to wait."""
    live = [key for key, entry in keys.items() if not entry.deleted and key.startswith(WORKLOAD_PREFIX)]
    if len(live) >= _LIVE_KEYS_MAX:
        return DeleteKey(live[0])
    return SetKey(f"{WORKLOAD_PREFIX}{version + 1}", "x") if len(keys) < _STORED_KEYS_MAX else None
