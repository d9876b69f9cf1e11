"""The scheduler runs every test once, stage by stage, and keeps a group on one worker."""

import json
import os
import random
import subprocess
import sys
from types import SimpleNamespace

import pytest
from xdist.remote import Producer

from scenarios.catalog import load_specs
from tests.scenarios.faultline_runs import ROOT
from tests.thirds import select_incidents
from tests.workers import CONCURRENCY, LONG_MODULES, Stage, StagedScheduling


class Worker:
    """A fake xdist worker."""

    def __init__(self):
        self.gateway = SimpleNamespace(id="gw")
        self.queue = []
        self.finished = []
        self.shutting_down = False

    def send_runtest_some(self, tests):
        self.queue += tests

    def shutdown(self):
        self.shutting_down = True

    @property
    def is_running(self):
        return len(self.queue) + self.shutting_down > 1


@pytest.fixture
def start(tmp_path, monkeypatch):
    monkeypatch.setitem(CONCURRENCY, Stage.DETERMINISTIC, 2)
    monkeypatch.setitem(CONCURRENCY, Stage.PROCESSES, 3)

    def start_scheduler(plan, worker_count):
        (tmp_path / "plan").write_text(json.dumps(plan))
        config = SimpleNamespace(getvalue=lambda _: ["popen"] * worker_count, getoption=lambda _: None)
        scheduler = StagedScheduling(config, Producer("tests", enabled=False), tmp_path / "plan")
        for worker in [Worker() for _ in range(worker_count)]:
            scheduler.add_node(worker)
            scheduler.add_node_collection(worker, [f"test{number}" for number in range(len(plan))])
        scheduler.schedule()
        return scheduler

    return start_scheduler


def run_all(scheduler, choose=lambda running: min(running, key=lambda worker: len(worker.finished))):
    """Finish one running test at a time. Return the tests that were running at each step."""
    steps = []
    while not scheduler.tests_finished:
        running = [worker for worker in scheduler.nodes if worker.is_running]
        assert running, "all workers wait, although tests remain"
        steps.append([worker.queue[0] for worker in running])
        worker = choose(running)
        worker.finished.append(worker.queue.pop(0))
        scheduler.mark_test_complete(worker, worker.finished[-1])
    return steps


def test_each_test_runs_once_in_stage_order_and_within_the_limit(start):
    rng = random.Random(1)
    for _ in range(300):
        plan = [(rng.choice(list(Stage)), rng.choice("abc")) for _ in range(rng.randrange(12))]
        scheduler = start(plan, rng.randint(1, 5))
        steps = run_all(scheduler, rng.choice)
        assert sorted(test for worker in scheduler.nodes for test in worker.finished) == list(range(len(plan)))
        for stage, step in zip(sorted(stage for stage, _ in plan), steps, strict=True):
            assert {plan[test][0] for test in step} == {stage}
            assert len(step) <= CONCURRENCY[stage]


def test_workers_take_whole_groups_and_fill_each_stage(start):
    groups = [(1, "a"), (1, "b"), (2, "c"), (2, "d"), (2, "e")]
    plan = [group for group in groups for _ in range(6)]
    steps = ["".join(sorted(plan[test][1] for test in step)) for step in run_all(start(plan, 3))]
    assert steps[:10] == ["ab"] * 10
    assert steps[12] == "cde"


def test_queued_test_of_a_crashed_worker_is_reassigned(start):
    scheduler = start([(1, "a")] * 6 + [(2, "b")], 2)
    crashed, survivor = scheduler.nodes
    assert scheduler.remove_node(crashed) == "test0"
    run_all(scheduler)
    assert sorted(survivor.finished) == [1, 2, 3, 4, 5, 6]


STAGED_TESTS = """
import pathlib, pytest

@pytest.mark.processes
def test_gossip_storm():
    assert len(list(pathlib.Path().glob("second-*"))) == 3

@pytest.mark.processes
@pytest.mark.parametrize("number", range(3))
def test_second(number):
    assert len(list(pathlib.Path().glob("done-*"))) == 5
    pathlib.Path(f"second-{number}").touch()

@pytest.mark.parametrize("number", range(5))
def test_first(number):
    pathlib.Path(f"done-{number}").touch()
"""


@pytest.mark.exhaustive
def test_real_xdist_runs_and_reports_every_stage(tmp_path):
    (tmp_path / "test_staged.py").write_text(STAGED_TESTS)
    command = [sys.executable, "-m", "pytest", "-p", "tests.conftest", "-n", "3", "--basetemp", tmp_path / "temp"]
    environment = os.environ | {"PYTHONPATH": str(ROOT)}
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout
    assert "stage 1 (deterministic): 5 tests" in done.stdout
    assert "stage 2 (processes): 3 tests" in done.stdout
    assert "stage 3 (alone): 1 tests" in done.stdout


def test_long_modules_exist():
    assert all((ROOT / module).is_file() for module in LONG_MODULES)


def test_every_incident_is_in_exactly_one_third():
    selected = [slug for third in "012" for slug, is_selected in select_incidents(third).items() if is_selected]
    assert sorted(selected) == sorted(spec.slug for spec in load_specs())
