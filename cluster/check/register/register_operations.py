"""The operations on one register, and an index of those that are pending."""

from cluster.check.register.configuration import Value
from cluster.check.register.search import SearchLimitExceeded
from cluster.core.types import Micros

PENDING_MAX = 1_024  # the most pending operations on one register


class RegisterOp:
    """A read, write or compare-and-set (CAS).

    Attributes:
        f: The operation type, named as in Jepsen: "read", "write" or "cas".
        process: The logical client that issued it.
        value: The value written or read. For a CAS, the new value.
        expect: The value that a CAS expects.
    """

    __slots__ = ("bit", "expect", "f", "invoked_us", "is_checked", "node", "outcome", "process", "returned_us", "value")

    def __init__(self, f: str, process: int, node: str, invoked_us: Micros, value: Value, expect: Value = None) -> None:
        self.f = f
        self.process = process
        self.node = node
        self.invoked_us = invoked_us
        self.value = value
        self.expect = expect
        self.outcome = ""  # "" while pending, then "ok", "fail" or "info"
        self.returned_us: Micros = 0
        self.is_checked = False  # whether the checker has processed its completion
        self.bit = 0  # assigned by `PendingOperations.add`


# An invocation or a completion: its kind ("invoke", "ok", "fail" or "info") and its operation.
OpRecord = tuple[str, RegisterOp]


class PendingOperations:
    """The pending operations on one register. Each has its own bit, so that a set of them is a bit mask.

    An indeterminate write or CAS stays pending, because it may take effect at any later time.

    Attributes:
        by_bit: All pending operations.
        reads, writes, cas, indeterminate: The mask of the operations of each kind.
        reads_of, writes_of: The mask of the reads, or the writes, of each value.
        cas_from: The mask of the CAS operations that expect each value.
        indeterminate_cas_from: The mask of the indeterminate CAS operations, by expected value and then by new value.
    """

    __slots__ = (
        *("by_bit", "cas", "cas_from", "indeterminate", "indeterminate_cas_from"),
        *("reads", "reads_of", "writes", "writes_of"),
    )

    def __init__(self) -> None:
        self.by_bit: dict[int, RegisterOp] = {}
        self.reads = 0
        self.writes = 0
        self.cas = 0
        self.indeterminate = 0
        self.reads_of: dict[Value, int] = {}
        self.writes_of: dict[Value, int] = {}
        self.cas_from: dict[Value, int] = {}
        self.indeterminate_cas_from: dict[Value, dict[Value, int]] = {}

    def add(self, op: RegisterOp) -> None:
        """Add an operation and assign its bit. Raise `SearchLimitExceeded` if too many are pending."""
        if len(self.by_bit) >= PENDING_MAX:
            raise SearchLimitExceeded(f"more than {PENDING_MAX} operations are pending")
        used = self.reads | self.writes | self.cas
        op.bit = bit = ~used & (used + 1)  # the lowest free bit
        self.by_bit[bit] = op
        if op.f == "read":
            self.reads |= bit
            self.reads_of[op.value] = self.reads_of.get(op.value, 0) | bit
        elif op.f == "write":
            self.writes |= bit
            self.writes_of[op.value] = self.writes_of.get(op.value, 0) | bit
        else:
            self.cas |= bit
            self.cas_from[op.expect] = self.cas_from.get(op.expect, 0) | bit

    def mark_indeterminate(self, op: RegisterOp) -> int:
        """Mark a write or CAS as indeterminate.

        Return the mask of the indeterminate operations that have the same type and values as `op`, including `op`.
        """
        self.indeterminate |= op.bit
        if op.f == "write":
            return self.writes_of[op.value] & self.indeterminate
        by_new_value = self.indeterminate_cas_from.setdefault(op.expect, {})
        identical = by_new_value[op.value] = by_new_value.get(op.value, 0) | op.bit
        return identical

    def remove(self, op: RegisterOp) -> None:
        """Remove an operation, and free its bit for reuse."""
        bit = op.bit
        del self.by_bit[bit]
        value = op.value
        if op.f == "read":
            self.reads ^= bit
            masks = self.reads_of
        elif op.f == "write":
            self.writes ^= bit
            masks = self.writes_of
        else:
            self.cas ^= bit
            masks = self.cas_from
            value = op.expect
        if others := masks[value] & ~bit:
            masks[value] = others
        else:
            del masks[value]
        if self.indeterminate & bit:
            self.indeterminate ^= bit
            if op.f == "cas":
                self.indeterminate_cas_from[op.expect][op.value] &= ~bit
