"""Formats text summaries of a lab: one full report, and two one-line summaries.

The *headless report* is the result of `faultline live --headless`, which runs a script of timed commands without the
dashboard. The one-line summaries are printed when the user quits, and by `faultline attach`.
"""

from collections.abc import Iterator
from typing import Any

from cluster.commands import display_command
from cluster.commands.quantities import format_exact_duration
from cluster.commands.settings import display_setting
from cluster.core.types import SECOND, Micros
from cluster.reports.capped_list import CappedList
from cluster.reports.report import FaultRecord, LabReport, OperationCounts, Reporter
from cluster.reports.tuning_report import PeriodEntry
from cluster.telemetry.control import DRILL_CLIENT
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.event_types.service_report import ServiceReport
from cluster.telemetry.events import UnexpectedExit
from cluster.telemetry.queries.quorum import current_leader
from cluster.telemetry.queries.roster import find_running_leader
from cluster.telemetry.reducers.suspicions import describe_cause_counts
from cluster.telemetry.view import ClusterView
from cluster.text.durations import format_duration, format_minutes
from cluster.text.phrases import format_count
from cluster.text.plaintext import mask_controls
from tui.cli.exits import VIOLATION
from tui.cli.script_report import (
    Row,
    format_rows,
    outcome_label,
    script_rows,
    unchecked_rows,
    verdict_row,
    warning_rows,
)
lazy from tui.cli.own.report import format_own_exit_summary
lazy from tui.modes.lab.panes.plain_text import spell_out_symbols  # only --lines needs the panes

_TIME_ORIGIN_NOTE = "script times are relative to the first election; all others are relative to lab start"


def format_exit_summary(view: ClusterView) -> str:
    """Summarize a lab in one line when the user quits: run time, faults, operations and check results."""
    if view.lab is None:
        return "the lab did not start"
    if view.has_user_nodes:
        return format_own_exit_summary(view)
    parts = [
        f"ran {format_minutes((view.now_us - view.lab.at_us) // SECOND)}",
        format_count(view.faults_total, "fault"),
        format_count(view.leader_terms_total, "leader term"),
    ]
    if view.ops is not None:
        parts.append(f"{view.ops.ok} of {view.ops.invoked} operations succeeded")
    states = [check.state for check in view.checks.values()]
    if view.exits:
        more = f" (and {len(view.exits) - 1} more)" if len(view.exits) > 1 else ""
        parts.append(f"{view.exits[0].process} exited: {view.exits[0].description}{more}")
    violated = [display_check(check.check_name) for check in view.checks.values() if check.state == "violated"]
    if violated:
        parts.append(f"VIOLATED: {', '.join(violated)}")
    elif states:
        parts.append("no check failed" if set(states) == {"ok"} else "some checks inconclusive")
    return " · ".join(parts)


def format_lab_status(view: ClusterView) -> str:
    """Summarize a running lab in one line, such as `5 nodes, 4:12, leader n2, 2 faults, kept`.

    `4:12` is the uptime, and `kept` means that the lab keeps running after its user quits.
    """
    if view.lab is None:
        return "starting"
    uptime = format_minutes((view.latest_event_us - view.lab.at_us) // SECOND)
    if DRILL_CLIENT in view.operators:  # its leader and its faults are for the trainee to find out
        return f"drill in progress, {format_count(len(view.nodes), 'node')}, {uptime}"
    state = current_leader(view)
    leader = find_running_leader(view) if view.has_user_nodes else state and state.node
    parts = [
        format_count(len(view.nodes), "node"),
        uptime,
        f"leader {view.name_of(leader)}" if leader else "no leader",
    ]
    parts.append(format_count(len(view.faults), "fault") if view.faults else "no faults")
    return ", ".join([*parts, *(["frozen"] if view.frozen else []), *(["kept"] if view.kept else [])])


def format_report(report: LabReport) -> str:
    """Format a headless report as a table."""
    return "\n".join([_format_heading(report), *format_rows(_build_rows(report))])


def format_spoken_report(report: LabReport) -> str:
    """Format a headless report without columns or symbols: `acked: 90 acknowledged writes, none lost`."""
    rows = (
        mask_controls(f"{label.replace('#', '')}: {text}" if label else text) for label, text in _build_rows(report)
    )
    return spell_out_symbols("\n".join([_format_heading(report), *rows]))


def _format_heading(report: LabReport) -> str:
    lab = report.reporter.view.lab
    assert lab is not None, "a session begins with `LabOpened`"
    size = f"{format_count(len(lab.nodes), 'node')}, {format_count(len(lab.voters), 'voter')}"
    return f"{size}, profile {lab.profile}, seed {lab.seed}"


def _build_rows(report: LabReport) -> list[Row]:
    reporter = report.reporter
    return [
        ("ready", f"{_format_ms(reporter.ready_ms)}, first leader {_format_ms(reporter.leader_ms)}"),
        *_zone_rows(reporter),
        ("leaders", ", ".join(f"{each.node} (term {each.term})" for each in reporter.leaders) or "none"),
        *([("times", _TIME_ORIGIN_NOTE)] if report.script else []),
        *fault_rows(reporter),
        *[("unexpected", describe_unexpected_exit(reporter, exit)) for exit in reporter.exits.items],
        *_truncation_rows(reporter.exits, "unexpected exits"),
        *script_rows(report.script),
        *other_command_rows(reporter),
        *_truncation_rows(reporter.other_commands, "commands from outside the script"),
        ("operations", format_operations(reporter.operations)),
        *_latency_rows(reporter),
        ("outages", describe_outages(reporter.service)),
        ("suspicions", describe_cause_counts(reporter.suspicions_by_cause) or "none"),
        *_tuning_rows(report),
        ("acked", _describe_acked_writes(reporter)),
        ("history", _describe_history(report)),
        ("invariants", _describe_invariants(reporter)),
        *[("VIOLATION", f"{display_check(each.check_name)}: {each.evidence}") for each in reporter.violations.items],
        *_truncation_rows(reporter.violations, "violations"),
        *unchecked_rows(report),
        *warning_rows(report),
        ("shutdown", _describe_shutdown(report)),
        _verdict_row(report),
    ]


def _zone_rows(reporter: Reporter) -> list[Row]:
    zones = reporter.zones.zones
    if not zones:
        return []
    members = "; ".join(f"{zone.name} {','.join(zone.nodes)}" for zone in zones.zones)
    trips = [f"{trip.first}–{trip.second} {format_exact_duration(trip.duration_us)}" for trip in zones.round_trips]
    return [("zones", members), ("rtt", ", ".join(trips))]


def _latency_rows(reporter: Reporter) -> list[Row]:
    rows = []
    for zone in reporter.zones.list_entries():
        if zone.write_median_ms is not None or zone.read_median_ms is not None:
            medians = f"median write {_format_ms(zone.write_median_ms)}, read {_format_ms(zone.read_median_ms)}"
            rows.append(("latency", f"from {zone.name}: {medians}"))
    return rows


def _verdict_row(report: LabReport) -> Row:
    reason = report.verdict.reason
    if report.verdict.code == VIOLATION:
        failed = [check.check_name for check in report.reporter.invariants if check.state == "violated"]
        if report.reporter.is_linearizable() is False:
            failed.append("linearizable")
        if report.reporter.acked_lost:
            failed.append("acked")
        reason = "; ".join(filter(None, (", ".join(map(display_check, failed)), reason)))
    return verdict_row(report.verdict.code, reason, len(report.warnings))


def format_operations(ops: OperationCounts) -> str:
    in_flight = ops.invoked - ops.ok - ops.failed - ops.unknown
    completed = f"{ops.ok} ok, {ops.failed} failed, {ops.unknown} unknown"
    return f"{completed}, {in_flight} in flight ({ops.invoked} total)"


def describe_outages(service: ServiceReport | None) -> str:
    if service is None:
        return "not measured"
    text = "none"
    if service.outage_count == 1:
        text = format_duration(service.outage_us)
    elif service.outage_count:
        total = format_duration(service.outage_us)
        text = (
            f"{service.outage_count} outages, {total} in all, the longest {format_duration(service.longest_outage_us)}"
        )
    if service.is_down:
        text += ", until the end of the run"
    if service.slow_us:
        text += f"; responses were slow for {format_duration(service.slow_us)}"
    return text


def _tuning_rows(report: LabReport) -> list[Row]:
    """Return three rows for each period between `tune` commands, or none if the run kept the default settings.

    The rows show the period's settings, and the failure detector's false suspicions and detections in that period.
    """
    periods = report.reporter.tunings.list_entries(report.reporter.view)
    if len(periods) < 2 and not report.tuning:
        return []
    rows: list[Row] = []
    for number, period in enumerate(periods, 1):
        changes = report.tuning if period.cause == "start" else period.changes
        settings = [f"{display_setting(field)} {value}" for field, value in changes.items()]
        values = ", ".join(settings) or "profile defaults"
        cause = f" ({period.cause})" if period.cause in ("undo", "reset") else ""
        rows += [
            (
                f"tuning {number}",
                f"{values}{cause}, from {period.at_ms / 1000:.1f} s {_format_fault_end(period.ended_ms)}",
            ),
            ("", _describe_false_suspicions(period)),
            ("", _describe_detections(period)),
        ]
    return [*rows, *_truncation_rows(report.reporter.tunings.periods, "tunings")]


def _describe_false_suspicions(period: PeriodEntry) -> str:
    count = f"{format_count(period.false_suspicions, 'false suspicion')} in {period.duration_ms / 1000:.1f} s"
    return f"{count} ({period.false_per_min:.1f} per minute)" if period.false_per_min else count


def _describe_detections(period: PeriodEntry) -> str:
    if not period.detections:
        return "no failure detected"
    return (
        f"{describe_cause_counts(period.detections_by_cause)}: "
        f"mean detection time {_format_ms(period.detection_mean_ms)}, max {_format_ms(period.detection_max_ms)}"
    )


def _truncation_rows(entries: CappedList[Any], noun: str) -> list[Row]:
    return [("truncated", f"{entries.omitted} of {entries.total} {noun} are not listed")] if entries.omitted else []


def other_command_rows(reporter: Reporter) -> Iterator[Row]:
    """Format the commands from outside the script, except for those that were simply done."""
    for done in reporter.other_commands.items:
        if done.result.outcome is not CommandOutcome.DONE:
            origin = f"by {done.client_name} at {format_time(reporter, done.at_us)}"
            yield outcome_label(done.result.outcome), f"{display_command(done.text)} ({origin}): {done.answer}"


def format_time(reporter: Reporter, at_us: Micros | None) -> str:
    return f"{(reporter.to_ms(at_us) or 0) / 1000:.1f} s"


def _format_ms(value: float | None) -> str:
    return "not measured" if value is None else f"{value:.0f} ms"


def fault_rows(reporter: Reporter) -> list[Row]:
    return [(f"fault #{number}", _format_fault(reporter, fault)) for number, fault in reporter.faults.items()]


def _format_fault(reporter: Reporter, fault: FaultRecord) -> str:
    start = f"{display_command(fault.began.text)}, from {format_time(reporter, fault.began.at_us)}"
    if fault.point:
        if not fault.began.until_us:  # a lost response
            start = f"{fault.began.kind} {fault.began.targets[0]}, at {format_time(reporter, fault.began.at_us)}"
            return f"{start}, {fault.point}"
        return f"{start} {_format_fault_end(reporter.to_ms(fault.ended_us))}, {fault.point}"
    nodes_by_end: dict[str, list[str]] = {}
    for node in fault.began.targets:
        nodes_by_end.setdefault(_format_fault_end(reporter.to_ms(fault.find_end_us(node))), []).append(node)
    if len(nodes_by_end) < 2:
        return f"{start} {_format_fault_end(reporter.to_ms(fault.ended_us))}"
    return f"{start}: " + "; ".join(f"{','.join(nodes)} {until}" for until, nodes in nodes_by_end.items())


def _format_fault_end(ended_ms: float | None) -> str:
    return "to the end" if ended_ms is None else f"to {ended_ms / 1000:.1f} s"


def describe_unexpected_exit(reporter: Reporter, exit: UnexpectedExit) -> str:
    """Describe an unexpected exit: `n2 exited at 4.2 s: SIGKILL from outside`."""
    process = exit.process if exit.process.startswith("n") else f"client {exit.process}"
    return f"{process} exited at {format_time(reporter, exit.at_us)}: {exit.description}"


def _describe_shutdown(report: LabReport) -> str:
    if report.kept:
        return "none: the lab is still running"
    return "clean" if report.reporter.view.closed and report.reporter.view.clean else "NOT CLEAN"


def _describe_acked_writes(reporter: Reporter) -> str:
    verified = reporter.view.acked
    if verified is None:
        return "not verified"
    if not verified.acked and not reporter.acked_lost:
        return "not checked"
    return f"{format_count(verified.acked, 'acknowledged write')}, {reporter.acked_lost or 'none'} lost"


def _describe_history(report: LabReport) -> str:
    if "linearizable" in report.unchecked:
        return "not checked"
    return {True: "linearizable", False: "NOT LINEARIZABLE", None: "unknown"}[report.reporter.is_linearizable()]


def _describe_invariants(reporter: Reporter) -> str:
    unknown = [display_check(check.check_name) for check in reporter.invariants if check.state == "unknown"]
    checked = sum(check.checked_count for check in reporter.invariants)
    summary = f"{format_count(reporter.violations.total, 'violation')} in {format_count(checked, 'check')}"
    return summary + (f"; unknown: {', '.join(unknown)}" if unknown else "")
