"""Checks transaction histories of the list-append and rw-register workloads against consistency models.

The checker builds a *dependency graph*, in which an edge means that one transaction must precede another. A cycle in
that graph is an anomaly, of a type such as `G1c` or `G-single` (see the package docstring). The anomalies that are not
cycles are listed here.

Prohibited by every model:
- `internal`: a read contradicts its transaction's own writes.
- `never-written`: a read returns a value that no transaction wrote.
- `duplicate`: a list contains an element twice.
- `incompatible-order`: of two reads of a list, neither is a prefix of the other.
- `reordered-appends`: a list has the appends of one transaction in the wrong order.

Prohibited by read committed and stronger models:
- `G1a`: a read returns a write of a failed transaction.
- `G1b`: a read returns a write that was not its transaction's last write to the key.

Prohibited by snapshot isolation and stronger models:
- `lost-update`: two transactions read the same value of a key, and both write the key.
- `non-repeatable-read`: a transaction reads two values of a register without writing it.
"""

from __future__ import annotations

from collections.abc import Hashable, Sequence

import msgspec

from cluster.check.workloads.consistency import CYCLES, MODELS, Model, resolve_models
from cluster.check.workloads.history import Operation
from cluster.check.workloads.result import Anomaly, AnomalyLog, Reason, Result, build_result
from cluster.check.workloads.txn.cycles import find_cycles
from cluster.check.workloads.txn.graph import Graph
from cluster.check.workloads.txn.list_append import analyze_list, observed_elements
from cluster.check.workloads.txn.rw_register import add_realtime_overwrites, analyze_register, observed_values
from cluster.check.workloads.txn.schedule import search_finds_schedule
from cluster.check.workloads.txn.transactions import parse_transactions
from cluster.check.workloads.txn.versions import UnorderedWrites

# A consistency `Model` lists only cycle types as prohibited, so this table maps each anomaly to a cycle type. For
# example, G1a maps to G1c: a model that prohibits G1c also prohibits G1a.
# Every model prohibits the anomalies that are not in the table.
_CYCLE_TYPE_BY_ANOMALY = {
    "G1a": "G1c",
    "G1b": "G1c",
    "lost-update": "G-single",
    "non-repeatable-read": "G-single",
    **{f"{cycle}{suffix}": cycle for cycle in CYCLES for suffix in ("", "-process", "-realtime")},
}


def check_list_append(operations: Sequence[Operation], consistency: Sequence[str] = ()) -> Result:
    """Check a list-append history against the models named in `consistency`, by default strict serializability."""
    return _Checker(operations, resolve_models(consistency), is_list_append=True).check()


def check_rw_register(operations: Sequence[Operation], consistency: Sequence[str] = ()) -> Result:
    """Check an rw-register history against the models named in `consistency`, by default strict serializability."""
    return _Checker(operations, resolve_models(consistency), is_list_append=False).check()


def _cycle_type_of(anomaly: Anomaly) -> str:
    """Return the cycle type that a model must list in order to prohibit `anomaly`."""
    return _CYCLE_TYPE_BY_ANOMALY.get(anomaly.name, CYCLES[0])


class _Checker:
    def __init__(self, operations: Sequence[Operation], model_names: tuple[str, ...], *, is_list_append: bool) -> None:
        self._model_names = model_names
        self._models = [MODELS[name] for name in model_names]
        self._has_lists = is_list_append
        self._transactions, self._keys = parse_transactions(operations, "append" if is_list_append else "w")
        self._graph = Graph(self._transactions)
        self._orders_added = {""}
        self._unordered_writes: dict[Hashable, UnorderedWrites] = {}

    def check(self) -> Result:
        found = self._analyze_keys() + find_cycles(self._graph, "")
        prohibited = _select_prohibited(found, self._models)
        for order in ("process", "realtime"):
            models = [model for model in self._models if model.order == order]
            # A cycle without these edges is stronger evidence, and would be found again.
            if models and not any(anomaly.cycle for anomaly in prohibited):
                self._add_order_edges(order)
                prohibited += _select_prohibited(find_cycles(self._graph, order), models)
        prohibited.sort(key=lambda anomaly: CYCLES.index(_cycle_type_of(anomaly)))
        metrics: dict[str, int | float] = {
            "committed": sum(transaction.is_committed for transaction in self._transactions),
            "keys": len(self._keys),
        }
        result = build_result(prohibited, None if prohibited else self._find_inconclusive_reason(), metrics)
        permitted = {anomaly.name for anomaly in found} - {anomaly.name for anomaly in prohibited}
        return msgspec.structs.replace(result, consistency=self._model_names, permitted=tuple(sorted(permitted)))

    def _analyze_keys(self) -> list[Anomaly]:
        """Add the edges that the reads and writes imply to the graph, and return the anomalies that are not cycles."""
        keys = [history for history in self._keys if not history.has_repeated_write]
        # Under read uncommitted, reading a write does not prove that its transaction committed.
        if any(model.prohibits("G1c") for model in self._models):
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

    def _find_inconclusive_reason(self) -> Reason | None:
        """Return the reason why a history without anomalies is not known to be valid, if there is one."""
        if any(history.has_repeated_write for history in self._keys):
            return Reason.REPEATED_WRITES
        if not any(history.reads for history in self._keys):
            return Reason.NO_READ
        if not any(transaction.is_committed and transaction.writes for transaction in self._transactions):
            return Reason.NO_WRITE
        return None if all(map(self._try_to_order_writes, self._models)) else Reason.UNORDERED_WRITES

    def _try_to_order_writes(self, model: Model) -> bool:
        """Search for an order of the writes that satisfies `model`, since the reads may leave some writes unordered.

        Return whether one was found. False does not prove that there is none.
        """
        is_snapshot = not model.prohibits("G2")
        # In these cases any topological order of the graph will do, because no read depends on the choice.
        if not self._unordered_writes or not model.prohibits("G-single") or (self._has_lists and not is_snapshot):
            return True
        # A schedule for a stricter model is also one for this model, and real time narrows the search the most.
        self._add_order_edges("realtime")
        attempts = dict.fromkeys([("realtime", False), ("realtime", is_snapshot), (model.order, is_snapshot)])
        return any(
            search_finds_schedule(
                self._graph, self._unordered_writes.values(), order, is_snapshot_isolation=has_snapshots
            )
            for order, has_snapshots in attempts
        )


def _select_prohibited(anomalies: list[Anomaly], models: Sequence[Model]) -> list[Anomaly]:
    return [anomaly for anomaly in anomalies if any(model.prohibits(_cycle_type_of(anomaly)) for model in models)]
