"""Formats the result of a finished on-call drill as text and as JSON, for `faultline drill` and `faultline drills`.

The report shows the score and lists the trainee's setting changes.

If `faultline matrix --save` has measured the incident's *effects* (how much each possible change helps on its own), the
report also rates the trainee's changes. It then shows the *minimal fix*, the smallest set of changes that fixes the
incident.
"""

import sys
from collections.abc import Iterator, Sequence
from functools import cache
from typing import Any

from msgspec.structs import replace

from cluster.text.plaintext import mask_controls
from cluster.text.wrapping import wrap_words
from scenarios.drill.model.action_records import current_pins, last_diagnosis
from scenarios.drill.model.plan import LAB
from scenarios.drill.report.attempt_table import format_attempts
from scenarios.drill.report.attempts import list_attempts
from scenarios.drill.report.debrief.change_notes import annotate_change, look_up_rating
from scenarios.drill.report.debrief.diagnosis import (
    describe_evidence,
    describe_key_signal,
    explain_wrong_diagnosis,
    format_accepted_details,
)
from scenarios.drill.report.debrief.harms import summarize_flaws
from scenarios.drill.report.debrief.observed_effects import group_changes, list_observed_effects
from scenarios.drill.report.debrief.repairs import list_diagnostic_facts, list_repair_facts
from scenarios.drill.report.debrief.review import build_review
from scenarios.drill.report.debrief.score_breakdown import (
    describe_impact,
    explain_incomparability,
    explain_parts,
    explain_penalties,
)
from scenarios.drill.report.debrief.timeline import describe_plan, describe_scales
from scenarios.drill.report.lasting_changes import find_lasting_changes
from scenarios.drill.report.participants import format_actor, list_participants
from scenarios.drill.report.results import find_spec, spec_for_reports
from scenarios.drill.report.review_model import Review
from scenarios.drill.saved.saved_drill import ENDED_EARLY, QUIT, SavedDrill, to_document
from scenarios.drill.scoring.effects import load_effects
from scenarios.drill.scoring.impact_units import ImpactMeter
from scenarios.drill.scoring.score import Assessment
from scenarios.spec.model import IncidentSpec
from tui.cli.exits import GOOD, print_error
from tui.cli.user_paths import effects_home
from tui.cli.wrapping import output_width, wrap_labelled
from tui.widgets.drawing.spans import join_names

_PINS_SHOWN_MAX = 8  # pins are the log lines that the trainee attached as evidence
_POINTS_COLUMNS_MIN = 50


def format_drill_report(drill: SavedDrill, history: Sequence[SavedDrill] = ()) -> str:
    """Format the text report: the score and its reasons, the trainee's actions, the lesson and earlier attempts."""
    spec = spec_for_reports(drill)
    drill = with_effects(drill)
    facts = [
        *_list_incident_fields(drill, spec),
        *_list_diagnosis_fields(drill, spec),
        *_list_change_fields(drill, spec),
        *list_diagnostic_facts(drill.log),
        *list_repair_facts(drill.log),
        *(("skipped", line) for line in drill.log.skipped_script_lines),
    ]
    review = build_review(drill, spec)
    headline = _wrap(format_headline(drill))
    changes = () if review.lasting_changes is None else review.lasting_changes.list_entries()
    harms = [_wrap(f"  {label:<10}  {statement.text}") for label, statement in review.harms]
    if harms and not drill.score.unscored_reason:
        harms.append("")
    explanations = (describe_key_signal(spec), " ".join(spec.drill.lesson.split()))
    paragraphs = [
        [headline, *harms, *_format_score_lines(drill, spec)],
        [_wrap(f"  {label:<10}  {text}") for label, text in changes],
        [_wrap(f"  {label:<10}  {text}") for label, text in _list_review_fields(drill, review)],
        [_wrap(f"  {label:<10}  {text}") for label, text in facts],
        *(wrap_words(mask_controls(text), output_width()) for text in explanations if text),
    ]
    if len(attempts := list_attempts(drill, history)) > 1:
        paragraphs.append([f"  {mask_controls(line)}" for line in format_attempts(attempts, output_width() - 2)])
    if sys.stdout.isatty():  # the first line scrolls off a small terminal
        paragraphs.append([headline])
    return "\n\n".join("\n".join(lines) for lines in paragraphs if lines)


def _wrap(line: str) -> str:
    return wrap_labelled(mask_controls(line))


def format_headline(drill: SavedDrill) -> str:
    """Return a line such as `redis-drill: 100 of 100, 2 changes not scored (1 risky)`."""
    plan = drill.log.plan
    name = plan.slug if drill.ended else f"{plan.slug} ({drill.stop_label})"
    if drill.score.unscored_reason:
        return f"{name}: not scored: {drill.score.unscored_reason}"
    headline = f"{name}: {drill.score.total} of 100"
    changes = find_lasting_changes(drill)
    if flaws := summarize_flaws(drill.log.servers):
        headline += f", {flaws.text}"
        if flaws.tone == "warn" and changes is not None and not changes.count:
            return headline  # the note would only repeat that something was not compared
    return f"{headline}, {changes.note}" if changes is not None and changes.needs_review else headline


def _format_score_lines(drill: SavedDrill, spec: IncidentSpec) -> Iterator[str]:
    if drill.score.unscored_reason:
        return
    rows = [(part.name, f"{part.points:g}/{part.maximum}", part.reason) for part in explain_parts(drill, spec)]
    rows += [("penalty", f"−{points:g}", reason) for points, reason in explain_penalties(drill)]
    for name, points, reason in rows:
        label = f"  {name:<13} {points:>7}  "
        width = max(_POINTS_COLUMNS_MIN, output_width())
        yield from wrap_words(
            mask_controls(reason), width, first_prefix=label, next_prefix=" " * len(label), split_long=True
        )
    if caveat := explain_incomparability(drill):
        yield _wrap(f"  Not comparable with other scores: {caveat}.")


def _list_review_fields(drill: SavedDrill, review: Review) -> Iterator[tuple[str, str]]:
    if drill.log.servers is not None:  # `_list_change_fields` has the steps of other drills
        for number, step in enumerate(review.steps, 1):
            yield f"step {number}", f"at {step.at_s:.0f} s: {'; '.join(step.actions)} → {step.sequel.text}"
    if review.advice:
        yield "next time", review.advice
    for index, question in enumerate(review.questions):
        yield "" if index else "discuss", question


def _list_incident_fields(drill: SavedDrill, spec: IncidentSpec) -> Iterator[tuple[str, str]]:
    """Yield the report's (label, text) rows for the participants, the level, the impact and the response times."""
    log = drill.log
    times = drill.score.times
    has_stopgap = any(change.assessment == Assessment.PARTIAL for change in drill.score.changes)
    if drill.trainee:
        yield "team" if log.is_team_effort else "trainee", drill.trainee
    for participant in list_participants(log):
        yield participant.role.value, f"{participant.name}: {participant.activity}"
    yield "drill", f"{describe_plan(log.plan)}, scoring rules {log.rules_version}"
    if scales := describe_scales(log):
        yield "time scale", scales
    if drill.stop_reason not in ("", ENDED_EARLY, QUIT):
        yield "stopped", drill.stop_reason
    yield "batches", " ".join(_batch_glyph(batch.invalid, batch.clean) for batch in log.batches) or "none"
    if all(part.reason != describe_impact(log, drill.score, spec.drill) for part in explain_parts(drill, spec)):
        yield "impact", describe_impact(log, drill.score, spec.drill)
    is_hidden = times.recover_s is None and drill.score.unscored_reason and any(run.invalid for run in log.batches)
    yield (
        "times",
        f"page {_format_delay(times.page_s)} · ack {_format_delay(times.acknowledge_s)}"
        f" · {'full ' if has_stopgap else ''}mitigation {'unknown' if is_hidden else _format_delay(times.recover_s)}",
    )


def _list_diagnosis_fields(drill: SavedDrill, spec: IncidentSpec) -> Iterator[tuple[str, str]]:
    score = drill.score
    mark = " ✓" if score.is_diagnosis_correct else ""
    yield "diagnosis", f"{score.diagnosis or 'none'}{mark}{format_actor(last_diagnosis(drill.log.actions))}"
    if not score.is_diagnosis_correct:
        if reason := explain_wrong_diagnosis(spec, score.diagnosis_id):
            yield "ruled out", f"that cause has a different symptom: {reason}" if spec.slug == LAB else reason
        yield "root cause", drill.log.plan.root_cause
    if score.is_detail_correct:
        yield "detail", f"{score.detail} ✓"
    elif score.is_detail_correct is not None:
        accepted = format_accepted_details(score.correct_details)
        yield "detail", f"{score.detail or 'none'} ({drill.log.rubric.detail_question} Accepted: {accepted})"
    if not score.pins:
        yield "evidence", describe_evidence(drill.log)
    pins = current_pins(drill.log.actions)
    for pin in score.pins[:_PINS_SHOWN_MAX]:
        yield (
            "pinned",
            f"{'✓' if pin.relevant else '✖'} {pin.target} {pin.text}".rstrip() + format_actor(pins.get(pin.target)),
        )
    if len(score.pins) > _PINS_SHOWN_MAX:
        yield "pinned", f"{len(score.pins) - _PINS_SHOWN_MAX} more"


def _list_change_fields(drill: SavedDrill, spec: IncidentSpec) -> Iterator[tuple[str, str]]:
    meter = ImpactMeter.for_drill(drill.log, spec.drill)
    for group in group_changes(drill.log):
        changes = [
            f"{record.action.argument}{format_actor(record)} [{assessment}]"
            if (assessment := annotate_change(drill, record))
            else f"{record.action.argument}{format_actor(record)}"
            for record in group.records
        ]
        yield "changed", f"{', '.join(changes)}: {group.describe(meter)}"
    if drill.minimal_fix:
        yield "fix", f"{join_names(drill.minimal_fix)} (minimal fix)"


def build_result_json(drill: SavedDrill) -> dict[str, Any]:
    """Build the JSON of a saved drill, with the lasting changes of a server drill."""
    result = to_document(drill)
    if (changes := find_lasting_changes(drill)) is not None:
        result["lasting_changes"] = changes
    return result


def build_drill_json(drill: SavedDrill) -> dict[str, Any]:
    """Build the JSON report: the saved drill, the outcome of each change, and the minimal fix if it is known."""
    effects = with_effects(drill).effects
    changed = []
    for change in list_observed_effects(drill.log):
        rating, served_note = look_up_rating(effects, *change.settings)
        changed.append(
            {
                "settings": change.settings,
                "before": change.violations_before,
                "after": change.violations_after,
                "served_before": change.served_before,
                "served_after": change.served_after,
                "does": rating.json_value if rating else "",
                "why": served_note,
            }
        )
    report = {**build_result_json(drill), "changed": changed, "cure": with_effects(drill).minimal_fix}
    if drill.log.members:
        report["participants"] = list_participants(drill.log)
    return report


def with_effects(drill: SavedDrill) -> SavedDrill:
    """Return the drill with its incident's effects. If it has none, load any that were measured on this machine."""
    slug = drill.log.plan.slug
    if drill.effects is not None or slug == LAB or drill.log.plan.cause or find_spec(replace(drill, spec=None)) is None:
        return drill
    return replace(drill, effects=load_effects(effects_home(), slug, _warn_once))


@cache
def _warn_once(text: str) -> None:
    print_error(text, GOOD)


def _batch_glyph(is_invalid: bool, is_clean: bool) -> str:
    """Return the glyph for a batch: `?` invalid, `✓` clean, `✖` impacted."""
    if is_invalid:
        return "?"
    return "✓" if is_clean else "✖"


def _format_delay(seconds: float | None) -> str:
    return "never" if seconds is None else f"after {seconds:g} s"
