"""Builds the `Debrief`, the data for the review screen that the trainee sees after a drill.

The inputs are the drill's score and its `DrillLog`, which records the alerts, the trainee's actions and the result of
each batch.
"""

from collections.abc import Sequence

from scenarios.catalog import command_argument
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.plan import LAB
from scenarios.drill.model.setting_change import setting_name
from scenarios.drill.report.attempts import list_attempts
from scenarios.drill.report.debrief.change_notes import describe_partial_mitigation
from scenarios.drill.report.debrief.diagnosis import (
    describe_evidence,
    explain_wrong_diagnosis,
    format_accepted_details,
    last_note,
)
from scenarios.drill.report.debrief.observed_effects import group_changes
from scenarios.drill.report.debrief.repairs import list_repair_facts
from scenarios.drill.report.debrief.review import build_review
from scenarios.drill.report.debrief.score_breakdown import explain_incomparability, explain_parts, explain_penalties
from scenarios.drill.report.debrief.timeline import build_timeline, list_injected_faults
from scenarios.drill.report.postmortem.action_items import list_action_items, list_untracked_fixes
from scenarios.drill.report.postmortem.facts import IncidentFacts
from scenarios.drill.saved.saved_drill import SavedDrill
from scenarios.drill.scoring.effects import Effects, Measurement
from scenarios.drill.scoring.impact_units import ImpactMeter
from scenarios.drill.scoring.rating import Rating
from scenarios.drill.scoring.rules.communication import find_declared_severity
from scenarios.drill.scoring.severity import list_severities
from scenarios.spec.model import IncidentSpec
from tui.modes.drill.debrief_view import (
    Debrief,
    DetailReview,
    EffectsSummary,
    LostPoints,
    Mitigation,
    ScorePart,
    SettingEffect,
)


def build_debrief(
    drill: SavedDrill,
    spec: IncidentSpec,
    measured_effects: Effects | None,
    warnings: tuple[str, ...] = (),
    history: Sequence[SavedDrill] = (),
) -> Debrief:
    """Build the debrief of a finished drill.

    `measured_effects` shows how much each setting helps on its own. It comes from separate runs of the incident,
    outside the drill, that each changed one setting. It is None if there are no such measurements. `warnings` says
    why stored measurements could not be loaded.
    """
    log = drill.log
    score = drill.score
    meter = ImpactMeter.for_drill(log, spec.drill)
    severities = list_severities(spec.drill.severity, log)
    review = build_review(drill, spec)
    changes = () if review.lasting_changes is None else review.lasting_changes.list_entries()
    return Debrief(
        slug=spec.slug,
        title=spec.scenario.title,
        seed=log.plan.seed,
        cause=log.plan.cause,
        total=score.total,
        unscored_reason=score.unscored_reason,
        recovered=score.recovered,
        parts=tuple(ScorePart(*part) for part in explain_parts(drill, spec)),
        review=review,
        events=tuple(sorted([*build_timeline(log, spec.drill), *_list_faults(log)], key=lambda event: event[0])),
        root_cause=log.plan.root_cause,
        diagnosis=score.diagnosis,
        is_diagnosis_correct=score.is_diagnosis_correct,
        counter_evidence=explain_wrong_diagnosis(spec, score.diagnosis_id),
        evidence=describe_evidence(log),
        key_signal=" ".join(spec.drill.key_evidence.split()),
        mitigations=_list_mitigations(drill, spec, meter),
        lesson=" ".join(spec.drill.lesson.split()),
        action_items=_list_action_items(IncidentFacts(drill, spec)),
        effects=None if spec.slug == LAB else _summarize_effects(drill, measured_effects, warnings),
        summary=last_note(log),
        penalties=tuple(LostPoints(*penalty) for penalty in explain_penalties(drill)),
        incomparable_reason=explain_incomparability(drill),
        pins=score.pins,
        detail_review=_review_detail_answer(drill),
        command_argument=command_argument(spec.slug),
        severity=find_declared_severity(log, severities),
        expected_severities=severities,
        servers=log.servers,
        repair_facts=(*((label, harm.text) for label, harm in review.harms), *changes, *list_repair_facts(log)),
        attempts=list_attempts(drill, history),
    )


def _list_faults(log: DrillLog) -> list[tuple[float, str]]:
    faults = ((batch, list_injected_faults(batch)) for batch in log.batches)
    return [(batch.began_s, f"batch {batch.number} has faults: {', '.join(names)}") for batch, names in faults if names]


def _summarize_effects(drill: SavedDrill, effects: Effects | None, warnings: tuple[str, ...]) -> EffectsSummary:
    """List the measured effect of each setting on its own, marking those that the trainee changed."""
    log = drill.log
    if effects is None:
        return EffectsSummary(minimal_fix=drill.minimal_fix if log.plan.cause else (), warnings=warnings)
    trainee_settings = {action.action.argument for action in log.actions if action.action.verb == Verb.MITIGATE}
    settings = tuple(
        SettingEffect(
            measurement.changes[0],
            effects.classify(measurement),
            measurement.violations,
            measurement.changes[0] in trainee_settings,
            _explain_served(effects, measurement),
        )
        for measurement in effects.single_change_runs
    )
    return EffectsSummary(
        settings, effects.unmitigated.violations, effects.minimal_fix, effects.measured_locally, warnings
    )


def _explain_served(effects: Effects, measurement: Measurement) -> str:
    """Compare the share of requests served with and without a setting: "71% served, 41% without it"."""
    shares = effects.describe_served(measurement)
    # A setting can reduce the violations and still be rated as making the incident worse, because fewer requests are
    # served. That rating needs an explanation.
    if effects.classify(measurement) is Rating.WORSENS and measurement.violations < effects.unmitigated.violations:
        return f"fewer violations, but fewer requests are served ({shares})"
    if measurement.side_effects > effects.unmitigated.side_effects:
        return "; ".join(filter(None, (f"{measurement.side_effects} of these are lesser side effects", shares)))
    return shares


def _list_mitigations(drill: SavedDrill, spec: IncidentSpec, meter: ImpactMeter) -> tuple[Mitigation, ...]:
    """List the trainee's setting changes, with the effect that each had during the drill.

    Changes that took effect in the same batch share an entry.
    """
    descriptions = {setting.name: " ".join(setting.help.split()) for setting in spec.settings}
    mitigations = []
    for group in group_changes(drill.log):
        first, *others = group.effect.settings
        description = "" if others else descriptions.get(setting_name(first), "")
        result = group.describe(meter)
        helped = group.effect.helped
        if note := describe_partial_mitigation(drill, *group.records):
            result = f"{result} ({note})"
            helped = True
        mitigations.append(Mitigation(", ".join(group.effect.settings), description, result, helped))
    return tuple(mitigations)


def _list_action_items(facts: IncidentFacts) -> tuple[str, ...]:
    """List the post-mortem's action items, each with its status."""
    tracked = (f"{'Done' if item.done else 'Open'}: {item.text}" for item in list_action_items(facts))
    return (*tracked, *list_untracked_fixes(facts))


def _review_detail_answer(drill: SavedDrill) -> DetailReview | None:
    """Review the answer to a question such as "Which worker was paused?". Return None if it was not scored."""
    score = drill.score
    if score.is_detail_correct is None:
        return None
    return DetailReview(
        drill.log.rubric.detail_question,
        score.detail,
        score.is_detail_correct,
        format_accepted_details(score.correct_details),
    )
