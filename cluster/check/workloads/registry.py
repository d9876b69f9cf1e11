"""Maps the name of each workload to its checker, and runs that checker on a history of client operations.

A *workload* is a kind of test, named as in Maelstrom. In "g-set", for example, clients add elements to a set and read
it. The checkers of transactional workloads also need the *consistency models* to verify, such as serializability.

To add a workload, follow the docstring of `cluster.user_systems.workloads`.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from cluster.check.formats.entry import Malformed
from cluster.check.workloads.counters import check_counter, check_grow_only_counter
from cluster.check.workloads.echo import check_echo
from cluster.check.workloads.history import Operation
from cluster.check.workloads.independent import check_each_key
from cluster.check.workloads.mvcc import RESULT_SHAPES, check_mvcc
from cluster.check.workloads.offsets import LOG_FUNCTIONS, check_logs
from cluster.check.workloads.result import Reason, Result
from cluster.check.workloads.sets import check_set
from cluster.check.workloads.txn.checker import check_list_append, check_rw_register
from cluster.check.workloads.unique_ids import check_unique_ids
from cluster.check.workloads.watches import check_watches

_RARE_ATTEMPTS_MIN = 20  # faults hardly make so many fail in a row

# Takes the history and the names of the consistency models.
Checker = Callable[[Sequence[Operation], Sequence[str]], Result]


class Workload(NamedTuple):
    """The names of the operations that a workload allows (`functions`), such as "add", and its checker.

    A run can have so few of the `rare` operations that all of them meet a fault.
    """

    functions: tuple[str, ...]
    check: Checker
    rare: tuple[str, ...] = ()


def _without_models(check: Callable[[Sequence[Operation]], Result]) -> Checker:
    """Adapt a checker that takes no consistency models to the `Checker` signature."""
    return lambda operations, _models: check(operations)


def _key_by_key(check: Callable[[Sequence[Operation]], Result]) -> Checker:
    return lambda operations, _models: check_each_key(check, operations)


_WATCH_FUNCTIONS = ("change", "list", "watch")
WORKLOADS = {
    "echo": Workload(("echo",), _without_models(check_echo)),
    "unique-ids": Workload(("generate",), _without_models(check_unique_ids)),
    "broadcast": Workload(("broadcast", "read"), _key_by_key(check_set)),
    "g-set": Workload(("add", "read"), _key_by_key(check_set)),
    "g-counter": Workload(("add", "read"), _key_by_key(check_grow_only_counter)),
    "pn-counter": Workload(("add", "read"), _key_by_key(check_counter)),
    "kafka": Workload(LOG_FUNCTIONS, _without_models(check_logs)),
    "txn-list-append": Workload(("txn",), check_list_append),
    "txn-rw-register": Workload(("txn",), check_rw_register),
    "watch": Workload(_WATCH_FUNCTIONS, _without_models(check_watches)),
    "mvcc": Workload((*_WATCH_FUNCTIONS, *RESULT_SHAPES), _without_models(check_mvcc), rare=tuple(RESULT_SHAPES)),
}


def check_workload(name: str, operations: Sequence[Operation], consistency: Sequence[str] = ()) -> Result:
    """Check a history, given in invocation order, with the checker of `WORKLOADS[name]`.

    `consistency` names the consistency models, and defaults to strict serializability. An operation that is still
    pending may or may not have taken effect. Raise `Malformed` if an operation or a value does not fit the workload.
    """
    workload = WORKLOADS[name]
    for operation in operations:
        if operation.f not in workload.functions:
            raise Malformed(
                operation.line,
                f"workload {name} does not support operation {operation.f[:40]!r} "
                f"(supported: {', '.join(workload.functions)})",
            )
    return _require_successes(workload.check(operations, consistency), operations, workload.rare)


def _require_successes(result: Result, operations: Sequence[Operation], rare: Sequence[str]) -> Result:
    """Make the verdict vacuous unless every operation type succeeded once, as Jepsen's `stats` checker requires."""
    succeeded = {operation.f for operation in operations if operation.outcome == "ok"}
    attempts = Counter(operation.f for operation in operations if operation.completion_line)
    completed = {f for f, count in attempts.items() if f not in rare or count >= _RARE_ATTEMPTS_MIN}
    # Kafka's `crash` only replaces the client, and always ends as `info`.
    result = replace(result, never_succeeded=tuple(sorted(completed - succeeded - {"crash"})))
    if result.anomalies or (succeeded and not result.never_succeeded):
        return result
    reason = Reason.TYPE_NEVER_SUCCEEDED if succeeded else Reason.NO_SUCCESS
    return replace(result, reason=reason)
