"""Describes a check status for display, with short client and key names instead of internal identifiers."""

from typing import Final

from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import CheckStatusChanged
from cluster.telemetry.history.histories import client_of_process
from cluster.text.phrases import format_count

_OPERATIONS: Final = {"read": "read {} from {}", "write": "wrote {} to {}", "cas": "swapped {} in {}"}


def describe_check(status: CheckStatusChanged) -> str:
    """Return the text that explains a check's status. A violation by a client's operation gets a short description."""
    detail = status.detail
    if detail is not None and detail.lost and len(detail.values) == 2:
        return _describe_lost_writes(detail)
    if detail is not None and detail.operation in _OPERATIONS:
        return _describe_operation(detail)
    return status.evidence


def _describe_lost_writes(detail: ViolationDetail) -> str:
    acknowledged, present = detail.values
    writer, _, slot = detail.key.rpartition("/")  # slot/RUN/CLIENT.INCARNATION/SLOT
    client = writer.rpartition("/")[2].partition(".")[0]
    found = "no value" if present is None else present
    example = f"{client} wrote {acknowledged} to key {slot}, but a later read returned {found}"
    return f"{format_count(detail.lost, 'acknowledged write')} lost. Example: {example}."


def _describe_operation(detail: ViolationDetail) -> str:
    key = detail.key.rpartition("/")[2]  # RUN/GENERATION/KEY (see `hot_keys`)
    operation = _OPERATIONS[detail.operation].format(" → ".join(map(repr, detail.values)), key)
    node = detail.nodes[0] if detail.nodes else "?"
    return f"{client_of_process(detail.process)} {operation} on {node}: no linearizable order exists"
