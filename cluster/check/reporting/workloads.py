"""Formats the report of `faultline check` for every workload except `lin-kv`, which `registers` covers."""

from typing import Any, NamedTuple

from cluster.check.reporting.registers import format_skipped
from cluster.check.workloads.report import explain_anomaly, result_document, summarize_result
from cluster.check.workloads.result import Result
from cluster.telemetry.verdict import Verdict
from cluster.text.durations import format_duration
from cluster.text.phrases import format_count
from cluster.text.wrapping import wrap_words


class WorkloadReport(NamedTuple):
    """The result for one history. `skipped` counts the input that is not part of any operation, by category."""

    workload: str
    operation_count: int
    result: Result
    skipped: dict[str, int]
    elapsed_ms: float

    @property
    def verdict(self) -> Verdict:
        return self.result.verdict

    def format_lines(self, source: str, width: int) -> list[str]:
        result = self.result
        facts = [
            format_count(self.operation_count, "operation"),
            f"workload {self.workload}",
            *result.consistency,
            format_duration(round(self.elapsed_ms * 1_000)),
        ]
        lines = []
        for anomaly in result.anomalies:
            lines += ["", *explain_anomaly(anomaly)]
        for warning in result.warnings:
            summary, *witness = explain_anomaly(warning)
            lines += ["", f"warning: {summary}", *witness]
        if lines:
            lines.append("")
        if result.verdict is Verdict.VIOLATION and not result.anomalies:
            lines.append("--strict treats warnings as failures")
        if result.reason is not None:
            lines.append(summarize_result(result))
        if result.permitted:
            lines.append(f"found, but permitted by the consistency model: {', '.join(result.permitted)}")
        if result.metrics:
            lines.append(", ".join(f"{name.replace('_', ' ')}: {value:,}" for name, value in result.metrics.items()))
        return [
            f"{source}: {result.verdict.history_word.upper()}  ({', '.join(facts)})",
            *(part for line in lines for part in wrap_words(line, width, next_prefix="      ", split_long=True)),
            *format_skipped(self.skipped, width),
        ]

    def build_document(self) -> dict[str, Any]:
        return {
            **result_document(self.result),
            "workload": self.workload,
            "ops": self.operation_count,
            "ms": self.elapsed_ms,
            "passed_over": self.skipped,
        }
