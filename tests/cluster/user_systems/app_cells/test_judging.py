"""A cell or a baseline in which no check fails can still prove nothing."""

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.sim.sweep.engines import serial_engine
from cluster.telemetry.applications.work import FailingKind, RequestKind, StalledKind, Work
from cluster.telemetry.event_types.check_output import CheckOutput, Excerpt
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import CheckStatusChanged, FaultBegan, UnexpectedExit
from cluster.telemetry.verdict import RunVerdict, Verdict
from cluster.user_systems.app_cells.judging import CellResult, judge_run, try_cell
from cluster.user_systems.app_cells.runs import Fault, Run
from cluster.user_systems.app_cells.sweep import TableOptions, TableSweep
from cluster.user_systems.app_cells.unseen import UnseenRoute
from tests.cluster.user_systems.app_cells.traffic import DB, FILE, USER, Traffic

UNCHECKED_FILE = replace(FILE, checks=())
RECOVERED = RequestKind(caller="user", target="db", shape="RPUSH orders", succeeded=11, before=10, after=1)
PASSED = CellResult(state="pass")
NO_CHECK = "user exited with an error, and the file has no check that could judge the result"


def build_run(kinds, *events):
    crash = FaultBegan(SECOND, 1, "crash", f"crash {DB}", "crash", (DB,), 0, "script")
    result = RunChecked(3 * SECOND, work=Work(kinds=tuple(kinds)))
    return Run(items=[crash, *events, result], verdict=Verdict.PASS, reason="")


@pytest.mark.parametrize(
    ("file", "exit_code", "expected"),
    [
        pytest.param(
            UNCHECKED_FILE, 1, CellResult(state="unknown", reason=NO_CHECK, exited=("user",)), id="error, no check"
        ),
        pytest.param(FILE, 1, CellResult(state="pass", exited=("user",)), id="error, a check"),
        pytest.param(UNCHECKED_FILE, 0, PASSED, id="no error, no check"),
    ],
)
def test_driver_that_exits_with_an_error_passes_only_if_the_file_has_a_check(file, exit_code, expected):
    driver_exit = UnexpectedExit(2 * SECOND, USER, 0, "", "", exit_code, (), crashed=bool(exit_code))
    assert judge_run(file, build_run([RECOVERED], driver_exit)) == expected


def test_cell_that_ends_unlike_the_baseline_proves_nothing():
    detail = ViolationDetail(values=("`GET price` from worker to db",))
    run = build_run(
        [RECOVERED], CheckStatusChanged(2 * SECOND, "recovery", "unknown", "it is not sent", 0, detail=detail)
    )
    expected = CellResult(state="unknown", reason="it is not sent", is_changed=True, dropped=detail.values)
    assert judge_run(FILE, run) == expected


@pytest.mark.parametrize(("fails_by_itself", "state"), [(False, "fail"), (True, "unknown")])
def test_outage_in_real_time_is_compared_with_a_baseline_that_outlasts_its_start(fails_by_itself, state):
    stalled = StalledKind(kind=RECOVERED, nodes=(USER, DB), succeeded_us=20 * SECOND, interval_us=SECOND, error="507")
    outage = CheckStatusChanged(110 * SECOND, "recovery", "violated", "fails", 0, ViolationDetail(stalled=stalled))

    def run_baseline(work_us):
        has_failed = fails_by_itself and work_us > 21 * SECOND
        failing = (FailingKind(kind=RECOVERED, failures=9, error="507"),) if has_failed else ()
        return Run(items=[RunChecked(work_us, work=Work(failing=failing))], verdict=Verdict.PASS, reason="")

    runner = SimpleNamespace(file=FILE, run_baseline=run_baseline, run_cell=lambda _: build_run([RECOVERED], outage))
    result = try_cell(runner, Fault(verb="crash", targets=(DB,), at_us=SECOND, tail_us=SECOND)).result
    assert result.state == state
    assert result.reason.endswith("add `expect_status = [507]` to [server.db]") == fails_by_itself


def sweep(*only, file=FILE, **baseline):
    """Return the table of an application that recovers in every cell. `baseline` replaces fields of that run."""
    traffic = Traffic()
    traffic.call("RPUSH", "orders", "A100", source=USER)
    run = replace(traffic.finish(), **baseline)
    runner = SimpleNamespace(file=file, run_baseline=lambda work_us: run, run_cell=lambda fault: build_run([RECOVERED]))
    runner.repeat_baseline = lambda *_: run
    return TableSweep(runner, TableOptions(only=only), serial_engine, save=None).run()


def test_baseline_that_stops_working_ends_the_table_before_any_cell():
    table = sweep(verdict=Verdict.UNKNOWN, reason="worker is still silent")
    assert table.derive_verdict() == RunVerdict(Verdict.UNKNOWN, "without any fault, worker is still silent")
    assert table.results == {}


def test_baseline_that_keeps_working_is_followed_by_every_cell():
    table = sweep()
    assert table.derive_verdict().kind is Verdict.PASS
    assert table.results == dict.fromkeys(table.cells, PASSED)


def run_until_stop(finding, *, has_fault=False):
    """Return a run whose driver is stopped just after it has stored the order A101."""
    traffic = Traffic()
    traffic.call("RPUSH", "orders", "A100", source=USER)
    traffic.call("RPUSH", "orders", "A101", source=USER)
    traffic.stop_driver()
    run = traffic.finish()
    items = [FaultBegan(1, 1, "crash", f"crash {DB}", "crash", (DB,), 0, "script")] if has_fault else []
    items += run.items
    if not finding:
        return replace(run, items=items)
    failure = CheckStatusChanged(SECOND, "paid", "violated", finding, 1, output=CheckOutput(Excerpt((finding,))))
    return replace(run, items=[*items, failure], verdict=Verdict.VIOLATION)


@pytest.mark.parametrize(
    ("finding", "later_finding", "is_doubted"),
    [
        ("A101", "A101", True),
        ("A100", "", False),
        ("totals differ", "", True),
        ("totals differ", "totals differ", False),
    ],
)
def test_failure_that_the_stop_signal_explains_is_undecided(finding, later_finding, is_doubted):
    def run_baseline(work_us):
        return run_until_stop(later_finding if work_us % SECOND else finding)

    def run_cell(fault):
        return run_until_stop(later_finding if fault.tail_us % SECOND else finding, has_fault=True)

    runner = SimpleNamespace(file=FILE, run_baseline=run_baseline, run_cell=run_cell)
    result = try_cell(runner, Fault(verb="crash", targets=(DB,), at_us=SECOND, tail_us=SECOND)).result
    assert (result.state, "stopped a driver" in result.reason) == ("unknown" if is_doubted else "fail", is_doubted)
    if is_doubted:
        verdict = TableSweep(runner, TableOptions(), serial_engine, save=None).run().derive_verdict()
        assert (verdict.kind, "stopped a driver" in verdict.reason) == (Verdict.UNKNOWN, True)


BYPASS = UnseenRoute("worker", "db", "db", "client", has_proxy=True, is_connected=False)


@pytest.mark.parametrize(
    ("only", "verdict"),
    [
        ((), Verdict.VACUOUS),
        (("response lost",), Verdict.VACUOUS),
        (("user to db",), Verdict.PASS),
        (("user to db ... response lost", "restart of db"), Verdict.PASS),
    ],
)
def test_route_that_bypasses_its_proxy_is_untested_unless_others_are_named(only, verdict):
    result = sweep(*only, unseen=(BYPASS,)).derive_verdict()
    assert (result.kind, "worker to db" in result.reason) == (verdict, verdict is Verdict.VACUOUS)


def test_optional_server_may_be_reached_without_its_proxy():
    file = replace(FILE, servers=tuple(replace(each, is_optional=each.node == DB) for each in FILE.servers))
    assert sweep(file=file, unseen=(BYPASS,)).derive_verdict().kind is Verdict.PASS
