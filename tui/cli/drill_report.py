"""Formats the result of a finished on-call drill as text and as JSON, for `faultline drill` and `drills`.

A *change* is a mitigation that the trainee applied. If `faultline matrix --save` has measured the incident, the report
also rates each change by its effect in isolation, and shows the *minimal fix*: the fewest changes that fix it.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import cache
from typing import Any

from msgspec.structs import asdict

from scenarios.drill.debrief import (
    ObservedEffect,
    describe_evidence,
    describe_impact,
    describe_key_signal,
    explain_wrong_diagnosis,
    format_points,
    measure_effects,
)
from scenarios.drill.effects import Effects, load_effects
from scenarios.drill.history import SavedDrill
from scenarios.drill.lab.faults import LAB
from scenarios.drill.rating import Rating
from scenarios.drill.scoring import DrillLog
from scenarios.spec.model import IncidentSpec
from tui.cli.exits import GOOD, print_error
from tui.cli.user_paths import effects_home
from tui.cli.wrapping import wrap_labelled
from tui.widgets.drawing.spans import join_names


def format_drill_report(spec: IncidentSpec, drill: SavedDrill) -> str:
    """Format the debrief: score, impact, diagnosis, changes, response times and lesson."""
    log = drill.log
    score = drill.score
    times = score.times
    name = spec.slug if drill.ended else f"{spec.slug} (interrupted)"
    lines = [
        f"{name}: {score.total} of 100"
        if not score.unscored_reason
        else f"{name}: not scored: {score.unscored_reason}",
        f"  points     {format_points(score)}",
        f"  batches    {' '.join(_batch_glyph(batch.invalid, batch.clean) for batch in log.batches)}",
        f"  impact     {describe_impact(log, score, spec.drill)}",
        f"  evidence   {describe_evidence(log)}",
        f"  diagnosis  {score.diagnosis or 'none'}{' ✓' if score.is_diagnosis_correct else ''}",
    ]
    if not score.is_diagnosis_correct:
        reason = explain_wrong_diagnosis(spec, score.diagnosis_id)
        lines += [f"  ruled out  {reason}"] if reason else []
        lines.append(f"  root cause {log.plan.root_cause}")
    lines += _change_and_fix_lines(log)
    lines.append(
        f"  times      page {_format_delay(times.page_s)} · ack {_format_delay(times.acknowledge_s)}"
        f" · recovery {_format_delay(times.recover_s)}"
    )
    lesson = " ".join(spec.drill.lesson.split())
    return "\n".join(
        [
            *(wrap_labelled(line) for line in lines),
            "",
            wrap_labelled(describe_key_signal(spec)),
            "",
            wrap_labelled(lesson),
        ]
    )


def _change_and_fix_lines(log: DrillLog) -> Iterator[str]:
    measured = _load_measured_effects(log.plan.slug)
    for change, rating, served_note in _rate_mitigations(log, measured):
        detail = f": {served_note}" if served_note else ""
        isolated_rating = f" ({rating.text}{detail})" if rating else ""
        yield f"  changed    {join_names(change.settings)}: {change.description}{isolated_rating}"
    if measured is not None and measured.minimal_fix:
        yield f"  fix        {join_names(measured.minimal_fix)} (minimal fix)"


def build_drill_json(drill: SavedDrill) -> dict[str, Any]:
    """Build the JSON report: the saved drill, the effect of each change, and the minimal fix if it was measured."""
    measured = _load_measured_effects(drill.log.plan.slug)
    changed = [
        {**change._asdict(), "does": rating.json_value if rating else "", "why": served_note}
        for change, rating, served_note in _rate_mitigations(drill.log, measured)
    ]
    return {**asdict(drill), "changed": changed, "cure": measured.minimal_fix if measured is not None else ()}


def _load_measured_effects(slug: str) -> Effects | None:
    """Return the measured effects of an incident's mitigations, if any. Lab drills have none."""
    return load_effects(effects_home(), slug, _warn_once) if slug != LAB else None


@cache
def _warn_once(text: str) -> None:
    print_error(text, GOOD)


def _rate_mitigations(log: DrillLog, measured: Effects | None) -> list[tuple[ObservedEffect, Rating | None, str]]:
    """Return each mitigation with its rating in isolation and a note on the requests served, where those are known."""
    ratings = (
        {
            change.settings: (measured.classify(change), measured.describe_served(change))
            for change in measured.single_settings
        }
        if measured is not None
        else {}
    )
    return [(change, *ratings.get(change.settings, (None, ""))) for change in measure_effects(log)]


def _batch_glyph(invalid: bool, clean: bool) -> str:
    if invalid:
        return "?"
    return "✓" if clean else "✖"


def _format_delay(seconds: float | None) -> str:
    return "never" if seconds is None else f"after {seconds:g} s"
