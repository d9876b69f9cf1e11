"""Converts a history line to the JSON object that `faultline check` reads (see `cluster.check.formats.records`).

A history line (`control.HistoryLine`) records the start or the result of one client operation.

This module is separate from the history parsers because the supervisor only writes histories, and importing the parsers
would add about a tenth to its startup time.
"""

from typing import Any

import msgspec

from cluster.core.errors import UNDECODABLE
from cluster.telemetry.history.history_line import RESET_OPERATION, HistoryLine

_NEMESIS = "nemesis"  # Jepsen's process name for non-client actions


def to_json_record(line: HistoryLine) -> dict[str, Any]:
    """Return the JSON fields of a line. Jepsen's `index` is omitted: lines arrive out of order, so sort by `time`."""
    if line.is_json:
        return _to_workload_record(line)
    value: Any = list(line.value)
    if line.f != "cas":
        value = line.value[0] if line.value else None
    return {
        "time": line.at_us * 1_000,
        "type": line.kind,
        "process": _NEMESIS if line.f == RESET_OPERATION else line.process,
        "f": line.f,
        "key": line.key,
        "value": value,
        "node": line.node,
        "error": line.error or None,
    }


def decode_json_value(line: HistoryLine) -> Any:
    """Decode the value of a line that stores it as JSON text (`is_json`). Return None if it is absent or invalid."""
    try:
        return msgspec.json.decode(line.value[0] or "null") if line.value else None
    except UNDECODABLE:
        return None


def _to_workload_record(line: HistoryLine) -> dict[str, Any]:
    record = {
        "time": line.at_us * 1_000,
        "type": line.kind,
        "process": line.process,
        "f": line.f,
        "value": decode_json_value(line),
        "node": line.node,
        "error": line.error or None,
    }
    return record | {"final": True} if line.is_final else record
