"""Writes trace files for servers that cannot write their own, in the format that incident processes use.

A trace holds the events that a process reports about itself. The incident's checker (its oracle) uses the
trace to confirm that a run exercised the failure, and the dashboard displays it.

A trace is never used as evidence of a violation.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from scenarios.record_writer import LineFile, now_ns


class Traces:
    """One trace file per process, created on its first event."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._files: dict[str, LineFile] = {}

    def write(self, process: str, event: str, fields: Mapping[str, Any]) -> None:
        """Append an event. A `mono_ns` in `fields` overrides the current time."""
        if process not in self._files:
            self._files[process] = LineFile(self._folder / f"{process}.jsonl")
        self._files[process].write({"mono_ns": now_ns(), "process": process, "event": event, **fields})

    def close(self) -> None:
        for file in self._files.values():
            file.close()
