"""Describes the trainee's diagnosis and evidence after a drill, and what would have revealed the root cause."""

from collections.abc import Sequence

from scenarios.drill.lab import causes
from scenarios.drill.model.action_records import current_pins, last_action
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.plan import LAB
from scenarios.spec.model import IncidentSpec

_DETAILS_SHOWN_MAX = 5

# A lab drill of format 1 has no spec, and stores its diagnosis as a text that also names the nodes.
_LAB_CAUSE_BY_STORED_PHRASE = {
    "there and stand": causes.HUNG_PROCESS,
    "died, and nobody": causes.CRASHED_PROCESS,
    "no write": causes.STALLED_DISK,
    "cut off from": causes.PARTITION,
    "slow, and it leads": causes.SLOW_LEADER,
}


def describe_evidence(log: DrillLog) -> str:
    """List what the trainee pinned, and the log files that show the root cause."""
    affected = [batch for batch in log.batches if batch.affected]
    files = {file for batch in affected for file in batch.truth.evidence}
    files = files or {file for batch in affected for file in batch.evidence_files if "/" in file}
    shown = f"; relevant logs: {', '.join(sorted(files))}" if files else ""
    return f"pinned {', '.join(current_pins(log.actions)) or 'nothing'}{shown}"


def describe_key_signal(spec: IncidentSpec) -> str:
    """Return a sentence about the observation that reveals the root cause, or "" if the spec has none."""
    signal = " ".join(spec.drill.key_evidence.split()).removesuffix(".")
    return f"Key signal: {signal}." if signal else ""


def explain_wrong_diagnosis(spec: IncidentSpec, root_cause_id: str) -> str:
    """Return the evidence that rules out a root cause, or "" if the spec has none."""
    if spec.slug == LAB:
        for phrase, cause in _LAB_CAUSE_BY_STORED_PHRASE.items():
            if phrase in root_cause_id:
                return cause.symptom
    return next(
        (
            diagnosis.why_not
            for diagnosis in spec.drill.diagnoses
            # Older drills stored the root cause's text as its id.
            if root_cause_id in (diagnosis.id, *diagnosis.formerly, diagnosis.text)
        ),
        "",
    )


def format_accepted_details(details: Sequence[str]) -> str:
    """List the correct answers to a question such as "Which node is affected?", or the first few of many."""
    shown = ", ".join(details[:_DETAILS_SHOWN_MAX])
    hidden = len(details) - _DETAILS_SHOWN_MAX
    return f"{shown} and {hidden:,} more" if hidden > 0 else shown


def last_note(log: DrillLog) -> str:
    """Return the trainee's last note, or ""."""
    note = last_action(log.actions, Verb.NOTE)
    return note.action.argument if note is not None else ""
