"""Stopping in the user's own code from the command line: with a script, in a terminal, and in real time."""

import json
import sys

import psutil
import pytest

from tests.cluster.lab.supervisor.labs import ProcessWatcher
from tests.e2e.cli_process import faultline
from tests.e2e.terminal import Terminal
from tests.programs import needs

pytestmark = pytest.mark.exhaustive

NODE = """
import json, sys
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    response = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "echo":
        HOOK
        response["echo"] = body["echo"]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": response}), flush=True)
"""
OPTIONS = ("-w", "echo", "-n", "1", "--for", "1s", "--rate", "40")
SWEEP_OPTIONS = (*OPTIONS, "--seeds", "0..1", "--faults", "none")


def write_node(directory, hook):
    (directory / "node.py").write_text(NODE.replace("HOOK", hook))
    return sys.executable, str(directory / "node.py")


@pytest.fixture(scope="module")
def crash(tmp_path_factory):
    """The arguments of `debug` for a node that exits at its first echo request."""
    directory = tmp_path_factory.mktemp("crash")
    program = write_node(directory, "assert False")
    faultline(directory, "sim", *program, *OPTIONS, "--seeds", "0..0", "--faults", "none", "--out", str(directory))
    (repro,) = directory.glob("repro-*crash*.json")
    return str(repro), *program


def test_sweep_skips_a_breakpoint_and_pdb_option_stops_there(tmp_path):
    program = write_node(tmp_path, "breakpoint()")
    done = faultline(tmp_path, "sim", *program, *SWEEP_OPTIONS)
    assert done.returncode == 0
    assert done.stdout.count("skipped breakpoint() at node.py, line 8; to stop there, add --pdb") == 1
    done = faultline(tmp_path, "sim", *program, *SWEEP_OPTIONS, "--pdb", stdin=b"p body['type']\n")
    assert (done.returncode, done.stderr) == (0, "")
    assert "(Pdb) p body['type']\n'echo'\n" in done.stdout


@pytest.mark.processes
def test_breakpoint_in_real_time_is_an_error_and_not_a_violation(runtime):
    done = faultline(runtime, "own", *write_node(runtime, "breakpoint()"), *OPTIONS, "--headless")
    assert done.returncode == 4
    assert "n0: pdb cannot share stdin and stdout with the messages" in done.stderr


def test_script_alternates_between_the_debugger_and_pdb(crash, tmp_path):
    done = faultline(tmp_path, "debug", *crash, "--do", "-", "--json", stdin=b"pdb\np message['src'][0]\nquit\nto 1\n")
    assert [answer["line"] for answer in json.loads(done.stdout)["answers"]] == ["pdb", "to 1"]
    assert "(Pdb) p message['src'][0]\n'c'\n" in done.stderr


def test_repro_alone_does_not_start_the_program(crash, tmp_path):
    done = faultline(tmp_path, "debug", crash[0], "--do", "pdb")
    assert done.returncode == 2
    assert "debug REPRO PROGRAM" in done.stderr


@pytest.mark.processes
@needs("tmux")
def test_key_lends_the_terminal_to_pdb_and_kill_leaves_nothing(crash, runtime):
    t = Terminal(runtime, 80, 24)
    try:
        t.start("debug", *crash, XDG_STATE_HOME=str(runtime / "state"))
        t.until(r"D pdb")
        t.press("D")
        t.until(r"n0 handles echo", r"\(Pdb\)")
        t.type_line("p 6 * 7")
        t.until(r"\n42\n\(Pdb\)")
        t.press("C-c")
        t.until(r"D pdb", r"the rerun was stopped")
        t.press("q")
        assert "over 1" in t.wait_for_exit()

        (runtime / "tmp").mkdir()
        t.start("debug", *crash, "--do", "pdb", TMPDIR=str(runtime / "tmp"))
        t.until(r"\(Pdb\)", gone=r"\n42\n")
        (parent,) = psutil.Process(t.shell).children()
        family = ProcessWatcher([child.pid for child in parent.children(recursive=True)])
        parent.kill()
        assert family.still_there() == []
        family.close()
        assert list((runtime / "tmp").iterdir()) == []
    finally:
        t.close()
