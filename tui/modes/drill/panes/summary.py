"""The bar below the drill's title. It answers whether customers are affected, and how.

An incident's service is idle between batches. So the bar begins with the age of the last completed batch's figures, and
marks those of the running batch with "now".
"""

from collections.abc import Iterator, Sequence
from itertools import takewhile

from cluster.text.durations import format_minutes
from cluster.text.phrases import format_count
from scenarios.drill.model.batch_result import format_low_share
from scenarios.drill.trainee.observations import ERRORS, LATENCY, TRAFFIC
from scenarios.drill.trainee.trends import BatchState
from tui.modes.drill.series import Series, find_failing_operation, list_series
from tui.modes.drill.view import BatchView, DrillView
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
    if _has_traffic_collapsed(view):  # the ticks would describe the last requests before that
        answers = [answer for answer in answers if answer.style != "good"]
    if not view.has_steady_traffic and view.pages and not view.is_alert_firing:
        # A fix may work by rejecting or delaying requests, so these are no sign that the incident continues.
        answers = [Span(text.replace("✖", "▲"), "warn" if style == "bad" else style) for text, style in answers]
    impact = describe_impact(view)
    if alarm := _describe_unseen_alert(view, answers, impact):
        answers = [alarm, *map(_remove_tick, answers)]
    if impact and (impact[1] == "dim" or not view.has_steady_traffic):
        answers.insert(0, impact)
    elif impact and view.pages and all(style != "bad" for _, style in answers) and not _is_replaced(impact, view):
        # The first answer is never left out, and this one says when to resolve.
        answers.insert(0 if impact[1] == "good" else len(answers), impact)
    if missing := view.outcomes.missing_count:
        answers.insert(0, Span(f"✖ {format_count(missing, 'order')} missing", "bad"))
    if view.has_steady_traffic and (total := _count_impact(view)):
        answers.append(
            Span(f"{format_number(total)} affected so far" if view.has_shell else f"alerting for {total} s", "text")
        )
    kept = [*answers[:1], impact if impact and impact[1] == "good" else None]
    age: Span | None = None
    if answers and view.results_age_s is not None and not _has_outdated_results(view):
        age = Span(f"{view.results_age_s:.0f} s ago:", "dim")
        kept.append(age)
        answers.insert(0, age)
    if view.wait is not None:
        kept.append(Span(f"◌ {view.wait.describe()}", "accent"))
        answers.insert(0, Span(f"◌ {view.wait.describe()}", "accent"))
    return fit([_join_answers(answers, kept, age, width)], width, height, ascii=ui.ascii)


def _describe_unseen_alert(view: DrillView, answers: Sequence[Span], impact: Span | None) -> Span | None:
    """Describe a firing alert that neither the `answers` about the requests nor the `impact` would show."""
    if view.is_work_stalled:
        return Span("✖ work stalled", "bad")
    firing = [alert.name for alert in view.alerts if alert.is_firing]
    if not firing or not view.has_steady_traffic:  # an incident's bar begins with the impact
        return None
    if view.outcomes.missing_count or any(answer.style == "bad" for answer in answers):
        return None
    if impact is not None and impact.style == "good":  # the alert's window still has the last failures
        return None
    return Span(f"▲ {firing[0]} firing", "warn")


def _remove_tick(answer: Span) -> Span:
    return Span(answer.text.replace("✓", "○"), "text") if answer.style == "good" else answer


def _join_answers(answers: list[Span], kept: Sequence[Span | None], age: Span | None, width: int) -> Row:
    """Spread the answers over `width`, leaving out optional ones if necessary. `age` stays close to the next one."""
    answers = [*answers]
    optional = [answer for answer in reversed(answers) if answer not in kept]
    for answer in sorted(optional, key=lambda answer: (answer[1] == "bad", answer[0][0] not in "✓○")):
        if width_of(answers) + GAP_MIN * len(answers) > width:
            answers.remove(answer)
    if age is not None and width_of(answers) + GAP_MIN * (len(answers) - 1) > width:
        answers.remove(age)  # a countdown is shown, which ends with new figures
    gap = " " * min(GAP_MAX, max(GAP_MIN, (width - width_of(answers)) // (len(answers) + 1)))
    spans: list[Span] = [Span(" ")]
    for answer in answers:
        spans += [answer, Span(" " if answer == age else gap)]
    return tuple(spans[:-1])


def _has_outdated_results(view: DrillView) -> bool:
    """Return whether an incident has paged, but the last completed batch is still a healthy one from before."""
    if view.has_steady_traffic or not view.is_measuring_impact or not view.is_batch_running:
        return False
    return bool(view.completed_batches) and view.completed_batches[-1].state == BatchState.CLEAN


def _has_traffic_collapsed(view: DrillView) -> bool:
    traffic = list_series(view).get(TRAFFIC)
    return view.has_steady_traffic and view.is_alert_firing and traffic is not None and traffic.direction < 0


def _is_replaced(impact: Span, view: DrillView) -> bool:
    """Return whether the countdown says the same as `impact`, and more."""
    return view.wait is not None and impact[1] == "warn"


def describe_impact(view: DrillView) -> Span | None:
    """Describe the latest completed batch, which decides whether the incident can be resolved."""
    if not (completed := view.completed_batches):
        return None
    last = completed[-1]
    if last.state == BatchState.UNSCORED:
        return Span(("○ not scored: host busy" if last.is_overloaded else "○ not scored: no valid result"), "dim")
    if last.state == BatchState.CLEAN:
        if view.is_measuring_impact:
            return Span("◌ measuring the impact", "warn")
        if view.is_probe_alert_firing:
            return Span("▲ not recovered", "warn")
        if all(batch.state != BatchState.IMPACTED for batch in completed):
            return Span("✓ no impact", "good")
        if view.has_steady_traffic and view.is_alert_firing and view.batches[-1].observation.impact:
            return Span("▲ not recovered", "warn")
        return Span(f"✓ no impact since {format_minutes(_find_impact_end_s(view))}", "good")
    if view.has_steady_traffic:
        return Span(("▲ not recovered" if view.is_alert_firing else "◌ confirming recovery"), "warn")
    if not last.violations:
        return Span(f"✖ {format_low_share(last.served)} of requests served", "bad")
    if not last.impact_count:
        return Span(f"✖ no {view.impact_unit}, but other checks fail", "bad")
    until_s = view.batches[-1].began_s if view.is_batch_running else view.now_s
    period_s = until_s - last.began_s
    return Span(f"✖ {view.impact_unit}: {format_number(last.impact_count)} in {period_s:.0f} s", "bad")


def _find_impact_end_s(view: DrillView) -> float:
    """Return the start of the clean batches, or a later moment in them: a repair, or a tolerated failure."""
    streak: list[BatchView] = [
        *takewhile(lambda batch: batch.state == BatchState.CLEAN, reversed(view.completed_batches))
    ]
    first = streak[-1]
    if view.has_shell:  # most commands only investigate
        return max(first.began_s, *(batch.observation.outcomes.failed_s for batch in streak))
    until_s = next((batch.began_s for batch in view.batches if batch.began_s > first.began_s), view.now_s)
    changes_s = (change.effective_s for change in view.changes if change.author == "trainee")
    return max([first.began_s, *(at_s for at_s in changes_s if at_s < until_s)])


def _count_impact(view: DrillView) -> int:
    """Count the impact since the page, including that of the running batch."""
    total = sum(batch.impact_count for batch in view.batches if batch.state == BatchState.IMPACTED)
    if view.is_batch_running and view.pages and (view.is_alert_firing or not view.recovered):
        total += view.batches[-1].observation.impact
    return total


def _describe_requests(view: DrillView) -> Iterator[Span]:
    series = list_series(view)
    if _has_outdated_results(view):  # their ticks would reassure
        series = {name: each for name, each in series.items() if each.is_live}
    if (errors := series.get(ERRORS)) is not None:
        if errors.value is not None:
            share = errors.format(errors.value)
            # A service may reject requests by design, as fencing does.
            is_usual = errors.direction <= 0 and (errors.value or 0.0) <= (errors.usual or 0.0)
            text = f"errors {share}, as usual" if is_usual else f"{share} of requests fail"
            if not is_usual and (operation := find_failing_operation(view)):
                percent = view.outcomes.error_percents[operation]
                text = f"all {operation}s fail" if percent == 100 else f"{errors.format(percent)} of {operation}s fail"
            if not is_usual and (explained := _explain_uncounted_errors(view, errors)):
                yield Span(explained, "warn")
            elif errors.value or not view.outcomes.missing_count:  # beside a loss, a tick would reassure
                text = text if errors.value else _name_absent_errors(view)
                yield _judge(text + _mark_live(view, errors), errors, 1)
        elif view.is_alert_firing:
            yield Span("✖ no responses", "bad")
    for name, worse, label in ((LATENCY, 1, "p99"), (TRAFFIC, -1, "traffic")):
        if (each := series.get(name)) is not None and each.value is not None:
            if name == LATENCY and each.direction != worse and _do_most_requests_fail(errors):
                continue  # it covers only the few successes, or those of the seconds before
            usual = f" (usual {each.format(each.usual)})" if each.direction == worse else ""
            yield _judge(f"{label} {each.format(each.value)}{_mark_live(view, each)}{usual}", each, worse)


def _name_absent_errors(view: DrillView) -> str:
    """The bar measures only the customers' requests, and must not contradict the routes between the programs."""
    return "no customer errors" if any(route.has_unusual_errors for route in view.routes) else "no errors"


def _do_most_requests_fail(errors: Series | None) -> bool:
    return errors is not None and errors.direction > 0 and (errors.value or 0.0) > 50


def _explain_uncounted_errors(view: DrillView, errors: Series) -> str:
    """Describe the errors that would contradict "no impact" beside them. Return "" in any other case.

    The incident's checker judges outcomes, not attempts. For example, a refund may fail twice and then be paid once.
    """
    impact = describe_impact(view)
    if view.has_steady_traffic or not errors.value or impact is None or impact[1] != "good":
        return ""
    share = errors.format(errors.value)
    if errors.is_live:
        return f"▲ errors {share} now, not checked yet"
    return f"▲ errors {share}, but outcomes are correct"


def _mark_live(view: DrillView, series: Series) -> str:
    return " now" if series.is_live and view.results_age_s is not None else ""


def _judge(text: str, series: Series, worse: int) -> Span:
    """Mark a value as bad or good, or not at all. `worse` is the direction in which the metric gets worse."""
    if series.direction == worse:
        return Span(f"✖ {text}", "bad")
    value, usual = series.value or 0.0, series.usual or 0.0
    return (
        Span(f"✓ {text}", "good") if (value - usual) * worse <= USUAL_SHARE_MAX * usual else Span(f"○ {text}", "text")
    )
