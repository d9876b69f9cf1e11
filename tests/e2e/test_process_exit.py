"""faultline's processes exit as Python normally does, so the user's code in them loses no buffered output."""

import subprocess
import sys

import pytest

from tests.e2e.cli_process import ROOT, environment

pytestmark = pytest.mark.exhaustive

NODE = ROOT / "tests/released/34598416/usurper.py"
# Three files are never closed. Only the garbage collector frees them, because of the functions.
INVARIANTS = """
import helper

buffered = open("buffered", "ab")

class Log:
    file = None

def logs_each_call(states):
    buffered.write(b"x")
    helper.write("x")
    Log.file = Log.file or open("attribute", "a")
    Log.file.write("x")
    with open("closed", "ab") as closed:
        closed.write(b"x")
"""
HELPER = """
file = open("imported", "a")

def write(text):
    file.write(text)
"""
SWEEP = "sim --seeds 0..7 --faults none --no-shrink"


@pytest.mark.parametrize(
    "mode", [f"{SWEEP} --jobs 1", f"{SWEEP} --jobs 2", pytest.param("own --headless", marks=pytest.mark.processes)]
)
def test_invariant_file_loses_no_buffered_write(tmp_path, runtime, mode):
    (tmp_path / "rules.py").write_text(INVARIANTS)
    (tmp_path / "helper.py").write_text(HELPER)
    options = "-w echo -n 2 --for 1s --invariant rules.py"
    command = [sys.executable, "-P", "-m", "tui", *mode.split(), sys.executable, NODE, *options.split()]
    done = subprocess.run(command, cwd=tmp_path, env=environment(runtime), capture_output=True, text=True, check=False)
    assert "election safety" in done.stdout, done.stderr
    calls = (tmp_path / "closed").read_text()
    assert [(tmp_path / name).read_text() for name in ("buffered", "attribute", "imported")] == [calls] * 3
