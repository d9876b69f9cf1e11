"""Reads the files that an incident run recorded: ledgers, client histories, traces and the fault log.

A *ledger* lists the side effects that a service performed, such as charges. A *history* lists a client's requests and
responses. A *trace* lists the events that a process reports about itself. See `scenarios.records.reader` for details.

This is the API for an incident's `oracle.py`, which may read nothing else.
"""

from scenarios.records.lines import Line, RecordsDamaged
from scenarios.records.oracle_result import OracleResult
from scenarios.records.outcome import Violation
from scenarios.records.queries import IntentOutcomes, arrived_exactly_once, classify_intents, first_dump_ns
from scenarios.records.reader import MANUAL_TRIGGER, SIGKILL_STATUS, Pause, Records, RunParams

__all__ = [
    "MANUAL_TRIGGER",
    "SIGKILL_STATUS",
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
