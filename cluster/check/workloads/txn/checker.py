"""Checks transaction histories of the list-append and rw-register workloads against consistency models.

A cycle in the dependency graph is an anomaly, of a type such as `G1c` or `G-single` (see the package docstring). The
anomalies that are not cycles are:
- `never-written`: a read returns a value that no transaction wrote.
- `duplicate`: a list contains an element twice.
- `incompatible-order`: of two reads of a list, neither is a prefix of the other.
- `reordered-appends`: a list has the appends of one transaction in the wrong order.
- `internal`: a read contradicts its transaction's earlier writes.
- `future-read`: a read returns a value that its own transaction writes later.
- `G1a`: a read returns a write of a failed transaction. This includes Elle's `dirty-update`.
- `G1b`: a read returns a write that was not its transaction's last write to the key.
- `lost-update`: two transactions read the same value of a key, and both then write the key.
- `non-repeatable-read`: another transaction changes a key between two reads. Elle counts this as `internal`.
- `fractured-read`, `OTV`: a transaction sees only part of another's writes. The stronger models report a cycle instead.
- `no-valid-order`: the graph has no cycle, but every order of the unordered writes would create one.

Elle's `cyclic-versions` is a `G0` cycle here.
"""

from collections.abc import Callable, Hashable, Sequence
from typing import Any

import msgspec

from cluster.check.workloads.consistency import MODELS, Model, resolve_models
from cluster.check.workloads.history import Operation
from cluster.check.workloads.result import Anomaly, AnomalyLog, Basis, Reason, Result, build_result
from cluster.check.workloads.txn.atomicity import FRACTURED_READ, VANISHED_TRANSACTION, find_partial_reads
from cluster.check.workloads.txn.cycles import find_cycles
from cluster.check.workloads.txn.graph import Graph
from cluster.check.workloads.txn.list_append import analyze_list, observed_elements
from cluster.check.workloads.txn.rw_register import (
    add_realtime_overwrites,
    adopt_default_value,
    analyze_register,
    observed_values,
)
from cluster.check.workloads.txn.schedule import SearchOutcome, search_for_schedule
from cluster.check.workloads.txn.transactions import Transaction, parse_transactions
from cluster.check.workloads.txn.versions import UnorderedWrites
from cluster.check.workloads.values import identify

# These are wrong data under any model, including those for which Elle prohibits nothing.
_ALWAYS_PROHIBITED = ("never-written", "duplicate")
# The first anomaly is the headline of a report, so causes precede the cycles that they lead to.
_REPORT_ORDER = (
    *_ALWAYS_PROHIBITED,
    *("incompatible-order", "reordered-appends", "internal", "future-read", "G0", "G1a", "G1b", "G1c"),
    *("lost-update", "non-repeatable-read", "G-single", "G-nonadjacent", "G2"),
)
_TRIALS_MAX = 200

_Write = tuple[Hashable, Hashable]  # a key and a value


def check_list_append(operations: Sequence[Operation], consistency: Sequence[str] = ()) -> Result:
    """Check a list-append history against the models named in `consistency`, by default strict serializability."""
    return _Checker(operations, resolve_models(consistency), is_list_append=True).check()


def check_rw_register(operations: Sequence[Operation], consistency: Sequence[str] = ()) -> Result:
    """Check an rw-register history against the models named in `consistency`, by default strict serializability."""
    return _Checker(operations, resolve_models(consistency), is_list_append=False).check()


def _base_name(anomaly: Anomaly) -> str:
    return anomaly.name.removesuffix("-process").removesuffix("-realtime")


class _Checker:
    def __init__(self, operations: Sequence[Operation], model_names: tuple[str, ...], *, is_list_append: bool) -> None:
        self._model_names = model_names
        self._models = [MODELS[name] for name in model_names]
        self._has_lists = is_list_append
        self._transactions, self._keys = parse_transactions(operations, "append" if is_list_append else "w")
        self._warnings = [] if is_list_append else adopt_default_value(self._keys)
        self._graph = Graph(self._transactions)
        self._orders_added = {""}
        self._unordered_writes: dict[Hashable, UnorderedWrites] = {}
        self._has_reached_limit = False

    def check(self) -> Result:
        found = self._analyze_keys()
        unproven_cycles: list[Anomaly] = []
        if any(anomaly.name == "incompatible-order" for anomaly in found):
            # Once lists have forked, an append that a read lacks may be in another fork instead of being later. Elle
            # still assumes that it is later, so the cycles that need this assumption become warnings.
            unproven_cycles = self._find_cycles()[1]
            self._graph.remove_edges(Basis.NOT_IN_LIST)
        cycles, prohibited_cycles = self._find_cycles()
        prohibited = _select_prohibited(found, self._models) + prohibited_cycles
        prohibited.sort(key=lambda anomaly: _REPORT_ORDER.index(_base_name(anomaly)))
        permitted = {anomaly.name for anomaly in found + cycles} - {anomaly.name for anomaly in prohibited}
        undecided = {name for model in self._models for name in model.undecided}
        if not prohibited and (prohibited := self._find_partial_reads()):
            undecided.add("G-single")  # the graph shows the same reads as such a cycle

        reason = None
        if not prohibited:
            for cycle in unproven_cycles:
                self._warnings.append(Anomaly("unproven-cycle", cycle.operations, {"cycle": cycle.name}))
            reason = self._find_inconclusive_reason(permitted)
        for name in self._model_names:
            if not prohibited and reason is None:
                prohibited = self._check_write_order(name)
        reason = reason or self._find_unchecked_reason(has_undecided=bool(permitted & undecided))

        metrics: dict[str, int | float] = {
            "committed": sum(transaction.is_committed for transaction in self._transactions),
            "keys": len(self._keys),
        }
        return msgspec.structs.replace(
            build_result(prohibited, reason, metrics),
            consistency=self._model_names,
            permitted=tuple(sorted(permitted - undecided)),
            warnings=tuple(self._warnings),
        )

    def _find_cycles(self) -> tuple[list[Anomaly], list[Anomaly]]:
        """Return the cycles that need no process or real-time order, and the cycles that the models prohibit."""
        cycles = find_cycles(self._graph, "")
        prohibited = _select_prohibited(cycles, self._models)
        for order in ("process", "realtime"):
            models = [model for model in self._models if model.order == order]
            # A cycle without these edges is stronger evidence, and would be found again.
            if models and not prohibited:
                self._add_order_edges(order)
                prohibited = _select_prohibited(find_cycles(self._graph, order), models)
        return cycles, prohibited

    def _find_partial_reads(self) -> list[Anomaly]:
        names = set().union(*(model.prohibited for model in self._models))
        if "G-nonadjacent" in names:  # the search for an order of the writes finds these too
            return []
        for name in (FRACTURED_READ, VANISHED_TRANSACTION):
            if name in names:
                return find_partial_reads(name, self._graph, self._keys, has_lists=self._has_lists)
        return []

    def _analyze_keys(self) -> list[Anomaly]:
        """Add the edges that the reads and writes imply to the graph, and return the anomalies that are not cycles."""
        keys = [history for history in self._keys if not history.has_repeated_write]
        # Under read uncommitted, reading a write does not prove that its transaction committed. An append that is in a
        # list has its place in the order of writes regardless.
        if self._has_lists or any("G1a" in model.prohibited for model in self._models):
            observed = observed_elements if self._has_lists else observed_values
            for history in keys:
                for value in observed(history):
                    writer = history.writers.get(value)
                    if writer is not None and writer.operation.outcome == "info":
                        writer.is_committed = True
        log = AnomalyLog()
        analyze = analyze_list if self._has_lists else analyze_register
        for history in keys:
            writes = analyze(history, self._graph, log)
            if len(writes.writers) > 1:
                self._unordered_writes[history.key] = writes
        return log.anomalies()

    def _add_order_edges(self, order: str) -> None:
        """Add the edges for `order`: "process" (the order within each client) or "realtime"."""
        if order in self._orders_added:
            return
        self._orders_added.add(order)
        if order == "process":
            self._graph.add_process_order()
            return
        self._graph.add_realtime_order()
        for key, writes in self._unordered_writes.items():
            add_realtime_overwrites(key, writes, self._graph)

    def _find_inconclusive_reason(self, permitted: set[str]) -> Reason | None:
        """Return the reason why a history without anomalies is not known to be valid, if there is one."""
        if any(history.has_repeated_write for history in self._keys):
            return Reason.REPEATED_WRITES
        if not any(history.reads for history in self._keys):
            return Reason.NO_READ
        if not any(transaction.is_committed and transaction.writes for transaction in self._transactions):
            return Reason.NO_WRITE
        # An anomaly that the models permit, such as a dirty read, also shows that transactions interacted.
        return None if self._graph.has_dependencies() or permitted else Reason.NO_DEPENDENCY

    def _find_unchecked_reason(self, *, has_undecided: bool) -> Reason | None:
        """Return what the search for anomalies has left out, if anything."""
        if self._has_reached_limit:
            return Reason.WRITE_ORDER_UNCHECKED
        if has_undecided:
            return Reason.UNDECIDED_ANOMALY
        if not all(model.prohibited for model in self._models):
            return Reason.UNCHECKED_MODEL
        if all(read.value in (key.initial, ()) for key in self._keys for read in key.reads):
            return Reason.WRITES_NEVER_READ
        return None

    def _check_write_order(self, model_name: str) -> list[Anomaly]:
        """Return an anomaly if no order of the writes satisfies the model."""

        def has_no_order(operations: list[Operation]) -> bool:
            checker = _Checker(operations, (model_name,), is_list_append=self._has_lists)
            checker._analyze_keys()
            return checker._try_to_order_writes(MODELS[model_name]) is SearchOutcome.IMPOSSIBLE

        outcome = self._try_to_order_writes(MODELS[model_name])
        if outcome is SearchOutcome.IMPOSSIBLE:
            witness = shrink_history(self._transactions, has_no_order, has_lists=self._has_lists)
            return [Anomaly("no-valid-order", witness, {"model": model_name})]
        if outcome is SearchOutcome.LIMIT_REACHED:
            self._has_reached_limit = True
        return []

    def _try_to_order_writes(self, model: Model) -> SearchOutcome:
        """Search for an order of the writes that satisfies `model`, since the reads may leave some writes unordered."""
        # The search knows only two kinds of execution: snapshot isolation and serial.
        if "G-nonadjacent" not in model.prohibited:
            return SearchOutcome.FOUND
        is_snapshot = "G2" not in model.prohibited
        # In these cases any topological order of the graph will do, because no read depends on the choice.
        if not self._unordered_writes or (self._has_lists and not is_snapshot):
            return SearchOutcome.FOUND
        # A schedule for a stricter model is also one for this model, and real time narrows the search the most.
        self._add_order_edges("realtime")
        self._add_order_edges(model.order)
        attempts = dict.fromkeys([("realtime", False), ("realtime", is_snapshot), (model.order, is_snapshot)])
        outcome = SearchOutcome.LIMIT_REACHED
        for order, has_snapshots in attempts:
            outcome = search_for_schedule(
                self._graph, self._unordered_writes.values(), order, is_snapshot_isolation=has_snapshots
            )
            if outcome is SearchOutcome.FOUND:
                break
        return outcome


def _select_prohibited(anomalies: list[Anomaly], models: Sequence[Model]) -> list[Anomaly]:
    names = set(_ALWAYS_PROHIBITED).union(*(model.prohibited for model in models))
    return [anomaly for anomaly in anomalies if _base_name(anomaly) in names]


def shrink_history(
    transactions: Sequence[Transaction], has_no_order: Callable[[list[Operation]], bool], *, has_lists: bool
) -> tuple[Operation, ...]:
    """Remove ever smaller runs of transactions while `has_no_order` holds, and return the operations that remain.

    A transaction is removed together with every read of its writes. This cannot make a valid history invalid, so if the
    rest has no valid order, it proves that the whole history has none.
    """
    kept = [transaction for transaction in transactions if transaction.is_committed]
    writes = _collect_writes(transactions)
    trials_left = _TRIALS_MAX
    size = len(kept)
    while size > 1:
        size = (size + 1) // 2
        for start in reversed(range(0, len(kept), size)):
            candidate = kept[:start] + kept[start + size :]
            trials_left -= 1
            if trials_left >= 0 and has_no_order(_erase(candidate, writes - _collect_writes(candidate), has_lists)):
                kept = candidate
    return tuple(transaction.operation for transaction in kept)


def _collect_writes(transactions: Sequence[Transaction]) -> set[_Write]:
    return {(key, value) for each in transactions for key, values in each.writes.items() for value in values}


def _erase(transactions: list[Transaction], writes: set[_Write], has_lists: bool) -> list[Operation]:
    """Return the operations of `transactions`, without their reads of `writes`."""
    operations = []
    for transaction in transactions:
        operation = transaction.operation
        steps: list[Sequence[Any]] = []
        for step in transaction.steps:
            name, key, value = step
            if name != "r" or value is None or operation.outcome != "ok":
                steps.append(step)
            elif has_lists:
                steps.append((name, key, [each for each in value if (identify(key), identify(each)) not in writes]))
            elif (identify(key), identify(value)) not in writes:
                steps.append(step)
        operations.append(msgspec.structs.replace(operation, value=steps, result=steps))
    return operations
