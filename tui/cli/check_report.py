"""What `faultline check` says: the report for people, and the JSON document for programs."""

from __future__ import annotations

import shlex
from typing import Any

from cluster.check.excerpt import observed_value
from cluster.check.judge import Judgement
from cluster.check.models import State
from cluster.check.operations import Operations
from cluster.check.reasons import FAILED, INITIAL, LATER, OVERWRITTEN, UNWRITTEN, Reason
from cluster.check.witness import Witness
from tui.cli.witness_picture import WIDTH, did, either, picture, value_in_words, wrapped

_UNDECIDED_SHOWN = 5
# Display names for the keys of `passed_over`, which the JSON report keeps.
_SKIP_LABELS = {
    "lines of comment": "comment lines",
    "lines of errors": "error lines",
    "lines of column names": "header lines",
    "values behind #_": "values discarded with #_",
    "records of the nemesis": "nemesis records",
    "fields of other names": "other unknown fields",
    "answers to writes with a value of their own": "values in write responses",
}
_FAILED_MEANS = (
    "(`fail` means that the operation had no effect; record an unknown outcome, such as a timeout, as `info`)"
)
_PARTS_MEAN = "(each file is checked separately; to combine the clients of one run: `cat FILE… | faultline check -`)"


def verdict(where: str, operations: Operations, judgement: Judgement, ms: float) -> str:
    """The line that comes first."""
    took = f"{ms:.0f} ms" if ms < 10_000 else f"{ms / 1_000:.0f} s"
    about = f"{_many(operations.count, 'operation')} on {_many(len(operations.by_key), 'key')}, model {operations.model}, {took}"
    return f"{where}: {judgement.verdict.upper().replace('-', ' ')}  ({about})"


def _many(count: int, what: str) -> str:
    return f"{count} {what}" if count == 1 else f"{count:,} {what}s"


def explanation(
    operations: Operations, judgement: Judgement, found: list[Witness], width: int = WIDTH, of_several: bool = False
) -> list[str]:
    """What follows: the first violation as a picture, and whatever else there is to say. `of_several`: it is not the only history."""
    lines = []
    for one in found:
        parts = wrapped(_PARTS_MEAN, width) if of_several and one.reason and one.reason.kind == UNWRITTEN else []
        lines += ["", *_headline(one, width), *parts, "", *picture(one, width)]
    others = [finding.key or "the register" for finding in judgement.findings[1:]]
    if others:
        more = ", …" if len(others) > _UNDECIDED_SHOWN else ""
        lines += ["", *wrapped(f"also violated: {', '.join(others[:_UNDECIDED_SHOWN])}{more}", width)]
    lines += _undecided(operations, judgement, width)
    if operations.passed_over:
        told = ", ".join(
            f"{_SKIP_LABELS.get(what, what)} ({count:,})" for what, count in operations.passed_over.items()
        )
        lines += wrapped(f"skipped: {told}", width)
    return lines


# ---- a violation ----------------------------------------------------------------------------------------------------


def _headline(one: Witness, width: int) -> list[str]:
    culprit = next(entry for entry in one.shown if entry.culprit)
    operation = culprit.operation
    at = f" at {operation.node}" if operation.node else ""
    key = f"key {one.key}: " if one.key else ""
    seen = ", whose effect was observed," if operation.outcome == "fail" else ""
    because = f": {_why_unexplained(one.reason)}" if one.reason else ""
    return [
        *wrapped(f"{key}{did(culprit)} by process {operation.process}{at}{seen} cannot be linearized{because}", width),
        *(wrapped(_FAILED_MEANS, width) if one.reason and one.reason.kind == FAILED else ()),
        *wrapped(f"{_start_of_picture(one)}{_left_out(one)}", width),
    ]


def _start_of_picture(one: Witness) -> str:
    if one.reason is not None and one.reason.kind == INITIAL:
        return "no single initial value explains both operations"
    return f"value at the start of the diagram: {value_in_words(one.before)}"


def _left_out(one: Witness) -> str:
    if not one.proven:
        return f"; the diagram is incomplete: the proof needs {one.left_out} more operations, too many to show"
    if not one.left_out:
        return ""
    return (
        f"; {one.left_out:,} irrelevant operations omitted" if one.left_out > 1 else "; 1 irrelevant operation omitted"
    )


def _why_unexplained(reason: Reason) -> str:
    value = value_in_words(reason.value)
    operation = reason.operation
    if operation is None:
        return "no operation had deleted the value" if reason.value is None else f"no operation wrote {value}"
    if reason.kind == INITIAL:
        other = f"the {operation.said} by process {operation.process} (line {operation.line})"
        return f"it needs the initial value {value}, but {other} needs the initial value {value_in_words(observed_value(operation))}"
    if reason.kind == OVERWRITTEN:
        new = "a delete" if operation.value is None else value_in_words(operation.value)
        return f"{new} had replaced {value} before this operation started (line {operation.line})"
    what = f"{value} was written only by process {operation.process}"
    if reason.kind == FAILED:
        return f"{what}, and that {operation.said} was reported as failed (line {operation.line})"
    assert reason.kind == LATER
    return f"{what}, after this operation had finished (line {operation.line})"


# ---- no verdict -----------------------------------------------------------------------------------------------------


def _undecided(operations: Operations, judgement: Judgement, width: int) -> list[str]:
    lines: list[str] = []
    others = {key: why for key, why in judgement.undecided.items() if key not in judgement.first_values}
    for key, why in list(others.items())[:_UNDECIDED_SHOWN]:
        lines += wrapped(f"undecided: {key or 'the register'}: {why}", width)
    if len(others) > _UNDECIDED_SHOWN:
        lines.append(f"undecided: {len(others) - _UNDECIDED_SHOWN} more")
    if not operations.completed:
        lines.append("no operation returned ok: the history proves nothing")
    if judgement.first_values:
        lines += _first_values(judgement.first_values, len(operations.by_key), width)
    return lines


def _first_values(found: dict[str, tuple[State, ...]], keys: int, width: int) -> list[str]:
    """Where only the unknown first value speaks against a key: which values would explain it, and how to say so."""
    lines = [""]
    for key, values in list(found.items())[:_UNDECIDED_SHOWN]:
        which = f"key {key}" if key else "the register"
        lines += wrapped(
            f"the verdict for {which} depends on its unknown initial value: linearizable if that value was {either(values)}",
            width,
        )
    if len(found) > _UNDECIDED_SHOWN:
        lines.append(f"the same applies to {len(found) - _UNDECIDED_SHOWN} more keys")
    common = next(
        (value for value in next(iter(found.values())) if all(value in values for values in found.values())), None
    )
    did = (
        f"pass `--initial {shlex.quote(common)}` if {'every key' if keys > 1 else 'the key'} started with that value; "
        if common is not None
        else ""
    )
    return [
        *lines,
        *wrapped(f"{did}pass `--initial nil` if the store started empty (the history is then not linearizable)", width),
    ]


# ---- for programs ---------------------------------------------------------------------------------------------------


def document(operations: Operations, judgement: Judgement, found: list[Witness], ms: float) -> dict[str, Any]:
    return {
        "verdict": judgement.verdict,
        "model": operations.model,
        "ops": operations.count,
        "keys": len(operations.by_key),
        "ms": ms,
        "steps": judgement.steps,
        "violated": [finding.key for finding in judgement.findings],
        "undecided": judgement.undecided,
        "first_values": judgement.first_values,
        "passed_over": operations.passed_over,
        "witness": _witness_document(found[0]) if found else None,
    }


def _witness_document(one: Witness) -> dict[str, Any]:
    """Values are EDN text, so that 1 and "1" differ; times are the history's own, in nanoseconds."""
    return {
        "key": one.key,
        "before": one.before,
        "left_out": one.left_out,
        "proven": one.proven,
        "reason": None if one.reason is None else _plain_reason(one.reason),
        "operations": [
            {
                "process": entry.operation.process,
                "node": entry.operation.node,
                "f": entry.operation.said,
                "expect": entry.operation.expect,
                "value": entry.operation.value,
                "type": entry.operation.outcome or "open",
                "invoked_ns": entry.operation.invoked_ns,
                "returned_ns": entry.operation.returned_ns if entry.ended is not None else None,
                "line": entry.operation.line,
                "could_see": entry.could_see,
                "could_see_more": entry.more,
                "culprit": entry.culprit,
            }
            for entry in one.shown
        ],
    }


def _plain_reason(reason: Reason) -> dict[str, Any]:
    return {
        "kind": reason.kind,
        "value": reason.value,
        "line": None if reason.operation is None else reason.operation.line,
    }
