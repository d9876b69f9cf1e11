"""The timeline of a post-mortem: releases, faults, alerts, the response, and the batches' results, as plain text.

A batch is one run of the service's workload. A release is a setting change that the trainee did not make. The trainee
is called the responder.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby

from scenarios.drill.actions import Verb
from scenarios.drill.debrief import describe_release, list_pages, list_releases
from scenarios.drill.impact_units import format_count, format_duration
from scenarios.drill.log import RECOVERY_BATCHES, ActionRecord, BatchResult
from scenarios.drill.postmortem.facts import IncidentFacts, capitalize, format_batches

Event = tuple[float, str]  # seconds since the drill started, and what happened

_ACTION_TEXTS: dict[str, str] = {
    Verb.ACKNOWLEDGE: "Page acknowledged",
    Verb.SEVERITY: "Severity set to SEV{}",
    Verb.UPDATE: "Status update: “{}”",
    Verb.DETAIL: "Diagnosis detail: “{}”",
    Verb.RESTART: "Restarted {}",
    Verb.HINT: "Hint requested",
}
_REMARK_TEXTS = {"inject": "Instructor injected a fault", "hint": "Instructor's hint", "note": "Instructor's note"}


def list_events(facts: IncidentFacts) -> list[Event]:
    """Return the events in time order. Pins and the responder's summary are left to their own sections."""
    log = facts.log
    events = [*_release_events(facts), *_batch_events(facts), *_fault_events(facts)]
    events += [(alert.at_s, describe_alert(alert.name, alert.message)) for alert in list_pages(log)]
    events += [event for record in log.actions for event in _action_events(facts, record)]
    events += [
        (remark.at_s, f"{_REMARK_TEXTS.get(remark.kind, 'Instructor')}: {remark.text}") for remark in log.remarks
    ]
    events += [
        (pause.began_s, f"Instructor paused the drill for {format_duration(pause.ended_s - pause.began_s)}")
        for pause in log.pauses
    ]
    if facts.impacted and facts.confirmed_s is not None:
        events.append((facts.confirmed_s, f"Recovery confirmed by {RECOVERY_BATCHES} consecutive clean batches"))
    if not facts.drill.ended:
        events.append((log.duration_s, "Last event recorded before the drill was interrupted"))
    elif facts.impacted and facts.confirmed_s is None:
        events.append((log.duration_s, "Drill ended without a confirmed recovery"))
    return sorted(events, key=lambda event: event[0])


def describe_alert(name: str, message: str) -> str:
    return f"Alert {name} fired{f': {message}' if message else ''}"


def _release_events(facts: IncidentFacts) -> Iterator[Event]:
    for release in list_releases(facts.log):
        yield release.at_s, capitalize(describe_release(facts.log, release))


def _fault_events(facts: IncidentFacts) -> Iterator[Event]:
    """Yield the faults of the first batch that had any. The trigger section says whether they recurred."""
    for batch in facts.faulted_batches[:1]:
        for fault in batch.truth.faults:
            yield batch.began_s + fault.after_s, f"Fault: {fault.text}"


def _batch_events(facts: IncidentFacts) -> Iterator[Event]:
    """Yield one event for each series of consecutive batches with the same state and no change by the responder."""
    changes_s = [record.effective_s for record in facts.log.actions if record.action.verb == Verb.MITIGATE]

    def similarity(batch: BatchResult) -> tuple[bool, bool, bool, int]:
        if batch.invalid:
            return True, False, False, 0
        change_count = 0 if batch.clean else sum(at_s <= batch.began_s for at_s in changes_s)
        return False, batch.affected, batch.clean, change_count

    for _, group in groupby(facts.log.batches, key=similarity):
        batches = list(group)
        span = f"{capitalize(format_batches(batches))} (until {facts.format_time(batches[-1].ended_s)})"
        yield batches[0].began_s, f"{span}: {_describe_run(facts, batches)}"


def _describe_run(facts: IncidentFacts, batches: Sequence[BatchResult]) -> str:
    first = batches[0]
    if first.invalid:
        return f"no valid result, {format_count(len(batches), 'run')} excluded"
    if not first.affected:
        return "normal operation"
    return "no impact" if first.clean else facts.meter.describe(batches)


def _action_events(facts: IncidentFacts, record: ActionRecord) -> Iterator[Event]:
    verb = record.action.verb
    argument = record.action.argument
    if verb == Verb.MITIGATE:
        yield from _change_events(facts, record)
    elif verb == Verb.DIAGNOSE:
        yield record.at_s, f"Diagnosis ({'correct' if facts.log.is_correct(record) else 'incorrect'}): {argument}"
    elif verb == Verb.RESOLVE and facts.is_resolve_accepted(record):
        is_pending = facts.confirmed_s is None or record.at_s < max(facts.confirmed_s, facts.accepted_s(record))
        yield record.at_s, "Marked as resolved, pending confirmation" if is_pending else "Incident resolved"
    elif verb == Verb.RESOLVE:
        yield record.at_s, "Attempt to resolve rejected: recovery had not been observed"
    elif verb in _ACTION_TEXTS and (verb != Verb.ACKNOWLEDGE or record is facts.first_action(Verb.ACKNOWLEDGE)):
        yield record.at_s, _ACTION_TEXTS[verb].format(argument)


def _change_events(facts: IncidentFacts, record: ActionRecord) -> Iterator[Event]:
    label = describe_change(facts, record)
    if record.delayed_until_s:
        yield record.at_s, label
        yield record.delayed_until_s, capitalize(record.result)
    else:
        yield record.at_s, f"{label} ({record.result})" if record.result and not facts.is_lab else label


def describe_change(facts: IncidentFacts, record: ActionRecord) -> str:
    """Describe a setting change. The lab drill's settings stand for one-off operations."""
    name, _, value = record.action.argument.partition("=")
    operations = {
        "repair": "Repair crew dispatched",
        "transfer": f"Leadership transfer to {value} requested",
        "replace": f"Replacement of {value} requested",
    }
    return operations[name] if facts.is_lab and name in operations else f"Set {record.action.argument}"
