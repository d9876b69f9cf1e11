"""Formats the result of a workload check as text and as JSON. The text is not escaped for any output format."""

from __future__ import annotations

from typing import Any

from cluster.check.workloads.history import Operation
from cluster.check.workloads.result import Anomaly, Reason, Result
from cluster.check.workloads.values import format_value

_SUMMARIES = {
    "wrong-echo": "sent {sent}, received {received}",
    "duplicate-id": "ID {id} was generated twice",
}
_REASONS = {Reason.NO_SUCCESS: "no operation succeeded", Reason.TOO_MANY_IDS: "too many IDs to compare"}


def summarize_result(result: Result) -> str:
    """Describe a result in one line: its first anomaly, or the reason why there is no verdict."""
    if result.anomalies:
        return summarize_anomaly(result.anomalies[0])
    return _REASONS[result.reason] if result.reason else "no anomalies"


def summarize_anomaly(anomaly: Anomaly) -> str:
    details = {name: format_value(value) for name, value in anomaly.details.items()}
    return f"{anomaly.name}: {_SUMMARIES[anomaly.name].format_map(details)}"


def explain_anomaly(anomaly: Anomaly) -> list[str]:
    """Return the summary of an anomaly, followed by the lines of its witness."""
    return [
        summarize_anomaly(anomaly),
        *(f"  line {operation.line}: {operation.f}" for operation in anomaly.operations),
    ]


def result_document(result: Result) -> dict[str, Any]:
    """Convert a result to JSON values."""
    return {
        "verdict": result.verdict.value,
        "reason": result.reason and result.reason.value,
        "metrics": result.metrics,
        "anomalies": [
            {"name": anomaly.name, "operations": [_operation_document(one) for one in anomaly.operations]}
            for anomaly in result.anomalies
        ],
    }


def _operation_document(operation: Operation) -> dict[str, Any]:
    return {"line": operation.line, "f": operation.f}
