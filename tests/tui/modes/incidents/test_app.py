"""The run screen and the records overlay in the running app."""

from pathlib import Path

import pytest

from scenarios.catalog import load_incident
from scenarios.verdict.verdicts import compute_verdict, write_verdict
from tests.scenarios.run_dirs import charged, stale_lock_run
from tests.tui.builders import ui_state
from tests.tui.fake_session import FakeSession
from tests.tui.running_app import painted, text_of
from tests.tui.sample_raft_gossip import healthy
from tui.app import DashboardOptions, FaultlineApp
from tui.modes.incidents.mode import IncidentsMode
from tui.modes.incidents.screens.records import RecordsScreen

pytestmark = pytest.mark.exhaustive


async def test_enter_on_a_violation_opens_its_raw_records(tmp_path: Path) -> None:
    run_dir = stale_lock_run(
        tmp_path / "20260101-000000.000-stale-lock-holder-broken", [charged("order-1", who) for who in ("w2", "w1")]
    )
    write_verdict(run_dir, compute_verdict(load_incident("stale-lock-holder"), run_dir, 1.0))
    ui = ui_state(screen="run", slug="stale-lock-holder", has_lab=False)
    app = FaultlineApp(
        FakeSession(),
        healthy(),
        ui,
        dashboard_options=DashboardOptions(
            [IncidentsMode(tmp_path)],
            on_start=lambda app: app.context.controller_for_class(IncidentsMode).show_stored_run(run_dir),
        ),
    )
    async with app.run_test(size=(120, 36)) as pilot:
        while "FAIL" not in text_of(app, "title"):
            await pilot.pause()
        await pilot.press("e")
        await painted(pilot)
        assert "order-1: charged by w2, and again by w1" in text_of(app, "incident_verdict")
        await pilot.press("enter")
        await painted(pilot)
        assert isinstance(app.screen, RecordsScreen)
        text = text_of(app, "overlay")
        assert "ledger/payd.jsonl:1" in text
        assert '"caller":"w2"' in text
        await pilot.press("escape", "5")
        await painted(pilot)
        assert app.store.ui.screen == "incidents"
        assert "Stale lock holder" in text_of(app, "incidents")


@pytest.mark.parametrize(("key", "screen"), [("6", "faults"), ("tab", "run")])
async def test_footer_keys_work_in_the_records_overlay(tmp_path: Path, key: str, screen: str) -> None:
    run_dir = stale_lock_run(
        tmp_path / "20260101-000000.000-stale-lock-holder-broken", [charged("order-1", who) for who in ("w2", "w1")]
    )
    write_verdict(run_dir, compute_verdict(load_incident("stale-lock-holder"), run_dir, 1.0))
    ui = ui_state(screen="run", slug="stale-lock-holder")
    app = FaultlineApp(
        FakeSession(),
        healthy(),
        ui,
        dashboard_options=DashboardOptions(
            [IncidentsMode(tmp_path)],
            on_start=lambda app: app.context.controller_for_class(IncidentsMode).show_stored_run(run_dir),
        ),
    )
    async with app.run_test(size=(120, 36)) as pilot:
        while "FAIL" not in text_of(app, "title"):
            await pilot.pause()
        await pilot.press("e")
        await painted(pilot)
        await pilot.press("enter")
        await painted(pilot)
        assert isinstance(app.screen, RecordsScreen)
        before = app.focused_pane()
        await pilot.press(key)
        await painted(pilot)
        assert not isinstance(app.screen, RecordsScreen)
        assert app.store.ui.screen == screen
        assert app.focused_pane() != before
