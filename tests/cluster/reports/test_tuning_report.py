"""Tunings in the view, the chapters and the headless report."""

from cluster.core.types import MS, SECOND
from cluster.reports.report import LabReport, Reporter
from cluster.reports.tuning_report import PERIODS_REPORTED_MAX
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold_all
from cluster.telemetry.replay.chapters import build_outline
from cluster.telemetry.verdict import RunVerdict, Verdict
from cluster.telemetry.view import EMPTY
from tests.cluster.telemetry.sample_events import opened, opened_with_tuning, process, tuned, up
from tui.cli.lab.summary import format_report


def suspects(observer, subject, at_ms):
    return e.SuspicionChanged(observer, at_ms * MS, subject, True, 90, "akka", 400 * MS)


def report_of(*events):
    reporter = Reporter(fold_all(EMPTY, [opened_with_tuning(), *up()]))
    reporter.feed(events)
    return LabReport.build(reporter, RunVerdict(Verdict.PASS))


def test_view_has_the_values_in_force_at_each_moment():
    view = fold_all(EMPTY, [opened_with_tuning(), tuned(10, threshold=12.0), tuned(15, threshold=12.0)])
    assert (view.lab.threshold, view.lab.tuning.threshold) == (12, 8)
    view = fold_all(view, [tuned(20, "undo")])
    assert [view.tuning_at(at_us).threshold for at_us in (9, 10, 19, 20)] == [8, 12, 12, 8]
    assert [line.at_us for line in view.log if line.kind == "TUNE"] == [10, 20]


def test_recording_of_an_earlier_release_has_no_tuning():
    reporter = Reporter()
    reporter.feed([opened(), *up(), suspects("n1", "n2", 5)])
    assert (reporter.view.tuning, reporter.view.tuning_at(0), reporter.document()["tunings"]) == (None, None, [])


def test_tuning_starts_a_chapter():
    outline = build_outline(enumerate([opened_with_tuning(), tuned(5 * SECOND, fanout=1)]))
    assert [chapter.at_us for chapter in outline.chapters] == [0, 5 * SECOND]


def test_report_compares_suspicions_before_and_after_a_tuning():
    report = report_of(
        suspects("n1", "n2", 1_000),
        tuned(10 * SECOND, threshold=12.0),
        suspects("n3", "n2", 9_990),  # raised before the tuning, but received after it
        process("n2", "down", 11 * SECOND),
        suspects("n1", "n2", 11_600),
        suspects("n3", "n2", 12_000),
        e.FreezeChanged(13 * SECOND, True),
        e.FreezeChanged(100 * SECOND, False),
        e.SupervisorTick(102 * SECOND, 0),
    )
    document = report.document()
    fields = ("changes", "ended_ms", "duration_ms", "false_suspicions", "false_per_min", "detections")
    assert [tuple(period[field] for field in fields) for period in document["tunings"]] == [
        ({}, 10_000, 10_000, 2, 12, 0),
        ({"threshold": "12"}, None, 5_000, 0, 0, 2),
    ]
    times = [(period["detection_mean_ms"], period["detection_max_ms"]) for period in document["tunings"]]
    assert times == [(None, None), (800, 1_000)]
    text = format_report(report)
    assert "2 false suspicions in 10.0 s (12.0 per minute)" in text
    assert "mean detection time 800 ms, max 1000 ms" in text
    assert "tuning" not in format_report(report_of())


def test_periods_beyond_the_limit_are_counted_but_not_listed():
    tunings = [tuned(step * MS, fanout=1 + step % 2) for step in range(1, PERIODS_REPORTED_MAX + 5)]
    document = report_of(*tunings, suspects("n1", "n2", 1_000)).document()
    assert (len(document["tunings"]), document["truncated"]["tunings"]) == (PERIODS_REPORTED_MAX, 5)
    assert not any(period["false_suspicions"] for period in document["tunings"])
