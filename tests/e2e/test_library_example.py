"""The PySyncObj example, with the real library. This needs a package index.

PySyncObj has no wheel, so it cannot be among the locked development packages, which are never built from source.
"""

import subprocess
import sys

import pytest

from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.application.evidence import SUCCESSES_MIN
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import build_plan, choose_setup
from cluster.user_systems.sim.run.state_options import parse_state_options
from cluster.user_systems.sim.search.sweep import open_program
from tui.cli.own.examples import EXAMPLES_DIR, copy_examples

pytestmark = pytest.mark.exhaustive

WATCHES = ("term=store.raftCurrentTerm", "commit=store.raftCommitIndex", "log=store.describe_log()")
FAULTY_CONDITION = "leaderCommitIndex > self.__raftCommitIndex:"


def run_seeds(folder, seeds):
    plan = build_plan(UserNodeOptions(command=(), is_ordered=True), ("n0", "n1", "n2"), 6)
    argv = [sys.executable, str(folder / "pysyncobj_kv.py"), "--snapshots"]
    with open_program(argv, parse_state_options(WATCHES, ())) as program:
        for seed in seeds:
            outcome = run_program(program.launcher, choose_setup(plan, seed))
            if outcome.findings:
                break
    return outcome


def test_stale_commit_is_found_and_goes_away_when_the_library_is_fixed(tmp_path):
    copy_examples(tmp_path)
    subprocess.run(
        [sys.executable, "-m", "pip", "install", "-q", "--target", tmp_path, "pysyncobj==0.3.17"], check=True
    )
    failed = run_seeds(tmp_path, range(20))
    assert "state-machine safety" in [finding.check for finding in failed.findings]

    source = tmp_path / "pysyncobj" / "syncobj.py"
    source.write_text(source.read_text().replace(FAULTY_CONDITION, f"'prevLogIdx' in message and {FAULTY_CONDITION}"))
    fixed = run_seeds(tmp_path, [failed.setup.seed])
    assert (fixed.findings, fixed.undecided, fixed.warnings) == ((), None, {})
    assert fixed.succeeded >= SUCCESSES_MIN


def test_missing_library_is_a_one_line_error():
    without_packages = [sys.executable, "-E", "-S", "-B", EXAMPLES_DIR / "pysyncobj_kv.py"]
    done = subprocess.run(without_packages, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr.count("\n")) == (1, 1)
    assert "pip install pysyncobj" in done.stderr
