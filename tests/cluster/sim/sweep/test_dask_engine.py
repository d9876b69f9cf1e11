"""A sweep on a real Dask scheduler gives the same results as a local one, even if a worker dies."""

import importlib.util
import os
import queue
import re
import socket
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from importlib import metadata
from pathlib import Path

import pytest
from distributed import Client

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.sim.setup import Setup
from cluster.sim.sweep.dask_engine import SCHEME, cluster_engine
from cluster.sim.sweep.seeds import sweep
from cluster.sim.sweep.totals import SweepTotals
from tests.architecture.source import CHECKOUT
from tests.e2e.cli_process import faultline

SEEDS = 120
SMALL = Setup(seed=0, steps=1_500)
DEADLINE_S = 40
_SCHEDULER = ("distributed.cli.dask_scheduler", "--host", "127.0.0.1", "--port", "0", "--no-dashboard", "--no-show")
_WORKER = ("distributed.cli.dask_worker", "--host", "127.0.0.1", "--nthreads", "1", "--no-nanny", "--no-dashboard")


class Farm:
    """A scheduler and workers, each a process of its own, run by `python` with `path` as PYTHONPATH."""

    def __init__(self, stack: ExitStack, folder: Path, python: str = sys.executable, path: Path = CHECKOUT) -> None:
        self._stack = stack
        self._folder = folder
        self._python = python
        self._path = path
        self.workers: dict[str, subprocess.Popen[str]] = {}  # by name
        _, self.tcp = self._start(_SCHEDULER, r"Scheduler at:\s+(tcp://\S+)")
        self.address = self.tcp.replace("tcp://", SCHEME)

    def add_worker(self, name: str) -> None:
        options = ("--name", name, "--local-directory", str(self._folder))
        self.workers[name], _ = self._start((*_WORKER, *options, self.tcp), r"Registered to:\s+(tcp://\S+)")

    def _start(self, command: tuple[str, ...], sign: str) -> tuple[subprocess.Popen[str], str]:
        """Start a process, and return it with the output that announces its readiness."""
        environ = {**os.environ, "PYTHONPATH": str(self._path), "DASK_CONFIG": str(self._folder)}
        process = subprocess.Popen(
            [self._python, "-P", "-m", *command],
            env=environ,
            cwd=CHECKOUT,
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )
        self._stack.callback(_end, process)
        found: queue.Queue[str] = queue.Queue()
        reader = threading.Thread(target=_listen, args=(process, re.compile(sign), found))
        self._stack.callback(reader.join)
        reader.start()
        self._stack.callback(process.kill)
        return process, found.get(timeout=DEADLINE_S)


def _listen(process: subprocess.Popen[str], sign: re.Pattern[str], found: queue.Queue[str]) -> None:
    """Drain the output, because a full pipe would block the process."""
    assert process.stdout is not None
    for line in process.stdout:
        if match := sign.search(line):
            found.put(match[1])


def _end(process: subprocess.Popen[str]) -> None:
    process.wait()
    assert process.stdout is not None
    process.stdout.close()


@contextmanager
def farm(folder: Path, *workers: str) -> Iterator[Farm]:
    with ExitStack() as stack:
        it = Farm(stack, folder)
        for name in workers:
            it.add_worker(name)
        yield it


def make_worker_killer(here: Farm, after_seeds: int) -> tuple[Callable[[SweepTotals], None], list[int]]:
    """Return a progress callback that kills a busy worker, and a list that receives the worker's chunk count."""
    had: list[int] = []

    def progress(totals: SweepTotals) -> None:
        if had or totals.seed_count < after_seeds:
            return
        with Client(here.tcp, set_as_default=False) as client:
            names = {address: worker["name"] for address, worker in client.scheduler_info()["workers"].items()}
            chunks, address = max((len(keys), address) for address, keys in client.processing().items())
        if not chunks:  # the workers have finished every submitted chunk, and the sweep submits more when this returns
            return
        victim = here.workers[names[address]]
        victim.kill()
        victim.wait(DEADLINE_S)
        had.append(chunks)

    return progress, had


@pytest.mark.slow
@pytest.mark.processes
def test_remote_sweep_matches_local_sweep(tmp_path: Path) -> None:
    with farm(tmp_path, "only") as here:
        remote = sweep(SMALL, 0, 3, cluster_engine(here.address))
    local = sweep(SMALL, 0, 3)
    assert (remote.seed_count, remote.trace_hash, remote.counters) == (4, local.trace_hash, local.counters)


@pytest.mark.exhaustive
@pytest.mark.processes
def test_killed_worker_loses_no_seed(tmp_path: Path) -> None:
    with farm(tmp_path, "one", "two") as here:
        progress, had = make_worker_killer(here, after_seeds=8)
        far = sweep(SMALL, 0, SEEDS - 1, cluster_engine(here.address), progress=progress)
    assert had
    near = sweep(SMALL, 0, SEEDS - 1)
    assert far.seed_count == near.seed_count == SEEDS
    assert far.trace_hash == near.trace_hash
    assert far.counters == near.counters


@pytest.mark.exhaustive
@pytest.mark.processes
def test_sweep_reports_when_no_worker_is_left(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("cluster.sim.sweep.dask_engine.WORKER_CHECK_INTERVAL_S", 0.2)
    with farm(tmp_path, "only") as here:
        progress, had = make_worker_killer(here, after_seeds=8)
        totals = sweep(SMALL, 0, SEEDS - 1, cluster_engine(here.address), progress=progress)
    assert had
    assert "no workers left" in totals.error_message
    assert totals.interrupted
    assert 8 <= totals.seed_count < SEEDS  # completed seeds are kept


@pytest.mark.exhaustive
@pytest.mark.processes
def test_scheduler_of_another_version_is_reported_in_one_line(tmp_path: Path) -> None:
    # The scheduler reads its version from the first package metadata on its path.
    disguise = tmp_path / "path" / "distributed-2024.2.0.dist-info"
    disguise.mkdir(parents=True)
    (disguise / "METADATA").write_text("Metadata-Version: 2.1\nName: distributed\nVersion: 2024.2.0\n")
    with ExitStack() as stack:
        other = Farm(stack, tmp_path, path=disguise.parent)
        done = faultline(tmp_path, "sim", "--seeds", "0..3", "--engine", other.address)
    assert done.returncode == 4
    (line,) = done.stderr.splitlines()
    assert re.findall(r"\b20\d\d\.\d+\.\d+", line) == [metadata.version("distributed"), "2024.2.0"]
    assert other.tcp in line


def test_port_that_never_responds_is_reported_as_no_scheduler(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("cluster.sim.sweep.dask_engine.CONNECT_TIMEOUT_S", 0.2)
    with (
        socket.create_server(("127.0.0.1", 0)) as silent,
        pytest.raises(EnvironmentFailed, match="cannot reach a scheduler"),
    ):
        sweep(SMALL, 0, 3, cluster_engine(f"dask://127.0.0.1:{silent.getsockname()[1]}"))


@pytest.mark.parametrize(
    "address", ["dask://", "dask://127.0.0.1", "dask://:8786", "dask://127.0.0.1:port", "tcp://127.0.0.1:8786"]
)
def test_invalid_address_is_rejected(address: str) -> None:
    with pytest.raises(UsageError, match="HOST:PORT"):
        cluster_engine(address)


def test_missing_scheduler_is_reported(monkeypatch: pytest.MonkeyPatch, refused_port: int) -> None:
    monkeypatch.setattr("cluster.sim.sweep.dask_engine.CONNECT_TIMEOUT_S", 0.2)
    with pytest.raises(EnvironmentFailed, match="cannot reach a scheduler"):
        sweep(SMALL, 0, 3, cluster_engine(f"dask://127.0.0.1:{refused_port}"))


def test_missing_package_error_names_the_extra(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "distributed", None)
    spec = importlib.util.find_spec(cluster_engine.__module__)
    fresh = importlib.util.module_from_spec(spec)  # whose lazy import is still unresolved
    spec.loader.exec_module(fresh)
    with pytest.raises(EnvironmentFailed, match="'sweep' extra"):
        sweep(SMALL, 0, 3, fresh.cluster_engine("dask://127.0.0.1:8786"))
