"""Converts a history line to the JSON object that `faultline check` reads (see `cluster.check.formats.records`).

This is separate from the parsers because the supervisor only writes histories, and importing the parsers would add
about a tenth to its startup time.
"""

from __future__ import annotations

from typing import Any

from cluster.telemetry.control import RESET, HistoryLine

_NEMESIS = "nemesis"  # Jepsen's process name for non-client actions


def to_json_record(line: HistoryLine) -> dict[str, Any]:
    """Return the JSON fields of a line. There is no index: lines arrive in any order, and `time` orders them."""
    value: Any = list(line.value)
    if line.f != "cas":
        value = line.value[0] if line.value else None
    return {
        "time": line.at_us * 1_000,
        "type": line.kind,
        "process": _NEMESIS if line.f == RESET else line.process,
        "f": line.f,
        "key": line.key,
        "value": value,
        "node": line.node,
        "error": line.error or None,
    }
