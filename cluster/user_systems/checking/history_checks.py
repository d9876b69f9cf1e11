"""Adapts the checker of each workload to a stream of history lines.

The lin-kv workload is checked while it runs, and all others at the end of the run.
"""

from array import array
from collections.abc import Sequence
from typing import Protocol

from msgspec.structs import replace

from cluster.check.formats.entry import Malformed
from cluster.check.violation import OK, UNKNOWN, VIOLATED, CheckStatus
from cluster.check.workloads.history import History, Operation, Outcome
from cluster.check.workloads.registry import WORKLOADS, check_workload
from cluster.check.workloads.report import explain_anomaly, list_witness_rows, summarize_anomaly, summarize_result
from cluster.check.workloads.result import Anomaly, Reason
from cluster.telemetry.event_types.run_results import CitedOperation
from cluster.telemetry.history.history_json import decode_json_value
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.reducers.log_lines import LINE_CHARS_MAX
from cluster.telemetry.specs import UserNodeOptions
from cluster.telemetry.verdict import Verdict
from cluster.text.wrapping import wrap_words
from cluster.user_systems.checking.final_result import FinalResult, format_message_ids
from cluster.user_systems.checking.register_check import RegisterCheck

# The history of a workload other than lin-kv stays in memory until the end of the run.
OPERATIONS_MAX = 1_000_000
VALUE_BYTES_MAX = 128 * 1024 * 1024
# If the cluster lost values, the report lists them. These limits apply to the line width and line count of that list.
_LOST_LINE_CHARS_MAX = 100
_LOST_LINES_MAX = 40
_OUTCOMES: dict[str, Outcome] = {"ok": "ok", "fail": "fail", "info": "info"}


class HistoryCheck(Protocol):
    """The check of one workload. `feed` it each line, read the `status` so far at any time, and `finish` it last."""

    name: str

    def feed(self, line: HistoryLine) -> None: ...

    def status(self) -> CheckStatus: ...

    def finish(self, *, were_requests_blocked: bool = False, has_true_clocks: bool = True) -> FinalResult:
        """Check the complete history. This can take many seconds.

        Set `were_requests_blocked` if even a correct node could not respond to every request, for example because it
        was paused. Clear `has_true_clocks` if a node's clock may have run ahead of the history's.
        """
        ...


def create_history_check(options: UserNodeOptions) -> HistoryCheck:
    return (
        RegisterCheck(options.key_count)
        if options.workload in ("lin-kv", "")  # without a workload, the check receives no lines
        else BatchCheck(options.workload, options.consistency)
    )


class BatchCheck:
    """Collects the history, and checks it at the end of the run."""

    def __init__(self, workload: str, consistency: tuple[str, ...]) -> None:
        assert workload in WORKLOADS, f"{workload} needs a checker in cluster/check/workloads/registry.py"
        self.name = workload
        self._consistency = consistency
        self._history = History()
        self._value_bytes = 0
        self._message_ids = array("q", (0,))  # by line of the history, from 1; line 0 stands for a missing completion

    @property
    def _is_full(self) -> bool:
        return len(self._history.operations) > OPERATIONS_MAX or self._value_bytes > VALUE_BYTES_MAX

    def feed(self, line: HistoryLine) -> None:
        if self._is_full:
            return
        self._value_bytes += len(line.value[0] or "")
        value = decode_json_value(line)
        time_ns = line.at_us * 1_000
        client = f"c{line.process}"
        self._message_ids.append(line.message_id)
        if line.kind == "invoke":
            self._history.invoke(client, line.f, value, time_ns=time_ns, node=line.node, is_final=line.is_final)
        else:
            self._history.complete(client, _OUTCOMES[line.kind], value, time_ns=time_ns)

    def status(self) -> CheckStatus:
        if self._is_full:
            limits = f"{OPERATIONS_MAX} operations or {VALUE_BYTES_MAX >> 20} MiB"
            return CheckStatus(UNKNOWN, 0, f"the history exceeds {limits}; use a lower --rate or a shorter run")
        return CheckStatus(UNKNOWN, 0, "checked at the end of the run")

    def finish(self, *, were_requests_blocked: bool = False, has_true_clocks: bool = True) -> FinalResult:
        if self._is_full:
            return FinalResult(self.status())
        count = len(self._history.operations)
        for operation in self._history.operations:
            operation.has_true_clocks = has_true_clocks
        try:
            result = check_workload(self.name, self._history.operations, self._consistency)
        except Malformed as error:
            return FinalResult(CheckStatus(UNKNOWN, 0, f"the checker cannot interpret a response: {error}"))
        summary = summarize_result(result)
        permitted = ", ".join(result.permitted)
        notes = [f"found anomalies that the consistency model allows: {permitted}"] if permitted else []
        if not has_true_clocks and any(each.f == "grant" for each in self._history.operations):
            notes.append("the TTLs of leases were not checked, because of a clock fault or a freeze")
        checked = FinalResult(
            CheckStatus(OK, count, ""),
            metrics={name: float(value) for name, value in result.metrics.items()},
            warnings=tuple(map(summarize_anomaly, result.warnings)),
            notes=tuple(notes),
        )
        if result.verdict is Verdict.VIOLATION:
            witness, cited = self._build_witness(result.anomalies)
            status = CheckStatus(VIOLATED, count, summary)
            return checked._replace(status=status, witness=witness, cited=cited, anomaly=result.anomalies[0].name)
        if result.verdict is Verdict.PASS or (result.reason is Reason.UNANSWERED_ECHO and were_requests_blocked):
            return checked
        vacuous = summary if result.verdict is Verdict.VACUOUS else ""
        return checked._replace(status=CheckStatus(UNKNOWN, count, summary), vacuous_reason=vacuous)

    def _build_witness(self, anomalies: Sequence[Anomaly]) -> tuple[tuple[str, ...], tuple[CitedOperation, ...]]:
        """Return the rows that explain the anomalies, and the operations that these rows describe."""
        rows: list[str] = []
        cited: list[CitedOperation] = []
        for anomaly in anomalies:
            lines, operations = self._explain_anomaly(anomaly)
            # The first summary is left out, because the check's status repeats it.
            rows += lines[:1] if rows else []
            cited += [replace(each, row=len(rows) + each.row) for each in operations]
            rows += [*lines[1:], *_list_lost_values(anomaly)]
        return tuple(rows), tuple(cited)

    def _explain_anomaly(self, anomaly: Anomaly) -> tuple[list[str], list[CitedOperation]]:
        """Return an anomaly's summary and rows, and their operations. Row 0 is the first one after the summary."""
        rows = list_witness_rows(anomaly)
        cited = [
            CitedOperation(
                row,
                operation.process,
                operation.node,
                self._message_ids[operation.line],
                self._message_ids[operation.completion_line],
                invoked_us=(operation.invoked_ns or 0) // 1_000,
                description=(f"{name}: {action}" if name else action)[:LINE_CHARS_MAX],
                reason=dependency[:LINE_CHARS_MAX],
            )
            for row, (operation, action, name, dependency) in enumerate(rows)
        ]
        ids = {row.operation: format_message_ids(each) for row, each in zip(rows, cited, strict=True)}
        return explain_anomaly(anomaly, lambda each: _format_time_span(each) + ids[each]), cited


def _list_lost_values(anomaly: Anomaly) -> list[str]:
    """List the values of a "lost" anomaly, unless they fit on the line of its summary."""
    values = ", ".join(map(str, anomaly.details.get("elements", ())))
    if anomaly.name != "lost" or len(values) <= _LOST_LINE_CHARS_MAX:
        return []
    return wrap_words(
        f"lost values: {values}",
        _LOST_LINE_CHARS_MAX,
        first_prefix="  ",
        next_prefix="    ",
        split_long=True,
        lines_max=_LOST_LINES_MAX,
    )


def _format_time_span(operation: Operation) -> str:
    end = "…" if operation.completed_ns is None else f"{operation.completed_ns / 1e9:.3f}"
    return f"{(operation.invoked_ns or 0) / 1e9:.3f} to {end} s"
