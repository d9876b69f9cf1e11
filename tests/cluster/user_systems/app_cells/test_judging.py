"""A cell or a baseline in which no check fails can still prove nothing."""

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.sim.sweep.engines import serial_engine
from cluster.telemetry.applications.work import RequestKind, Work
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.events import FaultBegan, UnexpectedExit
from cluster.telemetry.verdict import RunVerdict, Verdict
from cluster.user_systems.app_cells.judging import CellResult, judge_run
from cluster.user_systems.app_cells.runs import Run
from cluster.user_systems.app_cells.sweep import TableOptions, TableSweep
from tests.cluster.user_systems.app_cells.traffic import DB, FILE, USER, WORKER, Traffic

UNCHECKED_FILE = replace(FILE, checks=())
RECOVERED = RequestKind(caller="user", target="db", shape="RPUSH orders", succeeded=11, before=10, after=1)
PASSED = CellResult(state="pass")
NO_CHECK = "user exited with an error, and the file has no check that could judge the result"


def build_run(kinds, *events, change=""):
    crash = FaultBegan(SECOND, 1, "crash", f"crash {DB}", "crash", (DB,), 0, "script")
    result = RunChecked(3 * SECOND, work=Work(kinds=tuple(kinds), change=change))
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
    run = build_run([RECOVERED], change="worker is still silent")
    assert judge_run(FILE, run) == CellResult(state="unknown", reason="worker is still silent", is_changed=True)


def sweep(doubt="", statuses=(), source=USER):
    """Return the table of an application that recovers in every cell, and whose baseline has this doubt."""
    traffic = Traffic()
    traffic.call("RPUSH", "orders", "A100", source=USER)
    for status in statuses:
        response = b"HTTP/1.1 %d X\r\nContent-Length: 0\r\n\r\n" % status
        traffic.talk(b"POST /orders HTTP/1.1\r\n\r\n", response, source=source)
    run = traffic.finish()
    *items, result = run.items
    result = replace(result, work=replace(result.work, doubt=doubt))
    runner = SimpleNamespace(
        file=FILE,
        run_baseline=lambda work_us: replace(run, items=[*items, result]),
        run_cell=lambda fault: build_run([RECOVERED]),
    )
    return TableSweep(runner, TableOptions(), serial_engine, save=None).run()


def test_baseline_that_stops_working_ends_the_table_before_any_cell():
    table = sweep("the last `RPUSH orders` requests to db all failed")
    reason = "without any fault, the last `RPUSH orders` requests to db all failed; fix that first"
    assert table.derive_verdict() == RunVerdict(Verdict.UNKNOWN, reason)
    assert table.results == {}


def test_baseline_that_turns_to_a_redirect_gets_a_remark_but_can_pass():
    table = sweep(statuses=[201] * 3 + [302] * 5)
    redirect = "`POST /orders` worked at first, but its last 5 requests were redirected (302 X)"
    [remark] = table.remarks
    assert remark.startswith(f"without any fault, {redirect};")
    assert table.derive_verdict().kind is Verdict.PASS


@pytest.mark.parametrize(
    ("statuses", "source"),
    [
        pytest.param([], USER, id="no HTTP"),
        pytest.param([302] * 9, USER, id="a form that always redirects"),
        pytest.param([200] + [302] * 9, USER, id="after one invalid form"),
        pytest.param([200] * 3 + [302, 200] + [302] * 5, USER, id="now and then"),
        pytest.param([200] * 9 + [302], USER, id="after a logout"),
        pytest.param([200] * 3 + [304] * 9, USER, id="not modified"),
        pytest.param([200] * 3 + [307] * 9, WORKER, id="between servers"),
    ],
)
def test_baseline_that_keeps_working_is_followed_by_every_cell(statuses, source):
    table = sweep(statuses=statuses, source=source)
    assert table.remarks == []
    assert table.derive_verdict().kind is Verdict.PASS
    assert table.results == dict.fromkeys(table.cells, PASSED)
