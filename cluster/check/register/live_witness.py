"""Builds the report of a linearizability violation that was found while a history was being recorded."""

from collections import deque

from cluster.check.register.register_operations import RegisterOp
from cluster.check.violation import Violation
from cluster.core.types import SECOND
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.text.phrases import format_count

CHECK_NAME = "linearizable"
WITNESS_OPS_MAX = 64  # the most operations that a witness lists


class RecentOperations:
    """The latest operations on one key. The checker clears them whenever the key's value is certain.

    Attributes:
        earlier_count: The number of earlier operations, which are no longer kept.
    """

    __slots__ = ("earlier_count", "operations")

    def __init__(self) -> None:
        self.operations: deque[RegisterOp] = deque(maxlen=WITNESS_OPS_MAX)
        self.earlier_count = 0

    def add(self, op: RegisterOp) -> None:
        if len(self.operations) == WITNESS_OPS_MAX:
            self.earlier_count += 1
        self.operations.append(op)

    def clear(self) -> None:
        """Discard the operations, and add them to `earlier_count`."""
        self.earlier_count += len(self.operations)
        self.operations.clear()


def build_violation(key: str, culprit: RegisterOp, recent: RecentOperations) -> Violation:
    """Build the violation for `culprit`, the operation that cannot be linearized."""
    evidence = f"{key}: no linearizable order exists for {_format_operation(culprit)} at {culprit.node or '?'}"
    earlier = [f"({format_count(recent.earlier_count, 'earlier operation')} on {key})"] if recent.earlier_count else []
    witness = (*earlier, *(_format_witness_line(op, op is culprit) for op in recent.operations))
    values = (culprit.expect, culprit.value) if culprit.f == "cas" else (culprit.value,)
    detail = ViolationDetail((culprit.node,) if culprit.node else (), key, values, culprit.f, culprit.process)
    return Violation(CHECK_NAME, culprit.returned_us, evidence, witness, key, detail)


def _format_operation(op: RegisterOp) -> str:
    if op.f == "cas":
        return f"cas {op.expect!r} → {op.value!r} by process {op.process}"
    return f"{op.f} {op.value!r} by process {op.process}"


def _format_witness_line(op: RegisterOp, is_culprit: bool) -> str:
    """Format an operation's start and end in seconds, its node, and its outcome at the time of the violation."""
    end_text = f"{op.returned_us / SECOND:.6f}" if op.is_checked else "…"
    outcome = op.outcome if op.is_checked else "open"
    mark = "  ← not linearizable" if is_culprit else ""
    return f"{op.invoked_us / SECOND:.6f}–{end_text}  {_format_operation(op)}  {op.node or '?'}  {outcome}{mark}"
