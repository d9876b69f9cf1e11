"""Checks that every echo response contains the payload of its request."""

from collections.abc import Sequence

from cluster.check.workloads.history import Operation
from cluster.check.workloads.result import AnomalyLog, Reason, Result, build_result
from cluster.check.workloads.values import identify


def check_echo(operations: Sequence[Operation]) -> Result:
    """Report a `wrong-echo` anomaly for each successful operation that did not return the payload that it sent.

    An operation's result may be the payload itself, or a Maelstrom response body such as `{"echo": payload}`.
    Maelstrom also rejects a request that fails or times out. That shows no wrong data, so the verdict is unknown.
    """
    log = AnomalyLog({"wrong-echo": "sent {sent}, received {received}"})
    for operation in operations:
        if operation.outcome != "ok":
            continue
        received = operation.result
        if isinstance(received, dict) and "echo" in received:
            received = received["echo"]
        if identify(operation.value) not in (identify(received), identify(operation.result)):
            log.add("wrong-echo", operation, sent=operation.value, received=received)
    is_unanswered = any(operation.completion_line and operation.outcome != "ok" for operation in operations)
    return build_result(log.anomalies(), Reason.UNANSWERED_ECHO if is_unanswered else None)
