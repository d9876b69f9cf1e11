"""Builds the records of a client operation history (`control.HistoryLine`), identically for live and simulated clients.

A read never has an effect, so an unsuccessful read is always `fail`.
"""

from cluster.core.kv.ops import NO_SESSION, Cas, Get, Operation, Put, Reply
from cluster.core.raft.wire_text import NOT_LEADER
from cluster.core.types import NodeId
from cluster.telemetry.history.history_line import NOT_SWAPPED

Value = tuple[str | None, ...]
# A client takes a new process number after each `info`, because that operation may still be in progress. After each
# restart, the client takes a new range of this many numbers.
_PROCESSES_PER_INCARNATION = 100_000
_CLIENTS_MAX = 100
# Display text for `Reply.error` values, which histories store unchanged.
_ERROR_LABELS = {
    "": "no reason given",
    "another entry was applied in its place": "the log entry was overwritten by another entry",
    "no connection in time": "connection timed out",
    "nobody was asked": "no node was contacted",
    "not a voter": "the node is not a member of the Raft cluster",
    "overloaded": "the node has too many pending requests",
    NO_SESSION: "the client session has expired or does not exist",
}
# Display text for the start of `Reply.error` values that end with a node name or a cause.
_ERROR_PREFIX_LABELS = {
    "handing over to ": "leadership is being transferred to ",
    "no connection: ": "cannot connect: ",
}


def first_process_number(client: str, incarnation: int) -> int:
    """Return the first process number of a client, such as "c3", after `incarnation` restarts."""
    return (incarnation * _CLIENTS_MAX + int(client[1:])) * _PROCESSES_PER_INCARNATION


def client_of_process(process: int) -> str:
    """Return the name of the client that owns a process number."""
    return f"c{find_client_number(process)}"


def find_client_number(process: int) -> int:
    """Return the number of the live client that owns a process number: 3 for "c3"."""
    return process // _PROCESSES_PER_INCARNATION % _CLIENTS_MAX


def invocation_value(operation: Operation) -> Value:
    """Return the invocation record's `value`: `(new,)` for a put, `(expected, new)` for a CAS, otherwise `()`."""
    if isinstance(operation, Put):
        return (operation.value,)
    if isinstance(operation, Cas):
        return (operation.expect, operation.value)
    return ()


def completion_fields(operation: Operation, reply: Reply) -> tuple[str, Value, str]:
    """Return the `(kind, value, error)` of the operation's completion record."""
    if isinstance(operation, Get):
        return ("ok", (reply.value,), "") if reply.outcome == "ok" else ("fail", (), reply.error or reply.outcome)
    invoked_value = invocation_value(operation)
    if reply.outcome == "ok":
        if isinstance(operation, Cas) and not reply.swapped:
            return "fail", invoked_value, NOT_SWAPPED
        return "ok", invoked_value, ""
    if reply.outcome == "unknown":
        return "info", invoked_value, reply.error
    return "fail", invoked_value, reply.error or reply.outcome


def describe_reply(operation: Operation, reply: Reply, node: NodeId) -> str:
    """Return the response text of a `put` or `get` command that `node` answered."""
    if reply.outcome != "ok":
        return f"{_describe_error(reply.error)} (request sent to {node})"
    if not isinstance(operation, Get):
        return f"written by {node}, revision {reply.revision}"
    found = "does not exist" if reply.value is None else f"= {reply.value}"
    return f"{operation.key} {found} ({node}, revision {reply.revision})"


def describe_rejected_read(reply: Reply, node: NodeId) -> str:
    """Return the response text of a `get … at NODE` that did not succeed."""
    if reply.error != NOT_LEADER:
        return f"{node} did not serve the read: {_describe_error(reply.error)}"
    leader = "it knows of no leader" if reply.leader is None else f"{reply.leader} leads"
    return f"{node} rejected the read, because {leader}: add 'serializable' to read {node}'s own copy"


def _describe_error(error: str) -> str:
    """Return the display text for a `Reply.error` value."""
    for prefix, label in _ERROR_PREFIX_LABELS.items():
        if error.startswith(prefix):
            return label + error.removeprefix(prefix)
    return _ERROR_LABELS.get(error, error)
