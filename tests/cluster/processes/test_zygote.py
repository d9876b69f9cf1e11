"""The zygote isolates its children from each other's failures, and they do not outlive it."""

import asyncio
import socket
import subprocess
import sys
import time
from pathlib import Path

import pytest

from cluster.processes.owner import ProcessOwner

ROOT = Path(__file__).resolve().parents[3]

# Runs in its own single-threaded process. A node with an invalid spec exits; the other child waits for a signal.
_TWO_CHILDREN = """
import signal, sys
from cluster.net.framing import FrameSplitter
from cluster.processes.zygote import REPORT_CODEC, REQUEST_CODEC, Exited, Kill, Spawn, fork_zygote

_, channel = fork_zygote((), sys.argv[1])
frames, heard = FrameSplitter(), []

def describe_exit(name):
    while not (found := [report.status for report in heard if isinstance(report, Exited) and report.name == name]):
        heard.extend(map(REPORT_CODEC.decode_body, frames.feed(channel.recv(65536))))
    return found[0]

channel.sendall(REQUEST_CODEC.encode(Spawn("other", "signal:sigwait", bytes([signal.SIGUSR1]), sys.argv[1])))
channel.sendall(REQUEST_CODEC.encode(Spawn("node", "cluster.lab.node.process:run", b"", sys.argv[1])))
print(describe_exit("node"))
channel.sendall(REQUEST_CODEC.encode(Kill("other", signal.SIGTERM)))
print(describe_exit("other"))
"""

# The children are stopped before they get to run, and then their parent is killed.
_STOPPED_AT_BIRTH = """
import os, select, signal, sys
from cluster.net.framing import FrameSplitter
from cluster.processes.zygote import REPORT_CODEC, REQUEST_CODEC, Kill, Spawn, Started, Stopped, fork_zygote
from tests.pidfds import open_pidfd

os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])  # on one CPU, the parent runs first
zygote, channel = fork_zygote((), "/dev/null")
frames, heard = FrameSplitter(), []
for name in "abcdefgh":
    spawn = Spawn(name, "signal:sigwait", bytes([signal.SIGUSR1]), "/dev/null")
    channel.sendall(REQUEST_CODEC.encode(spawn) + REQUEST_CODEC.encode(Kill(name, signal.SIGSTOP)))
while sum(isinstance(report, Stopped) for report in heard) < 8:
    heard.extend(map(REPORT_CODEC.decode_body, frames.feed(channel.recv(65536))))
children = {report.pid: open_pidfd(report.pid) for report in heard if isinstance(report, Started)}
os.kill(zygote, signal.SIGKILL)
for pid, child in children.items():
    if not select.select([child], [], [], 5)[0]:
        print("a child is left")
        os.kill(pid, signal.SIGKILL)
"""

# The zygote is descheduled between a fork and its report. The child's only action is to create a directory.
_LATE_REPORT = """
import os, select, sys
from cluster.net.framing import FrameSplitter
from cluster.processes import zygote

send_report = zygote._Zygote._send_report

def send_late(self, report):
    if isinstance(report, zygote.Started):
        select.select([self._wake_read], [], [], 1)  # ends as soon as the child exits
        report = zygote.Started("ran" if os.path.exists(sys.argv[1]) else "waited", report.pid, report.at_us)
    send_report(self, report)

zygote._Zygote._send_report = send_late
_, channel = zygote.fork_zygote((), "/dev/null")
channel.sendall(zygote.REQUEST_CODEC.encode(zygote.Spawn("child", "os:mkdir", sys.argv[1].encode(), "/dev/null")))
frames, heard = FrameSplitter(), []
while len(heard) < 2:
    heard.extend(map(zygote.REPORT_CODEC.decode_body, frames.feed(channel.recv(65536))))
print(heard[0].name, os.path.exists(sys.argv[1]))
"""


@pytest.mark.processes
def test_child_runs_only_after_its_start_is_reported(tmp_path: Path) -> None:
    """Otherwise a node can report that it is up before it is reported as starting, and stays in that state."""
    done = subprocess.run(
        [sys.executable, "-P", "-c", _LATE_REPORT, str(tmp_path / "marker")],
        env={"PYTHONPATH": str(ROOT)},
        capture_output=True,
        check=False,
    )
    assert (done.stdout, done.stderr) == (b"waited True\n", b"")


@pytest.mark.processes
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux ends a process with its parent")
def test_children_stopped_right_after_fork_exit_with_their_parent() -> None:
    done = subprocess.run(
        [sys.executable, "-P", "-c", _STOPPED_AT_BIRTH], env={"PYTHONPATH": str(ROOT)}, capture_output=True, check=False
    )
    assert (done.stdout, done.stderr) == (b"", b"")


@pytest.mark.processes
@pytest.mark.skipif(not Path("/dev/full").exists(), reason="a disk that is always full is Linux's")
@pytest.mark.parametrize("log", ["/dev/full", "/dev/null/no-room"])
def test_unwritable_log_of_one_child_does_not_affect_another(log: str) -> None:
    done = subprocess.run(
        [sys.executable, "-P", "-c", _TWO_CHILDREN, log],
        env={"PYTHONPATH": str(ROOT)},
        capture_output=True,
        check=False,
    )
    assert (done.stdout, done.stderr) == (b"2\n-15\n", b"")


@pytest.mark.processes
async def test_zygote_is_not_killed_because_the_host_stalled_during_shutdown(tmp_path, monkeypatch):
    async def run_ready_callbacks():
        for _ in range(20):
            await asyncio.sleep(0)

    ours, theirs = socket.socketpair()
    with theirs, subprocess.Popen(["cat"], stdin=subprocess.PIPE) as zygote:  # noqa: ASYNC220 - blocks briefly
        owner = ProcessOwner(zygote.pid, ours, tmp_path / "log")
        await owner.connect(lambda report: None, lambda: None)
        shutdown = asyncio.create_task(owner.shut_down(grace_s=0, zygote_grace_s=60))
        await run_ready_callbacks()
        monkeypatch.setattr(asyncio.get_running_loop(), "time", lambda: time.monotonic() + 600)
        await run_ready_callbacks()
        zygote.stdin.close()
        assert (await shutdown).zygote.code == 0
