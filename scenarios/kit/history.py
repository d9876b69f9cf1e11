"""A client's operation history in Jepsen's format: `invoke`, followed by `ok`, `fail` or `info` (outcome unknown).

Call `invoke` before sending the request, so that every effect has a recorded cause.
"""

from pathlib import Path
from typing import Any

from scenarios.record_writer import LineFile, now_ns


class History:
    """The history file of one client process.

    Each JSON line has `index`, `time` (monotonic nanoseconds), `type`, `process`, `f` and `value`. As in Jepsen, `f` is
    the operation's name, such as "put", and `value` holds its arguments or result. `index` links an invocation to its
    outcome, and stays unique across restarts.
    """

    def __init__(self, process: str, path: Path) -> None:
        self._process = process
        self._last_index = path.read_bytes().count(b"\n") if path.exists() else 0
        self._file = LineFile(path)

    def invoke(self, f: str, value: dict[str, Any]) -> int:
        """Record the start of an operation. Return the index to pass to `ok`, `fail` or `info`."""
        self._last_index += 1
        self._write(self._last_index, "invoke", f, value)
        return self._last_index

    def ok(self, index: int, f: str, value: dict[str, Any]) -> None:
        """Record that the operation succeeded."""
        self._write(index, "ok", f, value)

    def fail(self, index: int, f: str, value: dict[str, Any]) -> None:
        """Record that the operation definitely had no effect."""
        self._write(index, "fail", f, value)

    def info(self, index: int, f: str, error: str) -> None:
        """Record that the outcome of the operation is unknown."""
        self._write(index, "info", f, {"error": error})

    def _write(self, index: int, record_type: str, f: str, value: dict[str, Any]) -> None:
        line = {"index": index, "time": now_ns(), "type": record_type, "process": self._process, "f": f, "value": value}
        self._file.write(line)
