"""Finds the cause of a linearizability violation for `witness`, such as a stale read or a read of a failed write.

A cause is found only if the *culprit*, the operation that cannot be linearized, is a successful read or CAS. The cause
explains why the key cannot have held the value that the culprit *observed* (returned or expected).
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from cluster.check.excerpt import observed_value
from cluster.check.history_checker import KeyViolation
from cluster.check.models import State, quoted_content
from cluster.check.operations import Operation

# The values of `Reason.kind`, described there.
UNWRITTEN = "unwritten"
FAILED = "failed"
LATER = "later"
OVERWRITTEN = "overwritten"
INITIAL = "initial"


class Reason(msgspec.Struct, frozen=True):
    """Why the culprit cannot have observed `value`.

    `kind` is one of the following. `operation` is None only for "unwritten".
        "unwritten": No operation wrote the value.
        "failed": Every write of the value that started in time failed. `operation` is the last of them.
        "later": Every write of the value was invoked after the culprit returned. `operation` is the first of them.
        "overwritten": `operation` overwrote the value before the culprit was invoked.
        "initial": The value can only be the key's initial value, but `operation` observed a different initial value.
    """

    kind: str
    value: State
    operation: Operation | None = None

    @property
    def failed_write(self) -> Operation | None:
        """The failed write, if any. It is not part of the proof, but a witness should show it."""
        return self.operation if self.kind == FAILED else None


def find_reason(violation: KeyViolation, operations: Sequence[Operation], proof: Sequence[Operation]) -> Reason | None:
    """Return the cause of a violation, or None if it has no single cause.

    `operations` is the key's whole history. `proof` is the part of it that proves the violation (see `witness`).
    """
    culprit = violation.operation
    if culprit.outcome != "ok" or culprit.f not in ("read", "cas"):
        return None
    value = observed_value(culprit)
    writers = [o for o in operations if o is not culprit and o.f != "read" and _may_have_written(o, value)]
    before = [o for o in writers if o.invoked_at < culprit.returned_at]
    if value in violation.starts or any(o.outcome != "fail" for o in before):
        if violation.grows:
            return None
        effective = [o for o in before if o.outcome != "fail"]
        return _find_overwrite(culprit, value, effective, proof) or _find_initial_value_conflict(
            culprit, operations, proof
        )
    if before:
        return Reason(FAILED, value, before[-1])
    if violation.grows:
        return None
    return Reason(LATER, value, writers[0]) if writers else Reason(UNWRITTEN, value)


def _find_initial_value_conflict(
    culprit: Operation, operations: Sequence[Operation], proof: Sequence[Operation]
) -> Reason | None:
    """Find an operation that needs a different initial value than the culprit does."""
    value = observed_value(culprit)
    if not _needs_initial_value(culprit, operations):
        return None
    observers = (o for o in proof if o.outcome == "ok" and o.f in ("read", "cas") and observed_value(o) != value)
    return next((Reason(INITIAL, value, o) for o in observers if _needs_initial_value(o, operations)), None)


def _needs_initial_value(observer: Operation, operations: Sequence[Operation]) -> bool:
    """Return whether no write can have produced the value that `observer` saw."""
    writes = (o for o in operations if o.number != observer.number and o.f != "read" and o.outcome != "fail")
    return not any(o.invoked_at < observer.returned_at and o.value == observed_value(observer) for o in writes)


def _may_have_written(operation: Operation, value: State) -> bool:
    if operation.f == "append":
        return quoted_content(operation.value) in quoted_content(value)
    return operation.value == value


def _find_overwrite(
    culprit: Operation, value: State, writers: Sequence[Operation], proof: Sequence[Operation]
) -> Reason | None:
    """Find a mutation that ran entirely after every write of `value` and before the culprit."""
    last_written_at = max((o.returned_at for o in writers), default=-1)
    mutations = [o for o in proof if o.f != "read" and o.outcome == "ok" and o.value != value]
    later = [o for o in mutations if o.invoked_at > last_written_at and o.returned_at < culprit.invoked_at]
    return Reason(OVERWRITTEN, value, later[0]) if later else None
