"""Size limits and validation of key-value operations.

An operation is validated when it arrives from a client, before the leader proposes it, and again when it is applied.
The result depends only on the operation, so it is the same each time.

Each `_check_*` function returns an error message, or "" for valid input.
"""

from collections.abc import Callable, Sequence
from typing import Any

from cluster.core.kv import span
from cluster.core.kv.ops import (
    READ_MODES,
    Acknowledge,
    Cas,
    CloseSession,
    Command,
    Compact,
    Compare,
    Delete,
    DeleteRange,
    Get,
    Grant,
    InSession,
    KeepAlive,
    KeepSession,
    OpenSession,
    Operation,
    Put,
    Range,
    Revoke,
    Scan,
    Stamped,
    TimeToLive,
    Txn,
    TxnStep,
    Unwatch,
    Watch,
)
from cluster.core.types import KEY_BYTES_MAX, SECOND, VALUE_BYTES_MAX, Micros

# The limit on a transaction's steps equals etcd's default. The limit on its bytes leaves room for other log entries in
# the same AppendEntries message.
TXN_STEPS_MAX = 128
TXN_BYTES_MAX = 512 * 1024
RANGE_KEYS_MAX = 10_000
# A shorter lease could not be renewed across an election. For longer lifetimes, use a key without a lease.
LEASE_TTL_MIN_US: Micros = SECOND // 10
LEASE_TTL_MAX_US: Micros = 24 * 3_600 * SECOND
# Maximum outstanding writes per session, and therefore the maximum number of cached replies.
SESSION_WINDOW = 128
# Upper bound on revisions, ids and times, so that their sums still fit in a snapshot's integers.
_INTEGER_MAX = 1 << 62
# The lengths, in characters, that are certain to fit the byte limits: a character takes at most four bytes in UTF-8.
_SAFE_KEY_CHARS = KEY_BYTES_MAX // 4
_SAFE_VALUE_CHARS = VALUE_BYTES_MAX // 4
_TARGETS = ("value", "version", "create", "mod", "lease")
_RELATIONS = ("=", "!=", "<", ">")


def is_small_put(put: Put) -> bool:
    """Return whether `put` can skip validation: it has no lease, and is too short to exceed the size limits."""
    return len(put.key) <= _SAFE_KEY_CHARS and len(put.value) <= _SAFE_VALUE_CHARS and not put.lease


def validation_error(operation: Operation | Command) -> str:
    """Return the reason why `operation` is invalid, or "" if it is valid."""
    return _VALIDATORS[type(operation)](operation)


def size_error(key: str, value: str) -> str:
    """Return an error message if the key or value exceeds its size limit, otherwise ""."""
    if len(key) <= KEY_BYTES_MAX and len(value) <= VALUE_BYTES_MAX and key.isascii() and value.isascii():
        return ""  # fast path
    if _exceeds(key, KEY_BYTES_MAX):
        return f"key exceeds {KEY_BYTES_MAX} bytes"
    if _exceeds(value, VALUE_BYTES_MAX):
        return f"value exceeds {VALUE_BYTES_MAX} bytes"
    return ""


def _exceeds(text: str, bytes_max: int) -> bool:
    # `isascii` takes constant time, and ASCII text need not be encoded to find its size in bytes.
    return len(text) > bytes_max or (not text.isascii() and len(text.encode(errors="replace")) > bytes_max)


def _check_put(put: Put) -> str:
    reason = size_error(put.key, put.value)
    return reason or (_check_number(put.lease, "lease") if put.lease else "")


def _check_cas(cas: Cas) -> str:
    return size_error(cas.key, cas.value) or size_error("", cas.expect or "")


def _check_get(get: Get) -> str:
    return size_error(get.key, "") or _check_mode(get.mode) or _check_number(get.revision, "revision")


def _check_scan(scan: Scan) -> str:
    return size_error(scan.prefix, "") or _check_mode(scan.mode)


def _check_range(request: Range) -> str:
    if not 1 <= request.limit <= RANGE_KEYS_MAX:
        return f"limit must be from 1 to {RANGE_KEYS_MAX}"
    return _check_span(request) or _check_mode(request.mode) or _check_number(request.revision, "revision")


def _check_watch(watch: Watch) -> str:
    return _check_span(watch) or _check_number(watch.revision, "revision")


def _check_grant(grant: Grant) -> str:
    if LEASE_TTL_MIN_US <= grant.ttl_us <= LEASE_TTL_MAX_US:
        return ""
    return f"lease TTL must be from {LEASE_TTL_MIN_US // 1_000} ms to {LEASE_TTL_MAX_US // SECOND} s"


def _check_in_session(request: InSession) -> str:
    if not 1 <= request.first_pending <= request.sequence <= _INTEGER_MAX:
        return "session sequence number must be at least 1, and not below that of the oldest pending write"
    if request.sequence - request.first_pending >= SESSION_WINDOW:
        return f"too many pending writes in the session (maximum {SESSION_WINDOW})"
    return validation_error(request.write)


def _check_stamped(stamped: Stamped) -> str:
    return _check_number(stamped.at_us, "time") or ("" if stamped.write is None else validation_error(stamped.write))


def _check_span(request: DeleteRange | Range | Watch) -> str:
    return size_error(request.first, "") or size_error((request.end or "")[:-1], "")


def _check_mode(mode: str) -> str:
    return "" if mode in READ_MODES else f"read mode must be {', '.join(READ_MODES[:-1])} or {READ_MODES[-1]}"


def _check_number(number: int, field: str) -> str:
    return "" if 0 <= number <= _INTEGER_MAX else f"{field} must be from 0 to {_INTEGER_MAX}"


# ---- transactions ---------------------------------------------------------------------------------------------------


def _check_transaction(txn: Txn) -> str:
    if max(len(txn.compares), len(txn.then), len(txn.otherwise)) > TXN_STEPS_MAX:
        return f"too many operations in the transaction (maximum {TXN_STEPS_MAX})"
    for compare in txn.compares:
        if reason := _check_compare(compare):
            return reason
    for branch in (txn.then, txn.otherwise):
        for step in branch:
            if reason := validation_error(step):
                return reason
        if reason := _check_written_once(branch):
            return reason
    if _transaction_bytes(txn) > TXN_BYTES_MAX:
        return f"transaction exceeds {TXN_BYTES_MAX} bytes"
    return ""


def _check_compare(compare: Compare) -> str:
    if compare.target not in _TARGETS or compare.relation not in _RELATIONS:
        return f"invalid comparison: expected a target ({', '.join(_TARGETS)}) and an operator ({' '.join(_RELATIONS)})"
    if compare.target == "value":
        if isinstance(compare.operand, str):
            return size_error(compare.key, compare.operand)
        return "invalid comparison: the operand for value must be a string"
    if isinstance(compare.operand, str):
        return f"invalid comparison: the operand for {compare.target} must be a number"
    return size_error(compare.key, "") or _check_number(compare.operand, compare.target)


def _check_written_once(branch: Sequence[TxnStep]) -> str:
    """Reject a branch that writes a key twice: a watcher could not order two changes with the same revision."""
    keys = [step.key for step in branch if isinstance(step, (Put, Delete))]
    spans = [(step.first, step.end) for step in branch if isinstance(step, DeleteRange)]
    if len(keys) != len(dict.fromkeys(keys)) or any(span.contains(*bounds, key) for bounds in spans for key in keys):
        return "duplicate key: a transaction can write each key only once"
    return ""


def _transaction_bytes(txn: Txn) -> int:
    steps = (*txn.then, *txn.otherwise)
    texts = [text for step in steps if isinstance(step, Put) for text in (step.key, step.value)]
    texts += [compare.operand for compare in txn.compares if isinstance(compare.operand, str)]
    return sum(len(text.encode(errors="replace")) for text in texts)


def _check_number_field(field: str) -> Callable[[Any], str]:
    return lambda operation: _check_number(getattr(operation, field), field)


_VALIDATORS: dict[type, Callable[[Any], str]] = {
    Put: _check_put,
    Get: _check_get,
    Delete: lambda delete: size_error(delete.key, ""),
    DeleteRange: _check_span,
    Cas: _check_cas,
    Scan: _check_scan,
    Range: _check_range,
    Compact: _check_number_field("revision"),
    Txn: _check_transaction,
    Grant: _check_grant,
    KeepAlive: _check_number_field("lease"),
    Revoke: _check_number_field("lease"),
    TimeToLive: _check_number_field("lease"),
    OpenSession: lambda _: "",
    KeepSession: _check_number_field("session"),
    CloseSession: _check_number_field("session"),
    InSession: _check_in_session,
    Stamped: _check_stamped,
    Watch: _check_watch,
    Acknowledge: lambda _: "",
    Unwatch: lambda _: "",
}
