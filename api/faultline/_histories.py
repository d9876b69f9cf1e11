"""`check`: checks a client history for consistency anomalies, like `faultline check`."""

from __future__ import annotations

import json
import os
import warnings
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from enum import Enum
from typing import Any

import msgspec

from cluster.check.history_checker import INVALID, LINEARIZABLE, NOT_LINEARIZABLE, STEPS_MAX
from cluster.check.register.initial_values import UNSTATED, parse_initial_value
from cluster.check.reporting.registers import RegisterReport, build_json_report, format_details, format_verdict
from cluster.check.reporting.witness_diagram import DEFAULT_WIDTH
from cluster.check.reporting.workloads import WorkloadReport
from cluster.check.workloads.consistency import parse_consistency
from cluster.check.workloads.registry import WORKLOADS
from cluster.session.history_files import REGISTER_WORKLOAD, CheckObserver, CheckOptions, check_file, check_text
from cluster.text.plaintext import mask_controls
from faultline._errors import UsageError
from faultline._options import StrPath, choose
from faultline._verdicts import BaseReport, Verdict

_VERDICTS: dict[str, Verdict] = {
    LINEARIZABLE: "pass",
    NOT_LINEARIZABLE: "violation",
    "valid": "pass",
    "invalid": "violation",
    "vacuous": "vacuous",
}


class _Initial(Enum):
    UNKNOWN = "unknown"


@dataclass(frozen=True, kw_only=True)
class CheckReport(BaseReport):
    """The result of `check`. For a violation, `reason` has several lines and shows the counterexample.

    Attributes:
        linearizable: None if the checker could not decide, or the workload is not "lin-kv".
        anomalies: The names of the anomalies that were found, such as "G-single" or "not-linearizable".
    """

    reason: str = field(repr=False)
    linearizable: bool | None
    workload: str
    operations: int
    anomalies: tuple[str, ...]


class _WarningObserver(CheckObserver):
    def warn(self, message: str) -> None:
        warnings.warn(message, stacklevel=1)


def check(
    history: StrPath | Iterable[Mapping[str, object]],
    *,
    workload: str | None = None,
    consistency: str | None = None,
    initial: str | int | _Initial | None = _Initial.UNKNOWN,
    steps: int = STEPS_MAX,
    strict: bool = False,
) -> CheckReport:
    """Check a client history. Raise `UsageError` if it is malformed or cannot be read.

    Args:
        history: The path of a history file or a recording, or the history itself as mappings. Each mapping has the
            fields of one line of a JSON Lines history file.
        workload: The kind of history, such as "lin-kv" or "txn-list-append". By default it is detected.
        consistency: The consistency models for transactions, separated by commas.
        initial: The initial value of every key of a "lin-kv" history, or None if the keys start absent. By default, the
            initial value is unknown.
        steps: The maximum number of search steps, after which the verdict is "unknown".
        strict: Whether a warning makes the verdict "violation".
    """
    if steps < 1:
        raise UsageError(f"steps must be at least 1, not {steps}")
    options = CheckOptions(
        steps_max=steps,
        initial=UNSTATED if initial is _Initial.UNKNOWN else parse_initial_value(json.dumps(initial)),
        workload="" if workload is None else choose("workload", workload, [REGISTER_WORKLOAD, *WORKLOADS]),
        consistency=() if consistency is None else parse_consistency(consistency),
        strict=strict,
    )
    if isinstance(history, str | os.PathLike):
        source = os.fspath(history)
        report = check_file("./-" if source == "-" else source, options, _WarningObserver())
    else:
        source = "history"
        report = check_text(_encode_records(history), options, _WarningObserver())
    return (
        _convert_registers(source, report) if isinstance(report, RegisterReport) else _convert_workload(source, report)
    )


def _encode_records(records: Iterable[Mapping[str, object]]) -> str:
    """Return the records as JSON Lines, so that the line number in an error is the number of the record."""
    lines = []
    for number, record in enumerate(records, 1):
        try:
            lines.append(json.dumps({**record}, allow_nan=False))
        except (TypeError, ValueError) as error:
            raise UsageError(f"history:{number}: a record must be a mapping of JSON values: {error}") from None
    return "\n".join(lines)


def _convert_registers(source: str, report: RegisterReport) -> CheckReport:
    operations, result, elapsed_ms = report
    witnesses = report.build_witnesses()
    verdict = _VERDICTS.get(result.verdict, "unknown")
    lines = [format_verdict(source, operations, result, elapsed_ms), *format_details(operations, result, witnesses)]
    details = msgspec.json.decode(msgspec.json.encode(build_json_report(operations, result, witnesses, elapsed_ms)))
    return CheckReport(
        verdict=verdict,
        reason=_join_unless_passed(verdict, lines),
        details=details,
        warnings=_list_warnings(details),
        linearizable={LINEARIZABLE: True, INVALID: True, NOT_LINEARIZABLE: False}.get(result.verdict),
        workload=REGISTER_WORKLOAD,
        operations=operations.count,
        anomalies=(NOT_LINEARIZABLE,) if result.findings else (),
    )


def _convert_workload(source: str, report: WorkloadReport) -> CheckReport:
    verdict = _VERDICTS.get(report.result.verdict, "unknown")
    details = msgspec.json.decode(msgspec.json.encode(report.build_document()))
    return CheckReport(
        verdict=verdict,
        reason=_join_unless_passed(verdict, report.format_lines(source, DEFAULT_WIDTH)),
        details=details,
        warnings=_list_warnings(details),
        linearizable=None,
        workload=report.workload,
        operations=report.operation_count,
        anomalies=tuple(anomaly.name for anomaly in report.result.anomalies),
    )


def _list_warnings(details: Mapping[str, Any]) -> tuple[str, ...]:
    return tuple(mask_controls(warning["summary"]) for warning in details["warnings"])


def _join_unless_passed(verdict: Verdict, lines: list[str]) -> str:
    return "" if verdict == "pass" else "\n".join(map(mask_controls, lines))
