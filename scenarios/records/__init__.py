"""The records of a run. This is the API for an incident's `oracle.py`, which may read nothing else."""

from __future__ import annotations

from scenarios.records.outcome import Evidence
from scenarios.records.reader import (
    HAND,
    KILLED,
    Asked,
    Judgement,
    Line,
    Params,
    Pause,
    Records,
    RecordsBroken,
    asked,
    once_each,
    read_from_ns,
)

__all__ = [
    "HAND",
    "KILLED",
    "Asked",
    "Evidence",
    "Judgement",
    "Line",
    "Params",
    "Pause",
    "Records",
    "RecordsBroken",
    "asked",
    "once_each",
    "read_from_ns",
]
