"""`faultline own` in a real terminal: faults, the timeline, the verdict on quitting, and startup failures."""

import sys

import pytest

from tests.cluster.user_systems.router import tiny_node
from tests.e2e import cli_process
from tests.e2e.terminal import Terminal
from tests.programs import needs

pytestmark = [
    pytest.mark.processes,
    needs("tmux"),
]

NODE = (sys.executable, tiny_node.__file__)


@pytest.fixture
def terminal(runtime):
    opened = Terminal(runtime, 120, 36)
    yield opened
    opened.close()


@pytest.mark.exhaustive
def test_dropped_message_is_explained_and_quitting_runs_the_final_checks(terminal, runtime):
    recording = str(runtime / "run.flt")
    terminal.start(
        "own",
        *NODE,
        "-n",
        "2",
        "-w",
        "unique-ids",
        "--rate",
        "50",
        "--clients",
        "100",
        "--record",
        recording,
        XDG_STATE_HOME=str(runtime / "state"),
    )
    terminal.until("No active faults", r"\d\d of [\d\s]+ operations ok")
    terminal.press("Tab")
    terminal.until("n0 started")
    terminal.press("i")
    terminal.until(r"Messages dropped: \d+")
    terminal.press("4")
    terminal.until(r"TIMELINE lab running", r"\d lost|✗")
    terminal.press("/", "l", "o", "s", "t", "Enter")
    terminal.until(r"fault #1 began: isolate n0")
    terminal.press("q")
    terminal.until("final checks run first")
    terminal.press("q")
    assert "verdict: PASS" in terminal.wait_for_exit()

    done = cli_process.faultline(runtime, "debug", recording, "--do", "why generate lost")
    assert (done.returncode, "fault #1 began: isolate n0" in done.stdout) == (0, True)


@pytest.mark.exhaustive
def test_startup_failure_restores_the_terminal_and_names_the_cause(terminal, runtime):
    terminal.start("own", *NODE, "import", "-n", "1", XDG_STATE_HOME=str(runtime / "state"))
    assert "n0 exited with status 1 during init: ModuleNotFoundError" in terminal.wait_for_exit()
