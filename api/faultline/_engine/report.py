"""Builds the report of a finished lab."""

from __future__ import annotations

from typing import cast

from cluster.session.driver import LabDriver
from cluster.telemetry.check_names import display_check
from cluster.telemetry.script.verdict import ExitCode
from cluster.telemetry.server_names import name_servers
from cluster.telemetry.user_node_report import (
    build_check_fields,
    build_user_node_report,
    derive_user_node_verdict,
    verdict_name,
)
from faultline._report import CheckStatus, Operations, Report
from faultline._verdicts import Verdict, Violation


def build_report(driver: LabDriver) -> Report:
    """Build the report of a lab that has run its final checks and stopped."""
    reporter = driver.reporter
    view = reporter.view
    if view.has_user_nodes:
        environment = driver.connection_error or (
            "" if view.clean else f"the lab did not shut down cleanly: {view.closed}"
        )
        verdict = derive_user_node_verdict(view, (), environment_error=environment)
        details = build_user_node_report(reporter, verdict, int(verdict.code))
    else:
        verdict = driver.derive_verdict()
        details = {**reporter.build_report(), "exit_code": int(verdict.code), "reason": verdict.reason}
        details |= reporter.stalls.document(view, verdict.code)
    name = cast("Verdict", verdict_name(view, verdict.code))
    ops = details["ops"]
    if verdict.code is ExitCode.UNKNOWN and not ops["ok"]:
        name = "vacuous"
    checks = {
        display_check(check): CheckStatus(fields["state"], name_servers(view, fields["evidence"]), fields["checked"])
        for check, fields in build_check_fields(view).items()
    }
    violations = [Violation(check, status.evidence) for check, status in checks.items() if status.state == "violated"]
    reason = verdict.reason
    if name == "violation" and not violations:  # a node crashed, or a `reset` has since cleared the check
        crashes = (
            Violation("no crashes", f"{exit.process}: {exit.description}") for exit in view.exits if exit.crashed
        )
        violations = list(crashes)
    if name == "violation":
        reason = str(violations[0]) if violations else "a check was violated earlier in the run"
    if details["stall"] and details["stall"]["explains_verdict"]:
        reason += f"; {name_servers(view, details['notes'][-1])}"
    return Report(
        verdict=name,
        reason=reason,
        details=details,
        warnings=tuple(name_servers(view, warning["text"]) for warning in details["warnings"]),
        linearizable=_is_linearizable(checks.get(display_check("linearizable")), name),
        violations=tuple(violations),
        operations=Operations(ops["ok"], ops["failed"], ops["unknown"]),
        leaders=tuple(view.name_of(leader["node"]) for leader in details["leaders"]),
        seed=details["seed"],
        checks=checks,
        witness=tuple(name_servers(view, line) for line in details.get("witness", ())),
    )


def _is_linearizable(status: CheckStatus | None, verdict: Verdict) -> bool | None:
    if status is None or status.state == "unknown":
        return None
    if status.state == "violated":
        return False
    return True if status.checked and verdict != "vacuous" else None
