"""Helpers for tests of live labs: a client that records events, a lab factory, and process inspection."""

import asyncio
import os
import select
import shutil
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import msgspec
import psutil

from cluster.core.policy import Policy
from cluster.core.types import MS, SECOND
from cluster.lab.session.live import LiveSession, LostSupervisor
from cluster.lab.supervisor.profiles import PROFILES
from cluster.telemetry.events import CommandDone, Event, FaultBegan
from cluster.telemetry.fold import fold
from cluster.telemetry.queries.roster import find_running_leader
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.view import ClusterView
from tests.pidfds import open_pidfd

DEADLINE_S = 60.0  # generous: on a loaded machine a lab can be ten times slower
# For tests that need no election timeout: a process that stalls for a few seconds does not change the leader.
STABLE_LEADER = Policy(
    raft=msgspec.structs.replace(PROFILES["wan"].raft, heartbeat_us=50 * MS), freeze_gap_us=5 * SECOND
)


class Listener:
    """A lab client that records every event in `heard` and folds it into `view`."""

    def __init__(self, session: LiveSession) -> None:
        self.session = session
        self.view: ClusterView = session.initial
        self.heard: list[Event] = []
        self.lost: LostSupervisor | None = None
        self._bell = asyncio.Event()
        self._task = asyncio.create_task(self._listen())

    async def _listen(self) -> None:
        try:
            async for batch in self.session.events():
                for event in batch:
                    self.view = fold(self.view, event)
                    self.heard.append(event)
                self._bell.set()
        except LostSupervisor as lost:
            self.lost = lost
        self._bell.set()

    async def until(self, holds: Callable[[ClusterView], object], deadline_s: float = DEADLINE_S) -> ClusterView:
        try:
            async with asyncio.timeout(deadline_s):
                while not holds(self.view):
                    assert not self._task.done(), f"the lab ended ({self.view.closed}) before it happened"
                    self._bell.clear()
                    await self._bell.wait()
        except TimeoutError as late:
            nodes = self.view.nodes.values()
            late.add_note(
                f"{[(n.node, n.process, n.reason, n.last_warning) for n in nodes]}, "
                f"leader {find_running_leader(self.view)}"
            )
            raise
        return self.view

    async def leader(self) -> str:
        """Wait until there is a leader, and return it."""
        leader = find_running_leader(await self.until(find_running_leader))
        assert leader is not None
        return leader

    async def over(self) -> None:
        """Wait until the event stream ends."""
        async with asyncio.timeout(DEADLINE_S):
            await self._task

    async def ask(self, text: str) -> CommandDone:
        """Submit a command and return its result."""
        request = await self.session.submit(text)
        mine = (self.session.name, request)

        def answer() -> CommandDone | None:
            found = [e for e in self.heard if isinstance(e, CommandDone) and (e.client_name, e.request) == mine]
            return found[0] if found else None

        await self.until(lambda _: answer())
        done = answer()
        assert done is not None
        return done

    async def order(self, text: str) -> CommandDone:
        """Submit a command, assert that it succeeded, and return its result."""
        done = await self.ask(text)
        assert done.ok, done.answer
        return done

    async def fault(self, text: str) -> FaultBegan:
        """Inject a fault and return its event, found by id because another client may inject one concurrently."""
        number = (await self.order(text)).answer.split()[0]
        return next(begun for begun in self.all_of(FaultBegan) if f"#{begun.id}" == number)

    def all_of[E](self, kind: type[E]) -> list[E]:
        return [event for event in self.heard if isinstance(event, kind)]

    @property
    def node_pids(self) -> list[int]:
        return [node.pid for node in self.view.nodes.values() if node.process != "down"]


def standing(view: ClusterView) -> bool:
    """Return whether all nodes are up and there is a leader."""
    return find_running_leader(view) is not None and all(node.process == "up" for node in view.nodes.values())


class Labs:
    """Starts labs in a temporary directory with a short path, and stops them on `close`."""

    def __init__(self) -> None:
        self.base = Path(tempfile.mkdtemp(prefix="fl-", dir="/tmp"))
        self._open: list[Listener] = []

    async def open(self, spec: LabSpec | None = None, *, stand: bool = True) -> Listener:
        wanted = msgspec.structs.replace(spec or LabSpec(nodes=3, seed=7), run_base=str(self.base))
        listener = Listener(await LiveSession.open(wanted, "tester"))
        self._open.append(listener)
        if stand:
            await listener.until(standing)
        return listener

    async def attach(self, listener: Listener, name: str, *, observer: bool = False) -> Listener:
        another = Listener(await LiveSession.attach(listener.session.run_dir, name, observer=observer))
        self._open.append(another)
        return another

    def forget(self, listener: Listener) -> None:
        """Drop the reference to a lab that has already stopped."""
        self._open.remove(listener)

    async def close(self) -> None:
        for listener in reversed(self._open):
            await listener.session.close(end=True)
        shutil.rmtree(self.base, ignore_errors=True)  # a lab that failed to start may be removing its own directory
        assert not self.base.exists()

    @property
    def run_dirs(self) -> list[Path]:
        return [path for path in self.base.iterdir() if path.is_dir()]


class _PidfdWatcher:
    """Watches a set of running processes for their exit, using pidfds."""

    def __init__(self, pids: list[int]) -> None:
        self._handles = {}
        for pid in pids:
            with suppress(ProcessLookupError):  # a short-lived child has exited since it was listed
                self._handles[pid] = open_pidfd(pid)
        assert self._handles or not pids, "all processes had exited before they were watched"

    async def all_gone(self, within_s: float = DEADLINE_S) -> None:
        left = await asyncio.get_running_loop().run_in_executor(None, self.still_there, within_s)
        assert not left, f"{left} outlived their lab"

    def still_there(self, within_s: float = DEADLINE_S) -> list[int]:
        """Wait up to `within_s` for the processes to exit, and return the pids of those that did not."""
        poller = select.poll()
        left = {handle: pid for pid, handle in self._handles.items()}
        for handle in left:
            poller.register(handle, select.POLLIN)
        deadline = time.monotonic() + within_s
        while left and (wait_s := deadline - time.monotonic()) > 0:
            for handle, _ in poller.poll(wait_s * 1_000):
                poller.unregister(handle)
                del left[handle]
        return list(left.values())

    def close(self) -> None:
        for handle in self._handles.values():
            os.close(handle)


class _PollingWatcher(_PidfdWatcher):
    """The watcher for systems without pidfds. Unlike `psutil.wait_procs`, it leaves a child's status to its parent."""

    def __init__(self, pids: list[int]) -> None:
        super().__init__([])
        self._processes = []
        for pid in pids:
            with suppress(psutil.NoSuchProcess):
                self._processes.append(psutil.Process(pid))
        assert self._processes or not pids, "all processes had exited before they were watched"

    def still_there(self, within_s: float = DEADLINE_S) -> list[int]:
        deadline = time.monotonic() + within_s
        while True:
            left = [process.pid for process in self._processes if _is_live(process)]
            if not left or time.monotonic() >= deadline:
                return left
            time.sleep(0.01)  # allow(sleep): psutil does not signal an exit


ProcessWatcher = _PidfdWatcher if sys.platform == "linux" else _PollingWatcher


def _is_live(process: psutil.Process) -> bool:
    try:
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


def read_descendants(pid, read):
    """Return `read(process)` by pid for each descendant, except those that exit while they are read."""
    values = {}
    for process in psutil.Process(pid).children(recursive=True):
        with suppress(psutil.NoSuchProcess, FileNotFoundError, ProcessLookupError):
            values[process.pid] = read(process)
    return values


def parent_of(pid: int) -> int:
    return psutil.Process(pid).ppid()


def state_of(pid: int) -> str:
    """Return `T` if the process is stopped, and otherwise psutil's name for its state."""
    status = psutil.Process(pid).status()
    return "T" if status == psutil.STATUS_STOPPED else status


def zygote_of(runner: int) -> int:
    """Return the runner's child that has children. Its other child cleans up after a killed runner."""
    return next(pid for pid in children_of(runner) if children_of(pid))


def children_of(pid: int) -> list[int]:
    """Return the live children. A process that has exited has none."""
    try:
        children = psutil.Process(pid).children()
    except psutil.NoSuchProcess:
        return []
    return sorted(child.pid for child in children if _is_live(child))
