"""Formats text summaries of a lab: one full report, and two one-line summaries.

The *headless report* is the result of `faultline live --headless`, which runs a script of timed commands without the
dashboard. The one-line summaries are printed when the user quits, and by `faultline attach`.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from cluster.commands import display_command
from cluster.core.types import SECOND
from cluster.telemetry.check_names import display_check
from cluster.telemetry.command_outcome import CommandOutcome
from cluster.telemetry.quorum import current_leader
from cluster.telemetry.roster import find_running_leader
from cluster.telemetry.suspicions import describe_cause_counts
from cluster.telemetry.view import ClusterView
from cluster.text.durations import format_minutes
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
from tui.modes.lab.panes.plain_text import spell_out_symbols

_TIME_ORIGIN_NOTE = "script times are relative to the first election; all others are relative to lab start"


def format_exit_summary(view: ClusterView) -> str:
    """Summarize a lab in one line when the user quits: run time, faults, operations and check results."""
    if view.lab is None:
        return "the lab did not start"
    if view.has_user_nodes:
        from tui.cli.own.report import format_own_exit_summary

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
    state = current_leader(view)
    leader = find_running_leader(view) if view.has_user_nodes else state and state.node
    parts = [
        format_count(len(view.nodes), "node"),
        uptime,
        f"leader {view.name_of(leader)}" if leader else "no leader",
    ]
    parts.append(format_count(len(view.faults), "fault") if view.faults else "no faults")
    return ", ".join([*parts, *(["frozen"] if view.frozen else []), *(["kept"] if view.kept else [])])


def format_report(report: dict[str, Any]) -> str:
    """Format a headless report as a table."""
    return "\n".join([_format_heading(report), *format_rows(_build_rows(report))])


def format_spoken_report(report: dict[str, Any]) -> str:
    """Format a headless report without columns or symbols: `acked: 90 acknowledged writes, none lost`."""
    rows = (
        mask_controls(f"{label.replace('#', '')}: {text}" if label else text) for label, text in _build_rows(report)
    )
    return spell_out_symbols("\n".join([_format_heading(report), *rows]))


def _format_heading(report: dict[str, Any]) -> str:
    size = f"{format_count(report['nodes'], 'node')}, {format_count(report['voters'], 'voter')}"
    return f"{size}, profile {report['profile']}, seed {report['seed']}"


def _build_rows(report: dict[str, Any]) -> list[Row]:
    totals = report["totals"]
    return [
        ("ready", f"{_format_ms(report['ready_ms'])}, first leader {_format_ms(report['leader_ms'])}"),
        ("leaders", ", ".join(f"{x['node']} (term {x['term']})" for x in report["leaders"]) or "none"),
        *([("times", _TIME_ORIGIN_NOTE)] if report["script"] else []),
        *[(f"fault #{fault['id']}", format_fault(fault)) for fault in report["faults"]],
        *[("unexpected", describe_unexpected_exit(found)) for found in report["unexpected_exits"]],
        *_truncation_rows(report, "unexpected_exits", "unexpected exits"),
        *script_rows(report["script"]),
        *[other_command_row(entry) for entry in report["other_commands"] if entry["outcome"] != CommandOutcome.DONE],
        *_truncation_rows(report, "other_commands", "commands from outside the script"),
        ("operations", format_operations(report["ops"])),
        (
            "outages",
            f"longest gap {_format_ms(report['unavailable_ms'])}, total {_format_ms(report['unavailable_total_ms'])}",
        ),
        ("suspicions", describe_cause_counts(report["verdicts_by_cause"]) or "none"),
        *_tuning_rows(report),
        ("acked", _describe_acked_writes(report)),
        ("history", _describe_history(report)),
        ("invariants", _describe_invariants(report["invariants"], totals["violations"])),
        *[
            ("VIOLATION", f"{display_check(found['light'])}: {found['evidence']}")
            for found in report["invariants"]["violations"]
        ],
        *_truncation_rows(report, "violations", "violations"),
        *unchecked_rows(report),
        *warning_rows(report),
        ("shutdown", _describe_shutdown(report)),
        *([_verdict_row(report)] if "exit_code" in report else []),
    ]


def _verdict_row(report: Mapping[str, Any]) -> Row:
    reason = report["reason"]
    if report["exit_code"] == VIOLATION:
        failed = [display_check(name) for name, state in report["invariants"]["states"].items() if state == "violated"]
        if report["linearizable"] is False:
            failed.append(display_check("linearizable"))
        if report["acked_lost"]:
            failed.append(display_check("acked"))
        reason = "; ".join(filter(None, (", ".join(failed), reason)))
    return verdict_row(report["exit_code"], reason, len(report["warnings"]))


def format_operations(ops: Mapping[str, int]) -> str:
    in_flight = ops["invoked"] - ops["ok"] - ops["failed"] - ops["unknown"]
    completed = f"{ops['ok']} ok, {ops['failed']} failed, {ops['unknown']} unknown"
    return f"{completed}, {in_flight} in flight ({ops['invoked']} total)"


def _tuning_rows(report: dict[str, Any]) -> list[Row]:
    """Return three rows for each period between `tune` commands, or none if the run kept the default settings.

    The rows show the period's settings, and the failure detector's false suspicions and detections in that period.
    """
    periods = report["tunings"]
    if len(periods) < 2 and not report.get("set"):
        return []
    rows: list[Row] = []
    for number, period in enumerate(periods, 1):
        changes = report.get("set", {}) if period["cause"] == "start" else period["changes"]
        values = ", ".join(f"{field} {value}" for field, value in changes.items()) or "profile defaults"
        cause = f" ({period['cause']})" if period["cause"] in ("undo", "reset") else ""
        rows += [
            (
                f"tuning {number}",
                f"{values}{cause}, from {period['at_ms'] / 1000:.1f} s {_format_fault_end(period['ended_ms'])}",
            ),
            ("", _describe_false_suspicions(period)),
            ("", _describe_detections(period)),
        ]
    return [*rows, *_truncation_rows(report, "tunings", "tunings")]


def _describe_false_suspicions(period: Mapping[str, Any]) -> str:
    count = f"{format_count(period['false_suspicions'], 'false suspicion')} in {period['duration_ms'] / 1000:.1f} s"
    return f"{count} ({period['false_per_min']:.1f} per minute)" if period["false_per_min"] else count


def _describe_detections(period: Mapping[str, Any]) -> str:
    if not period["detections"]:
        return "no outage detected"
    return (
        f"{describe_cause_counts(period['detections_by_cause'])}: "
        f"mean detection time {_format_ms(period['detection_mean_ms'])}, max {_format_ms(period['detection_max_ms'])}"
    )


def _truncation_rows(report: dict[str, Any], list_name: str, noun: str) -> list[Row]:
    """Return a row that says how many items of a list the report omits, or no row if the list is complete."""
    omitted = report["truncated"].get(list_name)
    return [("truncated", f"{omitted} of {report['totals'][list_name]} {noun} are not listed")] if omitted else []


def other_command_row(entry: dict[str, Any]) -> Row:
    """Format the result of a command that came from outside the script."""
    origin = f"by {entry['by']} at {entry['at_ms'] / 1000:.1f} s"
    return outcome_label(entry["outcome"]), f"{display_command(entry['text'])} ({origin}): {entry['detail']}"


def _format_ms(value: float | None) -> str:
    return "not measured" if value is None else f"{value:.0f} ms"


def format_fault(fault: dict[str, Any]) -> str:
    start = f"{display_command(fault['what'])}, from {fault['at_ms'] / 1000:.1f} s"
    nodes_by_end: dict[str, list[str]] = {}
    for target in fault["targets"]:
        nodes_by_end.setdefault(_format_fault_end(target["ended_ms"]), []).append(target["node"])
    if len(nodes_by_end) < 2:
        return f"{start} {_format_fault_end(fault['ended_ms'])}"
    return f"{start}: " + "; ".join(f"{','.join(nodes)} {until}" for until, nodes in nodes_by_end.items())


def _format_fault_end(ended_ms: float | None) -> str:
    return "to the end" if ended_ms is None else f"to {ended_ms / 1000:.1f} s"


def describe_unexpected_exit(entry: dict[str, Any]) -> str:
    """Describe an unexpected exit: `n2 exited at 4.2 s: SIGKILL from outside`."""
    process = entry["process"] if entry["process"].startswith("n") else f"client {entry['process']}"
    return f"{process} exited at {entry['at_ms'] / 1000:.1f} s: {entry['how']}"


def _describe_shutdown(report: Mapping[str, Any]) -> str:
    if "kept" in report:
        return "none: the lab is still running"
    return "clean" if report["clean_exit"] else "NOT CLEAN"


def _describe_acked_writes(report: dict[str, Any]) -> str:
    if report["acked_lost"] is None:
        return "not verified"
    if not report["acked"] and not report["acked_lost"]:
        return "not checked"
    return f"{format_count(report['acked'], 'acknowledged write')}, {report['acked_lost'] or 'none'} lost"


def _describe_history(report: dict[str, Any]) -> str:
    if "linearizable" in report.get("unchecked", ()):
        return "not checked"
    return {True: "linearizable", False: "NOT LINEARIZABLE", None: "unknown"}[report["linearizable"]]


def _describe_invariants(invariants: dict[str, Any], violation_count: int) -> str:
    unknown = [display_check(name) for name, state in invariants["states"].items() if state == "unknown"]
    summary = f"{format_count(violation_count, 'violation')} in {format_count(invariants['checked'], 'check')}"
    return summary + (f"; unknown: {', '.join(unknown)}" if unknown else "")
