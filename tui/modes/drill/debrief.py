"""Builds the `Debrief`, the data for the review screen that the trainee sees after a drill.

The inputs are the drill's score and its `DrillLog`, which records the alerts, the trainee's actions and the result of
each batch (one run of the service's workload).
"""

from __future__ import annotations

from scenarios.drill.actions import Verb
from scenarios.drill.debrief import (
    build_timeline,
    describe_evidence,
    describe_impact,
    explain_wrong_diagnosis,
    last_note,
    list_injected_faults,
    measure_effects,
)
from scenarios.drill.effects import Effects
from scenarios.drill.history import SavedDrill
from scenarios.drill.lab.faults import LAB
from scenarios.drill.scoring import (
    ACK_PART,
    DIAGNOSIS_PART,
    EVIDENCE_PART,
    HINT_COST,
    IMPACT_PART,
    MAX_POINTS,
    PART_NAMES,
    RECOVERY_PART,
    RECOVERY_TARGET_FACTOR,
    BatchResult,
    DrillLog,
    format_violations,
)
from scenarios.spec.model import IncidentSpec
from tui.modes.drill.view import BatchState, Debrief, DebriefedBatch, Mitigation, ScorePart, SettingEffect

# The letter for each action in the debrief timeline, which is also its key on the console.
ACTION_LETTERS: dict[str, str] = {
    Verb.ACKNOWLEDGE: "a",
    Verb.PIN: "e",
    Verb.DIAGNOSE: "d",
    Verb.NOTE: "w",
    Verb.MITIGATE: "m",
    Verb.RESTART: "r",
    Verb.HINT: "h",
    Verb.RESOLVE: "D",
}


def build_debrief(drill: SavedDrill, spec: IncidentSpec, measured: Effects | None) -> Debrief:
    """Build the debrief of a finished drill.

    `measured` holds the results of separate runs that each changed one setting of the broken variant. It is None if
    there are no such measurements.
    """
    log = drill.log
    score = drill.score
    descriptions = {setting.name: " ".join(setting.help.split()) for setting in spec.settings}
    mitigations = tuple(
        Mitigation(
            ", ".join(effect.settings),
            descriptions.get(effect.settings[0].partition("=")[0], "") if len(effect.settings) == 1 else "",
            effect.description,
            effect.helped,
        )
        for effect in measure_effects(log)
    )
    remediation = (
        f"still needed for {format_violations(score.impact.violations)}; changing a setting does not undo past impact"
        if score.impact.violations
        else ""
    )
    return Debrief(
        slug=spec.slug,
        title=spec.scenario.title,
        seed=log.plan.seed,
        total=score.total,
        unscored_reason=score.unscored_reason,
        recovered=score.recovered,
        parts=_score_parts(drill, spec),
        batches=_batches(log),
        events=tuple(build_timeline(log)),
        root_cause=log.plan.root_cause,
        diagnosis=score.diagnosis,
        is_diagnosis_correct=score.is_diagnosis_correct,
        ruled_out_by=explain_wrong_diagnosis(spec, score.diagnosis_id),
        evidence=describe_evidence(log),
        key_signal=" ".join(spec.drill.key_evidence.split()),
        mitigations=mitigations,
        lesson=" ".join(spec.drill.lesson.split()),
        remediation=remediation,
        action_items=spec.drill.fixing_actions,
        setting_effects=_effects_of_single_settings(log, measured),
        unmitigated_violations=measured.unmitigated.violations if measured is not None else 0,
        minimal_fix=measured.minimal_fix if measured is not None else (),
        measured_locally=measured is not None and measured.measured_locally,
        measurable=spec.slug != LAB,
        summary=last_note(log),
        hint_penalty=HINT_COST * score.hints,
    )


def _effects_of_single_settings(log: DrillLog, measured: Effects | None) -> tuple[SettingEffect, ...]:
    """List the measured effect of each setting on its own, marking those that the trainee changed."""
    if measured is None:
        return ()
    trainee_settings = {action.action.argument for action in log.actions if action.action.verb == Verb.MITIGATE}
    return tuple(
        SettingEffect(
            effect.settings[0],
            measured.classify(effect),
            effect.violations,
            effect.settings[0] in trainee_settings,
            measured.describe_served(effect),
        )
        for effect in measured.single_settings
    )


def _score_parts(drill: SavedDrill, spec: IncidentSpec) -> tuple[ScorePart, ...]:
    """List the components of the score, each with its points and the reason for them."""
    score = drill.score
    multiplier = drill.log.target_multiplier
    recovery_target_s = RECOVERY_TARGET_FACTOR * spec.drill.target_recover_s * multiplier
    reasons = {
        IMPACT_PART: describe_impact(drill.log, score, spec.drill),
        RECOVERY_PART: _format_time_and_target(score.times.recover_s, recovery_target_s)
        if score.recovered
        else "needs two consecutive clean batches",
        DIAGNOSIS_PART: "correct"
        if score.is_diagnosis_correct
        else "incorrect"
        if score.diagnosis
        else "none submitted",
        EVIDENCE_PART: "relevant log pinned" if score.parts[EVIDENCE_PART] else "no relevant log pinned",
        ACK_PART: _format_time_and_target(score.times.acknowledge_s, spec.drill.target_detect_s * multiplier),
    }
    return tuple(
        ScorePart(PART_NAMES[name], score.parts[name], max_points, reasons[name])
        for name, max_points in MAX_POINTS.items()
    )


def _format_time_and_target(elapsed_s: float | None, target_s: float) -> str:
    return "never" if elapsed_s is None else f"{elapsed_s:.0f} s (target {target_s:.0f} s)"


def _batches(log: DrillLog) -> tuple[DebriefedBatch, ...]:
    """Summarize each batch, with the letters of the actions taken between its start and the start of the next."""
    batches = []
    for index, result in enumerate(log.batches):
        next_s = log.batches[index + 1].began_s if index + 1 < len(log.batches) else float("inf")
        paged = ["P" for alert in log.alerts[:1] if result.began_s <= alert.at_s < next_s]
        letters = [
            ACTION_LETTERS.get(action.action.verb, "")
            for action in log.actions
            if result.began_s <= action.at_s < next_s
        ]
        batches.append(
            DebriefedBatch(
                result.number,
                batch_state(result),
                result.violations,
                list_injected_faults(result),
                "".join(dict.fromkeys(paged + letters)),
                result.served,
            )
        )
    return tuple(batches)


def batch_state(result: BatchResult) -> BatchState:
    """Classify a completed batch for display."""
    if result.invalid:
        return BatchState.UNSCORED
    return BatchState.CLEAN if result.clean else BatchState.IMPACTED
