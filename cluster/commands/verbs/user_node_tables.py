"""The verbs (command names) that are available in a lab of user-supplied nodes (`faultline own`).

There are two kinds of such nodes, each with its own table of verbs. *Message nodes* exchange JSON messages through
faultline. *Servers*, such as etcd, connect to each other over TCP.
"""

from __future__ import annotations

from cluster.commands.verbs import VERBS as LAB_VERBS
from cluster.commands.verbs.network import REJECT
from cluster.commands.verbs.user_nodes import (
    USER_NODE_VERBS,
)

# The verbs that need the built-in nodes. A lab of user-supplied nodes rejects them.
BUILT_IN_ONLY = frozenset(
    (
        "skew",
        "drift",
        "disk",
        "transfer",
        "add",
        "remove",
        "replace",
        "rumour",
        "set",
        "tune",
        "pace",
        "reset",
        "messages",
    )
)

# In help order.
MESSAGE_NODE_VERBS = (*(verb for verb in LAB_VERBS if verb.verb not in BUILT_IN_ONLY), *USER_NODE_VERBS)
MESSAGE_NODE_VERBS_BY_SPELLING = {spelling: verb for verb in MESSAGE_NODE_VERBS for spelling in verb.spellings}

# The verbs that act on single messages. A lab of servers rejects them, because servers exchange byte streams.
MESSAGE_NODES_ONLY = frozenset(
    ("loss", "dup", "reorder", *(verb.verb for verb in USER_NODE_VERBS if verb.group == "messages"))
)

_SHARED_VERBS = tuple(verb for verb in MESSAGE_NODE_VERBS if verb.verb not in MESSAGE_NODES_ONLY)
# Only servers accept `reject`. Help lists it as the last of the network faults, which come first.
SERVER_VERBS = (
    *(verb for verb in _SHARED_VERBS if verb.group == REJECT.group),
    REJECT,
    *(verb for verb in _SHARED_VERBS if verb.group != REJECT.group),
)
SERVER_VERBS_BY_SPELLING = {spelling: verb for verb in SERVER_VERBS for spelling in verb.spellings}
