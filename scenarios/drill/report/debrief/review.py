"""Builds the `Review` that opens a debrief, from a saved drill of any kind or format."""

from collections.abc import Iterator
from itertools import zip_longest

from cluster.text.durations import format_minutes
from cluster.text.phrases import format_count
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.server_outcome import ApplicationOutcome, ServerOutcome
from scenarios.drill.model.setting_change import setting_name
from scenarios.drill.report.debrief import repairs
from scenarios.drill.report.debrief.advice import choose_advice, list_questions
from scenarios.drill.report.debrief.harms import describe_clean_state, list_harm_facts, summarize_flaws, summarize_harms
from scenarios.drill.report.debrief.steps import list_steps
from scenarios.drill.report.lasting_changes import LastingChanges, find_lasting_changes
from scenarios.drill.report.review_model import ImpactPeriod, Review, Statement
from scenarios.drill.saved.saved_drill import SavedDrill
from scenarios.drill.scoring.impact_units import ImpactMeter, list_unclean_batches
from scenarios.drill.scoring.score import Assessment
from scenarios.drill.trainee.shell_effects import is_read_only
from scenarios.spec.model import IncidentSpec

_COSTLY_CHANGES = {Assessment.NEEDLESS: "needless", Assessment.HARMFUL: "harmful"}


def build_review(saved: SavedDrill, spec: IncidentSpec) -> Review:
    log = saved.log
    score = saved.score
    meter = ImpactMeter.for_drill(log, spec.drill)
    steps = list_steps(log, meter)
    chart, scale = _build_chart(log, meter)
    outcome = log.servers
    changes = find_lasting_changes(saved)
    # A server drill's diagnosis is worded to fit every seed. Its trigger names the culprit.
    cause = (outcome is not None and spec.drill.trigger) or log.plan.root_cause
    commands = repairs.list_commands(log)
    read_count = sum(is_read_only(record.action.argument) for record in commands)
    other_count = len(commands) - read_count - sum(len(step.actions) for step in steps) if commands else 0
    return Review(
        answers=tuple(_list_answers(saved, changes)),
        cause=" ".join(cause.split()).removesuffix(".") + ".",
        wrong_diagnosis="" if score.is_diagnosis_correct else score.diagnosis,
        impact=_describe_impact(log, meter),
        duration_s=log.duration_s,
        paged_s=log.alerts[0].at_s if log.alerts else None,
        chart=chart,
        chart_scale=scale,
        alert_periods=() if outcome is None else tuple((each.began_s, each.ended_s) for each in outcome.alert_periods),
        steps=steps,
        read_count=read_count,
        other_count=other_count,
        findings=tuple(_list_left_settings(saved) if outcome is None else _list_server_findings(log, outcome)),
        advice=choose_advice(saved),
        questions=list_questions(saved, spec, steps),
        alert_peak="" if outcome is None else outcome.alert_peak,
        lasting_changes=changes,
        harms=tuple(list_harm_facts(log)),
        flaws=summarize_flaws(outcome),
    )


def _list_answers(saved: SavedDrill, changes: LastingChanges | None) -> Iterator[Statement]:
    score = saved.score
    outcome = saved.log.servers
    if not score.recovered:
        yield Statement("not recovered", "bad")
    elif score.times.recover_s is None:
        yield Statement("recovered", "good")
    else:
        yield Statement(f"mitigated in {format_minutes(round(score.times.recover_s))}", "good")
    if score.is_diagnosis_correct:
        yield Statement("right diagnosis", "good")
    else:
        yield Statement("wrong diagnosis" if score.diagnosis else "no diagnosis", "bad")
    if outcome is None:
        return
    if (flaws := summarize_flaws(outcome)) is not None and flaws.tone == "bad":
        yield flaws
    elif outcome.is_cause_gone is None:
        yield Statement("repair not verified", "warn")
    elif not outcome.is_cause_gone:
        yield Statement("cause still present", "bad")
    elif outcome.harm_doubts:
        yield Statement(f"cause removed, {summarize_harms(outcome)}", "warn")
    elif changes is not None and changes.needs_review:
        yield Statement(f"cause removed, {changes.reservation}", "warn")
    else:
        yield Statement("cause removed", "good")


def _describe_impact(log: DrillLog, meter: ImpactMeter) -> str:
    if not log.valid_affected_batches:
        return "not measured"
    impacted = list_unclean_batches(log)
    if log.servers is not None:
        failed = meter.count(impacted) or meter.count(log.valid_affected_batches)
        if failed:
            return meter.format(failed)
        internal = repairs.describe_internal_failures(log.servers)
        return f"no customer request failed, but {internal}" if internal else "no customer request failed"
    if not impacted:
        return meter.describe_clean(log.valid_affected_batches)
    if meter.count(impacted):
        return meter.format_total(impacted)
    return f"at worst, {meter.describe([min(impacted, key=lambda batch: batch.served)])}"


def _build_chart(log: DrillLog, meter: ImpactMeter) -> tuple[tuple[ImpactPeriod, ...], str]:
    """Return the bars and their scale: a share of the requests, or else a count in the incident's own unit."""
    if log.servers is not None and log.servers.sent_by_second:
        seconds = enumerate(zip_longest(log.servers.sent_by_second, log.servers.failed_by_second, fillvalue=0))
        shares = (ImpactPeriod(at_s, at_s + 1, failed / sent) for at_s, (sent, failed) in seconds if sent)
        return tuple(shares), "100%"
    highest = max((meter.count([batch]) for batch in log.valid_affected_batches), default=0)
    is_share = log.servers is not None or not highest
    periods = []
    for batch in log.batches:
        height = 1 - batch.served if is_share else meter.count([batch]) / highest
        if log.servers is None and not batch.clean:  # it may have failed in a way that the unit does not count
            height = max(height, batch.unserved_share, 0.01)
        periods.append(ImpactPeriod(batch.began_s, batch.ended_s, None if batch.invalid else height))
    return tuple(periods), "100%" if is_share else f"{highest:,}"


def _list_server_findings(log: DrillLog, outcome: ServerOutcome) -> Iterator[Statement]:
    """Yield the gravest findings first, because a small screen omits the last ones."""
    for loss in outcome.losses:
        if not loss.is_from_cause:
            yield Statement(repairs.describe_loss(log, loss), "bad")
    if outcome.unverified:
        yield Statement(f"{format_count(outcome.unverified, 'acknowledged write')} could not be read", "bad")
    if outcome.inspection is not None:
        for damage in outcome.inspection.damage:
            yield Statement(f"{damage.problem}: {damage.evidence}", "bad")
        if (failover := outcome.inspection.failover) is not None and failover.has_failed:
            yield Statement(f"failover test: {repairs.describe_failover(failover)}", "bad")
    trial = outcome.trial
    if trial is not None and trial.verdict != "passed":
        yield Statement(f"trial: {repairs.describe_trial(trial)}", "bad" if trial.verdict == "failed" else "warn")
    elif outcome.is_cause_gone is False:
        yield Statement(outcome.cause_finding or "the cause is still present", "bad")
    yield from (Statement(each.text, "bad") for each in outcome.leftovers or () if each.is_charged)
    if outcome.application is not None:
        yield from _list_application_findings(outcome.application, outcome)
    if trial is not None and trial.verdict == "passed":
        yield Statement(f"trial: {repairs.describe_trial(trial)}", "good")
    yield from (Statement(text, "warn") for text in outcome.comparison_caveats)
    yield from _list_clean_findings(outcome)


def _list_clean_findings(outcome: ServerOutcome) -> Iterator[Statement]:
    if state := describe_clean_state(outcome):
        yield state
    is_clean = not (outcome.comparison_caveats or outcome.harms or outcome.harm_doubts)
    if outcome.leftovers == () and outcome.has_listings and is_clean:
        yield Statement("no needless change was found", "good")


def _list_application_findings(outcome: ApplicationOutcome, whole: ServerOutcome) -> Iterator[Statement]:
    if outcome.simulated:
        yield Statement(outcome.simulated, "text")
    for finding in outcome.findings:
        text = repairs.describe_finding(finding, whole)
        yield (
            Statement(text, "bad")
            if whole.has_lost_data
            else Statement(f"your application, not scored: {text}", "warn")
        )
    if checks := repairs.describe_checks(outcome):
        yield Statement(checks, "text" if outcome.skipped_reason or outcome.unchecked else "good")


def _list_left_settings(saved: SavedDrill) -> Iterator[Statement]:
    """Yield the settings that the trainee has left changed. The operations of a lab drill store nothing."""
    assessments = {change.action: change.assessment for change in saved.score.changes}
    original: dict[str, str] = {}
    latest: dict[str, tuple[str, Assessment | None]] = {}
    for index, record in enumerate(saved.log.actions):
        if record.action.verb == Verb.MITIGATE and record.previous:
            name = setting_name(record.action.argument)
            original.setdefault(name, f"{name}={record.previous}")
            latest[name] = record.action.argument, assessments.get(index)
    left = [(change, assessment) for name, (change, assessment) in latest.items() if change != original[name]]
    for change, assessment in left:
        if assessment in _COSTLY_CHANGES:
            yield Statement(f"{change} was {_COSTLY_CHANGES[assessment]}, and is still set", "bad")
    if others := [change for change, assessment in left if assessment not in _COSTLY_CHANGES]:
        yield Statement(f"still in place: {', '.join(others)}")
