"""Implements `faultline.check`."""

import os

import msgspec

from cluster.check.history_checker import INVALID, LINEARIZABLE, NOT_LINEARIZABLE, STEPS_MAX
from cluster.check.register.initial_values import UNSTATED, parse_initial_value
from cluster.check.reporting.registers import (
    RegisterReport,
    build_json_report,
    format_details,
    format_verdict,
    list_warnings,
)
from cluster.check.reporting.witness_diagram import DEFAULT_WIDTH
from cluster.check.reporting.workloads import WorkloadReport
from cluster.check.workloads.consistency import parse_consistency
from cluster.check.workloads.registry import WORKLOADS
from cluster.check.workloads.report import summarize_anomaly
from cluster.lab.session.history_files import REGISTER_WORKLOAD, CheckObserver, CheckOptions, check_file, check_text
from cluster.telemetry.verdict import Verdict
from cluster.text.plaintext import mask_controls
from faultline._engine.options import choose
from faultline._errors import UsageError
from faultline._histories import CheckReport


class _WarningObserver(CheckObserver):
    def __init__(self) -> None:
        self.messages: list[str] = []

    def warn(self, message: str) -> None:
        self.messages.append(message)


def check(
    *,
    path: str | None = None,
    stdin: int = 0,
    text: str = "",
    workload: str | None,
    consistency: str | None,
    initial: str | None,
    steps: int | None,
    strict: bool,
) -> tuple[CheckReport, list[str]]:
    """Check the file `path`, or else `text`. Return the report, and the warnings about the file.

    `stdin` is the file descriptor to which /dev/stdin must refer. `initial` is JSON.
    """
    steps = STEPS_MAX if steps is None else steps
    if steps < 1:
        raise UsageError(f"steps must be at least 1, not {steps}")
    options = CheckOptions(
        steps_max=steps,
        initial=UNSTATED if initial is None else parse_initial_value(initial),
        workload="" if workload is None else choose("workload", workload, [REGISTER_WORKLOAD, *WORKLOADS]),
        consistency=() if consistency is None else parse_consistency(consistency),
        strict=strict,
    )
    observer = _WarningObserver()
    if path is None:
        report = check_text(text, options, observer)
    else:
        os.dup2(stdin, 0)
        report = check_file("./-" if path == "-" else path, options, observer)
    if isinstance(report, RegisterReport):
        return _convert_registers(path or "history", report), observer.messages
    return _convert_workload(path or "history", report), observer.messages


def _convert_registers(source: str, report: RegisterReport) -> CheckReport:
    operations, result, elapsed_ms = report
    witnesses = report.build_witnesses()
    lines = [format_verdict(source, operations, result, elapsed_ms), *format_details(operations, result, witnesses)]
    details = msgspec.json.decode(msgspec.json.encode(build_json_report(operations, result, witnesses, elapsed_ms)))
    return CheckReport(
        verdict=report.verdict.value,
        reason=_join_unless_passed(report.verdict, lines),
        details=details,
        warnings=tuple(mask_controls(warning.summary) for warning in list_warnings(result)),
        linearizable={LINEARIZABLE: True, INVALID: True, NOT_LINEARIZABLE: False}.get(result.verdict),
        workload=REGISTER_WORKLOAD,
        operations=operations.count,
        anomalies=(NOT_LINEARIZABLE,) if result.findings else (),
    )


def _convert_workload(source: str, report: WorkloadReport) -> CheckReport:
    details = msgspec.json.decode(msgspec.json.encode(report.build_document()))
    return CheckReport(
        verdict=report.verdict.value,
        reason=_join_unless_passed(report.verdict, report.format_lines(source, DEFAULT_WIDTH)),
        details=details,
        warnings=tuple(mask_controls(summarize_anomaly(warning)) for warning in report.result.warnings),
        linearizable=None,
        workload=report.workload,
        operations=report.operation_count,
        anomalies=tuple(anomaly.name for anomaly in report.result.anomalies),
    )


def _join_unless_passed(verdict: Verdict, lines: list[str]) -> str:
    return "" if verdict is Verdict.PASS else "\n".join(map(mask_controls, lines))
