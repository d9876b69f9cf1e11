"""The report of `faultline check` on the log of a Raft."""

import shlex
import sys
from typing import Any

from cluster.check.states.members import Ignored
from cluster.check.states.runner import Case
from cluster.core.errors import UsageError
from cluster.failure_story.model import FailureStory
from cluster.reports.unchecked import describe_unchecked
from cluster.runtime.standard_streams import TerminalText
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.verdict import Verdict
from cluster.text.escaping import quote_path
from cluster.text.phrases import format_count
from cluster.text.plaintext import mask_controls
from cluster.user_systems.logs.checking import FailedTest, LogReport, check_log
from cluster.user_systems.logs.files import Input
from cluster.user_systems.logs.journal import Journal
from tui.cli.debug.check_progress import ProgressPrinter
from tui.cli.launcher_name import with_launcher_name
from tui.cli.report_style import ReportStyle
from tui.cli.script_report import Row

_REASONS = {
    Ignored.MALFORMED: "malformed",
    Ignored.QUOTED: "in quotes, like source code",
    Ignored.NO_ID: "without faultline_id",
    Ignored.KILLED: "from killed instances",
    Ignored.REPLACED: "from replaced instances",
    Ignored.UNKNOWN_CLUSTER: "of an unknown cluster",
}


def check_and_print_log(
    source: Input, history_error: UsageError | None, *, is_strict: bool, as_json: bool, selector: str = ""
) -> tuple[Verdict, dict[str, Any]]:
    """Return the verdict. With `as_json`, also return the report; otherwise, print it.

    `history_error` says why the client operations in the file could not be checked. It is raised unless the state lines
    show a violation, because no other verdict would cover the whole file.
    """
    progress = ProgressPrinter(source.name)
    try:
        report = check_log(source.name, progress.track_lines(source.read_lines()), selector)
    except UsageError as error:
        raise history_error or error from None
    finally:
        progress.end()
    if history_error and not report.violated_count:
        raise history_error
    if history_error:
        report.warnings["history"] = f"the client operations were not checked: {history_error}"
    verdict, reason = report.decide(is_strict=is_strict)
    if as_json:
        return verdict, _build_document(report, verdict)
    style = ReportStyle(sys.stdout)
    heading, story = _choose_story(report)
    lines = _format_caveat(report, style)
    if story:
        lines += style.format_story(story, heading)
    rows = _list_rows(report, source, story)
    if story and story.lines and not source.is_copy:
        option = f" --test {shlex.quote(selector)}" if selector else ""
        rows.append(("debug", f"{with_launcher_name('faultline debug')} {quote_path(source.name)}{option}"))
    rows.append(("verdict", ": ".join(filter(None, (verdict.upper(), reason)))))
    print(TerminalText("\n".join([*lines, *style.format_rows((label, mask_controls(text)) for label, text in rows)])))
    return verdict, {}


def _format_caveat(report: LogReport, style: ReportStyle) -> list[str]:
    """Say first why the rest of the report cannot be trusted."""
    if mistake := report.mistake:
        problem = f"The state lines themselves may be wrong: {mistake.evidence}"
        return style.format_story(_build_headline(problem, mistake.remedy), "CAUTION")
    if report.doubt and not report.violated_count:
        return style.format_story(_build_headline(*report.doubt), "UNKNOWN")
    return []


def _build_headline(*clauses: str) -> FailureStory:
    sentences = (f"{clause[0].upper()}{clause[1:]}." for clause in clauses)
    return FailureStory("", mask_controls(" ".join(sentences)), ())


def _choose_story(report: LogReport) -> tuple[str, FailureStory | None]:
    test = report.shown
    if test and test.story:
        return "VIOLATION", test.story
    if test and test.failure:
        return "FAILED", test.describe_failure()
    if (failure := report.first_failure) and not report.selector:
        headline = f"{failure.name or 'A test'} failed, but no checked state line is known to belong to it."
        return "FAILED", FailureStory("", mask_controls(headline), ())
    if test and test.losses:
        return "WARNING", test.describe_loss()
    return "", None


def _list_rows(report: LogReport, source: Input, story: FailureStory | None) -> list[Row]:
    tests = f" in {report.test_count:,} tests" if report.test_count > 1 else ""
    rows = [("log", f"{source.name}: checked {format_count(report.state_line_count, 'state line')}{tests}")]
    if report.ignored:
        counts = (f"{format_count(count, 'line')} {_REASONS[reason]}" for reason, count in report.ignored.items())
        rows.append(("ignored", "; ".join(counts)))
    test = report.shown
    if test and (test.story or test.failure or report.selector):
        rows += _list_test_rows(test)
    if test and not story and not report.doubt:
        rows.append(("ending" if report.selector else "last test", test.describe_end().headline))
    rows += _list_failure_rows(report)
    if not report.mistake:  # its other effects would push it off the screen
        rows += [("also in", f"{place}: {display_check(each.check)}") for place, each in report.other_violations]
    is_coverage_known = not report.violated_count and not report.doubt
    if report.checks.counts and is_coverage_known:
        rows.append(("checked", ", ".join(map(display_check, report.checks.counts))))
    if report.checks.gaps and is_coverage_known:
        rows.append(("unchecked", describe_unchecked(report.checks.gaps)))
    shows_loss = test and test.losses and (test.story or not report.failed_count)
    warnings = report.list_line_warnings() if shows_loss else report.list_warnings()
    rows += [("warning", each) for each in warnings]
    return rows + [("note", each) for each in _list_notes(report)]


def _list_test_rows(test: Journal) -> list[Row]:
    rows = [("test", _describe_result(test.name or "the test", test.first_line, test.failure))]
    if test.story and test.failure:
        rows.append(("ending", test.describe_end().headline))
    for each in test.violations[1:]:
        evidence = test.name_nodes(each.evidence)
        rows.append(("violation", f"line {each.at_us}: {display_check(each.check_name)}: {evidence}"))
    return rows


def _list_failure_rows(report: LogReport) -> list[Row]:
    """List the failed tests other than the shown one, and say how to open them."""
    others = report.list_other_failures()
    rows = [("failed", _describe_other_failure(failure)) for failure in others]
    if (unlisted_count := report.failed_count - len(report.list_failures())) > 0:
        rows.append(("failed", f"and {format_count(unlisted_count, 'more test')}"))
    if example := next((failure for failure in others if failure.summary), None):
        rows.append(("select", f"add --test {example.line} (a line or a name) to check or debug another test"))
    return rows


def _describe_other_failure(failure: FailedTest) -> str:
    name = failure.name or "a test"
    if failure.has_violation:
        return f"{name}, from line {failure.line}, with a violation"  # the row "also in" names the check
    if failure.summary:
        return f"{name}, from line {failure.line}: {failure.summary}"
    return _describe_result(name, failure.line, failure.case)


def _describe_result(name: str, first_line: int, failure: Case | None) -> str:
    if failure is None:
        return f"{name}, from line {first_line}, reported no failure"
    result = f"{name}, from line {first_line}, failed"
    if not failure.message:
        return result
    separator = "; its last message: " if failure.is_message_unsure else ": "
    return f"{result}{separator}{failure.message}"


def _list_notes(report: LogReport) -> list[str]:
    """List the notes, with the report's doubt only if the first lines do not have it."""
    if report.doubt is None:
        return report.checks.notes
    doubt = report.doubt.describe()
    notes = [note for note in report.checks.notes if note != doubt]
    is_caution = report.mistake is not None and report.mistake.evidence == report.doubt.problem
    return [doubt, *notes] if report.violated_count and not is_caution else notes


def _build_document(report: LogReport, verdict: Verdict) -> dict[str, Any]:
    test = report.shown
    failure = (test and test.failure) or report.first_failure
    return {
        "verdict": verdict.history_word,
        "kind": "log",
        "state_lines": report.state_line_count,
        "ignored_lines": {reason.value: count for reason, count in report.ignored.items()},
        "doubt": report.doubt and report.doubt.describe(),
        "reporting_mistake": report.mistake and report.mistake.describe(),
        "tests": {"total": report.test_count, "violated": report.violated_count, "failed": report.failed_count},
        "failure": failure and {"test": failure.name, "message": failure.message},
        "failures": [_document_failure(each) for each in report.list_failures()],
        "liveness": test.document_stall() if test else None,
        "test": test.name if test else "",
        "violations": _list_violations(test) if test else [],
        "other_violations": [f"{place}: {story.headline}" for place, story in report.other_violations],
        "story": (test.describe() if test else FailureStory("", "", ())).document(),
        "checked": report.checks.counts,
        "unchecked": report.checks.gaps,
        "warnings": report.list_warnings(),
        "notes": report.checks.notes,
    }


def _document_failure(failure: FailedTest) -> dict[str, Any]:
    return {"test": failure.name, "line": failure.line, "message": failure.case.message, "liveness": failure.liveness}


def _list_violations(test: Journal) -> list[dict[str, Any]]:
    return [
        {"check": each.check_name, "line": each.at_us, "evidence": test.name_nodes(each.evidence)}
        for each in test.violations
    ]
