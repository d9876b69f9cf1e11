"""The verdict and the reports of a run of user-supplied nodes."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from cluster.core.types import SECOND
from cluster.telemetry.check_names import display_check
from cluster.telemetry.command_outcome import CommandOutcome
from cluster.telemetry.report import Reporter
from cluster.telemetry.script.results import LineResult
from cluster.telemetry.script.verdict import ExitCode, RunVerdict, derive_verdict
from cluster.telemetry.traffic import FAILED
from cluster.telemetry.view import ClusterView
from cluster.text.plaintext import mask_controls
from tui.cli.script_report import Row, format_rows, script_rows
from tui.cli.summary import format_fault, format_operations, other_command_row

_UNFINISHED = (CommandOutcome.NOT_RUN, CommandOutcome.NO_RESPONSE, CommandOutcome.CANCELLED)
_SHARED_FIELDS = (
    *("run", "version", "seed", "nodes", "ready_ms", "leader_ms", "leaders", "faults", "unexpected_exits", "script"),
    *("other_commands", "expectations", "ops", "unavailable_ms", "unavailable_total_ms", "closed", "clean_exit"),
)
_SCRIPT_ORIGIN = "; script times count from there, and all others from the start of the lab"
_VACUOUS = "vacuous run: "
_WARNINGS_SHOWN_MAX = 10
_LEADERS_SHOWN_MAX = 12


def derive_own_verdict(
    view: ClusterView, lines: Sequence[LineResult], *, is_interactive: bool = False, environment: str = ""
) -> RunVerdict:
    """Return the exit code and its reason.

    If the user quit before the final checks (`is_interactive`), only what has failed so far counts.
    """
    traffic = view.traffic
    if traffic.phase == FAILED:
        return RunVerdict(ExitCode.ENVIRONMENT, traffic.failure)
    if is_interactive:
        lines = [line for line in lines if line.overall.outcome not in _UNFINISHED]
    unknown = ""
    if traffic.result is not None and traffic.result.vacuous:
        unknown = _VACUOUS + traffic.result.vacuous
    elif traffic.result is not None:
        undecided = (check for check in view.checks.values() if check.state == "unknown")
        unknown = next((f"{display_check(check.light)} is unknown: {check.evidence}" for check in undecided), "")
    elif not is_interactive:
        unknown = "the run ended before the final checks"
    violated = [check for check in view.checks.values() if check.state == "violated"]
    verdict = derive_verdict(lines, violated=bool(violated), environment=environment, unknown=unknown)
    if violated and not verdict.reason:
        return RunVerdict(verdict.code, f"{display_check(violated[0].light)} violated: {violated[0].evidence}")
    return verdict


def name_verdict(view: ClusterView, code: int) -> str:
    """Return "pass", "violation", "vacuous", "unknown" or "error"."""
    if code == ExitCode.UNKNOWN and view.traffic.result is not None and view.traffic.result.vacuous:
        return "vacuous"
    return {0: "pass", 1: "violation", 4: "error"}.get(code, "unknown")


def format_own_exit_summary(view: ClusterView) -> str:
    """Summarize a run in one line when the user quits."""
    if view.lab is None:
        return "the lab did not start"
    minutes, seconds = divmod(max(0, view.now_us - view.lab.at_us) // SECOND, 60)
    parts = [
        f"ran {minutes}:{seconds:02}",
        f"{view.traffic.counts.messages} messages",
        f"{view.faults_total} fault{'s' * (view.faults_total != 1)}",
    ]
    if view.ops is not None:
        parts.append(f"{view.ops.ok} of {view.ops.invoked} operations succeeded")
    verdict = derive_own_verdict(view, (), is_interactive=True)
    if verdict.reason:
        parts.append(verdict.reason)
    else:
        parts.append("all checks passed" if view.traffic.result else "final checks not run (use :finish or --for)")
    if view.traffic.interventions:
        parts[-1] += " (manual)"
    return " · ".join([*parts, f"logs in {view.lab.log_dir}"])


def build_own_document(reporter: Reporter, verdict: RunVerdict, exit_code: int) -> dict[str, Any]:
    """Return the headless report as JSON-compatible data."""
    view = reporter.view
    lab = view.lab
    assert lab is not None, "a session begins with `LabOpened`"
    shared = reporter.document()
    traffic = view.traffic
    counts = traffic.counts
    result = traffic.result

    def to_ms(at_us: int) -> float:
        return round((at_us - lab.at_us) / 1000, 1)

    warnings = [line for line in view.log if line.kind == "WARN"]
    return {
        **{name: shared[name] for name in _SHARED_FIELDS},
        "program": lab.program,
        "workload": lab.workload,
        "node_ids": list(lab.nodes),
        "log_dir": lab.log_dir,
        "started_ms": to_ms(traffic.started_us) if traffic.started_us else None,
        "ops": {**shared["ops"], "timeouts": counts.timeouts, "late": counts.late},
        "messages": {"total": counts.messages, "server": counts.server_messages, "dropped": counts.dropped},
        "metrics": dict(result.metrics) if result else {},
        "checks": {
            name: {"state": check.state, "evidence": check.evidence, "checked": check.checked}
            for name, check in view.checks.items()
        },
        "witness": list(result.witness) if result else [],
        "warnings": [{"at_ms": to_ms(line.at_us), "node": line.node, "text": line.text} for line in warnings],
        "interventions": [
            {"at_ms": to_ms(each.at_us), "text": each.text, "by": each.by} for each in traffic.interventions
        ],
        "notes": list(result.notes) if result else [],
        "verdict": name_verdict(view, exit_code),
        "reason": verdict.reason,
        "exit_code": exit_code,
    }


def format_own_report(report: dict[str, Any]) -> str:
    nodes = f"{report['nodes']} node{'s' * (report['nodes'] != 1)}"
    heading = (f"{nodes} of {report['program']}", f"workload {report['workload']}", f"seed {report['seed']}")
    return "\n".join([mask_controls(", ".join(heading)), *format_rows(_build_rows(report))])


def _build_rows(report: dict[str, Any]) -> list[Row]:
    ops = report["ops"]
    messages = report["messages"]
    manual = " (manual)" if report["interventions"] else ""
    # A violation is explained by the rows of its check or script line.
    reason = f": {report['reason'].removeprefix(_VACUOUS)}" if report["exit_code"] == ExitCode.UNKNOWN else ""
    return [
        (
            "started",
            f"workload at {(report['started_ms'] or 0) / 1000:.1f} s{_SCRIPT_ORIGIN if report['script'] else ''}",
        ),
        *_leader_rows(report["leaders"]),
        *[(f"fault #{fault['id']}", format_fault(fault)) for fault in report["faults"]],
        *script_rows(report["script"]),
        *[other_command_row(entry) for entry in report["other_commands"] if entry["outcome"] != CommandOutcome.DONE],
        *[("(manual)", f"{each['text']}, at {each['at_ms'] / 1000:.1f} s") for each in report["interventions"]],
        *_warning_rows(report["warnings"]),
        ("operations", format_operations(ops)),
        *([("timeouts", f"{ops['timeouts']}, with {ops['late']} late responses")] if ops["timeouts"] else []),
        ("messages", f"{messages['total']} sent, {messages['dropped']} dropped{_per_operation(report['metrics'])}"),
        *_quantile_rows(report["metrics"], "latency"),
        *_quantile_rows(report["metrics"], "propagation"),
        *[_check_row(name, check) for name, check in report["checks"].items()],
        *[("witness" if not number else "", line) for number, line in enumerate(report["witness"])],
        *[("note", note) for note in report["notes"]],
        ("logs", report["log_dir"]),
        ("verdict", report["verdict"].upper() + manual + reason),
    ]


def _leader_rows(leaders: list[dict[str, Any]]) -> list[Row]:
    names = [f"{each['node']} (term {each['term']})" if each["term"] else each["node"] for each in leaders]
    more = f" and {len(names) - _LEADERS_SHOWN_MAX} more" if len(names) > _LEADERS_SHOWN_MAX else ""
    return [("leaders", ", ".join(names[:_LEADERS_SHOWN_MAX]) + more)] if names else []


def _warning_rows(warnings: list[dict[str, Any]]) -> list[Row]:
    rows = [
        ("warning", f"{each['node']} at {each['at_ms'] / 1000:.1f} s: {each['text'].removeprefix(each['node'] + ' ')}")
        for each in warnings[:_WARNINGS_SHOWN_MAX]
    ]
    hidden = len(warnings) - len(rows)
    return [*rows, ("", f"and {hidden} more warnings (see --json)")] if hidden else rows


def _per_operation(metrics: dict[str, float]) -> str:
    ratio = metrics.get("server_messages_per_op")
    return "" if ratio is None else f"; {ratio:g} server messages per operation"


def _quantile_rows(metrics: dict[str, float], name: str) -> list[Row]:
    keys = {quantile: f"{name}_{quantile}_ms" for quantile in ("p50", "p99", "max")}
    values = [f"{quantile} {metrics[key]:.1f} ms" for quantile, key in keys.items() if key in metrics]
    return [(name, ", ".join(values))] if values else []


def _check_row(name: str, check: dict[str, Any]) -> Row:
    state = "VIOLATED" if check["state"] == "violated" else check["state"]
    return "check", f"{display_check(name)} {state}" + (f": {check['evidence']}" if check["evidence"] else "")
