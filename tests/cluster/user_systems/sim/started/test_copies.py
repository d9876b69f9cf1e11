"""A cell that runs in a copy of the started application is the same as one that starts it again."""

import shutil
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.user_systems.app_cells import simulated
from cluster.user_systems.app_cells.runs import Fault
from cluster.user_systems.application.habits import learn_habits
from cluster.user_systems.sim.servers.run import ServerRun
from cluster.user_systems.sim.started import application
from tests.e2e.cli_process import ROOT, environment
from tests.namespaces import AS_ORDINARY_USER, needs_namespaces
from tests.programs import needs
from tui.cli.app.app import _open_runner

pytestmark = [pytest.mark.exhaustive, needs("native")]

WORK_US = 2 * SECOND
FILE = """
time_to_recover = "10s"
[param]
manner = "plain"
reset = "true"
[setup.reset]
command = ["sh", "-c", "cd {dir}; {param.reset}"]
[server.hoard]
depends_on = ["reset"]
command = ["{python}", "-S", "{dir}/hoarder.py", "serve", "{http}", "{data}", "{param.manner}"]
ports = ["http"]
proxied = ["http"]
[server.user]
driver = true
command = ["{python}", "-S", "{dir}/hoarder.py", "drive", "{hoard.http.proxy}"]
"""
LOST = Fault(verb="lose-response", targets=("n2",), after="POST /hoard", at_us=0, tail_us=SECOND)
CRASH = Fault(verb="crash", targets=("n1",), at_us=SECOND, for_us=SECOND // 2, tail_us=SECOND)


@pytest.fixture
def file(tmp_path):
    shutil.copy(Path(__file__).with_name("hoarder.py"), tmp_path)
    path = tmp_path / "app.toml"
    path.write_text(FILE)
    return path


@pytest.fixture
def start(file):
    """Run both baselines, and return the runner, the second baseline and the application's habits."""
    with ExitStack() as stack:

        def run(**params):
            runner = stack.enter_context(_open_runner(str(file), params, 0, is_real_time=False))
            baseline = runner.run_baseline(WORK_US)
            habits = learn_habits(runner.file.servers, baseline.records.result.work, baseline.ended_us, set())
            return runner, runner.repeat_baseline(baseline, WORK_US), habits

        yield run


def run_both_ways(runner, fault, monkeypatch):
    fresh = replace(runner, start_hash="").run_cell(fault)
    with monkeypatch.context() as patch:
        patch.setattr(simulated, "run_program", pytest.fail)
        copied = runner.run_cell(fault)
    assert copied.outcome == fresh.outcome
    assert copied.items[1:] == fresh.items[1:]  # the first has the real time
    return copied


def test_copies_keep_every_kind_of_state_and_do_not_affect_each_other(start, monkeypatch):
    runner, second, habits = start()
    assert second.start_note == ""
    assert second.outcome == runner._run_fresh(second.outcome.setup).outcome
    for fault in (LOST, CRASH, LOST):
        assert run_both_ways(runner, replace(fault, baseline=habits), monkeypatch).strike is not None


def test_another_worker_starts_the_application_once_by_itself(start, monkeypatch):
    runner, _, habits = start()
    runner.close()
    run_both_ways(runner, replace(LOST, baseline=habits), monkeypatch)


def test_failure_of_the_keeper_is_named_and_the_cell_starts_again(start, monkeypatch):
    planted = "from cluster.user_systems.sim.started import keeper; keeper.Pipe = lambda: 1 / 0\ngc.freeze()"
    monkeypatch.setattr(application, "_STARTER", application._STARTER.replace("gc.freeze()", planted))
    _, second, _ = start()
    assert second.verdict.name == "PASS"
    assert "the process that kept its copy failed at <string>:5: ZeroDivisionError" in second.start_note


def test_control_run_of_a_cell_is_a_copy_too(start, monkeypatch):
    runner, _, habits = start(manner="fragile")
    controls = []
    run_control = ServerRun._run_control
    monkeypatch.setattr(ServerRun, "_run_control", lambda run, goal: controls.append(goal) or run_control(run, goal))
    run = run_both_ways(runner, replace(CRASH, baseline=habits), monkeypatch)
    assert (list(run.records.violations), len(controls)) == (["recovery"], 1)  # only the fresh run is in this process


@pytest.mark.parametrize(
    ("params", "reason"),
    [
        ({"manner": "unread"}, "a program has unread data in a socket pair"),
        ({"reset": "echo 0 >count"}, "a program changes a file outside {data}"),
    ],
)
def test_application_that_cannot_be_copied_starts_again_for_each_cell(start, params, reason):
    runner, second, habits = start(**params)
    assert second.start_note == f"each cell starts the application again, because {reason}"
    assert runner.run_cell(replace(LOST, baseline=habits)).verdict.name == "PASS"


def test_copy_that_differs_from_the_baseline_is_not_used(file):
    with _open_runner(str(file), {}, 0, is_real_time=False) as runner:
        baseline = runner.run_baseline(WORK_US)
        planted = replace(baseline, outcome=replace(baseline.outcome, trace_hash="0"))
        assert "did not repeat the run without faults exactly" in runner.repeat_baseline(planted, WORK_US).start_note
        assert runner.start_hash == ""


def test_setup_step_resets_what_only_a_cell_has_left_outside(start, file):
    runner, second, habits = start(manner="untidy", reset="rm -rf left")
    assert second.start_note == ""
    first, again = (runner.run_cell(replace(CRASH, baseline=habits)) for _ in range(2))
    assert file.with_name("left").is_dir()
    assert again.outcome == first.outcome


@needs_namespaces
def test_copy_needs_no_privilege(file):
    command = [sys.executable, "-P", "-m", "tui", "app", str(file), "--for=2s", "--only=response lost", "--details"]
    variables = environment(file.parent) | {"PYTHONPATH": str(ROOT)}
    result = subprocess.run(
        [*AS_ORDINARY_USER, *command], cwd=file.parent, env=variables, capture_output=True, text=True, check=False
    )
    assert result.returncode == 0, result.stderr
    assert "the application again" not in " ".join(result.stdout.split())
