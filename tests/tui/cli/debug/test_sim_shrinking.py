"""Shrinking a real server's failure, in one process and in several."""

import json
import os
import signal
import subprocess
import sys
from contextlib import closing
from itertools import islice
from pathlib import Path

import psutil
import pytest
from msgspec.structs import replace

from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from cluster.user_systems.sim.run.launcher import CUT_SHORT
from cluster.user_systems.sim.search import candidates
from tests.cluster.user_systems.sim.test_driver import make_plan, open_planted
from tests.e2e.cli_process import environment
from tests.programs import needs
from tui.cli import run

pytestmark = [pytest.mark.exhaustive, needs("native", "redis-server")]
CACHE = """
[server.cache]
ports = ["client"]
client = "redis://127.0.0.1:{client}"
command = ["redis-server", "--bind", "127.0.0.1", "--port", "{client}", "--dir", "{data}"]
"""
SWEEP = ("--faults", "crash,pause", "--for", "6s", "--rate", "20", "--seeds", "0..9")
# Stops for good once a worker has finished a run.
STALLED_MAIN = """
import sys, threading
from cluster.user_systems.sim.search import candidates
from tui.cli import main

def stall(*arguments, speculate=candidates.CandidateRunner._speculate):
    if future := speculate(*arguments):
        future.result()
        speculate(*arguments)
        print("stalled", file=sys.stderr, flush=True)
        threading.Event().wait()

candidates._SERIAL_S = 0
candidates.CandidateRunner._speculate = stall
main()
"""


@pytest.fixture
def sim(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("cache.toml").write_text(CACHE)

    def run_sim(*arguments):
        run(["sim", "--json", "cache.toml", *arguments])
        return json.loads(capsys.readouterr().out)

    return run_sim


@pytest.fixture
def runs(monkeypatch):
    """Collect the outcomes of the candidates that this process runs."""
    outcomes = []

    def record(*arguments, **options):
        outcomes.append(run_program(*arguments, **options))
        return outcomes[-1]

    monkeypatch.setattr(candidates, "run_program", record)
    return outcomes


def test_each_kind_gets_a_small_complete_repro_whatever_the_number_of_jobs(sim, runs, monkeypatch):
    monkeypatch.setattr(candidates, "_SERIAL_S", 0)
    failures = sim(*SWEEP, "--jobs", "1")["violations"]
    sizes = {each["monitor"]: (each["operations"], len(each["faults"]), len(each["causes"])) for each in failures}
    assert sizes == {"acked": (1, 1, 1), "linearizable": (1, 1, 1)}
    stopped = [each for each in runs if each.findings and each.find(("unknown", CUT_SHORT))]
    assert stopped
    assert all(each.findings[0].witness for each in stopped)
    for failure in failures:
        replay = sim("--repro", failure["repro"])["replay"]
        assert (replay["same"], replay["reproduced"]) == (True, True)

    assert sim(*SWEEP, "--jobs", "3")["violations"] == failures


def test_workers_run_candidates_without_changing_the_result(runs, monkeypatch):
    monkeypatch.setattr(candidates, "_SERIAL_S", 0)
    results = []
    with open_planted() as program:
        whole = run_program(program.launcher, choose_setup(make_plan(faults="partition"), 0))
        queue = [
            candidates.Candidate(replace(whole.setup, operations=whole.started[:n]), None, 10**6) for n in range(7)
        ]
        for jobs in (1, 3):
            with candidates.CandidateRunner(program.launcher, jobs) as runner:
                for _ in range(2):  # the second pass must not run anything
                    with closing(runner.run_each(iter(queue))) as outcomes:
                        taken = list(islice(outcomes, 5))
                results.append((taken, runner.known))
    assert results[0] == results[1]
    assert [len(each.setup.operations) for each in runs] == [0, 1, 2, 3, 4, 0, 1, 3]


def test_no_shrink_saves_the_run_as_it_was_found(sim, runs):
    failure = sim(*SWEEP, "--no-shrink")["violations"][0]
    assert (runs, failure["minimized"], failure["causes"]) == ([], False, [])
    assert sim("--repro", failure["repro"])["replay"]["same"]


@pytest.mark.parametrize("ending", [signal.SIGKILL, pytest.param(signal.SIGTERM, marks=pytest.mark.slow)])
def test_ended_search_keeps_a_repro_and_leaves_no_process_or_file(sim, tmp_path, ending):
    temporary = tmp_path / "tmp"
    temporary.mkdir()
    command = [sys.executable, "-P", "-c", STALLED_MAIN, "sim", "cache.toml", *SWEEP, "--jobs", "2"]
    variables = environment(tmp_path) | {"TMPDIR": str(temporary)}
    pipe = subprocess.PIPE
    with subprocess.Popen(command, env=variables, stdout=pipe, stderr=pipe, text=True, start_new_session=True) as sweep:
        assert "stalled\n" in sweep.stderr
        descendants = psutil.Process(sweep.pid).children(recursive=True)
        (os.kill if ending == signal.SIGKILL else os.killpg)(sweep.pid, ending)
        _, err = sweep.communicate()
    assert (sweep.returncode, "Traceback" in err) == (-ending if ending == signal.SIGKILL else 130, False)
    assert not psutil.wait_procs(descendants, timeout=120)[1]
    assert not list(temporary.glob("faultline-sim-*"))
    assert sim("--repro", str(next(Path().glob("repro-*.json"))))["replay"]["same"]
