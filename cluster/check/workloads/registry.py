"""Selects and runs the checker of a workload."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from cluster.check.formats.entry import Malformed
from cluster.check.workloads.echo import check_echo
from cluster.check.workloads.history import Operation
from cluster.check.workloads.result import Reason, Result, Verdict, build_result
from cluster.check.workloads.unique_ids import check_unique_ids

Checker = Callable[[Sequence[Operation], Sequence[str]], Result]


class Workload(NamedTuple):
    """The operation names (`f`) of a workload, and its checker, which also receives the consistency models."""

    functions: tuple[str, ...]
    check: Checker


def _without_models(check: Callable[[Sequence[Operation]], Result]) -> Checker:
    return lambda operations, _models: check(operations)


WORKLOADS = {
    "echo": Workload(("echo",), _without_models(check_echo)),
    "unique-ids": Workload(("generate",), _without_models(check_unique_ids)),
}


def check_workload(name: str, operations: Sequence[Operation], consistency: Sequence[str] = ()) -> Result:
    """Check a history, given in invocation order, with the checker of `WORKLOADS[name]`.

    `consistency` applies to transactions and defaults to strict serializability. Operations that are still pending
    count as indefinite. Raise `Malformed` if an operation or a value does not fit the workload.
    """
    workload = WORKLOADS[name]
    for operation in operations:
        if operation.f not in workload.functions:
            raise Malformed(
                operation.line,
                f"workload {name} does not support operation {operation.f[:40]!r} "
                f"(supported: {', '.join(workload.functions)})",
            )
    result = workload.check(operations, consistency)
    if result.verdict is not Verdict.INVALID and not any(operation.outcome == "ok" for operation in operations):
        return build_result((), Reason.NO_SUCCESS)
    return result
