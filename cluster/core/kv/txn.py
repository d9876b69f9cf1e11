"""Transactions, as in etcd: evaluate comparisons, then apply one of two branches atomically in one revision.

A branch is a sequence of *steps*, each of which is a put, a deletion or a range read. A false comparison is not an
error; it only selects the branch `otherwise` instead of `then`.

Invariants:
- A transaction that returns an error changes nothing, because every possible error is checked before the first step.
- Each step sees the writes of earlier steps, unless it reads a past revision.
- All range reads in a transaction share one size budget, because the reply must fit in one network message.
"""

from collections.abc import Callable

from cluster.core.kv.keyspace import REPLY_CHARS_MAX, Keyspace
from cluster.core.kv.ops import Compare, Delete, Deleted, KeyValue, Page, Put, Range, Reply, Txn, TxnResponse, TxnStep

_ABSENT = KeyValue("", "", 0, 0, 0)
_TARGETS: dict[str, Callable[[KeyValue], int]] = {
    "version": lambda item: item.version,
    "create": lambda item: item.create_revision,
    "mod": lambda item: item.mod_revision,
    "lease": lambda item: item.lease,
}


def execute_transaction(store: Keyspace, txn: Txn) -> Reply:
    """Execute a transaction that has passed `validation.validation_error`."""
    succeeded = all(is_comparison_true(compare, store.find(compare.key)) for compare in txn.compares)
    steps = txn.then if succeeded else txn.otherwise
    if reason := _precheck_steps(store, steps):
        return store.build_failure(reason)
    revision = store.revision + 1
    replies: list[Reply] = []
    budget_chars = REPLY_CHARS_MAX
    for step in steps:
        reply = _execute_step(store, step, revision, budget_chars)
        if isinstance(reply.body, Page):
            budget_chars -= sum(len(item.key) + len(item.value) for item in reply.body.items)
        replies.append(reply)
    return Reply("ok", None, store.revision, body=TxnResponse(succeeded, tuple(replies)))


def is_comparison_true(compare: Compare, item: KeyValue | None) -> bool:
    """Evaluate a comparison against a key's state, which is None if the key does not exist."""
    if compare.target == "value":
        return item is not None and _compare_values(item.value, compare.relation, compare.operand)
    return _compare_values(_TARGETS[compare.target](item or _ABSENT), compare.relation, compare.operand)


def _compare_values(left: str | int, relation: str, right: str | int) -> bool:
    if relation in ("=", "!="):
        return (left == right) is (relation == "=")
    # Validation guarantees that both sides have the same type. Strings are ordered like keys.
    return left < right if relation == "<" else left > right  # type: ignore[operator]


def _precheck_steps(store: Keyspace, steps: tuple[TxnStep, ...]) -> str:
    for step in steps:
        if isinstance(step, Put) and (reason := store.write_error(step.lease)):
            return reason
        if isinstance(step, Range) and (reason := store.revision_error(step.revision)):
            return reason
    return ""


def _execute_step(store: Keyspace, step: TxnStep, revision: int, budget_chars: int) -> Reply:
    if isinstance(step, Put):
        store.write(step.key, step.value, step.lease, revision)
        return Reply("ok", None, revision)
    if isinstance(step, Range):
        return store.read_page(step, budget_chars)
    keys = [step.key] if isinstance(step, Delete) else store.keys(step.first, step.end)
    count = sum(store.remove(key, revision) for key in keys)
    return Reply("ok", None, store.revision, body=Deleted(count))
