"""Renders the post-mortem of a drill as Markdown.

Each `*_section` function yields the Markdown blocks of one section. A section without blocks is omitted.
"""

import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial

from cluster.text.escaping import escape_markdown, markdown_code
from cluster.text.phrases import format_count
from scenarios.drill.model.action_records import ActionRecord, current_pins, last_action, last_diagnosis
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.ground_truth import distinct_examples
from scenarios.drill.report.debrief.change_notes import annotate_change
from scenarios.drill.report.debrief.diagnosis import explain_wrong_diagnosis, format_accepted_details, last_note
from scenarios.drill.report.debrief.observed_effects import group_changes
from scenarios.drill.report.debrief.releases import ReleaseRole, format_release, list_release_events
from scenarios.drill.report.debrief.repairs import (
    describe_alert_peak,
    describe_internal_failures,
    list_commands,
    list_final_findings,
)
from scenarios.drill.report.debrief.score_breakdown import explain_incomparability, explain_parts, explain_penalties
from scenarios.drill.report.debrief.timeline import (
    describe_plan,
    describe_scales,
    format_repeat_command,
    list_distinct_alerts,
)
from scenarios.drill.report.participants import format_actor, list_participants
from scenarios.drill.report.postmortem.action_items import list_action_items, list_untracked_fixes
from scenarios.drill.report.postmortem.facts import IncidentFacts, recorded_impact_s
from scenarios.drill.report.postmortem.phrases import as_sentence, capitalize, format_batches
from scenarios.drill.report.postmortem.timeline import describe_alert, describe_change, list_events
from scenarios.drill.saved.saved_drill import SavedDrill
from scenarios.drill.scoring.impact_units import ImpactSource, format_duration
from scenarios.drill.scoring.rules.assessment import is_change
from scenarios.drill.scoring.rules.communication import find_declared_severity
from scenarios.drill.scoring.severity import list_severities
from scenarios.drill.trainee.overview import format_severities
from scenarios.spec.model import IncidentSpec

Section = Callable[[IncidentFacts], Iterable[str]]
_PINS_SHOWN_MAX = 10


def render_postmortem(drill: SavedDrill, spec: IncidentSpec) -> str:
    facts = IncidentFacts(drill, spec)
    sections: dict[str, Section] = {
        "Summary": _summary_section,
        "Participants": _participants_section,
        "Impact": _impact_section,
        "Trigger": _trigger_section,
        "Root cause": _root_cause_section,
        "Detection": _detection_section,
        "Response times": _response_times_section,
        "Timeline": _timeline_section,
        "Evidence": _evidence_section,
        "What was tried": _changes_section if drill.log.servers is None else _commands_section,
        "Left changed": _lasting_changes_section,
        "Action items": _action_items_section,
        "Lessons learned": _lessons_section,
        "Drill score": _score_section,
    }
    if not drill.log.valid_affected_batches:  # nothing was observed that the other sections could describe
        sections = {title: sections[title] for title in ("Summary", "Participants", "Timeline", "Left changed")}
    return _render_document("Post-mortem", facts, sections)


def render_timeline(drill: SavedDrill, spec: IncidentSpec) -> str:
    """Render the timeline of a drill as a Markdown document. It lists every action; the post-mortem does not."""
    sections: dict[str, Section] = {
        "Participants": _participants_section,
        "Events": partial(_timeline_section, complete=True),
    }
    return _render_document("Timeline", IncidentFacts(drill, spec), sections)


def _render_document(document_type: str, facts: IncidentFacts, sections: Mapping[str, Section]) -> str:
    blocks = [f"# {document_type}: {escape_markdown(facts.spec.scenario.title)}", _format_header(facts)]
    for title, section in sections.items():
        if content := list(section(facts)):
            blocks += [f"## {title}", *content]
    return "\n\n".join(blocks) + "\n"


def _format_bullets(items: Iterable[str]) -> str:
    return "\n".join(f"- {item}" for item in items)


def _format_table(headings: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Format a table whose cells are plain text."""
    lines = [headings, ["---"] * len(headings), *([escape_markdown(cell) for cell in row] for row in rows)]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


# ---- overview


def _format_header(facts: IncidentFacts) -> str:
    plan = facts.log.plan
    service = facts.spec.drill.service
    fields = {
        "Date": time.strftime("%Y-%m-%d %H:%M %Z", time.localtime(facts.drill.at_s)),
        "Service": service.name if service is not None else "",
        "Severity": _describe_severity(facts),
        capitalize(facts.responder_noun): facts.drill.responder_label or "not named",
        "Status": _describe_status(facts),
        "Drill": f"{plan.slug}, {describe_plan(plan)}",
        "To repeat": format_repeat_command(facts.log),
        "Time scale": describe_scales(facts.log),
    }
    return _format_bullets(f"**{label}:** {escape_markdown(value)}" for label, value in fields.items() if value)


def _describe_severity(facts: IncidentFacts) -> str:
    severities = list_severities(facts.spec.drill.severity, facts.log)
    rated = format_severities(severities)
    declared = find_declared_severity(facts.log, severities)
    if declared is None:
        return rated if facts.log.rules_version == 1 else f"{rated} (the {facts.responder_noun} declared no severity)"
    if declared in severities:
        return f"SEV{declared}"
    return f"{rated} (the {facts.responder_noun} declared SEV{declared})"


def _describe_status(facts: IncidentFacts) -> str:
    if not facts.log.valid_affected_batches:
        status = "not observed"
    elif facts.is_impact_unknown:
        status = "impact unknown"
    elif not facts.impacted_batches:
        status = "correctness checks passed" if facts.clean_batches_with_impact else "no impact measured"
    elif facts.resolved_s is not None:
        status = "resolved"
    elif facts.recovery_batches:
        status = "recovered, but not marked as resolved"
    else:
        status = "ongoing" if facts.is_ongoing else "recovery not confirmed"
    if not facts.drill.ended:
        return f"{status} (the drill was {facts.drill.stop_label})"
    if facts.lasting_changes is not None and facts.lasting_changes.needs_review:
        return f"{status}; {facts.lasting_changes.reservation} (see “Left changed”)"
    return status


def _summary_section(facts: IncidentFacts) -> Iterator[str]:
    if not facts.log.valid_affected_batches:
        began = any(batch.affected for batch in facts.log.batches)
        yield (
            "No batch of requests produced a valid result during the incident, so its impact is unknown."
            if began
            else "The drill ended before any batch of requests completed during the incident."
        )
        if began or facts.log.alerts:
            yield escape_markdown(as_sentence(f"Root cause: {facts.log.plan.root_cause}"))
    else:
        cause = as_sentence(f"Root cause: {facts.log.plan.root_cause}")
        yield escape_markdown(" ".join([_summarize_impact(facts), cause, _summarize_outcome(facts)]).strip())
    if facts.log.servers is not None:
        findings = [f"{capitalize(label)}: {text}" if label else text for label, text in list_final_findings(facts.log)]
        if facts.lasting_changes is not None and facts.lasting_changes.needs_review:
            findings.append(f"To review: {facts.lasting_changes.note}; see “Left changed”")
        yield _format_bullets(map(escape_markdown, findings))
    if note := last_note(facts.log):
        yield escape_markdown(
            f"{capitalize(facts.responder_noun)}'s summary{format_actor(last_action(facts.log.actions, Verb.NOTE))}:"
        )
        yield f"> {escape_markdown(note)}"


def _participants_section(facts: IncidentFacts) -> Iterator[str]:
    if participants := list_participants(facts.log):
        yield _format_table(
            ("Name", "Role", "Actions"), ((one.name, one.role_label, one.activity) for one in participants)
        )


def _summarize_impact(facts: IncidentFacts) -> str:
    runs = format_count(len(facts.unmeasured_batches), "run")
    if facts.is_impact_unknown:
        return f"The customer impact is unknown: {runs} had no valid result, and the other batches were clean."
    if not facts.impacted_batches:
        if facts.clean_batches_with_impact:
            return f"The service {facts.meter.describe_clean(facts.clean_batches_with_impact)}."
        return "No customer impact was measured."
    period = _format_period(facts.impact_duration_s)
    text = f"Impact: {facts.meter.describe(facts.impacted_batches)}, within a period of {period}."
    return f"{text} This excludes {runs} without a valid result." if facts.unmeasured_batches else text


def _summarize_outcome(facts: IncidentFacts) -> str:
    if not facts.impacted_batches:
        return ""
    if facts.mitigated_s is None:
        if facts.log.valid_affected_batches[-1].clean:
            return "The last scored batch of requests was clean, but one batch does not confirm a recovery."
        if facts.log.valid_affected_batches[-1] in facts.host_limited_batches:
            return "A verified fix was in place, but throughput in the last batch was too low to confirm a recovery."
        if facts.is_ongoing:
            return "The service had not recovered when the drill ended."
        return f"Whether the service recovered after {format_batches(facts.impacted_batches[-1:])} is unknown."
    changes = (*filter(is_change, facts.log.actions), *list_commands(facts.log))
    if not any(record.at_s <= facts.mitigated_s for record in changes):
        return f"The service recovered without any change by the {facts.responder_noun}."
    if facts.page_s is None:
        return f"The {facts.responder_noun} mitigated the incident, although no alert fired."
    return f"The incident was mitigated {_format_time_from_page(facts, facts.mitigated_s)}."


def _format_time_from_page(facts: IncidentFacts, at_s: float) -> str:
    assert facts.page_s is not None
    if at_s < facts.page_s:
        return f"{format_duration(facts.page_s - at_s)} before the page"
    elapsed_s = round(facts.log.elapsed_s(facts.page_s, at_s), 1)  # as in the score, so that both round alike
    return f"{format_duration(elapsed_s)} after the page"


# ---- the incident


def _impact_section(facts: IncidentFacts) -> Iterator[str]:
    items = []
    if impacted := facts.impacted_batches:
        measured = format_count(len(facts.log.valid_affected_batches), "scored batch", "scored batches")
        items += [
            f"Total: {facts.meter.describe(impacted)}",
            f"Duration: {_describe_impact_duration(facts)}",
            f"Extent: {len(impacted)} of {measured} of requests since the incident began ({format_batches(impacted)})",
        ]
        if (summed := sum(facts.meter.count([batch]) for batch in impacted)) > facts.meter.count(impacted):
            items.append(
                f"Repeats: the counts of the batches add up to {summed:,}, but an item can be in several batches"
            )
        if facts.meter.source is ImpactSource.MEASURED:
            items.append("Method: the total covers only the batches that failed the service's correctness checks")
        if facts.meter.source is ImpactSource.VIOLATIONS and not facts.is_lab and facts.meter.count(impacted):
            unit = facts.spec.drill.impact
            missing = f" This drill did not record the number of {unit.many}." if unit is not None else ""
            items.append(f"Unit: a violation is one failed correctness check.{missing}")
    else:
        items.append("Total: unknown" if facts.is_impact_unknown else "Total: none measured")
    if facts.log.servers is not None and (peak := describe_alert_peak(facts.log.servers)):
        items.append(peak)
    if facts.log.servers is not None and (internal := describe_internal_failures(facts.log.servers)):
        items.append(f"Requests between the programs: {internal}")
    if tolerated := facts.clean_batches_with_impact:
        items.append(f"Not counted: {format_batches(tolerated)} {facts.meter.describe_clean(tolerated)}")
    if facts.host_limited_batches:
        items.append(
            f"Not counted: {facts.describe_host_limited(facts.host_limited_batches)} "
            f"({format_batches(facts.host_limited_batches)})"
        )
    if facts.unmeasured_batches:
        runs = format_count(len(facts.unmeasured_batches), "run")
        items.append(f"Not counted: {runs} without a valid result ({format_batches(facts.unmeasured_batches)})")
    if facts.spec.report.goal:
        items.append(f"Service objective: {facts.spec.report.goal}")
    yield _format_bullets(map(escape_markdown, items))


def _describe_impact_duration(facts: IncidentFacts) -> str:
    began, ended = map(facts.format_time, facts.impact_period_s)
    duration_s = facts.impact_duration_s
    duration = f"at least {format_duration(duration_s)}" if facts.unmeasured_batches else _format_period(duration_s)
    basis = "first to last record of the impact" if facts.is_impact_period_recorded else "measured in whole batches"
    ongoing = ", and still ongoing when the drill ended" if facts.is_ongoing else ""
    return f"{duration}, from {began} to {ended} ({basis}){ongoing}"


def _format_period(whole_seconds: int) -> str:
    return format_duration(whole_seconds) if whole_seconds else "less than 1 s"


def _trigger_section(facts: IncidentFacts) -> Iterator[str]:
    items = [
        f"{facts.format_time(release.at_s)}: {format_release(facts.log, release)}"
        for release in list_release_events(facts.log)
        if release.role is ReleaseRole.TRIGGER
    ]
    if facts.batches_with_injected_faults:
        first, *later = facts.batches_with_injected_faults
        items += [f"{facts.format_time(first.began_s + fault.after_s)}: {fault.text}" for fault in first.truth.faults]
        texts = {tuple(fault.text for fault in batch.truth.faults) for batch in facts.batches_with_injected_faults}
        if later:
            recurrence = "The same faults" if len(texts) == 1 else "Similar faults"
            items.append(f"{recurrence} recurred in {format_batches(later)}")
    items += [
        f"{facts.format_time(remark.at_s)}: the instructor injected an additional fault: {remark.text}"
        for remark in facts.log.remarks
        if remark.kind == "inject"
    ]
    if facts.spec.drill.trigger:
        yield escape_markdown(as_sentence(facts.spec.drill.trigger))
    elif not items:
        yield "The drill's log does not record a fault or release that started the incident."
    if items:
        yield _format_bullets(map(escape_markdown, items))


def _root_cause_section(facts: IncidentFacts) -> Iterator[str]:
    score = facts.drill.score
    yield escape_markdown(as_sentence(facts.log.plan.root_cause))
    diagnosed_by = format_actor(last_diagnosis(facts.log.actions))
    items = []
    if facts.spec.drill.key_evidence:
        items.append(as_sentence(f"Key signal: {facts.spec.drill.key_evidence}"))
    if score.correct_details:
        items.append(_describe_detail(facts))
    if not score.diagnosis:
        items.append(f"The {facts.responder_noun} submitted no diagnosis.")
    elif score.is_diagnosis_correct:
        items.append(f"The {facts.responder_noun} identified this root cause{diagnosed_by}.")
    else:
        reason = explain_wrong_diagnosis(facts.spec, score.diagnosis_id)
        label = "That cause has a different symptom" if facts.is_lab else "Why it is ruled out"
        ruled_out = f" {as_sentence(f'{label}: {reason}')}" if reason else ""
        items.append(
            as_sentence(f"The {facts.responder_noun}'s diagnosis{diagnosed_by} was incorrect: {score.diagnosis}")
            + ruled_out
        )
    if score.detail and score.is_detail_correct is False:
        items.append(f"The {facts.responder_noun}'s answer to the detail question, “{score.detail}”, was not accepted.")
    yield _format_bullets(map(escape_markdown, items))


def _describe_detail(facts: IncidentFacts) -> str:
    """Answer the drill's detail question.

    If the answer differs between the batches that the incident affected, give the answer for the first of them.
    """
    question, mark, _ = facts.log.rubric.detail_question.partition("?")  # drop instructions for the trainee
    batches = [batch for batch in facts.log.batches if batch.affected and batch.truth.details]
    if len({frozenset(batch.truth.details) for batch in batches}) > 1:
        accepted = format_accepted_details(batches[0].truth.details)
        return f"{question}{mark} Answer for batch {batches[0].number}: {accepted}."
    return f"{question}{mark} Answer: {format_accepted_details(facts.drill.score.correct_details)}."


def _detection_section(facts: IncidentFacts) -> Iterator[str]:
    if not facts.log.alerts:
        yield "No alert fired."
        return
    first, *later = list_distinct_alerts(facts.log)
    items = [describe_alert(facts.log, first)]
    onset = next((batch for batch in facts.log.batches if batch.affected and (batch.invalid or not batch.clean)), None)
    if onset is not None:
        items.append(f"Time to detect: {_describe_detection_delay(facts, onset)} (batch {onset.number})")
    if others := dict.fromkeys(alert.name for alert in later if alert.name != first.name):
        items.append(f"Further alerts: {', '.join(others)}")
    yield _format_bullets(map(escape_markdown, items))


def _describe_detection_delay(facts: IncidentFacts, onset: BatchResult) -> str:
    """Describe when the first alert fired, relative to the impact in the batch `onset`."""
    if recorded := recorded_impact_s(onset):
        began_s, _ = recorded
        event = "the first record of customer impact" + (", in a run with no valid result" if onset.invalid else "")
    else:
        began_s = onset.began_s
        which = "an affected batch with no valid result" if onset.invalid else "the first affected batch"
        event = f"the start of {which}"
    delay_s = -facts.seconds_from_page(began_s)
    return f"{_format_period(abs(delay_s))} {'after' if delay_s >= 0 else 'before'} {event}"


# ---- the response


def _response_times_section(facts: IncidentFacts) -> Iterator[str]:
    if facts.page_s is None:
        return
    diagnosis = last_diagnosis(facts.log.actions)
    moments = {"Time to acknowledge": _action_time_s(facts.first_action(Verb.ACKNOWLEDGE))}
    if facts.log.rules_version > 1:
        moments["Time to set a severity"] = _action_time_s(facts.first_action(Verb.SEVERITY))
        moments["Time to the first status update"] = _action_time_s(facts.first_action(Verb.UPDATE))
    moments["Time to the correct diagnosis"] = _action_time_s(diagnosis) if facts.log.is_correct(diagnosis) else None
    if facts.impacted_batches:
        moments["Time to mitigate"] = facts.mitigated_s
    moments["Time to resolve"] = facts.resolved_s
    rows = [
        (label, "not reached" if at_s is None else _format_time_from_page(facts, at_s))
        for label, at_s in moments.items()
    ]
    yield _format_table(("Measure", "Result"), rows)
    if facts.log.pauses:
        yield "These times exclude the instructor's pauses. The timeline and the duration of the impact include them."


def _action_time_s(record: ActionRecord | None) -> float | None:
    return None if record is None else record.at_s


def _timeline_section(facts: IncidentFacts, *, complete: bool = False) -> Iterator[str]:
    origin = "the start of the drill" if facts.page_s is None else "the first page"
    yield f"Times are minutes and seconds from {origin} (T). Impact is measured per batch of requests."
    events = list_events(facts, complete=complete)
    if facts.log.members:
        yield _format_table(
            ("Time", "Who", "Event"), ((facts.format_time(at_s), actor, text) for at_s, text, actor in events)
        )
    else:
        yield _format_table(("Time", "Event"), ((facts.format_time(at_s), text) for at_s, text, _ in events))


def _evidence_section(facts: IncidentFacts) -> Iterator[str]:
    relevant = {pin.target: pin.relevant for pin in facts.drill.score.pins}
    pins = sorted(current_pins(facts.log.actions).items(), key=lambda pin: not relevant.get(pin[0], True))
    items = []
    for target, record in pins[:_PINS_SHOWN_MAX]:
        text = f": {markdown_code(record.result)}" if record.result else " (whole file)"
        pinned_by = f" {escape_markdown(format_actor(record))}" if record.actor else ""
        caveat = "" if relevant.get(target, True) else " (not counted as evidence)"
        items.append(f"{markdown_code(target)}{text}{pinned_by}{caveat}")
    if len(pins) > _PINS_SHOWN_MAX:
        items.append(f"{len(pins) - _PINS_SHOWN_MAX} more")
    yield f"Pinned by the {facts.responder_noun}:" if pins else f"The {facts.responder_noun} pinned no evidence."
    if pins:
        yield _format_bullets(items)
    for batch in [batch for batch in facts.impacted_batches if batch.truth.examples][:1]:
        yield "An example log line for each symptom (batch:file:line):"
        yield _format_bullets(
            f"{markdown_code(f'{batch.number}:{example.file}:{example.number}')}: {escape_markdown(example.shows)}"
            for example in distinct_examples(batch.truth.examples)
        )


def _changes_section(facts: IncidentFacts) -> Iterator[str]:
    rows: list[tuple[float, str, str, str]] = []
    for group in group_changes(facts.log):
        for record in group.records:
            effect = group.describe(facts.meter)
            if len(group.records) > 1 and group.batch_after is not None:
                effect = f"{len(group.records)} changes combined: {effect}"
            rows.append(
                (
                    record.at_s,
                    describe_change(facts, record) + format_actor(record),
                    effect,
                    annotate_change(facts.drill, record),
                )
            )
    for record in facts.log.actions:
        if record.action.verb == Verb.RESTART:
            change = f"Restarted {record.action.argument}{format_actor(record)}"
            rows.append((record.at_s, change, "not measured separately", annotate_change(facts.drill, record)))
    if not rows:
        yield f"The {facts.responder_noun} changed nothing."
        return
    yield _format_table(
        ("Time", "Change", "Observed effect", "Assessment"),
        (
            (facts.format_time(at_s), change, effect, assessment or "not assessed")
            for at_s, change, effect, assessment in sorted(rows, key=lambda row: row[0])
        ),
    )


def _commands_section(facts: IncidentFacts) -> Iterator[str]:
    servers = facts.log.servers
    assert servers is not None
    commands = (
        f"{facts.format_time(record.at_s)}: {markdown_code(record.action.argument)} ({escape_markdown(record.result)})"
        for record in list_commands(facts.log)
    )
    yield _format_bullets(commands) or "The responder ran no commands."
    yield "The reference repair:"
    yield _format_bullets(map(markdown_code, servers.repair))
    if servers.other_repair:
        yield "Another valid repair:"
        yield _format_bullets(map(markdown_code, servers.other_repair))
    if servers.wrong_repair:
        yield "A tempting repair to avoid:"
        yield _format_bullets(map(markdown_code, servers.wrong_repair))
        yield escape_markdown(servers.why_wrong)


def _lasting_changes_section(facts: IncidentFacts) -> Iterator[str]:
    changes = facts.lasting_changes
    if changes is None or not (entries := list(changes.list_entries())):
        return
    if changes.count:
        yield "These differences between the start and the end are not scored. Review whether each change should stay."
    yield _format_bullets(escape_markdown(f"{capitalize(label)}: {text}") for label, text in entries)
    if changes.reverted:
        yield "A reverted item is again as it was before the incident."


# ---- follow-up


def _action_items_section(facts: IncidentFacts) -> Iterator[str]:
    if items := list_action_items(facts):
        yield _format_bullets(
            f"[{'x' if item.done else ' '}] **{item.kind.capitalize()}:** {escape_markdown(item.text)}"
            for item in items
        )
    if remedies := list_untracked_fixes(facts):
        yield "For reference, the usual remedies for this failure are:"
        yield _format_bullets(map(escape_markdown, remedies))


def _lessons_section(facts: IncidentFacts) -> Iterator[str]:
    if lesson := " ".join(facts.spec.drill.lesson.split()):
        yield escape_markdown(lesson)


def _score_section(facts: IncidentFacts) -> Iterator[str]:
    score = facts.drill.score
    if score.unscored_reason:
        yield escape_markdown(as_sentence(f"Not scored: {score.unscored_reason}"))
        return
    caveat = explain_incomparability(facts.drill)
    total = f"{score.total} of 100 under scoring rules {facts.log.rules_version}."
    if (changes := facts.lasting_changes) is not None:
        if changes.count:
            total += f" It does not judge {format_count(changes.count, 'lasting change')}."
        if changes.compared != "full":
            total += " The servers were not compared in full, so some changes may be unknown."
    if facts.log.is_team_effort:
        total += " The score is for the whole team."
    yield escape_markdown(f"{total} {as_sentence(f'Not comparable with other scores: {caveat}')}" if caveat else total)
    rows = [
        (capitalize(part.name), f"{part.points:g} of {part.maximum}", part.reason)
        for part in explain_parts(facts.drill, facts.spec)
    ]
    rows += [("Penalty", f"−{points:g}", reason) for points, reason in explain_penalties(facts.drill)]
    yield _format_table(("Part", "Points", "Reason"), rows)
