"""The severities that are right for an outage whose severity is measured."""

import pytest
from msgspec.structs import replace

from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import DrillAction, Verb
from scenarios.drill.model.server_outcome import Outage, ServerOutcome
from scenarios.drill.report.postmortem import render_postmortem
from scenarios.drill.scoring.rules.communication import communication_deductions
from scenarios.drill.scoring.score import Reason, ResponseTimes
from scenarios.drill.scoring.severity import list_severities
from tests.scenarios.drill.saved_drills import build_drill
from tests.scenarios.drill.scoring.test_deductions import PAGE_S, build_log
from tui.modes.drill.debrief import build_debrief

BEGAN_S = int(PAGE_S) - 2
STALL = (Outage(PAGE_S - 1, PAGE_S + 20, 80),)


def build_measured_log(failed, slow=0, *, page="HighErrorRate", stall=(), script="at 1 ack"):
    """The customers send 20 requests each second. For 20 s, `failed` of them fail, of which `slow` are only slow."""
    log = build_log("xx..", script)
    servers = ServerOutcome(
        source="app.toml",
        outages=(Outage(BEGAN_S, BEGAN_S + 20, 20 * failed, 20 * slow),) if failed else (),
        sent_by_second=(20,) * (BEGAN_S + 40),
        failed_by_second=(0,) * BEGAN_S + (failed,) * 20 + (0,) * 20,
        alert="WorkStalled" if stall else "",
        alert_periods=stall,
    )
    alerts = (replace(log.alerts[0], name=page),)
    return replace(log, servers=servers, alerts=alerts, rubric=replace(log.rubric, severity=None))


def list_wrong_severities(log):
    deductions = communication_deductions(log, 10, ResponseTimes(severity_s=1))
    return [(each.points, each.text) for each in deductions if each.code == Reason.WRONG_SEVERITY and each.points]


@pytest.mark.parametrize(
    ("log", "severities"),
    [
        pytest.param(build_measured_log(20), (1,), id="all fail"),
        pytest.param(build_measured_log(10), (1, 2), id="half fail"),
        pytest.param(build_measured_log(20, 20), (2,), id="all are slow"),
        pytest.param(build_measured_log(20, 20, stall=STALL), (1, 2), id="slow, and a worker stalls"),
        pytest.param(build_measured_log(1, page="WorkStalled", stall=STALL), (1, 2, 3), id="a worker stalls"),
    ],
)
def test_measurements_rule_out_severities(log, severities):
    assert list_severities(None, log) == severities
    assert list_severities(3, log) == (3,)


def test_partial_repair_does_not_lower_the_severity():
    log = build_measured_log(20)
    failed = (*log.servers.failed_by_second[: BEGAN_S + 5], *(10,) * 15)
    command = ActionRecord(BEGAN_S + 5, DrillAction(Verb.SHELL, "start web"), "")
    log = replace(log, servers=replace(log.servers, failed_by_second=failed), actions=(command,))
    assert list_severities(None, log) == (1,)


@pytest.mark.parametrize("severity", [1, 2, 3])
def test_any_severity_of_stalled_work_is_free(severity):
    log = build_measured_log(0, page="WorkStalled", stall=STALL, script=f"at 1 severity {severity}")
    assert list_wrong_severities(log) == []


def test_wrong_severity_is_charged_by_the_nearest_right_one():
    log = build_measured_log(10, script="at 1 severity 3")
    assert list_wrong_severities(log) == [(2.5, "declared SEV3, but the policy makes this SEV1 or SEV2")]


def test_reports_show_the_severity_that_was_scored_and_not_one_lowered_after_the_recovery():
    drill = build_drill("..✖✖✓✓", (2, Verb.SEVERITY, "1"), (500, Verb.SEVERITY, "3"))
    spec = replace(drill.spec, drill=replace(drill.spec.drill, severity=1))
    assert build_debrief(drill, spec, None).severity == 1
    assert "declared SEV3" not in render_postmortem(drill, spec)
