"""Drivers, checks and presets in real time."""

import pytest

import faultline
from cluster.telemetry.event_types.traffic import PHASE_FAILED
from tests.e2e.shop import check_table, describe_shop, describe_store
from tests.e2e.test_servers import finish, start_text
from tests.programs import require
from tests.tui.modes.own.test_servers import UI
from tests.tui.row_text import joined_text
from tui.modes.own.panes import checker, pulse, topology
from tui.modes.registry import load_modes_for

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive]


def draw(view):
    return joined_text([row for pane in (pulse, topology, checker) for row in pane.rows(view, UI, 80, 14)])


async def test_check_finds_a_retry_after_a_lost_response(labs):
    lab = await start_text(labs, describe_shop())
    screen = draw(await lab.until(lambda view: view.traffic.counts.answered >= 10))
    assert "? charged-once: checked at the end" in screen
    assert "✓ charged-once" not in screen
    await lab.order("truncate api>shop 1B")
    await lab.until(lambda view: view.traffic.counts.effective_faults)
    view = await finish(lab)
    assert view.checks["charged-once"].state == "violated"
    screen = draw(view)
    assert "VIOLATION: order" in screen
    assert "finished" in screen
    assert "raft" not in load_modes_for(view).by_name


async def test_failed_check_keeps_both_streams(labs):
    check = check_table("audit", "echo old call >&2; echo charged twice", "precheck = false")
    status = (await finish(await start_text(labs, describe_shop(check)))).checks["audit"]
    assert (status.evidence, status.output.stderr.head) == ("charged twice", ("old call",))


@pytest.mark.parametrize(("line", "state"), [("tail", "unknown"), ("head", "violated")])
async def test_check_that_names_only_the_last_work_of_a_stopped_driver_is_undecided(labs, line, state):
    lab = await start_text(labs, describe_store(line + " -1 {store.data}/stored"))
    await lab.until(lambda view: view.traffic.counts.answered >= 10)
    status = (await finish(lab)).checks["no-phantoms"]
    assert (status.state, "stopped a driver" in status.evidence) == (state, state == "unknown")


async def test_check_that_fails_at_first_ends_the_run_before_a_driver_starts(labs):
    lab = await start_text(labs, describe_shop(check_table("typo", "echo no such table")))
    assert (lab.view.traffic.phase, lab.view.traffic.is_usage_error) == (PHASE_FAILED, True)
    assert lab.view.traffic.failure.startswith("check.typo failed before the work began: no such table;")
    assert lab.view.nodes["n2"].epoch == 0


async def test_first_check_can_use_the_data_directory_of_a_driver(labs):
    lab = await start_text(labs, describe_shop(check_table("audit", "touch {shop.data}/confirmed")))
    assert not lab.view.traffic.failure


def test_presets_keep_acknowledged_writes_through_a_crash(tmp_path):
    require("postgres")
    require("redis-server")
    sql, redis = "psql -XAtq {db.url} -c", "redis-cli -u {cache.url}"
    write = f'{redis} set n 5; {sql} "CREATE TABLE t AS SELECT 5"'
    (tmp_path / "app.toml").write_text(
        "server.db.preset = 'postgres'\nserver.cache.preset = 'redis'\n"
        f"[setup.write]\ndepends_on = ['db', 'cache']\ncommand = ['/bin/sh', '-ec', '{write}']\n"
        "[server.shop]\ndriver = true\non_exit = 'restart'\n"
        "command = ['redis-cli', '-u', '{cache.url}', '-r', '10', 'ping']\n"
        + check_table("kept", f'test "$({redis} get n)$({sql} "TABLE t")" = 55')
    )
    with faultline.SyncLab(servers=tmp_path / "app.toml") as lab:
        lab.run("crash db,cache for 1ms")
        report = lab.finish()
    assert (report.verdict, report.checks["kept"].checked) == ("pass", 1)


async def test_heal_does_not_repeat_the_work_of_a_finished_driver(tmp_path):
    (tmp_path / "shop.toml").write_text(describe_shop())
    async with faultline.Lab(servers=tmp_path / "shop.toml", params={"orders": 12}) as lab:
        async for event in lab.events():
            if isinstance(event, faultline.NodeChanged) and event.state == "down":
                break
        await lab.heal()
        report = await lab.finish()
    assert report.verdict == "pass"
