"""The code of the starter, the keeper and the branches. They are forks of one process, so they share one call stack."""

import asyncio
import gc
import os
import shutil
import traceback
from collections import Counter
from contextlib import ExitStack, suppress
from multiprocessing.connection import Connection, Pipe
from pathlib import Path
from typing import Final, NoReturn

from cluster.core.errors import FaultlineError
from cluster.runtime.platform.processes import adopt_orphans
from cluster.telemetry.applications.activity import Baseline
from cluster.telemetry.events import Event
from cluster.telemetry.history.history_line import HistoryLine
from cluster.user_systems.application.habits import Key
from cluster.user_systems.sim.disk.tree_image import TreeImage
from cluster.user_systems.sim.driver import record_into, run_program
from cluster.user_systems.sim.run.outcome import RunStopped
from cluster.user_systems.sim.run.shared_values import restore_setup
from cluster.user_systems.sim.runtimes.native.affinity import remember_cpus, stay_on_one_cpu
from cluster.user_systems.sim.runtimes.native.copying.node_image import NodeImage
from cluster.user_systems.sim.runtimes.native.copying.open_files import release_files
from cluster.user_systems.sim.runtimes.native.copying.remote import CopyFailed
from cluster.user_systems.sim.servers.run import ServerRun
from cluster.user_systems.sim.setup import ProgramSetup
from cluster.user_systems.sim.started.messages import Branch, Result, Start

_IDLE_MAX_S: Final = 300  # a worker of Dask outlives the table. Its next cell, if there is one, starts again


def main(fd: int) -> NoReturn:
    adopt_orphans()  # the templates outlive their parents, and a container may have no init to reap them
    connection = Connection(fd)
    start: Start = connection.recv()
    keeper = _Keeper(connection, start)
    items: list[Event | HistoryLine] = []
    try:
        outcome = run_program(start.launcher, start.setup, record_into(items), on_started=keeper.take_snapshot)
        keeper.respond(Result(outcome, items, keeper.start_hash, keeper.obstacle))
    except FaultlineError as error:
        keeper.respond(error)


class _Keeper:
    def __init__(self, connection: Connection, start: Start) -> None:
        self._responses = connection
        self._start = start
        self._restore_cpus = remember_cpus()
        self._run: ServerRun | None = None
        self._branch: Branch | None = None  # in a branch
        self._controls: Connection  # on which a branch asks the keeper
        self._claims = ExitStack()  # they last until the process ends
        self._failure = ""
        self.start_hash = ""

    @property
    def obstacle(self) -> str:
        if self._run is None:
            return "it did not start"
        # A setup step may have to reset that file before the next run.
        return "a program changes a file outside {data}" if self._run.has_changed_host else self._failure

    def respond(self, response: Result | FaultlineError) -> NoReturn:
        if self._run is not None and self._run.goal is not None and isinstance(response, Result):
            self._responses.send(self._run.control_habits)
        else:
            self._responses.send(response)
        self._responses.close()
        with suppress(ChildProcessError):
            while self._branch is None:  # the starter stays as the parent of the keeper and the templates
                os.wait()
        os._exit(0)  # a fork must not run the exit handlers, and collecting the garbage would only take time

    def take_snapshot(self, run: ServerRun) -> None:
        """Return in the starter at once, and in each branch once that is restored. The keeper stays here."""
        self._run = run
        self.start_hash = run.trace.describe_progress()
        try:
            self._record(run)
        except (CopyFailed, OSError) as error:
            self._failure = str(error)
        loop = asyncio.get_running_loop()
        if not self.obstacle and not os.fork():
            self._keep()
            asyncio._set_running_loop(loop)  # asyncio forgets it in a fork
            self._restore(run)
        elif not self._start.continues:
            raise RunStopped("only the snapshot was needed")

    def _record(self, run: ServerRun) -> None:
        self._nodes = [NodeImage(process.pipes, run.root) for process in run.list_processes()]
        self._tree = TreeImage(run.root, Path(f"{run.root}.saved"))

    # ---- the keeper -------------------------------------------------------------------------------------------------

    def _keep(self) -> None:
        """Return only in a branch."""
        try:
            self._release_originals()
            gc.freeze()  # a collection in a branch would copy every page that has an object
            if self._serve(self._responses, _IDLE_MAX_S):
                return
            shutil.rmtree(self._start.launcher.work_dir, ignore_errors=True)
        except BaseException as error:  # noqa: BLE001  # unwinding would end the starter's programs
            try:
                self._report_failure(error)
            finally:
                os._exit(1)
        os._exit(0)

    def _report_failure(self, error: BaseException) -> None:
        """This process has no stderr. Before the first request, the starter may still be using the connection."""
        if self._branch is not None:
            frame = traceback.extract_tb(error.__traceback__)[-1]
            place = f"{Path(frame.filename).name}:{frame.lineno}"
            self._responses.send(CopyFailed(f"the process that kept its copy failed at {place}: {error!r}"))

    def _release_originals(self) -> None:
        """Let go of the starter's pipes and its CPU."""
        kept = {self._responses.fileno(), *(fd for node in self._nodes for fd in node.list_fds())}
        release_files(kept)
        self._restore_cpus()

    def _serve(self, requests: Connection, timeout_s: float | None) -> bool:
        """Fork a branch for each request, one at a time. Return true in a branch, and false at the end."""
        with suppress(EOFError):
            while requests.poll(timeout_s):
                self._branch = requests.recv()
                controls, self._controls = Pipe()
                pid = os.fork()
                if not pid:
                    controls.close()
                    self._responses = requests
                    return True
                self._controls.close()
                if self._serve(controls, None):
                    return True
                controls.close()
                if os.waitpid(pid, 0)[1]:  # its response may be incomplete, so the connection is of no more use
                    os._exit(1)
        return False

    # ---- a branch ---------------------------------------------------------------------------------------------------

    def _restore(self, run: ServerRun) -> None:
        assert self._branch is not None
        try:
            self._claims.enter_context(stay_on_one_cpu())
            self._tree.restore()
            for node in self._nodes:
                node.restore()
            run.change_work(restore_setup(self._branch.setup, self._start.launcher.kind.list_private_values()))
        except (FaultlineError, OSError) as error:
            self.respond(CopyFailed(str(error)))
        run.goal = self._branch.goal
        run.run_control = self._run_control

    def _run_control(self, setup: ProgramSetup, goal: Counter[Key]) -> Baseline | None:
        """The control needs the same paths, so this branch's files make way. Its programs are waiting anyway."""
        assert self._run is not None
        root = self._run.root
        waiting = root.rename(f"{root}.waiting")
        self._controls.send(Branch(setup, goal))
        response: Baseline | FaultlineError | None = self._controls.recv()
        if isinstance(response, CopyFailed):
            self.respond(response)
        waiting.rename(root)
        return None if isinstance(response, FaultlineError) else response
