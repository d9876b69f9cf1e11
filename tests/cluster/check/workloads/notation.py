"""Builds small workload histories for tests."""

import json
from collections.abc import Iterable
from random import Random
from typing import Any, NamedTuple

from cluster.check.workloads.history import History, Operation, Outcome
from cluster.check.workloads.registry import check_workload
from cluster.check.workloads.report import explain_anomaly, result_document, summarize_result
from cluster.check.workloads.result import Result


class Call(NamedTuple):
    """An operation. Without a `span` of start and end times in ms, it runs alone after the previous one."""

    f: str
    value: Any = None
    result: Any = None
    outcome: Outcome = "ok"
    process: int | None = None
    span: tuple[float, float] | None = None
    node: str = ""
    is_final: bool = False


def build_history(calls: Iterable[Call]) -> list[Operation]:
    events = []
    for number, call in enumerate(calls):
        start, end = call.span or (10 * number, 10 * number + 1)
        events += [(start, number, False, call), (end, number, True, call)]
    history = History()
    for time_ms, number, is_completion, call in sorted(events, key=lambda event: event[:3]):
        process = 100 + number if call.process is None else call.process
        time_ns = int(time_ms * 1e6)
        if is_completion:
            history.complete(process, call.outcome, call.result, time_ns=time_ns)
        else:
            history.invoke(process, call.f, call.value, time_ns=time_ns, node=call.node, is_final=call.is_final)
    return history.operations


def check(workload: str, operations: list[Operation], *models: str) -> Result:
    """Check a history, and verify that the result can be formatted."""
    result = check_workload(workload, operations, models)
    assert summarize_result(result)
    assert all(len(explain_anomaly(anomaly)) > 1 for anomaly in result.anomalies)
    assert all(map(explain_anomaly, result.warnings))
    json.dumps(result_document(result))
    return result


def anomaly_names(result: Result) -> set[str]:
    return {anomaly.name for anomaly in result.anomalies}


def warning_names(result: Result) -> set[str]:
    return {warning.name for warning in result.warnings}


def txn(text: str, outcome: Outcome = "ok", **fields: Any) -> Call:
    """Parse steps such as `append x 1; r y [1,2]; w z 3`."""
    steps = [[name, key, json.loads(value)] for name, key, value in map(str.split, text.split(";"))]
    request = [[name, key, None if name == "r" else value] for name, key, value in steps]
    return Call("txn", request, steps, outcome, **fields)


def sample_outcome(rng: Random) -> Outcome:
    outcomes: list[Outcome] = ["ok", "info", "fail"]
    return rng.choices(outcomes, [8, 1.5, 0.7])[0]


def sample_span(rng: Random, number: int) -> tuple[float, float]:
    """Return an interval around time `number` that may overlap those of its neighbours."""
    return number - rng.expovariate(1.5), number + rng.expovariate(1.5)
