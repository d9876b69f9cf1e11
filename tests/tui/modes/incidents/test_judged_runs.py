"""Keys pressed between a run's verdict and the end of its shutdown."""

import asyncio
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.tui.golden.recorded_runs import incidents_at
from tests.tui.modes.incidents.test_controller import Bench
from tests.tui.modes.incidents.test_runs import SLUG, Kept, opened
from tui.modes.incidents import runs as runs_module
from tui.modes.incidents.setting_values import editable_values


async def test_run_requested_after_the_verdict_waits_for_shutdown(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    may_leave = asyncio.Event()

    class Slow(Kept):
        async def close(self) -> None:
            await may_leave.wait()

    monkeypatch.setattr(runs_module, "RunSession", Slow)
    house = await opened(tmp_path)
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(house.incident_runs.run(SLUG, ("broken",)))
        await house.until(lambda view: view.is_shutting_down)
        again = tasks.create_task(house.incident_runs.run(SLUG, ("canonical",)))
        await asyncio.wait([again], timeout=0)
        may_leave.set()
    assert house.incident_runs.view.runs.keys() == {"broken", "canonical"}


def test_setting_changed_after_the_verdict_applies_to_the_next_run() -> None:
    over = incidents_at()
    leaving = replace(over, running_variants=("broken",), overrides={"broken": {"fencing": "on"}})
    assert leaving.is_shutting_down
    assert editable_values(leaving, "broken")["fencing"] == "on"
    assert not replace(leaving, queued_variants=("canonical",)).is_shutting_down
    assert incidents_at(1.0).accepts_commands("broken")
    assert Bench(replace(over, running_variants=("broken",))).press("t").incident_runs.asked == [
        ("choose", "broken", "fencing", "on")
    ]
