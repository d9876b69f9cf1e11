"""Formats the results of `faultline check` as text and as JSON.

A key is *undecided* if the checker could neither prove nor refute linearizability.
"""

import shlex
from typing import Any, NamedTuple

import msgspec

from cluster.check.formats.records import MISNAMED_TIME_SUFFIX, UNKNOWN_FIELD_PREFIX
from cluster.check.history_checker import INVALID, LINEARIZABLE, NOT_LINEARIZABLE, HistoryResult
from cluster.check.models import Value, observed_value
from cluster.check.operations import Operations
from cluster.check.register.reasons import Reason, ReasonKind
from cluster.check.register.refusals import UnexplainedRefusal
from cluster.check.register.witness import Witness, build_witness
from cluster.check.reporting.witness_diagram import (
    DEFAULT_WIDTH,
    describe_operation,
    draw_witness,
    format_alternatives,
    format_value,
    wrap_to_width,
)
from cluster.check.workloads.report import REASON_TEXTS
from cluster.telemetry.verdict import Verdict
from cluster.text.durations import format_duration
from cluster.text.phrases import format_count

_VERDICTS = {LINEARIZABLE: Verdict.PASS, NOT_LINEARIZABLE: Verdict.VIOLATION, INVALID: Verdict.VIOLATION}
_UNDECIDED_KEYS_SHOWN_MAX = 5
# Display names for the categories of skipped input. The JSON report keeps the original names, under `passed_over`.
_SKIP_LABELS = {
    "lines of comment": "comment lines",
    "lines of errors": "error lines",
    "lines of column names": "header lines",
    "values behind #_": "values discarded with #_",
    "records of the nemesis": "nemesis records",
    "fields of other names": "other unknown fields",
    "answers to writes with a value of their own": "values in write responses",
}
_FAIL_HINT = "(`fail` means that the operation had no effect; record an unknown outcome, such as a timeout, as `info`)"
_REFUSAL_HINT = "(record any other cause of a refusal under another error, such as txn-conflict)"
_SEPARATE_FILES_HINT = (
    "(each file is checked separately; to combine the clients of one run: `cat FILE… | faultline check -`)"
)


class RegisterReport(NamedTuple):
    """The result for one history of registers."""

    operations: Operations
    result: HistoryResult
    elapsed_ms: float

    @property
    def verdict(self) -> Verdict:
        return _VERDICTS.get(self.result.verdict, Verdict.UNKNOWN)

    def build_witnesses(self) -> list[Witness]:
        """Build the witness of the first violation, if there is one. This can be slow."""
        return [build_witness(finding, self.operations.by_key[finding.key]) for finding in self.result.findings[:1]]


def format_verdict(source: str, operations: Operations, result: HistoryResult, elapsed_ms: float) -> str:
    """Format the first line of the report: the verdict and the size of the history."""
    size = f"{format_count(operations.count, 'operation')} on {format_count(len(operations.by_key), 'key')}"
    details = f"{size}, model {operations.model}, {format_duration(round(elapsed_ms * 1_000))}"
    return f"{source}: {result.verdict.upper().replace('-', ' ')}  ({details})"


def format_details(
    operations: Operations,
    result: HistoryResult,
    witnesses: list[Witness],
    width: int = DEFAULT_WIDTH,
    has_several_histories: bool = False,
) -> list[str]:
    """Format the rest of the report: a diagram of the first violation, undecided keys, warnings and skipped records.

    `has_several_histories` is set if other histories are checked in the same invocation.
    """
    lines = []
    for witness in witnesses:
        hint = (
            wrap_to_width(_SEPARATE_FILES_HINT, width)
            if has_several_histories and witness.reason and witness.reason.kind is ReasonKind.NEVER_WRITTEN
            else []
        )
        lines += ["", *_format_headline(witness, width), *hint, "", *draw_witness(witness, width)]
    others = [finding.key or "the register" for finding in result.findings[1:]]
    if others:
        more = ", …" if len(others) > _UNDECIDED_KEYS_SHOWN_MAX else ""
        lines += ["", *wrap_to_width(f"also violated: {', '.join(others[:_UNDECIDED_KEYS_SHOWN_MAX])}{more}", width)]
    if result.reason and not result.findings:
        lines += wrap_to_width(REASON_TEXTS[result.reason].format(types=" or ".join(result.never_succeeded)), width)
    lines += _format_undecided_keys(operations, result, width)
    if result.verdict == INVALID:
        lines.append("--strict treats an unexplained refusal as a failure")
    for warning in list_warnings(result):
        lines += wrap_to_width(f"warning: {warning.name}: {warning.summary}", width)
    return lines + format_skipped(operations.passed_over, width)


def format_skipped(counts: dict[str, int], width: int) -> list[str]:
    """Format the counts of skipped input, by category."""
    skipped = ", ".join(f"{_skip_label(category)} ({count:,})" for category, count in counts.items())
    return wrap_to_width(f"skipped: {skipped}", width) if counts else []


def _skip_label(category: str) -> str:
    if not category.startswith(UNKNOWN_FIELD_PREFIX):  # allow(prose): a released JSON key
        return _SKIP_LABELS.get(category, category)
    field = category.removeprefix(UNKNOWN_FIELD_PREFIX)  # allow(prose): a released JSON key
    if field.endswith(MISNAMED_TIME_SUFFIX):  # allow(prose): a released JSON key
        # allow(prose): a released JSON key
        return f"unknown field `{field.removesuffix(MISNAMED_TIME_SUFFIX)}`, so records are checked in file order"
    return f"unknown field `{field}`"


# ---- violations -----------------------------------------------------------------------------------------------------


def _format_headline(witness: Witness, width: int) -> list[str]:
    culprit = next(entry for entry in witness.operations if entry.is_culprit)
    operation = culprit.operation
    at = f" at {operation.node}" if operation.node else ""
    key = f"key {witness.key}: " if witness.key else ""
    if witness.reason and witness.reason.kind is ReasonKind.REFUSED:
        cas = f"cas {format_value(operation.expect)} → {format_value(operation.value)}"
        headline = f"{key}{cas} by process {operation.process}{at} {_describe_reason(witness.reason)}"
        return [*wrap_to_width(headline, width), *wrap_to_width(_REFUSAL_HINT, width)]
    seen = ", whose effect was observed," if operation.outcome == "fail" else ""
    because = f": {_describe_reason(witness.reason)}" if witness.reason else ""
    return [
        *wrap_to_width(
            f"{key}{describe_operation(culprit)} by process {operation.process}{at}{seen} "
            f"cannot be linearized{because}",
            width,
        ),
        *(
            wrap_to_width(_FAIL_HINT, width)
            if witness.reason and witness.reason.kind is ReasonKind.WRITE_FAILED
            else ()
        ),
        *wrap_to_width(f"{_initial_value_note(witness)}{_omission_note(witness)}", width),
    ]


def _initial_value_note(witness: Witness) -> str:
    if witness.reason is not None and witness.reason.kind is ReasonKind.INITIAL_VALUE_CONFLICT:
        return "no single initial value explains both operations"
    return f"value at the start of the diagram: {format_value(witness.value_before)}"


def _omission_note(witness: Witness) -> str:
    if not witness.is_proven:
        return f"; the diagram is incomplete: the proof needs {witness.omitted_count} more operations, too many to show"
    if not witness.omitted_count:
        return ""
    return (
        f"; {witness.omitted_count:,} irrelevant operations omitted"
        if witness.omitted_count > 1
        else "; 1 irrelevant operation omitted"
    )


def _describe_reason(reason: Reason) -> str:
    value = format_value(reason.value)
    operation = reason.operation
    if operation is None:
        return "no operation had deleted the value" if reason.value is None else f"no operation wrote {value}"
    if reason.kind is ReasonKind.INITIAL_VALUE_CONFLICT:
        other = f"the {operation.name} by process {operation.process} (line {operation.line})"
        other_value = format_value(observed_value(operation))
        return f"this operation requires the initial value {value}, but {other} requires {other_value}"
    if reason.kind is ReasonKind.REFUSED:
        return (
            f"was refused for a wrong value, but the value had been {value} since the {operation.name} on line "
            f"{operation.line}, and no other operation was in progress on this key"
        )
    if reason.kind is ReasonKind.OVERWRITTEN:
        new = "a delete" if operation.value is None else format_value(operation.value)
        return f"{value} was overwritten by {new} (line {operation.line}) before this operation started"
    writer = f"{value} was written only by process {operation.process}"
    if reason.kind is ReasonKind.WRITE_FAILED:
        return f"{writer}, and that {operation.name} was reported as failed (line {operation.line})"
    assert reason.kind is ReasonKind.WRITTEN_LATER
    return f"{writer}, after this operation had finished (line {operation.line})"


# ---- undecided keys -------------------------------------------------------------------------------------------------


def _format_undecided_keys(operations: Operations, result: HistoryResult, width: int) -> list[str]:
    lines: list[str] = []
    others = {key: reason for key, reason in result.undecided.items() if key not in result.first_values}
    for key, reason in list(others.items())[:_UNDECIDED_KEYS_SHOWN_MAX]:
        lines += wrap_to_width(f"undecided: {key or 'the register'}: {reason}", width)
    if len(others) > _UNDECIDED_KEYS_SHOWN_MAX:
        lines.append(f"undecided: {_describe_omitted_keys(len(others))}")
    if result.first_values:
        lines += _format_initial_values(result.first_values, len(operations.by_key), width)
    return lines


def _describe_omitted_keys(key_count: int) -> str:
    omitted = key_count - _UNDECIDED_KEYS_SHOWN_MAX
    return format_count(omitted, "more key")


def _format_initial_values(values_by_key: dict[str, tuple[Value, ...]], key_count: int, width: int) -> list[str]:
    """Describe the keys whose verdict depends on the unknown initial value, and suggest `--initial` values."""
    lines = [""]
    for key, values in list(values_by_key.items())[:_UNDECIDED_KEYS_SHOWN_MAX]:
        which = f"key {key}" if key else "the register"
        lines += wrap_to_width(
            f"the verdict for {which} depends on its unknown initial value: "
            f"the history is linearizable if that value was {format_alternatives(values)}",
            width,
        )
    if len(values_by_key) > _UNDECIDED_KEYS_SHOWN_MAX:
        lines.append(f"the same applies to {_describe_omitted_keys(len(values_by_key))}")
    common = next(
        (
            value
            for value in next(iter(values_by_key.values()))
            if all(value in values for values in values_by_key.values())
        ),
        None,
    )
    advice = "pass `--initial nil` if the store started empty (the history is then not linearizable)"
    if common is not None:
        subject = "every key" if key_count > 1 else "the key"
        advice = f"pass `--initial {shlex.quote(common)}` if {subject} started with that value; {advice}"
    return [*lines, *wrap_to_width(advice, width)]


# ---- warnings -------------------------------------------------------------------------------------------------------


class RegisterWarning(msgspec.Struct, frozen=True):
    """The fields mean the same as in the JSON warnings of the other workloads."""

    name: str
    count: int
    summary: str
    details: dict[str, Any]


def list_warnings(result: HistoryResult) -> list[RegisterWarning]:
    warnings = [
        RegisterWarning(
            "never-succeeded", count, f"no {name} succeeded in {format_count(count, 'attempt')}", {"f": name}
        )
        for name, count in result.never_succeeded.items()
    ]
    if refusals := result.unexplained_refusals:
        cas, evidence, _ = refusals[0]
        others = f" (and {format_count(len(refusals) - 1, 'more refusal')})" if len(refusals) > 1 else ""
        summary = _describe_refusal(refusals[0]) + others
        details = {"key": cas.key, "expect": cas.expect, "line": cas.line, "evidence_line": evidence.line}
        warnings.append(RegisterWarning("unexplained-refusal", len(refusals), summary, details))
    return warnings


def _describe_refusal(refusal: UnexplainedRefusal) -> str:
    cas, evidence, _ = refusal
    subject = f"key {cas.key}" if cas.key else "the register"
    return (
        f"the cas by process {cas.process} (line {cas.line}) was refused, although {subject} had held the expected "
        f"value {format_value(cas.expect)} since the {evidence.name} on line {evidence.line}; "
        "it may have conflicted with a concurrent operation"
    )


# ---- JSON -----------------------------------------------------------------------------------------------------------


def build_json_report(
    operations: Operations, result: HistoryResult, witnesses: list[Witness], elapsed_ms: float
) -> dict[str, Any]:
    """Build the `--json` report of one history. Only the first witness is included.

    `first_values` lists, for each key whose verdict depends on its initial value, the initial values that make it
    linearizable. `passed_over` counts the skipped input by category.
    """
    return {
        "verdict": result.verdict,
        "reason": result.reason if not result.findings else None,
        "model": operations.model,
        "ops": operations.count,
        "keys": len(operations.by_key),
        "ms": elapsed_ms,
        "steps": result.steps,
        "violated": [finding.key for finding in result.findings],
        "undecided": result.undecided,
        "first_values": result.first_values,
        "passed_over": operations.passed_over,
        "witness": _witness_document(witnesses[0]) if witnesses else None,
        "warnings": msgspec.to_builtins(list_warnings(result)),
    }


def _witness_document(witness: Witness) -> dict[str, Any]:
    """Build the JSON witness. Values are EDN text, so that 1 and "1" differ. Times are the history's nanoseconds."""
    return {
        "key": witness.key,
        "before": witness.value_before,
        "left_out": witness.omitted_count,
        "proven": witness.is_proven,
        "reason": None if witness.reason is None else _reason_document(witness.reason),
        "operations": [
            {
                "process": entry.operation.process,
                "node": entry.operation.node,
                "f": entry.operation.name,
                "expect": entry.operation.expect,
                "value": entry.operation.value,
                "type": entry.operation.outcome or "open",
                "invoked_ns": entry.operation.invoked_ns,
                "returned_ns": entry.operation.completed_ns if entry.returned_at is not None else None,
                "line": entry.operation.line,
                "could_see": entry.possible_values,
                "could_see_more": entry.has_more_values,
                "culprit": entry.is_culprit,
            }
            for entry in witness.operations
        ],
    }


def _reason_document(reason: Reason) -> dict[str, Any]:
    return {
        "kind": reason.kind.value,
        "value": reason.value,
        "line": None if reason.operation is None else reason.operation.line,
    }
