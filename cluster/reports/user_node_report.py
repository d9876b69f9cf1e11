"""Derives the verdict of a run of user-supplied nodes (`faultline own`), and builds the run's report.

The verdict depends on the checks, including the *final checks* of the complete client history. If the user gave a
script of timed commands, it also depends on the result of each line.

A run is *vacuous* if it proves nothing even though no check failed, for example because no operation succeeded.
"""

from collections.abc import Iterator, Sequence
from typing import Self

import msgspec
from msgspec.structs import replace

from cluster.reports.report import LabReport, Reporter
from cluster.reports.skips import INCOMPLETE_FILE, RunWarning
from cluster.scripts.results import UNFINISHED_OUTCOMES, LineResult
from cluster.scripts.verdict import add_script_findings
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.event_types.reported_state import format_facts
from cluster.telemetry.event_types.run_results import RunChecked, WarningGroup
from cluster.telemetry.event_types.traffic import PHASE_FAILED
from cluster.telemetry.events import CheckStatusChanged
from cluster.telemetry.verdict import ExitCode, Finding, FindingKind, RunVerdict, decide
from cluster.telemetry.view import ClusterView

# The fields that are copied from the report of a built-in lab (`Reporter.document`).
_SHARED_FIELDS = (
    *("run", "version", "seed", "nodes", "ready_ms", "leader_ms", "leaders", "faults", "unexpected_exits", "script"),
    *("other_commands", "expectations", "ops", "unavailable_ms", "unavailable_total_ms", "closed", "clean_exit"),
    *("outage_count", "outage_total_ms", "outage_longest_ms", "slow_total_ms"),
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
        return decide([Finding(FindingKind.ERROR, traffic.failure, ExitCode.USAGE if traffic.is_usage_error else None)])
    findings = list(_list_check_findings(view))
    if environment_error:
        findings.append(Finding(FindingKind.ERROR, environment_error))
    if is_interactive:
        line_results = [line for line in line_results if line.overall.outcome not in UNFINISHED_OUTCOMES]
    elif traffic.result is None:
        findings.append(Finding(FindingKind.UNEXPLAINED, "the run ended before the final checks"))
    verdict = decide(add_script_findings(findings, line_results))
    return replace(verdict, reason=name_servers(view, verdict.reason))


def _list_check_findings(view: ClusterView) -> Iterator[Finding]:
    for check in view.checks.values():
        if check.state == "violated":
            yield Finding(FindingKind.VIOLATED, f"{display_check(check.check_name)} violated: {check.evidence}")
    result = view.traffic.result
    if result is not None and result.vacuous_reason:  # it explains the checks that had too little to decide
        yield Finding(FindingKind.UNTESTED, f"vacuous run: {result.vacuous_reason}")
    elif result is not None:
        for check in list_undecided(view):
            yield Finding(FindingKind.UNEXPLAINED, f"{display_check(check.check_name)} is unknown: {check.evidence}")


def list_undecided(view: ClusterView) -> list[CheckStatusChanged]:
    """Return the checks that could not decide. Recovery is first, because an outage explains the others."""
    undecided = [check for check in view.checks.values() if check.state == "unknown"]
    return sorted(undecided, key=lambda check: check.check_name != "recovery")


def list_warnings(view: ClusterView) -> list[WarningGroup]:
    """Return the run's warnings, oldest first. After the final checks, similar warnings about a node are combined."""
    logged = [WarningGroup(line.at_us, line.node, line.text) for line in view.log if line.kind == "WARN"]
    if view.traffic.result is None:
        return logged
    combined = view.traffic.result.warnings
    times_us = {each.at_us for each in combined}
    about_lab = [each for each in logged if not each.node and each.at_us not in times_us]
    return sorted([*combined, *about_lab], key=lambda each: each.at_us)


class UserNodeReport(LabReport, kw_only=True):
    """The report of a lab of message nodes or servers."""

    warning_groups: Sequence[WarningGroup] = ()  # the `warnings`, with their nodes and times

    @classmethod
    def build(cls, reporter: Reporter, verdict: RunVerdict) -> Self:
        report = super().build(reporter, verdict)
        failures = reporter.view.write_failures.values()
        stopped = [WarningGroup(each.at_us, "", each.answer, code=INCOMPLETE_FILE) for each in failures]
        report.warning_groups = list_warnings(reporter.view) + stopped
        report.warnings = [RunWarning(each.code, each.text) for each in report.warning_groups]
        report.notes = [*report.result.notes, *report.notes]
        if death := reporter.dead_threads.find_unexpected():
            report.notes.append(name_servers(reporter.view, death.describe(report.notes)))
        return report

    @property
    def result(self) -> RunChecked:
        """The result of the final checks, which is empty if they did not run."""
        return self.reporter.view.traffic.result or RunChecked(at_us=0)

    def document(self) -> dict[str, object]:
        reporter = self.reporter
        view = reporter.view
        lab = view.lab
        assert lab is not None, "a session begins with `LabOpened`"
        shared = reporter.document()
        traffic = view.traffic
        counts = traffic.counts
        result = self.result
        warnings = [
            {
                "at_ms": reporter.to_ms(each.at_us),
                "node": each.node,
                "text": each.text,
                "count": each.count,
                **({"code": each.code} if each.code else {}),
            }
            for each in self.warning_groups
        ]
        return {
            **{name: shared[name] for name in _SHARED_FIELDS},
            "program": lab.program,
            "workload": lab.workload,
            "node_ids": list(lab.nodes),
            **_build_server_fields(reporter),
            **(
                {"suspicions": shared["verdicts"], "suspicions_by_cause": shared["verdicts_by_cause"]}
                if view.has_members_probe
                else {}
            ),
            "log_dir": lab.log_dir,
            "started_ms": reporter.to_ms(traffic.started_us or None),
            "ops": {**reporter.operations._asdict(), "timeouts": counts.timeouts, "late": counts.late},
            "messages": {"total": counts.messages, "server": counts.non_client_messages, "dropped": counts.dropped},
            **(result.work.document() if result.work else {}),
            "metrics": dict(result.metrics),
            "checks": {check.check_name: _describe_check(check) for check in list_checks(view)},
            "unchecked": self.unchecked,
            "witness": list(result.witness),
            "state_witness": format_state_witness(view),
            "outages": msgspec.to_builtins(list(result.outages)),
            "warnings": warnings,
            "interventions": [
                {"at_ms": reporter.to_ms(each.at_us), "text": each.text, "by": each.by}
                for each in traffic.interventions
            ],
            **msgspec.to_builtins(self.stalls),
            "notes": self.notes,
            "verdict": self.verdict.kind.value,
            "reason": self.verdict.reason,
            "vacuous": result.vacuous_reason,
            "exit_code": int(self.verdict.code),
        }


def _describe_check(check: CheckStatusChanged) -> dict[str, object]:
    fields: dict[str, object] = {"state": check.state, "evidence": check.evidence, "checked": check.checked_count}
    if check.output:
        fields["output"] = check.output.document()
    return fields


def list_checks(view: ClusterView) -> list[CheckStatusChanged]:
    # A check of the nodes' state publishes no status until it has a case, but programs look it up by name.
    silent = [name for name in view.traffic.counts.state_gaps if name not in view.checks]
    return [*view.checks.values(), *(CheckStatusChanged(0, name, "ok", "", checked_count=0) for name in silent)]


def format_state_witness(view: ClusterView) -> list[str]:
    opened_us = view.lab.at_us if view.lab else 0
    return [row for each in view.traffic.state_violations for row in format_facts(each.facts, opened_us)]


def count_elections(reporter: Reporter) -> int:
    """Count the leaders since the workload started. The first leader never counts, even if it was elected later."""
    view = reporter.view
    if view.lab is None or not view.traffic.started_us:
        return 0
    started_ms = (view.traffic.started_us - view.lab.at_us) / 1000
    return sum((reporter.to_ms(leader.at_us) or 0) > started_ms for leader in reporter.leaders[1:])


def _build_server_fields(reporter: Reporter) -> dict[str, object]:
    """Return the additional fields of a lab of servers, or {} for message nodes."""
    view = reporter.view
    if not view.servers:
        return {}
    metrics = view.traffic.result.metrics if view.traffic.result else {}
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
        "elections": count_elections(reporter),
        "two_leaders_ms": metrics.get("two_leaders_ms", 0.0),
        "lost_writes": {
            name.removeprefix(_LOST_WRITES_PREFIX): int(count)
            for name, count in metrics.items()
            if name.startswith(_LOST_WRITES_PREFIX)
        },
    }
