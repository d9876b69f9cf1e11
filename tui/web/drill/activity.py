"""Builds the activity list of a team drill, and the ground truth that only its instructor sees.

Invariant: the activity list is built from the drill's records, never from its announcements, which can name the
incident or a host path. It contains an instructor's notes and faults only if it is built for the instructor.
"""

from __future__ import annotations

from msgspec import UNSET
from msgspec.structs import replace

from scenarios.drill.debrief import format_details
from scenarios.drill.instructor import build_briefing
from scenarios.drill.log import DrillLog, describe_batch
from scenarios.spec.model import IncidentSpec
from tui.modes.drill.view import DrillView
from tui.web.drill.view import Activity


def list_activity(log: DrillLog, *, is_for_instructor: bool) -> list[Activity]:
    """Return the pages, the responders' actions, the instructor's remarks and the batch results, unsorted."""
    events = [Activity(alert.at_s, "", f"PAGE {alert.name}: {alert.message}", "bad") for alert in log.alerts]
    events += [
        Activity(record.at_s, record.actor or "", replace(record, actor=UNSET).description) for record in log.actions
    ]
    events += [
        Activity(remark.at_s, remark.actor or "instructor", f"{remark.kind}: {remark.text}", "accent")
        for remark in log.remarks
        if remark.kind == "hint" or is_for_instructor
    ]
    if is_for_instructor:
        events += [
            Activity(batch.ended_s, "", f"batch {batch.number}: {describe_batch(batch)}", "dim")
            for batch in log.batches
        ]
    return events


def list_ground_truth(spec: IncidentSpec, log: DrillLog, view: DrillView) -> tuple[tuple[str, str], ...]:
    """Return labelled facts about the incident, and how the team's answers so far compare with them."""
    title, *briefing = build_briefing(spec)
    facts = [("incident", title)]
    facts += [(label, text) for label, _, text in (line.partition(": ") for line in briefing)]
    first_affected = next((batch.number for batch in log.plan.batches if batch.affected), None)
    answers = [("starts in", f"batch {first_affected}")] if first_affected is not None else []
    if spec.drill.severity is not None:
        declared = f"declared SEV{view.severity}" if view.severity else "none declared"
        answers.append(("severity", f"SEV{spec.drill.severity} ({declared})"))
    if log.rubric.fixes:
        smallest_fix = min(log.rubric.fixes, key=len)
        answers.append(("fix", ", ".join(smallest_fix)))
    if view.detail_question:
        details = tuple(dict.fromkeys(detail for batch in log.batches for detail in batch.truth.details))
        accepted = format_details(details) if details else "known after the first affected batch"
        answers += [
            ("detail question", view.detail_question),
            ("detail answer", f"{accepted} (team: {view.detail or 'no answer'})"),
        ]
    verdict = "correct" if view.diagnosis == log.plan.root_cause else f"incorrect: {view.diagnosis}"
    answers.append(("team diagnosis", verdict if view.diagnosis else "none yet"))
    hints = [fact for fact in facts if fact[0] == "suggested hint"]
    return (*(fact for fact in facts if fact not in hints), *answers, *hints)
