"""The verbs that are available in a lab of user-supplied nodes (`faultline own`).

There are two kinds of such nodes, message nodes and servers, each with its own table of verbs.
"""

from cluster.commands.dialect import LabKind
from cluster.commands.verbs import BY_STORED_NAME
from cluster.commands.verbs.user_nodes import USER_NODE_VERBS

_CANDIDATES = (*BY_STORED_NAME.values(), *USER_NODE_VERBS)

MESSAGE_NODE_VERBS = tuple(verb for verb in _CANDIDATES if LabKind.MESSAGE_NODES in verb.labs)
MESSAGE_NODE_VERBS_BY_SPELLING = {spelling: verb for verb in MESSAGE_NODE_VERBS for spelling in verb.spellings}
SERVER_VERBS = tuple(verb for verb in _CANDIDATES if LabKind.SERVERS in verb.labs)
SERVER_VERBS_BY_SPELLING = {spelling: verb for verb in SERVER_VERBS for spelling in verb.spellings}
