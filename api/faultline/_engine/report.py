"""Builds the report of a finished lab."""

from typing import cast

import msgspec

from cluster.core.types import SECOND, Micros
from cluster.lab.session.driver import LabDriver
from cluster.reports.report import LabReport
from cluster.reports.user_node_report import UserNodeReport, derive_user_node_verdict, list_checks
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.verdict import Verdict
from faultline._events import CheckState
from faultline._report import CheckStatus, Latency, Operations, Report
from faultline._verdicts import Violation


def build_report(driver: LabDriver) -> Report:
    """Build the report of a lab that has run its final checks and stopped."""
    reporter = driver.reporter
    view = reporter.view
    assert view.lab is not None, "a session begins with `LabOpened`"
    if view.has_user_nodes:
        environment = driver.connection_error or (
            "" if view.clean else f"the lab did not shut down cleanly: {view.closed}"
        )
        verdict = reporter.stalls.qualify(view, derive_user_node_verdict(view, (), environment_error=environment))
        report: LabReport = UserNodeReport.build(reporter, verdict)
        details = report.document()
    else:
        verdict = driver.derive_verdict()
        report = LabReport.build(reporter, verdict)
        details = reporter.document() | verdict.document() | msgspec.to_builtins(report.stalls)
    ops = reporter.operations
    kind = Verdict.VACUOUS if verdict.kind is Verdict.UNKNOWN and not ops.ok else verdict.kind
    checks = {
        display_check(check.check_name): CheckStatus(
            cast("CheckState", check.state), name_servers(view, check.evidence), check.checked_count
        )
        for check in list_checks(view)
    }
    violations = [Violation(check, status.evidence) for check, status in checks.items() if status.state == "violated"]
    reason = verdict.reason
    if kind is Verdict.VIOLATION and not violations:  # a node crashed, or a `reset` has since cleared the check
        crashes = (
            Violation("no crashes", f"{exit.process}: {exit.description}") for exit in view.exits if exit.crashed
        )
        violations = list(crashes)
    if kind is Verdict.VIOLATION:
        reason = str(violations[0]) if violations else "a check was violated earlier in the run"
    if report.stalls.stall and report.stalls.stall.explains_verdict:
        reason += f"; {name_servers(view, report.stalls.notes[-1])}"
    return Report(
        verdict=kind.value,
        reason=reason,
        details=details,
        warnings=tuple(name_servers(view, warning.text) for warning in report.warnings),
        linearizable=_is_linearizable(checks.get(display_check("linearizable")), kind),
        violations=tuple(violations),
        operations=Operations(ops.ok, ops.failed, ops.unknown),
        leaders=tuple(view.name_of(leader.node) for leader in reporter.leaders),
        seed=view.lab.seed,
        checks=checks,
        witness=tuple(name_servers(view, line) for line in view.traffic.result.witness) if view.traffic.result else (),
        latency={
            zone.name: Latency(_to_seconds(zone.write_median_ms), _to_seconds(zone.read_median_ms))
            for zone in reporter.zones.list_entries()
        },
    )


def convert_latency(write_us: Micros | None, read_us: Micros | None) -> Latency:
    write = None if write_us is None else write_us / SECOND
    read = None if read_us is None else read_us / SECOND
    return Latency(write, read)


def _to_seconds(duration_ms: float | None) -> float | None:
    return None if duration_ms is None else duration_ms / 1000


def _is_linearizable(status: CheckStatus | None, verdict: Verdict) -> bool | None:
    if status is None or status.state == "unknown":
        return None
    if status.state == "violated":
        return False
    return True if status.checked and verdict is not Verdict.VACUOUS else None
