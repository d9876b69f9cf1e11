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

# The letter for each action in the debrief timeline.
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


def build_debrief(drill: SavedDrill, card: IncidentSpec, measured: Effects | None) -> Debrief:
    """Build the debrief. `measured` holds the measured effect of each mitigation on its own, if known."""
    log = drill.log
    score = drill.score
    helps = {toggle.name: " ".join(toggle.help.split()) for toggle in card.toggle}
    changed = tuple(
        Mitigation(
            ", ".join(one.settings),
            helps.get(one.settings[0].partition("=")[0], "") if len(one.settings) == 1 else "",
            one.description,
            one.helped,
        )
        for one in measure_effects(log)
    )
    left = (
        f"outstanding for {format_violations(score.harm.count)}; a setting change does not undo past impact"
        if score.harm.count
        else ""
    )
    return Debrief(
        slug=card.slug,
        title=card.scenario.title,
        seed=log.plan.seed,
        total=score.total,
        unscored=score.unscored,
        recovered=score.recovered,
        parts=_score_parts(drill, card),
        batches=_batches(log),
        events=tuple(build_timeline(log)),
        right=log.plan.right,
        diagnosis=score.diagnosis,
        is_diagnosis_right=score.right,
        why_not=why_not(card, score.diagnosis_id),
        evidence=describe_evidence(log),
        told_by=" ".join(card.drill.telltale.split()),
        mitigations=changed,
        lesson=" ".join(card.drill.lesson.split()),
        to_repair=left,
        actions=card.drill.right_actions,
        alone=_effects_of_single_settings(log, measured),
        untouched=measured.untouched.violations if measured is not None else 0,
        cure=measured.cure if measured is not None else (),
        here=measured is not None and measured.here,
        measurable=card.slug != LAB,
        words=last_note(log),
        hints_cost=HINT_COST * score.hints,
    )


def _effects_of_single_settings(log: DrillLog, measured: Effects | None) -> tuple[SettingEffect, ...]:
    if measured is None:
        return ()
    own = {done.deed.what for done in log.deeds if done.deed.verb == "set"}
    return tuple(
        SettingEffect(
            one.settings[0],
            measured.classify(one),
            one.violations,
            one.settings[0] in own,
            measured.describe_served(one),
        )
        for one in measured.alone
    )


def _score_parts(drill: SavedDrill, card: IncidentSpec) -> tuple[ScorePart, ...]:
    score = drill.score
    pars = drill.log.pars
    why = {
        "harm": describe_impact(drill.log, score, card.drill),
        "recovered": _time_taken_and_par(score.times.recover, 4 * card.drill.par_recover_s * pars)
        if score.recovered
        else "needs two consecutive clean batches",
        "diagnosis": "correct" if score.right else "incorrect" if score.diagnosis else "none submitted",
        "evidence": "relevant log pinned" if score.parts["evidence"] else "no relevant log pinned",
        "taken": _time_taken_and_par(score.times.take, card.drill.par_detect_s * pars),
    }
    return tuple(ScorePart(PART_NAMES[name], score.parts[name], worth, why[name]) for name, worth in MAX_POINTS.items())


def _time_taken_and_par(took_s: float | None, par_s: float) -> str:
    return "never" if took_s is None else f"{took_s:.0f} s (target {par_s:.0f} s)"


def _batches(log: DrillLog) -> tuple[DebriefedBatch, ...]:
    """Summarize each batch, with the letters of the actions taken between its start and the start of the next."""
    found = []
    for place, played in enumerate(log.batches):
        next_s = log.batches[place + 1].began_s if place + 1 < len(log.batches) else float("inf")
        paged = ["P" for alert in log.alerts[:1] if played.began_s <= alert.at_s < next_s]
        done = [ACTION_LETTERS.get(done.deed.verb, "") for done in log.deeds if played.began_s <= done.at_s < next_s]
        found.append(
            DebriefedBatch(
                played.number,
                _batch_state(played),
                played.violations,
                faults_of_batch(played),
                "".join(dict.fromkeys(paged + done)),
                played.served,
            )
        )
    return tuple(found)


def _batch_state(played: BatchResult) -> str:
    return "strained" if played.invalid else "clean" if played.clean else "harmed"
