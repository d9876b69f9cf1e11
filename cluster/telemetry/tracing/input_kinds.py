"""The names under which the debugger shows a node's inputs: messages such as "RequestVote", timers and so on."""

from typing import Final

import msgspec

from cluster.core.effects import (
    ClientBatch,
    FromClient,
    FromGossip,
    NodesDiscovered,
    OperatorCommand,
    ReplicaInput,
    Retune,
)
from cluster.core.gossip.messages import GossipMessage
from cluster.core.raft.membership import Membership
from cluster.core.raft.messages import (
    AppendEntries,
    AppendEntriesResponse,
    InstallSnapshot,
    InstallSnapshotResponse,
    RaftMessage,
    RequestVote,
    RequestVoteResponse,
    TimeoutNow,
)
from cluster.core.raft.ready import Persisted, ProcessResumed, Tick

# Message names from the Raft paper and etcd. A heartbeat is an AppendEntries without entries.
REQUEST_VOTE = "RequestVote"

VOTE_RESPONSE = "VoteResponse"

PRE_VOTE = "PreVote"

PRE_VOTE_RESPONSE = "PreVoteResponse"

APPEND = "AppendEntries"

APPEND_RESPONSE = "AppendResponse"

HEARTBEAT = "Heartbeat"

HEARTBEAT_RESPONSE = "HeartbeatResponse"

SNAPSHOT = "InstallSnapshot"

SNAPSHOT_RESPONSE = "SnapshotResponse"

TIMEOUT_NOW = "TimeoutNow"

GOSSIP = "Gossip"

# The input kinds other than messages.
START = "start"  # the process started

TIMER = "timer"

DISK = "disk"  # a disk write completed

REQUEST = "request"  # a client request

COMMAND = "order"  # an operator command

RESUMED = "wake"  # the process resumed after a pause

NODES_JOINED = "nodes"

TUNE = "tune"  # the settings changed

TRACE_STARTED = "record"  # tracing was turned on while the node was running

# Maps a message class to its usual kind and its alternative kind. The alternative applies to pre-votes, heartbeats and
# the responses to them.
_MESSAGE_KINDS_BY_TYPE: dict[type[msgspec.Struct], tuple[str, str]] = {
    RequestVote: (REQUEST_VOTE, PRE_VOTE),
    RequestVoteResponse: (VOTE_RESPONSE, PRE_VOTE_RESPONSE),
    AppendEntries: (APPEND, HEARTBEAT),
    AppendEntriesResponse: (APPEND_RESPONSE, HEARTBEAT_RESPONSE),
    InstallSnapshot: (SNAPSHOT, SNAPSHOT),
    InstallSnapshotResponse: (SNAPSHOT_RESPONSE, SNAPSHOT_RESPONSE),
    TimeoutNow: (TIMEOUT_NOW, TIMEOUT_NOW),
}

MESSAGE_KINDS: Final = (*dict.fromkeys(kind for pair in _MESSAGE_KINDS_BY_TYPE.values() for kind in pair), GOSSIP)

# The field names of all Raft messages.
MESSAGE_FIELDS: Final = tuple(sorted({name for kind in _MESSAGE_KINDS_BY_TYPE for name in kind.__struct_fields__}))

_INPUT_KINDS_BY_TYPE: dict[type, str] = {
    Tick: TIMER,
    Persisted: DISK,
    FromClient: REQUEST,
    ClientBatch: REQUEST,
    OperatorCommand: COMMAND,
    ProcessResumed: RESUMED,
    NodesDiscovered: NODES_JOINED,
    Retune: TUNE,
    FromGossip: GOSSIP,
}


def message_kind(message: RaftMessage | GossipMessage, *, is_heartbeat: bool) -> str:
    """Return the message's entry in `MESSAGE_KINDS`. Set `is_heartbeat` for a heartbeat or the response to one."""
    plain, special = _MESSAGE_KINDS_BY_TYPE.get(type(message), (GOSSIP, GOSSIP))
    return special if getattr(message, "pre", is_heartbeat) else plain


def list_numeric_fields(kind: str = "") -> list[str]:
    """Return the fields of one kind of Raft message, or of all kinds, that a pattern can compare with a number."""
    types = [message_type for message_type, kinds in _MESSAGE_KINDS_BY_TYPE.items() if not kind or kind in kinds]
    fields = (field for message_type in types for field in msgspec.structs.fields(message_type))
    return list(dict.fromkeys(field.name for field in fields if field.type not in (str, Membership)))


def input_kind(input: ReplicaInput) -> str:
    """Return the kind of an input that is not a Raft message."""
    return _INPUT_KINDS_BY_TYPE[type(input)]
