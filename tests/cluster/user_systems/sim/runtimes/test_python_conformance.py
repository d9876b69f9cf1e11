"""Compares the Python shim with the real interpreter, in the system's older release and in faultline's own."""

import re
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

from cluster.user_systems.sim.runtimes.base import Runtime
from cluster.user_systems.sim.runtimes.children import stop_fork_servers
from cluster.user_systems.sim.runtimes.choice import resolve_runtime
from cluster.user_systems.sim.runtimes.turns import NodeExited, NodeRefused
from tests.cluster.user_systems.sim.programs import list_unsimulated, run
from tests.cluster.user_systems.sim.runtimes.python_programs import PRELUDE, PROGRAMS, READERS, REFUSED
from tests.marks import exhaustive_except
from tests.programs import SYSTEM_PYTHON, require

pytestmark = pytest.mark.processes

INTERPRETERS = [SYSTEM_PYTHON, "python3.15"]


@pytest.fixture(scope="module", params=[pytest.param(name, marks=pytest.mark.exhaustive) for name in INTERPRETERS])
def runtime(request, tmp_path_factory):
    """All programs have the same path, so that they share a fork server."""
    folder = tmp_path_factory.mktemp("python")
    (folder / "node.py").touch()
    (folder / "uvloop.py").touch()
    yield resolve_runtime([require(request.param), "-u", str(folder / "node.py")])
    stop_fork_servers()


@pytest.fixture(autouse=True)
def _keep_environment_constant(monkeypatch):
    """Hide the test's name from the nodes, because each environment needs its own fork server."""
    build = Runtime.build_environment
    monkeypatch.setattr(Runtime, "build_environment", lambda *args: build(*args) | {"PYTEST_CURRENT_TEST": ""})


def write(runtime, source, ending=""):
    """Write the program with its prelude and imports, and return its number of lines."""
    source = PRELUDE + textwrap.dedent(source) + ending
    modules = sorted(sys.stdlib_module_names.intersection(re.findall(r"(\w+)[.)]", source)))
    Path(runtime.program).write_text(f"import {', '.join(modules)}{source}", encoding="utf-8")
    return len(source.splitlines())


def run_natively(runtime, text=""):
    result = subprocess.run(runtime.command, input=text, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    return result.stdout.splitlines()


@pytest.mark.parametrize("name", exhaustive_except(PROGRAMS, ["futures", "datetime"]))
def test_program_has_its_native_result(runtime, name):
    write(runtime, PROGRAMS[name], ending="print('end'); sys.stdin.read()")
    native = [line.partition("~")[0] for line in run_natively(runtime)]
    data_dir = str(Path(runtime.program).parent)
    stalled = run(runtime, stall_threads=True, data_dir=data_dir)
    for output in (run(runtime, data_dir=data_dir), stalled):
        assert [line.partition("~")[0] for _, line in output] == native
    assert run(runtime, stall_threads=True, fresh=True, data_dir=data_dir) == stalled


@pytest.mark.parametrize("name", exhaustive_except(READERS, ["dup", "streams"]))
def test_input_is_handled_when_it_is_delivered(runtime, name):
    write(runtime, READERS[name])
    assert run_natively(runtime, "a\nb\nc\n") == ["a", "b", "c"]
    inputs = [(5_000, "a"), (5_000, "b"), (3_000_000, "c")]
    for fresh in (False, True):
        assert run(runtime, inputs, until_us=4_000_000, fresh=fresh) == [(5, "a"), (5, "b"), (3_000, "c")]


@pytest.mark.parametrize("statement", exhaustive_except(REFUSED, ["subprocess.run(['true'])"]))
def test_unsupported_feature_is_refused_by_name(runtime, statement):
    line = write(runtime, f"with contextlib.suppress(BaseException): {statement}")
    with pytest.raises(NodeRefused) as refusal:
        run(runtime)
    native = (
        "describe it in a server file (see docs/tutorials/server-tutorial.md), or "
        if "socket" in REFUSED[statement]
        else "try --runtime native on x86-64 Linux, or "
    )
    assert str(refusal.value) == (
        f"n0 uses {REFUSED[statement]} (node.py, line {line}), which cannot be simulated; "
        f"{native}run it in real time with faultline own"
    )


@pytest.mark.parametrize(
    ("call", "feature"),
    [
        ("tracemalloc.start()", "tracemalloc.start"),
        ("os.path.getmtime(__file__)", "file times outside $FAULTLINE_DATA"),
    ],
)
def test_unsimulated_feature_runs_and_is_named_once(runtime, call, feature):
    line = write(runtime, f"traceback.format_stack()\nprint(end='a'); {call}; {call}; print('b'); input()")
    assert list_unsimulated(runtime) == ([f"{feature} (node.py, line {line})"], [b"ab"])


@pytest.mark.parametrize("file_count", [1, 100])
def test_file_keeps_aging_after_a_crash(runtime, tmp_path, file_count):
    source = f"""
        os.chdir(os.environ["FAULTLINE_DATA"])
        if os.path.exists("0"): print(round(time.time() - os.path.getmtime("0")))
        for _ in range(2):
            time.sleep(1)
            for name in range({file_count}): pathlib.Path(str(name)).touch()
        input()
    """
    write(runtime, source)
    assert run(runtime, data_dir=str(tmp_path)) == []
    assert run(runtime, data_dir=str(tmp_path), now_us=9_000_000) == [(9_000, "7")]


def test_fork_server_logs_nothing(runtime):
    """Its stderr is read only when it exits, so any regular output would fill the pipe and block a long sweep."""
    write(runtime, "input()")
    run(runtime)
    assert runtime.find_fork_server("n0").stop() == "no error message"


@pytest.mark.exhaustive
def test_subinterpreter_is_refused():
    source = "import concurrent.futures as futures; futures.InterpreterPoolExecutor().submit(int).result()"
    with pytest.raises(NodeRefused, match="uses a subinterpreter"):
        run(resolve_runtime([require("python3.15"), "-c", source]), fresh=True)


# Mocks the real functions: each raises an audit event before its system call, which this hook prevents.
MOCK_KILL = """
def mock_kill(event, arguments):
    if event in ("os.kill", "os.killpg", "signal.pthread_kill"): raise SystemExit(f"called the real {event}")
sys.addaudithook(mock_kill)
"""


def test_signal_to_own_pid_reaches_the_handler(runtime):
    source = """
        signal.signal(signal.SIGTERM, lambda *_: print("handled"))
        os.kill(os.getpid(), signal.SIGTERM)
        signal.pthread_kill(threading.get_ident(), signal.SIGTERM)
        print(*(attempt(os.kill, pid, 0) for pid in (os.getpid(), os.getppid(), os.getpid() + 1)))
        print(os.getpid() > os.getppid() >= 2**22); input()
    """
    write(runtime, MOCK_KILL + textwrap.dedent(source))
    assert [line for _, line in run(runtime)] == ["handled", "handled", "None None ProcessLookupError", "True"]


@pytest.mark.parametrize(
    ("call", "error", "message"),
    [
        ("os.kill(os.getpid(), signal.SIGKILL)", NodeExited, "was killed by SIGKILL"),
        ("spawn(os.kill, os.getpid(), signal.SIGUSR1)", NodeExited, "was killed by SIGUSR1"),
        ("os.kill(os.getppid(), signal.SIGTERM)", NodeRefused, "a signal to another process"),
        ("os.killpg(0, signal.SIGTERM)", NodeRefused, "a signal to a process group"),
        ("signal.pthread_kill(spawn(input).ident, signal.SIGTERM)", NodeRefused, "a signal to another thread"),
    ],
)
def test_signal_never_leaves_the_node(runtime, call, error, message):
    write(runtime, MOCK_KILL + call)
    with pytest.raises(error, match=message):
        run(runtime)
