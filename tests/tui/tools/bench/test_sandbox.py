"""Server processes and their directory are cleaned up, even if the benchmark is killed."""

import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from tui.tools.bench.baselines.sandbox import ServerProcesses

_BENCH = """
import time
from tui.tools.bench.baselines.sandbox import ServerProcesses
servers = ServerProcesses("one", 1)
server = servers.spawn("s", ["sleep", "600"])
print(server.pid, servers.path, flush=True)
time.sleep(600)
"""


@pytest.fixture(autouse=True)
def _own_base(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    # Create pytest's base directory now, so that it is not inside the temporary TMPDIR.
    tmp_path_factory.getbasetemp()
    with tempfile.TemporaryDirectory(prefix="fl-") as short:  # `tmp_path` is too long for a Unix socket
        monkeypatch.setenv("TMPDIR", short)
        monkeypatch.setattr("tempfile.tempdir", None)
        yield


@pytest.mark.processes
def test_killed_benchmark_leaves_no_server_and_next_run_removes_its_directory() -> None:
    environment = {**os.environ, "PYTHONPATH": os.getcwd()}
    bench = subprocess.Popen([sys.executable, "-P", "-c", _BENCH], stdout=subprocess.PIPE, text=True, env=environment)
    assert bench.stdout is not None
    pid, left = bench.stdout.readline().split()
    server = psutil.Process(int(pid))
    bench.send_signal(signal.SIGKILL)
    bench.wait()
    bench.stdout.close()
    psutil.wait_procs([server], timeout=10)
    assert not server.is_running() or server.status() == psutil.STATUS_ZOMBIE
    assert Path(left).is_dir()
    ServerProcesses("two", 1).close()
    assert not Path(left).exists()


@pytest.mark.processes
def test_close_kills_servers_and_removes_directory() -> None:
    servers = ServerProcesses("one", 1)
    server = servers.spawn("s", ["sleep", "600"])
    servers.close()
    assert server.returncode is not None
    assert not servers.path.exists()


@pytest.mark.processes
def test_server_inherits_import_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Folders at the end of `sys.path` are found, and do not shadow the standard library."""
    (tmp_path / "only_there.py").write_text("print('found')")
    (tmp_path / "random.py").write_text("raise ValueError")
    monkeypatch.setattr("sys.path", [*sys.path, str(tmp_path)])
    servers = ServerProcesses("one", 1)
    server = servers.spawn("s", [sys.executable, "-P", "-c", "import random, only_there"], use_pipes=True)
    assert server.communicate(timeout=20)[0] == "found\n", servers.last_error_line("s")
    servers.close()
