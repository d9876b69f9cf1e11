"""Builds the timeline section of a drill's post-mortem, as plain text.

The timeline lists faults, alerts, releases, the results of the batches, and the actions of the trainee, whom a
post-mortem calls the *responder*.
"""

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from cluster.text.phrases import format_count
from scenarios.drill.model.action_records import ActionRecord, last_action
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.recovery import RECOVERY_BATCHES
from scenarios.drill.report.debrief.releases import describe_release, list_release_events
from scenarios.drill.report.debrief.repairs import list_availability_events
from scenarios.drill.report.debrief.timeline import list_distinct_alerts, list_scale_changes, qualify_alert
from scenarios.drill.report.postmortem.facts import IncidentFacts
from scenarios.drill.report.postmortem.phrases import capitalize, format_batches
from scenarios.drill.scoring.impact_units import format_duration
from scenarios.records.outcome import AlertFired

_TimedText = tuple[float, str]  # seconds since the drill started, and what happened

_ACTION_TEXTS: dict[str, str] = {
    Verb.ACKNOWLEDGE: "Page acknowledged",
    Verb.SEVERITY: "Severity set to SEV{}",
    Verb.UPDATE: "Status update: “{}”",
    Verb.ANSWER: "Answer to the stakeholder: “{}”",
    Verb.RESTART: "Restarted {}",
    Verb.HINT: "Hint requested",
}
# The actions that the timeline omits by default, because other sections of the post-mortem describe them.
_SECONDARY_ACTION_TEXTS: dict[str, str] = {
    Verb.PIN: "Pinned {}",
    Verb.UNPIN: "Unpinned {}",
    Verb.NOTE: "Summary: “{}”",
}
_REMARK_TEXTS = {"inject": "Instructor injected a fault", "hint": "Instructor's hint", "note": "Instructor's note"}


class Event(NamedTuple):
    """A row of the timeline. `at_s` counts from the start of the drill, and `actor` is a team member's name."""

    at_s: float
    text: str
    actor: str = ""


def list_events(facts: IncidentFacts, *, complete: bool = False) -> list[Event]:
    """Return the events in time order. Pins and the responder's summary are included only with `complete`."""
    log = facts.log
    events = [Event(*entry) for entry in (*_release_events(facts), *_batch_events(facts), *_fault_events(facts))]
    if log.servers is not None:
        events += [Event(at_s, capitalize(text)) for at_s, text in list_availability_events(log)]
    elif facts.impacted_batches and facts.is_impact_period_recorded:
        began_s, ended_s = facts.impact_period_s
        events += [Event(began_s, "First record of customer impact"), Event(ended_s, "Last record of customer impact")]
    events += [Event(alert.at_s, describe_alert(log, alert)) for alert in list_distinct_alerts(log)]
    events += [Event(at_s, capitalize(text)) for at_s, text in list_scale_changes(log)]
    events += [event for record in log.actions for event in _action_events(facts, record, complete=complete)]
    events += [
        Event(remark.at_s, f"{_REMARK_TEXTS.get(remark.kind, 'Instructor')}: {remark.text}", remark.actor or "")
        for remark in log.remarks
    ]
    events += [Event(question.at_s, f"Stakeholder asked: “{question.text}”") for question in log.questions]
    for pause in log.pauses:
        duration = format_duration(pause.ended_s - pause.began_s)
        events.append(Event(pause.began_s, f"Instructor paused the drill for {duration}", pause.actor or ""))
    if facts.impacted_batches and facts.recovery_confirmed_s is not None:
        events.append(
            Event(facts.recovery_confirmed_s, f"Recovery confirmed by {RECOVERY_BATCHES} consecutive clean batches")
        )
    request = last_action(log.actions, Verb.RESOLVE)
    if request is not None and facts.resolved_s is not None and facts.resolved_s > request.at_s:
        events.append(Event(facts.resolved_s, "Incident resolved"))
    if not facts.drill.ended:
        events.append(Event(log.duration_s, f"Last event recorded before the drill was {facts.drill.stop_label}"))
    elif facts.impacted_batches and facts.recovery_confirmed_s is None:
        events.append(Event(log.duration_s, "Drill ended without a confirmed recovery"))
    return sorted(events, key=lambda event: event.at_s)


def describe_alert(log: DrillLog, alert: AlertFired) -> str:
    return f"Alert {alert.name} fired{f': {alert.message}' if alert.message else ''}{qualify_alert(log, alert)}"


def _release_events(facts: IncidentFacts) -> Iterator[_TimedText]:
    for release in list_release_events(facts.log):
        yield release.at_s, capitalize(describe_release(facts.log, release))


def _fault_events(facts: IncidentFacts) -> Iterator[_TimedText]:
    """Yield the faults of the first batch that had any. Another section reports whether they recurred."""
    for batch in facts.batches_with_injected_faults[:1]:
        for fault in batch.truth.faults:
            yield batch.began_s + fault.after_s, f"Fault: {fault.text}"


def _batch_events(facts: IncidentFacts) -> Iterator[_TimedText]:
    """Yield one event for each series of consecutive batches with the same kind of result.

    If the batches had customer impact, a new series also starts whenever the responder changes a setting.
    """
    changes_s = [record.effective_s for record in facts.log.actions if record.action.verb == Verb.MITIGATE]

    def similarity(batch: BatchResult) -> tuple[bool, bool, bool, int]:
        if batch.invalid or batch in facts.host_limited_batches:
            return True, batch.invalid, False, 0
        change_count = 0 if batch.clean else sum(at_s <= batch.began_s for at_s in changes_s)
        return False, batch.affected, batch.clean, change_count

    for _, group in groupby(facts.log.batches, key=similarity):
        batches = list(group)
        span = f"{capitalize(format_batches(batches))} (until {facts.format_time(batches[-1].ended_s)})"
        yield batches[0].began_s, f"{span}: {_describe_batch_series(facts, batches)}"


def _describe_batch_series(facts: IncidentFacts, batches: Sequence[BatchResult]) -> str:
    first = batches[0]
    if first.invalid:
        return f"no valid result, {format_count(len(batches), 'run')} excluded"
    if not first.affected:
        return "normal operation"
    if first in facts.host_limited_batches:
        return facts.describe_host_limited(batches)
    return facts.meter.describe_clean(batches) if first.clean else facts.meter.describe(batches)


def _action_events(facts: IncidentFacts, record: ActionRecord, *, complete: bool) -> Iterator[Event]:
    if text := _describe_action(facts, record, complete=complete):
        yield Event(record.at_s, text, record.actor or "")
    if record.action.verb == Verb.MITIGATE and record.delayed_until_s:
        yield Event(record.delayed_until_s, capitalize(record.result))


def _describe_action(facts: IncidentFacts, record: ActionRecord, *, complete: bool) -> str:
    """Describe an action, or return "" if the timeline omits it."""
    verb = record.action.verb
    argument = record.action.argument
    if verb == Verb.MITIGATE:
        label = describe_change(facts, record)
        has_result = record.result and not record.delayed_until_s and not facts.is_lab
        return f"{label} ({record.result})" if has_result else label
    if verb == Verb.SHELL:
        return record.description
    if verb == Verb.DIAGNOSE:
        return f"Diagnosis ({'correct' if facts.log.is_correct(record) else 'incorrect'}): {argument}"
    if verb == Verb.DETAIL:
        return f"Diagnosis detail ({_describe_detail_result(facts, record)}): “{argument}”"
    if verb == Verb.RESOLVE:
        return _describe_resolve(facts, record)
    if verb in _SECONDARY_ACTION_TEXTS:
        line = f": {record.result}" if record.result else ""
        return _SECONDARY_ACTION_TEXTS[verb].format(argument) + line if complete else ""
    if verb == Verb.ACKNOWLEDGE and not complete and record is not facts.first_action(Verb.ACKNOWLEDGE):
        return ""
    return _ACTION_TEXTS.get(verb, "").format(argument)


def _describe_detail_result(facts: IncidentFacts, answer: ActionRecord) -> str:
    """Describe whether an answer to a follow-up question, such as "Which worker was paused?", was correct.

    If the responder answered several times, only the last answer is scored.
    """
    if answer is not last_action(facts.log.actions, Verb.DETAIL):
        return "replaced later"
    return {True: "correct", False: "not accepted", None: "not scored"}[facts.drill.score.is_detail_correct]


def _describe_resolve(facts: IncidentFacts, request: ActionRecord) -> str:
    """Describe the outcome of the responder's request to declare the incident resolved."""
    if not facts.is_resolve_accepted(request):
        return "Attempt to resolve rejected: recovery had not been observed"
    is_pending = facts.recovery_confirmed_s is None or request.at_s < max(
        facts.recovery_confirmed_s, facts.earliest_resolve_s(request)
    )
    return "Marked as resolved, pending confirmation" if is_pending else "Incident resolved"


def describe_change(facts: IncidentFacts, record: ActionRecord) -> str:
    """Describe a mitigation by the responder, such as "Set fencing=on" or "Repair crew dispatched"."""
    if record.release:
        return f"Rolled back {record.release} to {record.action.argument}"
    name, _, value = record.action.argument.partition("=")
    # The lab drill (a fault in a Raft cluster) records these one-off operations as if they were setting changes.
    operations = {
        "repair": "Repair crew dispatched",
        "transfer": f"Leadership transfer to {value} requested",
        "replace": f"Replacement of {value} requested",
    }
    return operations[name] if facts.is_lab and name in operations else f"Set {record.action.argument}"
