"""Finds compare-and-set (CAS) operations that were refused although the register held the expected value.

A *refusal* is a failed CAS whose error says that the key was absent or held another value. It has no effect, so the
linearizability checkers ignore it, as Knossos does. A refusal is *unexplained* if, in every linearization, the register
holds the expected value from the refusal's invocation to its completion.

A store with optimistic transactions may also refuse a CAS because it conflicts with another operation. An unexplained
refusal is therefore a violation only if it was *alone*: no other operation on the key was in progress, and none had an
unknown outcome. Any other is a warning.

Invariant: a reported refusal is always unexplained. One can be missed if a write or CAS of another value is pending.
"""

from collections.abc import Sequence
from itertools import zip_longest
from operator import itemgetter
from typing import NamedTuple

from cluster.check.models import Value, has_append
from cluster.check.operations import NEVER, Operation


class UnexplainedRefusal(NamedTuple):
    """A refused `cas`, and the earlier successful operation, `evidence`, that wrote or read its expected value."""

    cas: Operation
    evidence: Operation
    is_alone: bool


def find_unexplained_refusals(operations: Sequence[Operation]) -> list[UnexplainedRefusal]:
    """Return the unexplained refusals among all operations of one key, given in invocation order.

    The operations may be a prefix of the key's history. The cost is one sort and one pass, with no search.
    """
    # Maelstrom's protocol refuses a CAS on an absent key even if the CAS expects null.
    refusals = [o for o in operations if o.is_refused and o.expect is not None]
    if not refusals or has_append(operations):
        return []
    relevant = [*refusals, *(o for o in operations if o.affects_linearizability)]
    records = [(o.invoked_at, o) for o in relevant] + [(o.completed_at, o) for o in relevant if o.outcome]
    newest_evidence: dict[Value, Operation] = {}  # by value, the completed operation that was invoked last
    evidence_at_invocation: dict[Operation, Operation | None] = {}
    writable_until: dict[Value, int] = {}  # by value, the last position at which a mutation may store it
    alone = _find_lone_operations(operations)
    found = []
    for position, o in sorted(records, key=itemgetter(0)):
        if position == o.invoked_at:
            if o.is_refused:
                evidence_at_invocation[o] = newest_evidence.get(o.expect)
            elif o.f != "read":
                writable_until[o.value] = max(o.effective_by, writable_until.get(o.value, 0))
                if len(writable_until) > 2:  # the latest two always include the latest that a refusal did not expect
                    del writable_until[min(writable_until, key=writable_until.__getitem__)]
        elif o.is_refused:
            evidence = evidence_at_invocation.pop(o)
            changeable_until = max((until for value, until in writable_until.items() if value != o.expect), default=0)
            if evidence is not None and changeable_until < evidence.invoked_at:
                found.append(UnexplainedRefusal(o, evidence, o in alone))
        elif o.outcome == "ok" and newest_evidence.get(o.value, o).invoked_at <= o.invoked_at:
            newest_evidence[o.value] = o
    return found


def _find_lone_operations(operations: Sequence[Operation]) -> set[Operation]:
    alone = set()
    busy_until = 0
    for operation, following in zip_longest(operations, operations[1:]):
        next_invocation = following.invoked_at if following else NEVER
        if busy_until < operation.invoked_at and operation.effective_by < next_invocation:
            alone.add(operation)
        busy_until = max(busy_until, operation.effective_by)
    return alone
