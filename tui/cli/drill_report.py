"""Formats the result of a drill as text and as JSON."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cache
from typing import Any

from msgspec.structs import asdict

from scenarios.card.model import Card
from scenarios.drill.debrief import Effect, effects, evidence, harm_in_words, points, telltale_sentence, why_not
from scenarios.drill.effects import Effects, known
from scenarios.drill.history import Saved
from scenarios.drill.impact import Impact
from scenarios.drill.lab.troubles import LAB
from scenarios.drill.scoring import Log
from tui.cli.exits import GOOD, complain
from tui.cli.places import effects_home
from tui.cli.wrapping import wrap_labelled
from tui.widgets.drawing.spans import listed


def told(card: Card, drill: Saved) -> str:
    """Format the debrief: score, impact, diagnosis, changes, response times and lesson."""
    log = drill.log
    score = drill.score
    times = score.times
    name = card.slug if drill.ended else f"{card.slug} (interrupted)"
    lines = [
        f"{name}: {score.total} of 100" if not score.unscored else f"{name}: not scored: {score.unscored}",
        f"  points     {points(score)}",
        f"  batches    {' '.join(_batch_glyph(batch.strained, batch.clean) for batch in log.batches)}",
        f"  impact     {harm_in_words(log, score, card.drill)}",
        f"  evidence   {evidence(log)}",
        f"  diagnosis  {score.diagnosis or 'none'}{' ✓' if score.right else ''}",
    ]
    if not score.right:
        reason = why_not(card, score.diagnosis_id)
        lines += [f"  ruled out  {reason}"] if reason else []
        lines.append(f"  cause      {log.plan.right}")
    lines += _change_and_fix_lines(log)
    lines.append(
        f"  times      page {_after(times.page)} · ack {_after(times.take)} · recovery {_after(times.recover)}"
    )
    lesson = " ".join(card.drill.lesson.split())
    return "\n".join(
        [
            *(wrap_labelled(line) for line in lines),
            "",
            wrap_labelled(telltale_sentence(card)),
            "",
            wrap_labelled(lesson),
        ]
    )


def _change_and_fix_lines(log: Log) -> Iterator[str]:
    measured = _measured(log.plan.slug)
    for one, impact, why in _changes(log, measured):
        alone = f" ({impact.text}{f': {why}' if why else ''})" if impact else ""
        yield f"  changed    {listed(one.settings)}: {one.told}{alone}"
    if measured is not None and measured.cure:
        yield f"  fix        {listed(measured.cure)} (minimal fix)"


def document_of_drill(drill: Saved) -> dict[str, Any]:
    """Build the JSON report: the saved drill, the effect of each change, and the minimal fix if it was measured."""
    measured = _measured(drill.log.plan.slug)
    changed = [
        {**one._asdict(), "does": impact.json_value if impact else "", "why": why}
        for one, impact, why in _changes(drill.log, measured)
    ]
    return {**asdict(drill), "changed": changed, "cure": measured.cure if measured is not None else ()}


def _measured(slug: str) -> Effects | None:
    """Return the measured effects of an incident's mitigations, if any. Lab drills have none."""
    return known(effects_home(), slug, _warn_once) if slug != LAB else None


@cache
def _warn_once(text: str) -> None:
    complain(text, GOOD)


def _changes(log: Log, measured: Effects | None) -> list[tuple[Effect, Impact | None, str]]:
    """Pair each change with the impact measured for it in isolation and an explanation, where those are known."""
    impacts = (
        {one.settings: (measured.of(one), measured.why(one)) for one in measured.alone} if measured is not None else {}
    )
    return [(one, *impacts.get(one.settings, (None, ""))) for one in effects(log)]


def _batch_glyph(strained: bool, clean: bool) -> str:
    if strained:
        return "?"
    return "✓" if clean else "✖"


def _after(seconds: float | None) -> str:
    return "never" if seconds is None else f"after {seconds:g} s"
