"""Text summaries report every problem and never claim an unmeasured result."""

from msgspec.structs import replace

from cluster.commands.script import parse_script_lines
from cluster.reports.report import LabReport, Reporter
from cluster.scripts.results import LineResult
from cluster.telemetry import events as e
from cluster.telemetry.control import DRILL_CLIENT
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.event_types.service_report import ServiceReport
from cluster.telemetry.fold import fold_all
from cluster.telemetry.verdict import RunVerdict, Verdict
from cluster.telemetry.view import EMPTY
from tests.cluster.telemetry.sample_events import fault, light, opened, ops, ready, role, state, up
from tui.cli.lab.summary import format_exit_summary, format_lab_status, format_report, format_spoken_report

PASSED = RunVerdict(Verdict.PASS)


def _words(*events: e.Event) -> list[str]:
    reporter = Reporter()
    reporter.feed([opened(), *events])
    return format_report(LabReport.build(reporter, PASSED)).splitlines()[:-1]  # without the verdict


def test_unmeasured_values_are_labeled() -> None:
    words = _words()
    assert words[0] == "3 nodes, 3 voters, profile demo, seed 7"
    assert "ready      not measured, first leader not measured" in words
    assert "leaders    none" in words
    assert "acked      not verified" in words
    assert "history    unknown" in words
    assert words[-1] == "shutdown   NOT CLEAN"


def test_kept_lab_is_not_an_unclean_exit() -> None:
    reporter = Reporter()
    reporter.feed([opened()])
    assert (
        format_report(replace(LabReport.build(reporter, PASSED), kept="1")).splitlines()[-2]
        == "shutdown   none: the lab is still running"
    )


def test_last_line_is_the_verdict_and_names_the_failed_checks():
    reporter = Reporter()
    failed = [light("election safety", "violated", 5, "two leaders"), light("linearizable", "violated", 6, "stale")]
    reporter.feed([opened(), *failed, e.LabClosed(7, True, "over")])
    report = LabReport.build(reporter, RunVerdict(Verdict.VIOLATION))
    assert format_report(report).splitlines()[-1] == "verdict    VIOLATION: election safety, linearizability"
    assert format_spoken_report(report).splitlines()[-1] == "verdict: VIOLATION: election safety, linearizability"


def test_report_of_a_passing_run() -> None:
    words = _words(
        *(ready(node, 80_000) for node in ("n1", "n2", "n3")),
        role("n1", "leader", 1, 310_000),
        fault(1, "pause n2", 1_000_000),
        fault(2, "crash n3", 2_000_000),
        e.FaultEnded(3_000_000, 1, "expired", ""),
        replace(ops(4_000_000, ok=7, invoked=9), service=ServiceReport(0, 0, 3, 320_000, 120_000, 2_990_000)),
        light("linearizable", "ok", 5_000_000),
        light("vote once", "ok", 5_000_000, checked=12),
        e.AckedWritesVerified(5_000_000, 4, 0, ()),
        e.LabClosed(6_000_000, True, "the operator ended the lab"),
    )
    assert words[1:] == [
        "ready      80 ms, first leader 310 ms",
        "leaders    n1 (term 1)",
        "fault #1   pause n2, from 1.0 s to 3.0 s",
        "fault #2   crash n3, from 2.0 s to the end",
        "operations 7 ok, 0 failed, 0 unknown, 2 in flight (9 total)",
        "outages    3 outages, 320 ms in all, the longest 120 ms; responses were slow for 3.0 s",
        "suspicions none",
        "acked      4 acknowledged writes, none lost",
        "history    linearizable",
        "invariants 0 violations in 12 checks",
        "unchecked  monotonic gossip versions (no gossip round); deleted keys stay deleted (no deleted gossip key); "
        "silent nodes are suspected (no long silence to judge); no conviction after a local pause (no long pause); "
        "live nodes are marked up (no return of a suspected node)",
        "shutdown   clean",
    ]


def test_check_without_a_case_is_not_shown_as_passed() -> None:
    words = _words(
        light("linearizable", "ok", 5, checked=0),
        light("committed entries stay", "violated", 5, checked=0),
        light("acked", "ok", 5, checked=0),
        e.AckedWritesVerified(5, 0, 0, ()),
    )
    assert {"acked      not checked", "history    not checked"} <= set(words)
    assert "unchecked  linearizability (no completed operation); write durability (" in " ".join(words)


def test_report_of_a_failing_run() -> None:
    words = _words(
        e.CommandDone(5, "ada", 1, "crash n9", False, "there is no n9"),
        e.CommandDone(5, "ada", 4, "restart all", True, "no node is down", CommandOutcome.NEEDLESS),
        light("linearizable", "violated", 5, "k1 went back"),
        light("vote once", "violated", 6, "n1 voted twice in term 3"),
        light("log order", "unknown", 7),
        e.AckedWritesVerified(8, 40, 2, ("slot 3",)),
        e.CommandDone(9_000_000, "ada", 2, "expect leader within 2s", False, "no leader", CommandOutcome.MISSED),
        e.CommandDone(9_100_000, "ada", 3, "expect n3 up within 1s", True, "n3 is up", CommandOutcome.MET),
    )
    assert "MISSED     expect leader within 2s (by ada at 9.0 s): no leader" in words
    assert "met        expect n3 up within 1s (by ada at 9.1 s): n3 is up" in words
    assert "rejected   crash n9 (by ada at 0.0 s): there is no n9" in words
    assert "needless   restart all (by ada at 0.0 s): no node is down" in words
    assert "acked      40 acknowledged writes, 2 lost" in words
    assert "history    NOT LINEARIZABLE" in words
    assert "VIOLATION  vote once: n1 voted twice in term 3" in words
    assert "invariants 1 violation in 2 checks; unknown: log order" in words


def test_exit_summary_is_one_line() -> None:
    assert format_exit_summary(EMPTY) == "the lab did not start"
    begun = [opened(), *up(), role("n1", "leader", 1, 10), fault(1, "pause n2", 20), ops(95_000_000, ok=7, invoked=9)]
    summary = format_exit_summary(fold_all(EMPTY, begun))
    assert summary == "ran 1:35 · 1 fault · 1 leader term · 7 of 9 operations succeeded"
    assert format_exit_summary(fold_all(EMPTY, [*begun, light("acked", "ok", 5)])).endswith("no check failed")
    assert format_exit_summary(fold_all(EMPTY, [*begun, light("acked", "unknown", 5)])).endswith(
        "some checks inconclusive"
    )
    assert format_exit_summary(fold_all(EMPTY, [*begun, light("acked", "violated", 5, "x")])).endswith(
        "VIOLATED: write durability"
    )


def test_lab_status_shows_size_age_leader_and_faults() -> None:
    began = fold_all(EMPTY, [opened(), *up()])
    assert format_lab_status(EMPTY) == "starting"
    assert format_lab_status(began) == "3 nodes, 0:00, no leader, no faults"
    more = [
        state("n2", 252_000_000, role="leader"),
        fault(1, "pause n1", 252_000_000),
        e.KeepRunningEnabled(252_000_000),
    ]
    assert format_lab_status(fold_all(began, more)) == "3 nodes, 4:12, leader n2, 1 fault, kept"


def test_lab_status_names_a_drill_and_hides_its_fault() -> None:
    attached = e.AttachmentChanged(0, DRILL_CLIENT, is_attached=True, observer=False)
    view = fold_all(EMPTY, [opened(), attached, *up(), fault(1, "pause n1", 252_000_000)])
    assert format_lab_status(view) == "drill in progress, 3 nodes, 4:12"


def test_counts_are_totals_and_truncated_lists_say_so() -> None:
    suspicions = [e.SuspicionChanged("n1", 400_000, "n2", True, 81, "akka", 400_000)] * 1_200
    violations = [light("vote once", "violated", at, f"term {at}") for at in range(1, 251)]
    words = _words(*up(), *suspicions, *violations)
    assert "suspicions 1200 false" in words
    assert "invariants 250 violations in 1 check" in words
    assert "truncated  50 of 250 violations are not listed" in words


def test_partial_restart_shows_the_times_of_each_node() -> None:
    began = fault(1, "crash n1,n2,n3", 1_000_000, targets=("n1", "n2", "n3"))
    smaller = e.FaultBegan(1_000_000, 1, "crash", "crash n3", "crash all", ("n3",), 0, "ada", 2_000_000)
    assert "fault #1   crash n1,n2,n3, from 1.0 s: n1,n2 to 2.0 s; n3 to the end" in _words(began, smaller)


def test_exit_summary_counts_faults_and_terms_dropped_from_the_view() -> None:
    events = [opened()]
    for number in range(1, 151):
        events += [
            fault(number, "pause n2", number),
            e.FaultEnded(number, number, "expired", ""),
            role("n1", "leader", number, number),
        ]
    assert "150 faults · 150 leader terms" in format_exit_summary(fold_all(EMPTY, events))


def test_time_origins_are_explained_only_for_a_script() -> None:
    reporter = Reporter()
    reporter.feed([opened()])
    report = LabReport.build(reporter, PASSED)
    line = LineResult(*parse_script_lines("at 1 crash leader"))
    assert "script times" not in format_report(report)
    assert format_report(replace(report, script=[line, line])).count("script times") == 1
