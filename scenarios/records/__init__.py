"""Reads the files that an incident run recorded: ledgers, client histories, traces and the fault log.

This is the API for an incident's `oracle.py`, which may read nothing else. `reader` describes the files.
"""

from __future__ import annotations

from scenarios.records.outcome import Evidence
from scenarios.records.reader import (
    MANUAL_TRIGGER,
    SIGKILL_STATUS,
    IntentOutcomes,
    Line,
    OracleResult,
    Pause,
    Records,
    RecordsDamaged,
    RunParams,
    arrived_exactly_once,
    classify_intents,
    first_dump_ns,
)

Violation = Evidence

__all__ = [
    "MANUAL_TRIGGER",
    "SIGKILL_STATUS",
    "Evidence",
    "IntentOutcomes",
    "Line",
    "OracleResult",
    "Pause",
    "Records",
    "RecordsDamaged",
    "RunParams",
    "Violation",
    "arrived_exactly_once",
    "classify_intents",
    "first_dump_ns",
]
