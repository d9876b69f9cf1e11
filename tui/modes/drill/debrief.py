"""Builds the debrief view from a drill's log, score and batch records."""

from __future__ import annotations

from scenarios.card.model import IncidentSpec
from scenarios.drill.debrief import (
    build_timeline,
    describe_evidence,
    describe_impact,
    faults_of_batch,
    last_note,
    measure_effects,
    why_not,
)
from scenarios.drill.effects import Effects
from scenarios.drill.history import SavedDrill
from scenarios.drill.lab.faults import LAB
from scenarios.drill.scoring import HINT_COST, MAX_POINTS, PART_NAMES, BatchResult, DrillLog, format_violations
from tui.modes.drill.view import Debrief, DebriefedBatch, Mitigation, ScorePart, SettingEffect

# The letter for each action in the debrief timeline, by stored verb: "take" is acknowledge and "over" is resolve.
ACTION_LETTERS = {
    "take": "a",
    "pin": "e",
    "diagnose": "d",
    "note": "w",
    "set": "m",
    "restart": "r",
    "hint": "h",
    "over": "D",
}


def build_debrief(drill: SavedDrill, spec: IncidentSpec, measured: Effects | None) -> Debrief:
    """Build the debrief. `measured` holds the measured effect of each mitigation on its own, if known.

    See `Debrief` for the meaning of the fields.
    """
    log = drill.log
    score = drill.score
    descriptions = {setting.name: " ".join(setting.help.split()) for setting in spec.toggle}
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
        f"outstanding for {format_violations(score.harm.count)}; a setting change does not undo past impact"
        if score.harm.count
        else ""
    )
    return Debrief(
        slug=spec.slug,
        title=spec.scenario.title,
        seed=log.plan.seed,
        total=score.total,
        unscored=score.unscored,
        recovered=score.recovered,
        parts=_score_parts(drill, spec),
        batches=_batches(log),
        events=tuple(build_timeline(log)),
        right=log.plan.right,
        diagnosis=score.diagnosis,
        is_diagnosis_right=score.right,
        why_not=why_not(spec, score.diagnosis_id),
        evidence=describe_evidence(log),
        told_by=" ".join(spec.drill.telltale.split()),
        mitigations=mitigations,
        lesson=" ".join(spec.drill.lesson.split()),
        to_repair=remediation,
        actions=spec.drill.right_actions,
        alone=_effects_of_single_settings(log, measured),
        untouched=measured.untouched.violations if measured is not None else 0,
        cure=measured.cure if measured is not None else (),
        here=measured is not None and measured.here,
        measurable=spec.slug != LAB,
        words=last_note(log),
        hints_cost=HINT_COST * score.hints,
    )


def _effects_of_single_settings(log: DrillLog, measured: Effects | None) -> tuple[SettingEffect, ...]:
    """List the measured effect of each setting on its own, marking those that the trainee changed."""
    if measured is None:
        return ()
    trainee_settings = {action.deed.what for action in log.deeds if action.deed.verb == "set"}
    return tuple(
        SettingEffect(
            effect.settings[0],
            measured.classify(effect),
            effect.violations,
            effect.settings[0] in trainee_settings,
            measured.describe_served(effect),
        )
        for effect in measured.alone
    )


def _score_parts(drill: SavedDrill, spec: IncidentSpec) -> tuple[ScorePart, ...]:
    """List the components of the score, each with its points and the reason for them."""
    score = drill.score
    target_scale = drill.log.pars  # the level's multiplier for the spec's target times
    reasons = {
        "harm": describe_impact(drill.log, score, spec.drill),
        "recovered": _format_time_and_target(score.times.recover, 4 * spec.drill.par_recover_s * target_scale)
        if score.recovered
        else "needs two consecutive clean batches",
        "diagnosis": "correct" if score.right else "incorrect" if score.diagnosis else "none submitted",
        "evidence": "relevant log pinned" if score.parts["evidence"] else "no relevant log pinned",
        "taken": _format_time_and_target(score.times.take, spec.drill.par_detect_s * target_scale),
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
            ACTION_LETTERS.get(action.deed.verb, "") for action in log.deeds if result.began_s <= action.at_s < next_s
        ]
        batches.append(
            DebriefedBatch(
                result.number,
                _batch_state(result),
                result.violations,
                faults_of_batch(result),
                "".join(dict.fromkeys(paged + letters)),
                result.served,
            )
        )
    return tuple(batches)


def _batch_state(result: BatchResult) -> str:
    """Return "strained" (not scored: the host was overloaded), "clean", or "harmed" (customer impact)."""
    return "strained" if result.invalid else "clean" if result.clean else "harmed"
