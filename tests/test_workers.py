"""The scheduler runs every test once, within the CPU budget, and keeps a group on one worker."""

import json
import os
import random
import subprocess
import sys
from itertools import pairwise
from types import SimpleNamespace

import psutil
import pytest
from xdist.remote import Producer

from cluster.processes.ports import FIRST_PORT_VARIABLE
from tests import costs, workers
from tests.costs import Cost
from tests.groups import Group, Stage
from tests.scenarios.faultline_runs import ROOT
from tests.test_tiers import run_pytest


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
    monkeypatch.setattr(workers, "CORES", 2)
    monkeypatch.setattr(workers, "REAL_TIME_SHARE", 0.75)

    def start_scheduler(plan, worker_count, recorded=()):
        (tmp_path / "plan").write_text(json.dumps(plan))
        config = SimpleNamespace(getvalue=lambda _: ["popen"] * worker_count, getoption=lambda _: None)
        scheduler = workers.StagedScheduling(
            config, Producer("tests", enabled=False), tmp_path / "plan", dict(recorded)
        )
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


def test_each_test_runs_once_and_within_the_limits(start):
    rng = random.Random(1)
    for _ in range(300):
        plan = [Group(rng.choice(list(Stage)), rng.choice("abc")) for _ in range(rng.randrange(20))]
        recorded = {group: Cost(8, rng.choice([1, 4, 8, 16])) for group in plan}
        scheduler = start(plan, rng.randint(1, 7), recorded)
        steps = run_all(scheduler, rng.choice)
        assert sorted(test for worker in scheduler.nodes for test in worker.finished) == list(range(len(plan)))
        for worker in scheduler.nodes:
            is_deterministic = [plan[test].stage is Stage.DETERMINISTIC for test in worker.finished]
            assert is_deterministic == sorted(is_deterministic)
        for step in steps:
            real_time = [plan[test] for test in step if plan[test].stage is not Stage.DETERMINISTIC]
            assert len(step) - len(real_time) <= 3
            if len(real_time) > 1:
                assert {group.stage for group in real_time} == {Stage.PROCESSES}
                assert sum(recorded[group].cpu_s / 8 for group in real_time) <= 1.5


def test_light_groups_run_beside_the_longest_one_and_the_deterministic_tests(start):
    real_time = {"x": Cost(10, 1), "y": Cost(10, 1), "z": Cost(10, 1), "H": Cost(20, 20), "L": Cost(30, 30)}
    recorded = {Group(Stage.PROCESSES, name): cost for name, cost in real_time.items()}
    groups = [Group(Stage.DETERMINISTIC, "a"), Group(Stage.DETERMINISTIC, "b"), *recorded]
    plan = [group for group in groups for _ in range(6)]
    steps = ["".join(sorted(plan[test].name for test in step)) for step in run_all(start(plan, 6, recorded))]
    assert steps[:30] == ["Labxyz"] * 30


def test_queued_test_of_a_crashed_worker_is_reassigned(start):
    scheduler = start([(Stage.DETERMINISTIC, "a")] * 6 + [(Stage.PROCESSES, "b")], 2)
    crashed, survivor = scheduler.nodes
    assert scheduler.remove_node(crashed) == "test0"
    run_all(scheduler)
    assert sorted(survivor.finished) == [1, 2, 3, 4, 5, 6]


BURN_A_SECOND = "import time\nwhile time.process_time() < 1: pass\n"
STAGED_TESTS = f"""
import os, signal, subprocess, sys, pytest

NICENESS = os.nice(0)

@pytest.mark.processes
def test_gossip_storm():
    subprocess.run([sys.executable, "-c", {BURN_A_SECOND!r}])

@pytest.mark.processes
@pytest.mark.parametrize("number", range(3))
def test_real_time(number):
    assert os.nice(0) == NICENESS

@pytest.mark.parametrize("number", range(5))
def test_deterministic(number):
    assert os.nice(0) >= 19
    assert round(signal.getitimer(signal.ITIMER_REAL)[0], -3) == 3_000
"""


@pytest.mark.processes  # otherwise every inner worker would inherit the lowest priority
def test_real_xdist_sets_priorities_and_reports_costs(tmp_path):
    (tmp_path / "test_staged.py").write_text(STAGED_TESTS)
    command = [sys.executable, "-m", "pytest", "-p", "tests.conftest", "-n", "2", "--basetemp", tmp_path / "temp"]
    command += ["--exhaustive", "--save-costs", "costs.csv", "--timeout", "1000"]
    environment = os.environ | {"PYTHONPATH": str(ROOT)}
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout
    assert "deterministic: 5 tests" in done.stdout
    assert "processes: 3 tests" in done.stdout
    assert "alone: 1 tests" in done.stdout
    saved = costs.load(tmp_path / "costs.csv")
    assert {group.stage: cost.cpu_s for group, cost in saved.items()} == {Stage.PROCESSES: 0, Stage.ALONE: 1}


@pytest.mark.exhaustive
def test_misspelled_marker_is_a_collection_error(tmp_path):
    """A worker imports some files before the collection. It finds the sample only in the package `tests`."""
    (tmp_path / "tests").mkdir()
    (tmp_path / "tests/test_typo.py").write_text("import pytest\n@pytest.mark.exhaustve\ndef test_it(): pass\n")
    (tmp_path / "pytest.ini").write_text("[pytest]\ntestpaths = tests\naddopts = --strict-markers\n")
    (tmp_path / "conftest.py").write_text("import tests\ntests.__path__.append('tests')\n")
    done = run_pytest(tmp_path, "-p", "xdist.plugin", "-n", "1", PYTHONSAFEPATH="1")
    assert "ERROR tests/test_typo.py" in done.stdout
    assert "INTERNALERROR" not in done.stdout


@pytest.mark.exhaustive
def test_sampler_counts_a_running_process_once(request):
    sampler = costs.ProcessSampler()
    command = [sys.executable, "-c", BURN_A_SECOND + "print(flush=True)\nopen(0).read()"]
    with psutil.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        sampler.sample(process)
        sampler.sample(process)
    assert round(sampler.cpu_by_test_s[request.node.nodeid]) == 1


def test_only_deterministic_files_with_much_cpu_time_are_reported_as_expensive():
    measured = {
        Group(Stage.DETERMINISTIC, "expensive"): Cost(9, 9),
        Group(Stage.DETERMINISTIC, "on a busy machine"): Cost(9, 1),
        Group(Stage.PROCESSES, "end to end"): Cost(9, 9),
    }
    assert costs.find_expensive_files(measured) == ["expensive"]


@pytest.mark.parametrize("total", [1, 3, 4, 12])
def test_workers_import_each_file_once_between_them(total):
    files = [f"test_{number}.py" for number in range(10)]
    shares = [workers.select_share(files, number, total) for number in range(total)]
    assert [file for share in shares for file in share] == files
    assert max(map(len, shares)) - min(map(len, shares)) <= 1


@pytest.mark.parametrize("total", [1, 6, 18])
def test_workers_and_consecutive_tests_get_different_ports(total, monkeypatch):
    monkeypatch.setenv(FIRST_PORT_VARIABLE, "")
    used = set()
    for number in range(total):
        plugin = workers.SeparatePorts(number, total)
        first_ports = []
        for _ in range(100):
            plugin.pytest_runtest_setup()
            first_ports.append(os.environ[FIRST_PORT_VARIABLE])
        assert all(earlier != later for earlier, later in pairwise(first_ports))
        assert used.isdisjoint(first_ports)
        used.update(first_ports)
