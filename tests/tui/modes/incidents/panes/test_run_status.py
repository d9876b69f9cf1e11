"""Display states of a run's processes."""

from msgspec.structs import replace

from tests.tui.golden.recorded_runs import incidents_at
from tui.modes.incidents.panes.run_status import display_state


def test_stopped_run_has_no_running_processes() -> None:
    run = incidents_at(0.1, ("broken",)).runs["broken"]
    working = next(process for process in run.processes.values() if process.state == "up")
    assert display_state(working, run) == "up"
    assert display_state(working, replace(run, lost_reason="stopped before completion")) == "exited"
