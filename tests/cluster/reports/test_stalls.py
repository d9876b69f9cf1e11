"""Which results of a lab a stall can explain."""

import msgspec
import pytest
from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.reports.report import Reporter
from cluster.telemetry import events as e
from cluster.telemetry.event_types import traffic
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.verdict import ExitCode, RunVerdict, Verdict
from tests.cluster.telemetry.sample_events import fault, light, opened, ops

END = 20 * SECOND


def stall(at_s, duration_s, process="n1"):
    return e.ProcessDelayed(process, round((at_s + duration_s) * SECOND), round(duration_s * SECOND))


def done(text, outcome=CommandOutcome.MISSED, at_us=END):
    return e.CommandDone(at_us, "ada", 1, text, False, "", outcome)


def report(*events, code=ExitCode.VIOLATION, opened_us=0):
    reporter = Reporter()
    reporter.feed([opened(opened_us), *events])
    return msgspec.to_builtins(reporter.stalls.summarize(reporter.view, code))


def qualify_violation(*events):
    reporter = Reporter()
    reporter.feed([opened(0), *events])
    return reporter.stalls.qualify(reporter.view, RunVerdict(Verdict.VIOLATION)).kind


MISSED = done("expect leader within 2s")
FINISHING = traffic.PhaseChanged(END, traffic.PHASE_FINISHING)
VACUOUS = [FINISHING, RunChecked(2 * END, vacuous_reason="too little happened")]
PARTITION = [fault(1, "cut n1 | rest", 4 * SECOND), e.FaultEnded(6 * SECOND, 1, "expired", "")]
UNVERIFIED = [ops(1), light("acked", "unknown", END)]
TIMED_OUT = [ops(1), done("put a 1", CommandOutcome.FAILED), e.AckedWritesVerified(END, 1, 0, ())]
UNAVAILABLE = [FINISHING, ops(END, 80, invoked=100), light("availability", "violated", END)]


def test_report_names_the_longest_relevant_stall():
    assert report(stall(1, 9), stall(18, 1, "c1"), e.SupervisorTick(END, 0, 2_100_000), MISSED) == {
        "scheduling_delays_ms": {"c1": 1000, "n1": 9000, "supervisor": 2100},
        "stall": {"process": "supervisor", "at_s": 17.9, "duration_s": 2.1, "explains_verdict": True},
        "notes": ["the host stalled for 2.1 s at 17.9 s, which can explain the missed 'expect leader within 2s'"],
    }


@pytest.mark.parametrize(
    ("events", "code", "at_s", "duration_s", "outside_s"),
    [
        pytest.param([MISSED], ExitCode.VIOLATION, 19, 0.6, 17, id="within"),
        pytest.param([done("expect writes for 60s")], ExitCode.VIOLATION, 19, 0.3, 17, id="for"),
        pytest.param(UNAVAILABLE, ExitCode.VIOLATION, 5, 1.2, 21, id="availability"),
        pytest.param(UNVERIFIED, ExitCode.UNKNOWN, 15, 3, 5, id="final reads"),
        pytest.param(TIMED_OUT, ExitCode.UNKNOWN, 17, 1.5, 5, id="command"),
        pytest.param(VACUOUS, ExitCode.UNKNOWN, 5, 6, 21, id="vacuous"),
        pytest.param([*PARTITION, *VACUOUS], ExitCode.UNKNOWN, 4, 0.8, 7, id="idle partition"),
        pytest.param([FINISHING, ops(2 * END, 0)], ExitCode.UNKNOWN, 5, 6, 35, id="no success"),
        pytest.param([*TIMED_OUT, light("x", "unknown", 2 * END)], ExitCode.UNKNOWN, 35, 3, 17, id="unknown check"),
        pytest.param([MISSED], ExitCode.VIOLATION, 17.45, 0.5, 20, id="just before the window"),
        pytest.param([done("expect leader within 200ms")], ExitCode.VIOLATION, 19.9, 0.1, 19.6, id="shortest stall"),
    ],
)
def test_stall_must_overlap_the_window_and_be_long_enough(events, code, at_s, duration_s, outside_s):
    assert report(*events, stall(at_s, duration_s), code=code)["stall"]["explains_verdict"]
    assert report(*events, stall(at_s, duration_s / 2), code=code)["stall"] is None
    assert report(*events, stall(outside_s, duration_s), code=code)["stall"] is None
    assert report(*events, stall(at_s, duration_s), code=ExitCode.PASS)["stall"] is None


@pytest.mark.parametrize(
    "violation",
    [
        light("acked", "violated", END),
        light("linearizable", "violated", END),
        e.AckedWritesVerified(END, 1, 1, ()),
        e.UnexpectedExit(END, "n2", 100, "exit code 1", "", 1, (), crashed=True),
        done("expect no writes for 2s"),
        done("expect leader within 1s", at_us=2 * SECOND),
    ],
)
def test_stall_does_not_excuse_other_violations(violation):
    assert report(stall(17, 3), violation)["stall"] is None
    both = report(stall(17, 3), violation, MISSED)
    assert not both["stall"]["explains_verdict"]
    assert both["notes"][0].endswith("but not every violation")
    assert qualify_violation(stall(17, 3), violation) is Verdict.VIOLATION
    assert qualify_violation(stall(17, 3), violation, MISSED) is Verdict.VIOLATION


@pytest.mark.parametrize("events", [[MISSED], UNAVAILABLE])
def test_missed_bound_that_a_stall_explains_is_unknown(events):
    assert qualify_violation(*events) is Verdict.VIOLATION
    assert qualify_violation(stall(17, 3), *events) is Verdict.UNKNOWN
    assert report(stall(17, 3), *events, code=ExitCode.UNKNOWN) == report(stall(17, 3), *events)


def test_injected_pause_is_not_a_stall():
    pause = fault(1, "pause n1,n2", 10 * SECOND, targets=("n1", "n2"))
    paused = report(pause, e.FaultEnded(END, 1, "expired", ""), stall(10.1, 10), MISSED)
    assert paused == {"scheduling_delays_ms": {}, "stall": None, "notes": []}

    resumed = replace(pause, targets=("n2",), changed_us=15 * SECOND)
    later = report(pause, resumed, stall(10.1, 5), stall(18, 1), stall(18, 2, "n3"))
    assert later["scheduling_delays_ms"] == {"n1": 1000, "n3": 2000}


@pytest.mark.parametrize(
    ("opened_s", "events"), [(12, []), (2, [traffic.PhaseChanged(12 * SECOND, traffic.PHASE_RUNNING)])]
)
def test_window_of_a_vacuous_run_begins_with_the_workload(opened_s, events):
    found = report(*events, *VACUOUS, stall(15, 2), code=ExitCode.UNKNOWN, opened_us=opened_s * SECOND)["stall"]
    assert found["at_s"] == 15 - opened_s


def test_window_of_an_unfinished_workload_lasts_until_now():
    assert report(ops(END, 0), stall(5, 6), code=ExitCode.UNKNOWN)["stall"]


def test_stall_is_not_blamed_for_a_part_of_the_run_that_went_well():
    assert report(ops(END), light("availability", "ok", END), stall(5, 1), MISSED)["stall"] is None
    dropped = traffic.TrafficCounted(END, drops_by_fault={1: 7})
    assert report(*PARTITION, dropped, *VACUOUS, stall(4, 0.8), code=ExitCode.UNKNOWN)["stall"] is None
