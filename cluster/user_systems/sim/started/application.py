"""`StartedApplication`: the caller's end of a starter and its keeper."""

import os
import shutil
import subprocess
import sys
import tempfile
from multiprocessing.connection import Pipe
from pathlib import Path
from typing import Final

from cluster.core.errors import FaultlineError
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.runtimes.children import GuardedProcess
from cluster.user_systems.sim.runtimes.native.copying.remote import CopyFailed
from cluster.user_systems.sim.setup import ProgramSetup
from cluster.user_systems.sim.started.messages import Branch, Result, Start

# Its imports make no garbage. The path is an argument, because the programs inherit this process's environment.
_STARTER: Final = """\
import gc, sys
sys.path.insert(0, sys.argv[1])
gc.disable()
from cluster.user_systems.sim.started.keeper import main
gc.freeze()
gc.enable()
main(int(sys.argv[2]))"""
_IMPORT_ROOT: Final = str(Path(__file__).parents[4])


class StartedApplication:
    """Call `start` once, `branch` any number of times, and `close`. After `CopyFailed`, only `close` works."""

    def __init__(self, launcher: Launcher) -> None:
        parent = launcher.work_dir if os.path.isdir(launcher.work_dir) else None  # a Dask worker may not have it
        self._launcher = launcher._replace(work_dir=tempfile.mkdtemp(prefix="faultline-sim-", dir=parent))
        self._connection, other_end = Pipe()
        with other_end:
            self._starter = GuardedProcess(
                [sys.executable, "-P", "-c", _STARTER, _IMPORT_ROOT, str(other_end.fileno())],
                pass_fds=[other_end.fileno()],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
            )
        self.start_hash = ""

    def start(self, setup: ProgramSetup, *, continues: bool) -> Result:
        """Run the first setup from a fresh start, and raise its errors as `run_program` does."""
        result = self._request(Start(self._launcher, setup, continues))
        self.start_hash = result.start_hash
        return result

    def branch(self, setup: ProgramSetup) -> Result:
        """Run a setup from the snapshot. It may differ from the first only as `ServerRun.change_work` allows."""
        return self._request(Branch(setup))

    @property
    def has_ended(self) -> bool:
        return self._connection.poll()  # between two runs, only the end of the connection can arrive

    def _request(self, request: Start | Branch) -> Result:
        try:
            self._connection.send(request)
            response: Result | FaultlineError = self._connection.recv()
        except EOFError, OSError:
            raise CopyFailed("the process that kept its copy has ended") from None
        if isinstance(response, FaultlineError):
            raise response
        return response

    def close(self) -> None:
        self._starter.kill()
        self._connection.close()
        shutil.rmtree(self._launcher.work_dir, ignore_errors=True)
