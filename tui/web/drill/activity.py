"""Builds the activity list and the ground truth of a team drill.

The *activity list* shows what has happened so far.

Invariant: the activity list is built only from `DrillLog`. The drill's progress messages are not used, because they can
reveal the incident's name or a file path on the host.
"""

from msgspec import UNSET
from msgspec.structs import replace

from cluster.text.durations import format_minutes
from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import LineId, Verb
from scenarios.drill.model.batch_result import describe_batch
from scenarios.drill.model.log import REPEAT_LABEL, DrillLog, is_repeat_alert
from scenarios.drill.report.debrief.diagnosis import format_accepted_details
from scenarios.records.outcome import AlertFired
from scenarios.spec.model import IncidentSpec
from tui.modes.drill.view import DrillView
from tui.state import Span
from tui.web.drill.view import Activity, Fact


def list_activity(log: DrillLog, *, is_for_instructor: bool) -> list[Activity]:
    """Return the activity list, unsorted.

    It has the alerts, the responders' actions, and the instructor's hints and pauses. The instructor's list also has
    the instructor's notes and injected faults, and the result of each workload batch.
    """
    events = [_describe_alert(alert, log) for alert in log.alerts]
    events += [Activity(record.at_s, record.actor or "", _describe_action(record)) for record in log.actions]
    events += [
        Activity(remark.at_s, remark.actor or "instructor", f"{remark.kind}: {remark.text}", "accent")
        for remark in log.remarks
        if remark.kind == "hint" or is_for_instructor
    ]
    events += [Activity(pause.began_s, pause.actor or "instructor", "paused the drill", "warn") for pause in log.pauses]
    if is_for_instructor:
        events += [
            Activity(batch.ended_s, "", f"since {format_minutes(batch.began_s)}: {describe_batch(batch)}", "dim")
            for batch in log.batches
        ]
    return events


def _describe_action(record: ActionRecord) -> str:
    if record.action.verb in (Verb.PIN, Verb.UNPIN) and (line_id := LineId.parse(record.action.argument)):
        return f"{record.action.verb} a line of {line_id.file.partition('/')[2]}: {record.result}".removesuffix(": ")
    return replace(record, actor=UNSET).description


def _describe_alert(alert: AlertFired, log: DrillLog) -> Activity:
    label, style = (
        Span(REPEAT_LABEL, "warn") if is_repeat_alert(alert, log.alerts, log.batches) else Span("PAGE", "bad")
    )
    return Activity(alert.at_s, "", f"{label} {alert.name}: {alert.message}", style)


def list_ground_truth(spec: IncidentSpec, log: DrillLog, view: DrillView) -> tuple[Fact, ...]:
    """Return the facts about the incident, and how the team's answers so far compare with them."""
    is_correct = view.diagnosis == log.plan.root_cause
    verdict = "correct" if is_correct else f"incorrect: {view.diagnosis}" if view.diagnosis else "none yet"
    onset_s = next((batch.began_s for batch in log.batches if batch.affected), None)
    if onset_s is None:  # the batches may be shorter than the interval, so estimate from the latest one
        starts_s = [0.0, *(batch.began_s for batch in view.batches)]
        interval_s = starts_s[-1] - starts_s[-2] if len(view.batches) > 1 else view.batch_interval_s
        started = view.batches[-1].number if view.batches else 1
        onset_s = starts_s[-1] + (log.plan.baseline_batches + 1 - started) * interval_s
    declared = f"SEV{view.severity}" if view.severity else "none"
    expected = f"SEV{spec.drill.severity}" if spec.drill.severity else "depends on the measured impact"
    details = tuple(dict.fromkeys(detail for batch in log.batches for detail in batch.truth.details))
    accepted = format_accepted_details(details) if details else "not known until the incident has begun"
    smallest_fix: tuple[str, ...] = min(log.rubric.fixes, key=len, default=())
    facts = (
        Fact("Incident", f"{spec.slug}: {spec.scenario.title}"),
        Fact("Root cause", log.plan.root_cause, "good"),
        Fact("Team diagnosis", verdict, "good" if is_correct else "warn"),
        Fact("Fix", ", ".join(smallest_fix) if log.servers is None else "; ".join(log.servers.repair)),
        Fact("Key signal", " ".join(spec.drill.key_evidence.split())),
        Fact("Starts at", f"about {format_minutes(onset_s)}"),
        Fact("Severity", f"{expected} (team: {declared})"),
        Fact("Detail question", view.detail_question),
        Fact("Detail answer", f"{accepted} (team: {view.detail_answer or 'none'})" if view.detail_question else ""),
        *(Fact("Suggested hint", hint) for hint in spec.drill.hints),
    )
    return tuple(fact for fact in facts if fact.text)
