"""Derives the verdict of a run of user-supplied nodes (`faultline own`), and builds the run's JSON report.

The *verdict* is an exit code with a reason. It depends on the checks, including the *final checks* of the complete
client history. If the user gave a script of timed commands, it also depends on the result of each line.

A run is *vacuous* if it proves nothing even though no check failed, for example because no operation succeeded.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from cluster.telemetry.check_names import display_check
from cluster.telemetry.command_outcome import CommandOutcome
from cluster.telemetry.report import Reporter
from cluster.telemetry.reported_state import format_facts
from cluster.telemetry.script.results import LineResult
from cluster.telemetry.script.verdict import ExitCode, RunVerdict, derive_verdict
from cluster.telemetry.server_names import name_servers
from cluster.telemetry.skips import INCOMPLETE_FILE
from cluster.telemetry.traffic import PHASE_FAILED, WarningGroup
from cluster.telemetry.view import ClusterView

_UNFINISHED = (CommandOutcome.NOT_RUN, CommandOutcome.NO_RESPONSE, CommandOutcome.CANCELLED)
# The fields that are copied from the report of a built-in lab (`Reporter.build_report`).
_SHARED_FIELDS = (
    *("run", "version", "seed", "nodes", "ready_ms", "leader_ms", "leaders", "faults", "unexpected_exits", "script"),
    *("other_commands", "expectations", "ops", "unavailable_ms", "unavailable_total_ms", "closed", "clean_exit"),
)
_LOST_WRITES_PREFIX = "lost_writes."  # the metric "lost_writes.n2" counts the lost writes that n2 acknowledged


def derive_user_node_verdict(
    view: ClusterView, line_results: Sequence[LineResult], *, is_interactive: bool = False, environment_error: str = ""
) -> RunVerdict:
    """Return the verdict of the run.

    Args:
        line_results: One result per script line.
        is_interactive: Whether the user may quit at any time. If so, unfinished script lines and missing final checks
            do not make the verdict "unknown".
        environment_error: A description of an environment failure, or "".
    """
    traffic = view.traffic
    if traffic.phase == PHASE_FAILED:
        return RunVerdict(ExitCode.USAGE if traffic.is_usage_error else ExitCode.ENVIRONMENT, traffic.failure)
    if is_interactive:
        line_results = [line for line in line_results if line.overall.outcome not in _UNFINISHED]
    unknown = ""
    if traffic.result is not None and traffic.result.vacuous_reason:
        unknown = f"vacuous run: {traffic.result.vacuous_reason}"
    elif traffic.result is not None:
        undecided = (check for check in view.checks.values() if check.state == "unknown")
        unknown = next((f"{display_check(check.check_name)} is unknown: {check.evidence}" for check in undecided), "")
    elif not is_interactive:
        unknown = "the run ended before the final checks"
    violated = [check for check in view.checks.values() if check.state == "violated"]
    verdict = derive_verdict(
        line_results, violated=bool(violated), environment_error=environment_error, inconclusive_reason=unknown
    )
    reason = verdict.reason
    if violated and not reason:
        reason = f"{display_check(violated[0].check_name)} violated: {violated[0].evidence}"
    return RunVerdict(verdict.code, name_servers(view, reason))


def verdict_name(view: ClusterView, exit_code: int) -> str:
    """Return the report's name for a verdict's exit code: "pass", "violation", "vacuous", "unknown" or "error"."""
    if exit_code == ExitCode.UNKNOWN and view.traffic.result is not None and view.traffic.result.vacuous_reason:
        return "vacuous"
    return {0: "pass", 1: "violation", 2: "error", 4: "error"}.get(exit_code, "unknown")


def list_warnings(view: ClusterView) -> list[WarningGroup]:
    """Return the run's warnings, oldest first. After the final checks, similar warnings about a node are combined."""
    logged = [WarningGroup(line.at_us, line.node, line.text) for line in view.log if line.kind == "WARN"]
    if view.traffic.result is None:
        return logged
    combined = view.traffic.result.warnings
    times_us = {each.at_us for each in combined}
    about_lab = [each for each in logged if not each.node and each.at_us not in times_us]
    return sorted([*combined, *about_lab], key=lambda each: each.at_us)


def build_user_node_report(reporter: Reporter, verdict: RunVerdict, exit_code: int) -> dict[str, Any]:
    """Return the JSON report as a dict. `exit_code` equals `verdict.code` unless the user interrupted the run."""
    view = reporter.view
    lab = view.lab
    assert lab is not None, "a session begins with `LabOpened`"
    shared = reporter.build_report()
    stall_fields = reporter.stalls.document(view, exit_code)
    traffic = view.traffic
    counts = traffic.counts
    result = traffic.result

    def to_ms(at_us: int) -> float:
        return round((at_us - lab.at_us) / 1000, 1)

    stopped = [WarningGroup(each.at_us, "", each.answer, code=INCOMPLETE_FILE) for each in view.write_failures.values()]
    warnings = [
        {
            "at_ms": to_ms(each.at_us),
            "node": each.node,
            "text": each.text,
            "count": each.count,
            **({"code": each.code} if each.code else {}),
        }
        for each in (*list_warnings(view), *stopped)
    ]
    return {
        **{name: shared[name] for name in _SHARED_FIELDS},
        "program": lab.program,
        "workload": lab.workload,
        "node_ids": list(lab.nodes),
        **_build_server_fields(view, shared["leaders"]),
        **(
            {"suspicions": shared["verdicts"], "suspicions_by_cause": shared["verdicts_by_cause"]}
            if view.has_members_probe
            else {}
        ),
        "log_dir": lab.log_dir,
        "started_ms": to_ms(traffic.started_us) if traffic.started_us else None,
        "ops": {**shared["ops"], "timeouts": counts.timeouts, "late": counts.late},
        "messages": {"total": counts.messages, "server": counts.non_client_messages, "dropped": counts.dropped},
        "metrics": dict(result.metrics) if result else {},
        "checks": build_check_fields(view),
        "unchecked": shared["unchecked"],
        "witness": list(result.witness) if result else [],
        "state_witness": [row for each in traffic.state_violations for row in format_facts(each.facts, lab.at_us)],
        "outages": msgspec.to_builtins(list(result.outages)) if result else [],
        "warnings": warnings,
        "interventions": [
            {"at_ms": to_ms(each.at_us), "text": each.text, "by": each.by} for each in traffic.interventions
        ],
        **stall_fields,
        "notes": [*(result.notes if result else ()), *stall_fields["notes"]],
        "verdict": verdict_name(view, exit_code),
        "reason": verdict.reason,
        "vacuous": result.vacuous_reason if result else "",
        "exit_code": exit_code,
    }


def build_check_fields(view: ClusterView) -> dict[str, dict[str, Any]]:
    """Return each check's result, by its stored name."""
    checks = {
        name: {"state": check.state, "evidence": check.evidence, "checked": check.checked_count}
        for name, check in view.checks.items()
    }
    # A check of the nodes' state publishes no status until it has a case, but programs look it up by name.
    for name in view.traffic.counts.state_gaps:
        checks.setdefault(name, {"state": "ok", "evidence": "", "checked": 0})
    return checks


def _build_server_fields(view: ClusterView, leaders: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """Return the additional fields of a lab of servers, or {} for message nodes.

    `leaders` is the report's "leaders" field, which has one entry per leader term.
    """
    if view.lab is None or not view.servers:
        return {}
    metrics = view.traffic.result.metrics if view.traffic.result else {}
    started_ms = (view.traffic.started_us - view.lab.at_us) / 1000
    # The first leader is not counted, even if it was elected after the workload started.
    elections = sum(leader["at_ms"] > started_ms for leader in leaders[1:]) if view.traffic.started_us else 0
    return {
        "servers": [
            {
                "node": server.node,
                "name": server.name,
                "address": server.client_address,
                "ports": [msgspec.structs.asdict(port) for port in server.ports],
            }
            for server in view.servers
        ],
        "elections": elections,
        "two_leaders_ms": metrics.get("two_leaders_ms", 0.0),
        "lost_writes": {
            name.removeprefix(_LOST_WRITES_PREFIX): int(count)
            for name, count in metrics.items()
            if name.startswith(_LOST_WRITES_PREFIX)
        },
    }
