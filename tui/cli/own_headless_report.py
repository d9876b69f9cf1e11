"""The report of `faultline own --headless`, as JSON-compatible data and as text."""

from __future__ import annotations

from typing import Any

from cluster.telemetry.check_names import display_check
from cluster.telemetry.command_outcome import CommandOutcome
from cluster.telemetry.report import Reporter
from cluster.telemetry.script.verdict import ExitCode, RunVerdict
from cluster.text.plaintext import mask_controls
from tui.cli.own_report import name_verdict
from tui.cli.script_report import Row, format_rows, script_rows
from tui.cli.summary import format_fault, format_operations, other_command_row

_SHARED_FIELDS = (
    *("run", "version", "seed", "nodes", "ready_ms", "leader_ms", "leaders", "faults", "unexpected_exits", "script"),
    *("other_commands", "expectations", "ops", "unavailable_ms", "unavailable_total_ms", "closed", "clean_exit"),
)
_SCRIPT_ORIGIN = "; script times count from that point, other times from lab startup"
_WARNINGS_SHOWN_MAX = 10
_LEADERS_SHOWN_MAX = 12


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
        "vacuous": result.vacuous if result else "",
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
    cause = report["vacuous"] or report["reason"]
    reason = f": {cause}" if report["exit_code"] == ExitCode.UNKNOWN else ""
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
