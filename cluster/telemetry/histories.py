"""What a client writes down of an operation: one rule for live clients and simulated ones, since the checkers read both.

Law 1: what certainly did not happen is `fail`, what may have happened is `info`; a read that failed constrains nothing and is `fail`.
"""

from __future__ import annotations

from cluster.core.kv.ops import Cas, Get, Operation, Put, Reply
from cluster.core.types import NodeId
from cluster.telemetry.control import NOT_SWAPPED

Value = tuple[str | None, ...]
# A client is another process whenever it goes on after an unknown outcome, and again whenever it is started anew.
_PROCESSES_PER_LIFE = 100_000
_CLIENTS_MAX = 100


def first_process(client: str, life: int) -> int:
    """The number under which client "c3" begins its history."""
    return (life * _CLIENTS_MAX + int(client[1:])) * _PROCESSES_PER_LIFE


def client_of(process: int) -> str:
    """Who a process of a lab's history is."""
    return f"c{process // _PROCESSES_PER_LIFE % _CLIENTS_MAX}"


def asked(operation: Operation) -> Value:
    """The value of the line that begins an operation: what is written; for a compare-and-set, what is expected and written."""
    if isinstance(operation, Put):
        return (operation.value,)
    if isinstance(operation, Cas):
        return (operation.expect, operation.value)
    return ()


def outcome(operation: Operation, reply: Reply) -> tuple[str, Value, str]:
    """(kind, value, error) of the line that ends it (law 1)."""
    if isinstance(operation, Get):
        return ("ok", (reply.value,), "") if reply.outcome == "ok" else ("fail", (), reply.error or reply.outcome)
    wanted = asked(operation)
    if reply.outcome == "ok":
        if isinstance(operation, Cas) and not reply.swapped:
            return "fail", wanted, NOT_SWAPPED
        return "ok", wanted, ""
    if reply.outcome == "unknown":
        return "info", wanted, reply.error
    return "fail", wanted, reply.error or reply.outcome


def describe_reply(operation: Operation, reply: Reply, node: NodeId) -> str:
    """Return the response text of a `put` or `get` command that `node` answered."""
    if reply.outcome != "ok":
        return f"{reply.error or 'no reason given'} (request sent to {node})"
    if not isinstance(operation, Get):
        return f"written by {node}, revision {reply.revision}"
    found = "does not exist" if reply.value is None else f"= {reply.value}"
    return f"{operation.key} {found} ({node}, revision {reply.revision})"
