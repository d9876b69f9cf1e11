"""Helpers that run faultline as a subprocess, track its descendants and check for leftovers after it exits."""

import asyncio
import os
import shutil
import socket
import subprocess
import sys
import tempfile
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from cluster.lab.session.live import LiveSession
from cluster.processes import rundir
from cluster.telemetry.view import ClusterView
from tests.cluster.lab.supervisor.labs import DEADLINE_S, Listener, ProcessWatcher, children_of, parent_of, state_of

ROOT = Path(__file__).resolve().parents[2]
FAULT_SCRIPT = "at 0 cut leader | rest\nat 0 pause n2 60s\n"


def environment(runtime: Path, **more: str) -> dict[str, str]:
    """Return an environment that puts run directories below `runtime`, so that a test sees only its own labs."""
    return {**os.environ, "PYTHONPATH": str(ROOT), "XDG_RUNTIME_DIR": str(runtime), **more}


def faultline(
    runtime: Path, *arguments: str, stdin: bytes = b"", within_s: float | None = None, **more: str
) -> subprocess.CompletedProcess[str]:
    """Run a faultline command and capture its output. The test's timeout, which follows its priority, ends a hang."""
    done = subprocess.run(
        [sys.executable, "-P", "-m", "tui", *arguments],
        input=stdin,
        capture_output=True,
        env=environment(runtime, **more),
        timeout=within_s,
        check=False,
    )
    return subprocess.CompletedProcess(arguments, done.returncode, done.stdout.decode(), done.stderr.decode())


class HeadlessRun:
    """A headless run with a paused node and a network partition, watched by an attached observer."""

    def __init__(self, runtime: Path, process: subprocess.Popen[bytes]) -> None:
        self.process = process
        self.pid = process.pid
        self._base = runtime / "faultline"
        self.observer: Listener | None = None
        self.supervisor = self.zygote = 0

    async def wait_for_faults(self) -> ClusterView:
        """Attach the observer, wait until the script's faults are active and record the process tree."""
        self.run_dir = await wait_for_run_dir(self._base)
        self.observer = Listener(await LiveSession.attach(self.run_dir, "eye", observer=True))
        view = await self.observer.until(lambda view: len(view.faults) == 2 and view.nodes["n2"].process == "paused")
        self.zygote = parent_of(self.observer.node_pids[0])
        self.supervisor = parent_of(self.zygote)
        assert parent_of(self.supervisor) == self.pid
        assert state_of(view.nodes["n2"].pid) == "T"
        self.family = ProcessWatcher([self.pid, self.supervisor, self.zygote, *children_of(self.zygote)])
        return view

    async def assert_no_leftovers(self) -> None:
        """Assert that no process, socket or run directory remains."""
        reaping = asyncio.get_running_loop().run_in_executor(None, self.process.wait)
        await self.family.all_gone()
        await reaping
        self.family.close()
        assert os.listdir(self._base) == []
        assert not sockets_of(self.run_dir)


async def wait_for_run_dir(base: Path) -> Path:
    """Wait until a starting lab accepts clients, and return its run directory."""
    async with asyncio.timeout(DEADLINE_S):
        while True:
            found = [path for path in rundir.list_running_in(base) if _listens(path)]
            if found:
                return found[0]
            await asyncio.sleep(0.01)  # allow(sleep): another process creates its run directory without a notification


def sockets_of(base: Path) -> list[str]:
    """Return the Unix sockets below `base` that are still open in some process. Only Linux lists them."""
    if sys.platform != "linux":
        return []
    return [line for line in Path("/proc/net/unix").read_text().splitlines() if str(base) in line]


def _listens(run_dir: Path) -> bool:
    with socket.socket(socket.AF_UNIX) as probe:
        return probe.connect_ex(str(run_dir / rundir.SOCKET_NAME)) == 0


@asynccontextmanager
async def faulty_headless_run(*arguments: str, nodes: int = 3) -> AsyncIterator[HeadlessRun]:
    """Start `faultline live --headless` and wait for its scripted faults. Kill the process on exit."""
    runtime = Path(tempfile.mkdtemp(prefix="fl-", dir="/tmp"))
    options = ["--headless", "-n", str(nodes), "--for", "60s", "--script", "-", *arguments]
    process = subprocess.Popen(  # noqa: ASYNC220 - blocks briefly, and the deadlines are seconds
        [sys.executable, "-P", "-m", "tui", "live", *options],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        env=environment(runtime),
        start_new_session=True,
    )
    assert process.stdin is not None
    process.stdin.write(FAULT_SCRIPT.encode())
    process.stdin.close()
    process.stdin = None  # or `communicate` would flush it
    front = HeadlessRun(runtime, process)
    try:
        await front.wait_for_faults()
        yield front
    except BaseException as failed:
        process.terminate()
        failed.add_note(f"faultline output: {[data.decode() for data in process.communicate(timeout=DEADLINE_S)]}")
        raise
    finally:
        process.kill()
        process.wait()
        for pipe in (process.stdout, process.stderr):
            assert pipe is not None
            pipe.close()
        if front.observer is not None:
            await front.observer.session.close()
        shutil.rmtree(runtime)
