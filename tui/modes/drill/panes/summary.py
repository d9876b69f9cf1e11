"""The bar below the drill's title. It answers whether customers are affected, and how."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import takewhile

from cluster.text.durations import format_minutes
from scenarios.drill.trainee.observations import ERRORS, LATENCY, TRAFFIC
from scenarios.drill.trainee.trends import BatchState
from tui.modes.drill.series import Series, list_series
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, format_number, width_of

GAP_MIN = 2
GAP_MAX = 8
# A short baseline cannot prove that a value is unusual. So a tick needs a value within this share of the usual one.
USUAL_SHARE_MAX = 0.5


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the answers that fit. Problems are the last to be left out."""
    if not view.in_progress:
        return []
    answers = [*_describe_requests(view)]
    if not view.has_steady_traffic and view.pages and not view.is_alert_firing:
        # A fix may work by rejecting or delaying requests, so these are no sign that the incident continues.
        answers = [(text.replace("✖", "▲"), "warn" if style == "bad" else style) for text, style in answers]
    if (impact := describe_impact(view)) and (impact[1] == "dim" or not view.has_steady_traffic):
        answers.insert(0, impact)
    elif impact and view.pages and all(style != "bad" for _, style in answers):
        # The first answer is never left out, and this one says when to resolve.
        answers.insert(0 if impact[1] == "good" else len(answers), impact)
    if view.has_steady_traffic and (total := _count_impact(view)):
        answers.append((f"{format_number(total)} affected so far" if view.has_shell else f"{total} s degraded", "text"))
    for answer in sorted(answers[:0:-1], key=lambda answer: (answer[1] == "bad", answer[0][0] not in "✓○")):
        if width_of(answers) + GAP_MIN * len(answers) > width:
            answers.remove(answer)
    gap = " " * min(GAP_MAX, max(GAP_MIN, (width - width_of(answers)) // (len(answers) + 1)))
    spans = [span for answer in answers for span in ((gap, ""), answer)]
    return fit([[(" ", ""), *spans[1:]]], width, height, ascii=ui.ascii)


def describe_impact(view: DrillView) -> Span | None:
    """Describe the latest completed batch, which decides whether the incident can be resolved."""
    if not (completed := view.completed_batches):
        return None
    last = completed[-1]
    if last.state == BatchState.UNSCORED:
        return ("○ not scored: host busy" if last.is_overloaded else "○ not scored: no valid result"), "dim"
    if last.state == BatchState.CLEAN:
        streak = [*takewhile(lambda batch: batch.state == BatchState.CLEAN, reversed(completed))]
        has_had_impact = any(batch.state == BatchState.IMPACTED for batch in completed)
        if view.pages and not has_had_impact:
            return "◌ measuring the impact", "warn"
        return f"✓ no impact{f' since {format_minutes(streak[-1].began_s)}' if has_had_impact else ''}", "good"
    if view.has_steady_traffic:
        return ("▲ not recovered" if view.is_alert_firing else "◌ confirming recovery"), "warn"
    if not last.violations:
        return f"✖ only {last.served:.0%} of requests served", "bad"
    if not last.impact_count:
        return f"✖ no {view.impact_unit}, but other checks fail", "bad"
    return f"✖ {view.impact_unit}: {format_number(last.impact_count)} in {view.batch_interval_s:.0f} s", "bad"


def _count_impact(view: DrillView) -> int:
    return sum(batch.impact_count for batch in view.batches if batch.state == BatchState.IMPACTED)


def _describe_requests(view: DrillView) -> Iterator[Span]:
    series = list_series(view)
    if (errors := series.get(ERRORS)) is not None:
        if errors.value is not None:
            share = errors.format(errors.value)
            # A service may reject requests by design, as fencing does.
            is_usual = errors.direction <= 0 and (errors.value or 0.0) <= (errors.usual or 0.0)
            text = f"errors {share}, as usual" if is_usual else f"{share} of requests fail"
            yield _judge(text if errors.value else "no errors", errors, 1)
        elif view.is_alert_firing:
            yield "✖ no responses", "bad"
    for name, worse, label in ((LATENCY, 1, "p99"), (TRAFFIC, -1, "traffic")):
        if (each := series.get(name)) is not None and each.value is not None:
            usual = f" (usual {each.format(each.usual)})" if each.direction == worse else ""
            yield _judge(f"{label} {each.format(each.value)}{usual}", each, worse)


def _judge(text: str, series: Series, worse: int) -> Span:
    """Mark a value as bad or good, or not at all. `worse` is the direction in which the metric gets worse."""
    if series.direction == worse:
        return f"✖ {text}", "bad"
    value, usual = series.value or 0.0, series.usual or 0.0
    return (f"✓ {text}", "good") if (value - usual) * worse <= USUAL_SHARE_MAX * usual else (f"○ {text}", "text")
