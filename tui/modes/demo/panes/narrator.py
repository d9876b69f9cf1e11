"""The demo's narrator: up to two lines that describe the current run, or name the fix.

The text is based on the run's actual records and verdict, so an inconclusive run is reported as inconclusive.
"""

import re

from scenarios.records.outcome import variant_name
from scenarios.spec.questions import letter_of
from scenarios.watch.demo import current_caption
from scenarios.watch.run_view import RunView
from tui.modes.demo.panes.steps import describe_fixed_run_start, hide_runs_during_restart
from tui.modes.demo.state import DemoState
from tui.modes.incidents.panes.wording.progress_text import describe_progress
from tui.modes.incidents.setting_values import describe_changes
from tui.modes.incidents.state import BROKEN, EXPECTED_VERDICTS, FIXED, VARIANTS
from tui.modes.incidents.view import IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, fit, wrap_to_rows

# V is not offered: if the incident has a recording, the demo switches to it without being asked.
RETRY_HINT = "Press A to run it again."
_TRIAL_RETRY_HINT = "Press r to run it again."
_LINES_MAX = 2
_SENTENCE_END = re.compile(r"(?<=\.) ")


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the narration in at most two rows. Omit the last sentences rather than truncate one."""
    text, style = _choose_sentence(hide_runs_during_restart(view, ui), ui)
    lines_max = max(1, min(_LINES_MAX, height))
    sentences = _SENTENCE_END.split(text)
    while len(sentences) > 1 and len(_wrap_sentences(sentences, style, width, lines_max + 1)) > lines_max:
        sentences.pop()
    return fit(_wrap_sentences(sentences, style, width, lines_max), width, height, ascii=ui.ascii)


def _wrap_sentences(sentences: list[str], style: str, width: int, lines_max: int) -> list[Row]:
    return wrap_to_rows(" ".join(sentences), width - 1, style, " ", lines_max=lines_max)


def _choose_sentence(view: IncidentView, ui: UiState) -> Span:
    demo = ui.mode_state(DemoState)
    if not demo.slugs or demo.agenda_cursor >= 0 or view.incident is None or view.incident.slug != demo.slug:
        return Span("")
    match demo.step:
        case "question":
            run = view.runs.get(BROKEN)
            return _describe_run(view, BROKEN) if run is not None and run.lost_reason else Span("")
        case "remedies":
            return _describe_trial(demo)
        case "lesson":
            return _compare_results(view)
        case _ if demo.moment is not None:
            return Span(_find_caption(view, demo.moment, is_still=True), "title")
        case variant:
            return _describe_run(view, variant)


def _find_caption(view: IncidentView, run: RunView, *, is_still: bool = False) -> str:
    if view.incident is None or view.incident.demo is None:
        return ""
    return current_caption(run, view.incident.demo, view.incident.violation_rule, is_still=is_still)


def _describe_run(view: IncidentView, variant: str) -> Span:
    """Describe one run, with a caption from the incident spec if one applies, or else by its progress or verdict."""
    run = view.runs.get(variant)
    if variant in view.queued_variants:
        return Span(
            f"The run starts {describe_fixed_run_start(view)}: "
            "this incident is too timing-sensitive to run both variants at once.",
            "dim",
        )
    if run is None:
        return Span("The run is starting.", "dim")
    caption = _find_caption(view, run)
    if caption and (run.outcome is None or run.outcome.verdict == EXPECTED_VERDICTS[variant]) and not run.lost_reason:
        return Span(caption, "title")
    if not run.is_over:
        no_active_fault = variant == FIXED and run.phase == "running" and all(fault.ended_ns for fault in run.faults)
        return (
            Span("This run repeats the same scenario with the fix applied.", "text")
            if no_active_fault
            else describe_progress(view, variant, run)
        )
    if run.outcome is None:
        return Span(f"The {variant_name(variant)} run ended without a verdict: {run.lost_reason}. {RETRY_HINT}", "warn")
    verdict = run.outcome.verdict
    violations = run.outcome.violations
    if verdict == "FAIL" and violations.evidence:
        return Span(
            f"The run had {count(violations.count, 'violation')}. Example: {violations.evidence[0].text}", "bad"
        )
    if verdict == "PASS" and variant == BROKEN:
        return Span(f"The broken run passed: the bug did not occur this time. {RETRY_HINT}", "warn")
    if verdict == "PASS":
        return Span("The run passed the same test with no violations.", "good")
    return Span(f"The {variant_name(variant)} run is inconclusive ({verdict}). {RETRY_HINT}", "warn")


def _describe_trial(demo: DemoState) -> Span:
    """Explain why the wrong fix on stage fails, unless its run has not confirmed that.

    The spec's captions are not used, because they were written for the settings of the broken and fixed variants.
    """
    if demo.trial is None or (fix := demo.find_chosen_fix(demo.trial)) is None:
        return Span("")
    run = demo.trial.runs.get(BROKEN)
    if run is None or not run.is_over:
        return Span(f"Expected: {fix.explanation}", "text")
    if run.outcome is None:
        return Span(f"The run ended without a verdict: {run.lost_reason}. {_TRIAL_RETRY_HINT}", "warn")
    is_rule_violated = not fix.rule or fix.rule in run.outcome.violations.by_rule
    if run.outcome.verdict == "FAIL" and is_rule_violated:
        return Span(fix.explanation, "title")
    return Span(f"This run did not show the expected failure ({run.outcome.verdict}). {_TRIAL_RETRY_HINT}", "warn")


def _compare_results(view: IncidentView) -> Span:
    """Compare the two results, or else report the run that is unfinished or inconclusive."""
    if view.comparable_outcomes is not None and [outcome.verdict for outcome in view.comparable_outcomes] == [
        "FAIL",
        "PASS",
    ]:
        return Span(_describe_fix(view), "good")
    for variant in VARIANTS:
        run = view.runs.get(variant)
        if run is None or not run.is_over:
            return Span(f"The {variant_name(variant)} run has not finished yet.", "dim")
    broken, fixed = (_describe_run(view, variant) for variant in VARIANTS)
    return broken if broken[1] == "warn" else fixed


def _describe_fix(view: IncidentView) -> str:
    """Give the right answer, and every setting that differs, including any that the answer does not mention."""
    answers = view.incident.questions.fixes if view.incident else ()
    sentences = [f"The fix ({letter_of(i)}): {each.text.rstrip('.')}." for i, each in enumerate(answers) if each.right]
    changes = describe_changes(view)
    return " ".join([*sentences[:1], f"Changed: {'; '.join(changes)}." if changes else ""]).strip()
