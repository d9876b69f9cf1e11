"""The tick/idle protocol, the errors of a node's process, its cleanup, and the choice of a runtime."""

import copy
import os
import signal
import subprocess
import sys

import psutil
import pytest

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.user_systems.sim.runtimes.children import stop_fork_servers
from cluster.user_systems.sim.runtimes.choice import resolve_runtime
from cluster.user_systems.sim.runtimes.process import NodeProcess
from cluster.user_systems.sim.runtimes.turns import NodeExited, NodeHung, NodeRefused, Turn
from tests.cluster.lab.supervisor.labs import ProcessWatcher
from tests.cluster.user_systems.sim.programs import PYTHON, run, write_program
from tests.macos.interpreter import ROOT
from tests.marks import exhaustive_except

pytestmark = pytest.mark.processes


@pytest.fixture(autouse=True)
def _stop_servers():
    yield
    stop_fork_servers()


def shell(script):
    return resolve_runtime(["sh", "-c", script])


def test_other_language_can_speak_the_protocol():
    idle = """echo '{"src": "n0", "body": {"wake": 70, "type": "idle"}, "dest": "clock"}'"""
    with NodeProcess(shell(f'{idle}; read tick; read line; echo "$tick"; echo $line >&2; {idle}'), "n0", 0) as process:
        assert process.start() == Turn([], [], 70)
        tick = b'{"src":"clock","body":{"type":"tick","now":90,"lines":1}}'
        assert process.tick(90, [b"hello"]) == Turn([tick], ["hello"], 91, had_input=True)


def test_invalid_idle_message_is_reported():
    with pytest.raises(NodeRefused, match=r"n0 sent an invalid idle message: Expected `int`, got `str`"):
        run(shell("""echo '{"dest":"clock","body":{"type":"idle","wake":"soon"}}'"""))


@pytest.mark.exhaustive
def test_program_without_shim_or_protocol_is_refused():
    with pytest.raises(NodeRefused, match=r"^cat does not speak tick/idle, .* faultline own$"):
        run(resolve_runtime(["cat"]), busy_limit_s=0.1)


def test_wrapper_script_gets_the_shim(tmp_path):
    (tmp_path / "node.py").write_text("import time; time.sleep(60); print('late', flush=True); input()")
    assert run(shell(f"cd {tmp_path} && {PYTHON} node.py")) == [(60_000, "late")]


def test_partial_line_is_completed_in_a_later_turn(tmp_path):
    source = "import time; print('a', end=''); time.sleep(1); print('b'); input()"
    assert run(write_program(tmp_path, "node.py", source)) == [(1_000, "ab")]


@pytest.mark.exhaustive
def test_fork_server_does_not_mistake_many_forks_for_a_busy_loop(tmp_path):
    runtime = write_program(tmp_path, "node.py", "import sys; print('up'); sys.stdin.read()")
    for _ in range(550):
        assert run(runtime) == [(0, "up")]


def test_turn_may_exceed_the_pipe_buffers(tmp_path):
    source = "import sys\nfor line in sys.stdin: print(line.strip()); print(line.strip(), file=sys.stderr)"
    lines = [b"%d" % number * 1_000 for number in range(300)]
    with NodeProcess(write_program(tmp_path, "node.py", source), "n0", 0) as process:
        process.start()
        assert process.tick(1, lines) == Turn(lines, [line.decode() for line in lines], None, had_input=True)


def test_restarted_node_has_the_current_time_and_new_random_numbers(tmp_path):
    source = "import random, time; print(int(time.monotonic())); print(random.random()); input()"
    runtime = write_program(tmp_path, "node.py", source)
    restarted = run(runtime, now_us=7_000_000)
    assert restarted[0] == (7_000, "7")
    assert restarted[1][1] != run(runtime)[1][1]


@pytest.mark.parametrize("fresh", [False, True])
def test_exit_is_reported_with_its_reason_and_last_output(tmp_path, fresh):
    with pytest.raises(NodeExited) as raised:
        run(write_program(tmp_path, "node.py", "print(input()); {}['term']"), [(1, "last")], fresh=fresh)
    error = copy.copy(raised.value)  # as when a sweep worker sends it
    assert (str(error), error.status, error.turn.lines) == ("n0 exited with 1: KeyError: 'term'", 1, [b"last"])


@pytest.mark.exhaustive
@pytest.mark.parametrize("statement", ["while True: pass", "pair[0].recv(1)"])
def test_hung_thread_is_reported_with_its_stack(tmp_path, statement):
    source = f"""
        import socket, threading
        pair = socket.socketpair()
        def handle():
            {statement}
        input(); threading.Thread(target=handle).start(); input()
    """
    with pytest.raises(NodeHung, match="n0 did not become idle within 1 s") as hang:
        run(write_program(tmp_path, "node.py", source), [(1, "go")], busy_limit_s=1)
    user_frames = [frame for frame in hang.value.stack if "node.py" in frame]
    assert user_frames == [f'File "{tmp_path}/node.py", line 5 in handle']


SIMULATOR = """
import sys, threading
from cluster.user_systems.sim.runtimes.process import NodeProcess
from cluster.user_systems.sim.runtimes.choice import resolve_runtime
spin = "import os; input(); os.write(os.open(%r, os.O_WRONLY), b'x')\\nwhile True: pass" % sys.argv[1]
wrapper = resolve_runtime(["sh", "-c", '"$0" -c "$1"; true', sys.executable, spin])
python = resolve_runtime([sys.executable, "-c", spin])
def run(runtime, fresh):
    node = NodeProcess(runtime, "n0", 0, fresh=fresh, busy_limit_s=1_000)
    node.start()
    node.tick(1, [b"go"])
threading.Thread(target=run, args=(python, True), daemon=True).start()
threading.Thread(target=run, args=(wrapper, True), daemon=True).start()
run(python, False)
"""


@pytest.mark.parametrize("signum", exhaustive_except([signal.SIGKILL, signal.SIGINT], [signal.SIGKILL]))
def test_busy_nodes_do_not_outlive_the_simulator(tmp_path, signum):
    os.mkfifo(tmp_path / "spinning")
    command = [sys.executable, "-c", SIMULATOR, str(tmp_path / "spinning")]
    with (
        open(os.open(tmp_path / "spinning", os.O_RDWR), "rb") as spinning,
        subprocess.Popen(command, cwd=ROOT, stderr=subprocess.DEVNULL) as simulator,
    ):
        try:
            assert spinning.read(3) == b"xxx"
            descendants = psutil.Process(simulator.pid).children(recursive=True)
            watcher = ProcessWatcher([process.pid for process in descendants])
        finally:
            simulator.send_signal(signum)
    assert len(descendants) >= 5
    assert watcher.still_there() == []
    watcher.close()


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("node.py", "python3 was not found; install Python 3.9 or later to simulate Python nodes"),
        ("node.mjs", "node was not found; install Node.js 18 or later to simulate JavaScript nodes"),
        ("main.go", "go was not found; install Go 1.21 or later to simulate Go nodes"),
    ],
)
def test_missing_toolchain_is_named(tmp_path, monkeypatch, name, message):
    (tmp_path / name).write_text("")
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(EnvironmentFailed, match=f"^{message}$"):
        resolve_runtime([str(tmp_path / name)])


def test_interpreter_comes_from_the_shebang(tmp_path):
    (tmp_path / "node").write_text(f"#!/usr/bin/env -S {sys.executable} -u\n")
    runtime = resolve_runtime([str(tmp_path / "node"), "--fast"])
    assert (runtime.name, runtime.program) == ("python", str(tmp_path / "node"))
    assert runtime.command == (sys.executable, "-u", runtime.program, "--fast")


@pytest.mark.parametrize(
    ("argv", "message"),
    [
        ([], "no program given"),
        (["./missing.py"], "program not found: ./missing.py does not exist"),
        ([sys.executable, "-uI", "node.py"], "python -uI would not load the simulator's shim"),
    ],
)
def test_unusable_command_is_rejected(argv, message):
    with pytest.raises(UsageError, match=message):
        resolve_runtime(argv)
