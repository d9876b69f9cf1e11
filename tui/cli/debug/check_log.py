"""The report of `faultline check` on the log of a Raft."""

from __future__ import annotations

import sys
from typing import Any

from cluster.external.logs.checking import LogReport, check_log
from cluster.external.logs.files import Input
from cluster.runtime.standard_streams import TerminalText
from cluster.telemetry.check_names import display_check
from cluster.telemetry.unchecked import describe_unchecked
from cluster.telemetry.verdict import Verdict
from cluster.text.escaping import quote_path
from cluster.text.phrases import format_count
from cluster.text.plaintext import mask_controls
from tui.cli.debug.check_progress import ProgressPrinter
from tui.cli.launcher_name import with_launcher_name
from tui.cli.report_style import ReportStyle
from tui.cli.script_report import Row

_WRONG_REPORTS = (
    "if that code is right, check the reports: print them under the node's lock, after it has loaded its state, "
    "with the right roles, and with the log's first index after a snapshot"
)


def check_and_print_log(source: Input, *, is_strict: bool, as_json: bool) -> tuple[Verdict, dict[str, Any]]:
    """Return the verdict. With `as_json`, also return the report; otherwise, print it."""
    progress = ProgressPrinter(source.name)
    try:
        report = check_log(source.name, progress.track_lines(source.read_lines()))
    finally:
        progress.end()
    verdict, reason = report.decide(is_strict=is_strict)
    if as_json:
        return verdict, _build_document(report, verdict)
    test = report.shown
    style = ReportStyle(sys.stdout)
    lines = style.format_story(test.story) if test.story else []
    if test.has_failed and not test.story:
        lines = style.format_story(test.describe_end(), "FAILED")
    elif test.losses and not test.story:
        lines = style.format_story(test.describe_loss(), "WARNING")
    rows = _list_rows(report, source)
    if lines and not source.is_copy:
        rows.append(("debug", f"{with_launcher_name('faultline debug')} {quote_path(source.name)}"))
    rows.append(("verdict", ": ".join(filter(None, (verdict.upper(), reason)))))
    print(TerminalText("\n".join([*lines, *style.format_rows((label, mask_controls(text)) for label, text in rows)])))
    return verdict, {}


def _list_rows(report: LogReport, source: Input) -> list[Row]:
    test = report.shown
    tests = f" in {report.test_count:,} tests" if report.test_count > 1 else ""
    rows = [("log", f"{source.name}: {format_count(report.state_line_count, 'state line')}{tests}")]
    if test.story or test.has_failed:
        result = ": ".join(filter(None, ("failed", test.message))) if test.has_failed else "reported no failure"
        rows.append(("test", f"{test.test or 'the test'}, from line {test.first_line}, {result}"))
    elif not test.losses:
        rows.append(("last test", test.describe_end().headline))
    rows += [
        ("violation", f"line {each.at_us}: {display_check(each.check_name)}: {test.name_nodes(each.evidence)}")
        for each in test.violations[1:]
    ]
    rows += [("also in", each) for each in report.other_violations]
    if test.story:
        rows.append(("note", _WRONG_REPORTS))
    else:
        rows += [("checked", ", ".join(map(display_check, report.checks.counts)))] if report.checks.counts else []
        rows += [("unchecked", describe_unchecked(report.checks.gaps))] if report.checks.gaps else []
    warnings = (
        report.list_line_warnings() if test.losses and (test.story or not test.has_failed) else report.list_warnings()
    )
    return [*rows, *(("warning", each) for each in warnings), *(("note", each) for each in report.checks.notes)]


def _build_document(report: LogReport, verdict: Verdict) -> dict[str, Any]:
    test = report.shown
    return {
        "verdict": verdict.history_word,
        "kind": "log",
        "state_lines": report.state_line_count,
        "tests": {"total": report.test_count, "violated": report.violated_count, "failed": report.failed_count},
        "test": test.test,
        "violations": [
            {"check": each.check_name, "line": each.at_us, "evidence": test.name_nodes(each.evidence)}
            for each in test.violations
        ],
        "other_violations": report.other_violations,
        "story": test.describe().document(),
        "checked": report.checks.counts,
        "unchecked": report.checks.gaps,
        "warnings": report.list_warnings(),
        "notes": report.checks.notes,
    }
