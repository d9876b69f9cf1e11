"""Suspending requires job control. `tests/e2e/test_dashboard.py` tests it in a real terminal."""

import subprocess
import sys

import pytest

from tests.tui.running_app import dashboard, painted, toasts

pytestmark = pytest.mark.exhaustive


async def test_suspend_is_rejected_without_job_control() -> None:
    async with dashboard() as (app, _, pilot):
        await pilot.press("ctrl+z")
        await painted(pilot)
        assert "cannot suspend" in toasts(app)[-1]


@pytest.mark.processes
@pytest.mark.parametrize(
    ("settings", "waits"),
    [({"start_new_session": True}, False), ({"process_group": 0}, True)],
    ids=["a session of its own", "a job"],
)
def test_job_control_detection(settings: dict[str, object], waits: bool) -> None:
    code = "from tui.terminal.suspend import has_job_control; print(has_job_control())"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True, **settings)  # type: ignore[call-overload]
    assert done.stdout == f"{waits}\n"
