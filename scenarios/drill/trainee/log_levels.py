"""Assigns a level (INFO, WARN or ERROR) to each log line of an incident drill.

Each line displays one record.

Invariant: a level depends only on the record itself, which is what its process knew when it wrote the line. A duplicate
charge is therefore INFO if the service considered it successful.
"""

import re

from scenarios.drill.model.log_lines import Level
from scenarios.spec.sources import record_field
from scenarios.verdict.term_evaluators import SourceRecord

# The levels of the records in the clients' request history, by type. The type "fail" means that a request was
# rejected, and "info" means that it got no response.
_HISTORY_LEVELS: dict[str, Level] = {"fail": "WARN", "info": "ERROR"}


def _compile_word_pattern(words: str) -> re.Pattern[str]:
    """Compile a pattern that finds any of the space-separated words in a record kind such as `hint.dropped`."""
    return re.compile(rf"(?<![a-z])(?:{'|'.join(words.split())})(?![a-z])")


_ERROR_KINDS = _compile_word_pattern("error failed timeout timed_out gave_up exhausted crashed")
_WARNING_KINDS = _compile_word_pattern(
    "warning refused rejected denied blocked aborted dropped lost missing expired ignored retry too_late not_extended "
    "froze resigned demoted"
)


def classify_record(record: SourceRecord) -> Level:
    """Return the level at which the record's process would log it."""
    if record.folder == "history":
        has_rejections = any(record_field(record.line, counter) for counter in ("refused", "dropped"))  # in a pipeline
        return _HISTORY_LEVELS.get(record.kind, "WARN" if has_rejections else "INFO")
    if _ERROR_KINDS.search(record.kind):
        return "ERROR"
    suspects_peer = record.line.get("dead") is True
    return "WARN" if suspects_peer or _WARNING_KINDS.search(record.kind) else "INFO"
