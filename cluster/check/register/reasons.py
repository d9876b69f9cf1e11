"""Finds a simple explanation for a linearizability violation, such as "the value had already been overwritten".

This module explains only a culprit that is a successful read or compare-and-set (CAS). A `Reason` says why the key
cannot have held the observed value at the time.
"""

from collections.abc import Sequence
from enum import StrEnum

import msgspec

from cluster.check.history_checker import KeyViolation
from cluster.check.models import Value, observed_value
from cluster.check.operations import Operation
from cluster.check.register.append_content import to_content


class ReasonKind(StrEnum):
    """The possible explanations. The values appear in the JSON report."""

    # No operation wrote the value.
    NEVER_WRITTEN = "unwritten"
    # Writes of the value began before the culprit returned, but all of them failed. `Reason.operation` is the last one.
    WRITE_FAILED = "failed"
    # All writes of the value began after the culprit returned. `Reason.operation` is the first of them.
    WRITTEN_LATER = "later"
    # `Reason.operation` overwrote the value before the culprit began.
    OVERWRITTEN = "overwritten"
    # The value can only be the key's initial value, but `Reason.operation` observed a different initial value.
    INITIAL_VALUE_CONFLICT = "initial"
    # The culprit is a CAS that was refused, although the key had held the expected value since `Reason.operation`.
    REFUSED = "refused"


class Reason(msgspec.Struct, frozen=True):
    """Why the culprit cannot have observed `value`. `operation` is the other operation involved, if there is one."""

    kind: ReasonKind
    value: Value
    operation: Operation | None = None

    @property
    def failed_write(self) -> Operation | None:
        """The failed write whose value the culprit observed, if that is the explanation."""
        return self.operation if self.kind is ReasonKind.WRITE_FAILED else None


def find_reason(violation: KeyViolation, operations: Sequence[Operation], proof: Sequence[Operation]) -> Reason | None:
    """Return the explanation of a violation, or None if no single `Reason` applies.

    `operations` is the key's whole history. `proof` is a small subset of it that is not linearizable by itself.
    """
    culprit = violation.operation
    if culprit.outcome != "ok" or culprit.f not in ("read", "cas"):
        return None
    value = observed_value(culprit)
    writers = [o for o in operations if o is not culprit and o.f != "read" and _may_have_written(o, value)]
    before = [o for o in writers if o.invoked_at < culprit.effective_by]
    if value in violation.starts or any(o.outcome != "fail" for o in before):
        if violation.grows:
            return None
        effective = [o for o in before if o.outcome != "fail"]
        return _find_overwrite(culprit, value, effective, proof) or _find_initial_value_conflict(
            culprit, operations, proof
        )
    if before:
        return Reason(ReasonKind.WRITE_FAILED, value, before[-1])
    if violation.grows:
        return None
    return Reason(ReasonKind.WRITTEN_LATER, value, writers[0]) if writers else Reason(ReasonKind.NEVER_WRITTEN, value)


def _find_initial_value_conflict(
    culprit: Operation, operations: Sequence[Operation], proof: Sequence[Operation]
) -> Reason | None:
    """Find an operation that needs a different initial value than the culprit does."""
    value = observed_value(culprit)
    if not _needs_initial_value(culprit, operations):
        return None
    observers = (o for o in proof if o.outcome == "ok" and o.f in ("read", "cas") and observed_value(o) != value)
    return next(
        (Reason(ReasonKind.INITIAL_VALUE_CONFLICT, value, o) for o in observers if _needs_initial_value(o, operations)),
        None,
    )


def _needs_initial_value(observer: Operation, operations: Sequence[Operation]) -> bool:
    """Return whether `observer` observed a value that no write explains, and that must thus be the initial value."""
    writes = (o for o in operations if o.number != observer.number and o.f != "read" and o.outcome != "fail")
    return not any(o.invoked_at < observer.effective_by and o.value == observed_value(observer) for o in writes)


def _may_have_written(operation: Operation, value: Value) -> bool:
    if operation.f == "append":
        return to_content(operation.value) in to_content(value)
    return operation.value == value


def _find_overwrite(
    culprit: Operation, value: Value, writers: Sequence[Operation], proof: Sequence[Operation]
) -> Reason | None:
    """Find a write or CAS that replaced `value` after all its `writers` completed and before the culprit began."""
    last_written_at = max((o.effective_by for o in writers), default=-1)
    mutations = [o for o in proof if o.f != "read" and o.outcome == "ok" and o.value != value]
    later = [o for o in mutations if o.invoked_at > last_written_at and o.effective_by < culprit.invoked_at]
    return Reason(ReasonKind.OVERWRITTEN, value, later[0]) if later else None
