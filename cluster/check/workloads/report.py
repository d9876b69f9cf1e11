"""Formats the result of checking the client history of a Maelstrom workload, as text and as JSON.

For transactions, the witness can be a cycle of dependencies.

The text is not escaped for any output format.
"""

from collections.abc import Callable
from typing import Any, NamedTuple

from cluster.check.workloads.consistency import MODELS
from cluster.check.workloads.history import Operation
from cluster.check.workloads.log_records import parse_poll_results
from cluster.check.workloads.mvcc import describe_mvcc_operation
from cluster.check.workloads.result import Anomaly, Basis, Dependency, Reason, Result
from cluster.check.workloads.txn.summaries import TRANSACTION_TEMPLATES
from cluster.check.workloads.values import format_excerpt, format_value, identify, is_array, value_of
from cluster.telemetry.verdict import Verdict

_DEPENDENCIES_SHOWN_MAX = 12
_OPERATIONS_SHOWN_MAX = 2 * _DEPENDENCIES_SHOWN_MAX
_STEPS_SHOWN_MAX = 8
_VALUE_CHARS_MAX = 160

# For the anomalies that have no `template` of their own.
_ANOMALY_TEMPLATES = {
    "lost": "acknowledged or read, but missing from a final read{on_key}: {elements}",
    "never-added": "a read returned {element}{on_key}, which no client had added",
    "aborted-read": "{element}{on_key} was read although its write failed",
    "duplicate": "{element}{on_key} appears more than once",
    "unfinished": "an operation has no result record, so the file may be truncated",
    **TRANSACTION_TEMPLATES,
}
_CYCLE_SUMMARIES = {
    "G0": "write cycle",
    "G1c": "circular information flow",
    "G-single": "cycle with one anti-dependency",
    "G-nonadjacent": "cycle with nonadjacent anti-dependencies",
    "G2": "cycle with adjacent anti-dependencies",
}
REASON_TEXTS = {
    Reason.NO_SUCCESS: "no operation succeeded",
    Reason.TYPE_NEVER_SUCCEEDED: "no {types} operation succeeded",
    Reason.NO_WRITE: "no write succeeded",
    Reason.NO_READ: "no read returned any data",
    Reason.NO_FINAL_READ: "no successful final read followed the last write",
    Reason.NO_DEPENDENCY: "no transaction depends on another; use more transactions or fewer keys",
    Reason.FINAL_READ_FAILED: "a node's last final read failed, so the node may not have converged",
    Reason.INDEFINITE_POLL: "an acknowledged message was never polled, but a poll with an unknown result "
    "may have consumed it; end the history by polling every key from the beginning",
    Reason.UNPOLLED_MESSAGES: "some acknowledged messages were never polled; "
    "end the history with polls of every key that are marked `final`",
    Reason.UNRECORDED_POLLS: "some acknowledged messages may be lost, but this file lacks the results of the final "
    "polls; check Maelstrom's history.txt instead",
    Reason.UNANSWERED_ECHO: "an echo request failed or timed out, and Maelstrom requires a response to each one",
    Reason.TOO_MANY_IDS: "the history has too many IDs to compare",
    Reason.TOO_MANY_SUMS: "the adds with unknown outcomes have too many possible sums; use smaller deltas",
    Reason.REPEATED_WRITES: "a value was written to the same key twice, so that key was not checked; use unique values",
    Reason.WRITES_NEVER_READ: "no read returned a written value, so the system may have discarded every write; "
    "read the written keys more often",
    Reason.UNCHECKED_MODEL: "isolation was not checked for {models}, which Elle does not define for transactions; "
    "pass another --consistency, such as serializable or strong-session-serializable",
    Reason.UNDECIDED_ANOMALY: "{undecided}, and the checker cannot tell which kind this history has; "
    "pass a weaker --consistency, such as read-atomic, or a stronger one, such as serializable",
    Reason.WRITE_ORDER_UNCHECKED: "the search for a valid order of the writes reached its limit; "
    "use fewer clients, or read each key before writing it",
    Reason.INCOMPLETE_RECORDING: "the recording is incomplete: its readable part shows no violation, but the "
    "missing part may have one; check a whole copy, or record the run again",
}
# Templates for a `Dependency`, by kind and basis. The basis says how the order of two values of a key is known.
_DEPENDENCY_TEMPLATES: dict[tuple[str, Basis | None], str] = {
    ("realtime", None): "{before} completed before {after} began",
    ("process", None): "the same process ran {before} before {after}",
    ("wr", None): "{after} read {earlier} from key {key}, which {before} wrote",
    ("ww", Basis.LIST_ORDER): "{before} appended {earlier} to key {key} before {after} appended {later}, "
    "because {evidence} read them in that order",
    ("ww", Basis.NOT_IN_LIST): "{before} appended {earlier} to key {key} before {after} appended {later}, "
    "because {evidence} read {earlier} without {later}",
    ("ww", Basis.READ_THEN_WRITE): "{after} read {before}'s value {earlier} of key {key} and overwrote it with {later}",
    ("rw", Basis.NOT_IN_LIST): "{before} read key {key} without {later}, which {after} appended",
    ("rw", Basis.INITIAL): "{before} read the initial value of key {key}, and {after} wrote {later} to it",
    (
        "rw",
        Basis.READ_THEN_WRITE,
    ): "{before} read {earlier} from key {key}, which {after} read and overwrote with {later}",
    ("rw", Basis.REALTIME): "{before} read {earlier} from key {key}, which {after} overwrote with {later}, "
    "because {after} began after {evidence} had completed with {earlier}",
}


def summarize_result(result: Result) -> str:
    """Describe a result in one line: its first anomaly, or the reason why there is no verdict."""
    if result.anomalies:
        return summarize_anomaly(result.anomalies[0])
    if result.reason:
        unchecked = [name for name in result.consistency if not MODELS[name].prohibited]
        undecided = "; ".join(
            f"{name} prohibits some {' or '.join(MODELS[name].undecided)} cycles and permits others"
            for name in result.consistency
            if MODELS[name].undecided
        )
        types = " or ".join(result.never_succeeded)
        return REASON_TEXTS[result.reason].format(types=types, models=" or ".join(unchecked), undecided=undecided)
    if result.verdict is Verdict.VIOLATION:
        return f"--strict rejects the warning {summarize_anomaly(result.warnings[0])}"
    return "no anomalies"


def summarize_anomaly(anomaly: Anomaly) -> str:
    name = anomaly.name if anomaly.count == 1 else f"{anomaly.name} ({anomaly.count:,} instances)"
    if anomaly.cycle:
        kind = anomaly.name.removesuffix("-realtime").removesuffix("-process")
        return f"{name}: {_CYCLE_SUMMARIES[kind]} among {len(anomaly.cycle):,} transactions"
    details = {field: format_value(value, _VALUE_CHARS_MAX) for field, value in anomaly.details.items()}
    on_key = f" in key {details['key']}" if "key" in details else ""
    summary = (anomaly.template or _ANOMALY_TEMPLATES[anomaly.name]).format(**details, on_key=on_key)
    if anomaly.details.get("indefinite"):
        summary += f", and no subset of the indefinite adds {details['indefinite']} makes up the difference"
    return f"{name}: {summary}"


def locate_by_line(operation: Operation) -> str:
    if operation.completion_line:
        return f"lines {operation.line} and {operation.completion_line}"
    return f"line {operation.line}"


class WitnessRow(NamedTuple):
    """One operation of an anomaly. In a cycle, it has a name such as "T1", and perhaps a dependency on the next one."""

    operation: Operation
    action: str
    name: str = ""
    dependency: str = ""


def list_witness_rows(anomaly: Anomaly) -> list[WitnessRow]:
    if not anomaly.cycle:
        return [
            WitnessRow(each, _describe_action(each, anomaly)) for each in anomaly.operations[:_OPERATIONS_SHOWN_MAX]
        ]
    shown = anomaly.cycle[:_DEPENDENCIES_SHOWN_MAX]
    operations = [operation for dependency in shown for operation in (dependency.before, dependency.after)]
    operations += [dependency.evidence for dependency in shown if dependency.evidence is not None]
    names = {operation: f"T{number}" for number, operation in enumerate(dict.fromkeys(operations), 1)}
    dependencies = {dependency.before: _describe_dependency(dependency, names) for dependency in shown}
    return [
        WitnessRow(each, _describe_action(each, anomaly), name, dependencies.get(each, ""))
        for each, name in names.items()
    ]


def explain_anomaly(anomaly: Anomaly, locate: Callable[[Operation], str] = locate_by_line) -> list[str]:
    """Return the summary of an anomaly, followed by the indented lines of its witness.

    `locate` describes where an operation is in the history.
    """
    rows = list_witness_rows(anomaly)
    lines = [summarize_anomaly(anomaly)]
    for operation, action, name, _ in rows:
        label = f"{name}  " if name else ""
        lines.append(f"  {label}{locate(operation)}, {_name_client(operation)}, {operation.outcome}: {action}")
    lines += [f"  {row.dependency}" for row in rows if row.dependency]
    if (omitted := len(anomaly.cycle) - _DEPENDENCIES_SHOWN_MAX) > 0:
        lines.append(f"  {omitted:,} more dependencies lead back to T1 (--json lists them all)")
    return lines


def _describe_dependency(dependency: Dependency, names: dict[Operation, str]) -> str:
    before = names[dependency.before]
    after = names[dependency.after]
    reason = _DEPENDENCY_TEMPLATES[dependency.kind, dependency.basis].format(
        before=before,
        after=after,
        evidence=dependency.evidence and names[dependency.evidence],
        key=format_value(dependency.key),
        earlier=format_value(dependency.earlier),
        later=format_value(dependency.later),
    )
    return f"{before} -> {after} ({dependency.kind}): {reason}"


def _describe_action(operation: Operation, anomaly: Anomaly) -> str:
    value = operation.value if operation.result is None else operation.result
    is_cited = _match_cited_elements(anomaly)
    if operation.f == "txn":
        keys = [anomaly.details.get("key"), *(dependency.key for dependency in anomaly.cycle[:_DEPENDENCIES_SHOWN_MAX])]
        action = _describe_steps(value, keys, is_cited)
    elif "revision" in anomaly.details:
        action = describe_mvcc_operation(operation, anomaly.details)
    else:
        final = "final " if operation.is_final else ""
        text = _shorten_poll(operation, anomaly) or format_excerpt(value, is_cited, _VALUE_CHARS_MAX)
        action = f"{final}{operation.f} {text}"
    if anomaly.name == "lost" and operation is anomaly.operations[-1]:
        action += f", without {format_value(anomaly.details['element'])}"  # the shortened list does not show this
    return action


def _name_client(operation: Operation) -> str:
    # `faultline own` names its clients as the nodes and the debugger do: c10.
    is_client_name = operation.process.startswith("c") and operation.process[1:].isdigit()
    client = operation.process if is_client_name else f"process {operation.process}"
    return f"{client} at {operation.node}" if operation.node else client


def _match_cited_elements(anomaly: Anomaly) -> Callable[[Any], bool]:
    """Return a test for the elements that the anomaly's summary or dependencies name."""
    elements = [anomaly.details[name] for name in ("element", "missing") if name in anomaly.details]
    elements = elements or [*anomaly.details.get("elements", ())]
    elements += [end for each in anomaly.cycle[:_DEPENDENCIES_SHOWN_MAX] for end in (each.earlier, each.later)]
    cited = set(map(identify, elements))
    return lambda element: identify(element) in cited


def _shorten_poll(poll: Operation, anomaly: Anomaly) -> str:
    """Reduce a long poll to the anomaly's key and offsets. Return "" for any other operation."""
    details = anomaly.details
    if poll.f != "poll" or poll.outcome != "ok" or "key" not in details or len(str(poll.result)) <= _VALUE_CHARS_MAX:
        return ""
    offsets = {*map(details.get, ("offset", "previous", "skipped", "polled")), *details.get("offsets", ())}
    is_cited = _match_cited_elements(anomaly)
    pairs = [(each.offset, value_of(each.message)) for each in parse_poll_results(poll) if each.key == details["key"]]
    text = format_excerpt(pairs, lambda pair: pair[0] in offsets or is_cited(pair[1]), _VALUE_CHARS_MAX)
    return f"of key {format_value(details['key'])}: {text}"


def _describe_steps(steps: Any, relevant_keys: list[Any], is_cited: Callable[[Any], bool]) -> str:
    """Describe a transaction's reads and writes. If there are many, show only those on `relevant_keys`."""
    assert is_array(steps)
    shown = steps if len(steps) <= _STEPS_SHOWN_MAX else [step for step in steps if step[1] in relevant_keys]
    parts = [
        " ".join([name, *(format_excerpt(each, is_cited) for each in rest)])
        for name, *rest in shown[: 2 * _STEPS_SHOWN_MAX]
    ]
    if len(parts) < len(steps):
        parts.append(f"{len(steps) - len(parts):,} more steps")
    return "; ".join(parts)


def result_document(result: Result) -> dict[str, Any]:
    """Convert a result to JSON values. A dependency refers to an operation by its index in `operations`."""
    return {
        "verdict": result.verdict.history_word,
        "reason": result.reason and result.reason.value,
        "consistency": list(result.consistency),
        "anomalies": [_anomaly_document(anomaly) for anomaly in result.anomalies],
        "warnings": [_anomaly_document(warning) for warning in result.warnings],
        "never_succeeded": list(result.never_succeeded),
        "permitted": list(result.permitted),
        "metrics": result.metrics,
    }


def _anomaly_document(anomaly: Anomaly) -> dict[str, Any]:
    indexes = {operation: index for index, operation in enumerate(anomaly.operations)}
    return {
        "name": anomaly.name,
        "count": anomaly.count,
        "summary": summarize_anomaly(anomaly),
        "details": anomaly.details,
        "operations": [_operation_document(operation) for operation in anomaly.operations],
        "cycle": [
            {
                "kind": dependency.kind,
                "from": indexes[dependency.before],
                "to": indexes[dependency.after],
                "key": dependency.key,
                "earlier": dependency.earlier,
                "later": dependency.later,
                "basis": dependency.basis and dependency.basis.value,
                "evidence": None if dependency.evidence is None else indexes[dependency.evidence],
            }
            for dependency in anomaly.cycle
        ],
    }


def _operation_document(operation: Operation) -> dict[str, Any]:
    return {
        "process": operation.process,
        "node": operation.node,
        "f": operation.f,
        "type": operation.outcome,
        "value": operation.value,
        "result": operation.result,
        "final": operation.is_final,
        "line": operation.line,
        "completion_line": operation.completion_line or None,
        "invoked_ns": operation.invoked_ns,
        "completed_ns": operation.completed_ns,
    }
