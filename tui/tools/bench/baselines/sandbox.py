"""Manages the temporary directory, ports and server processes of a benchmarked system.

Invariants:
- The servers exit with this process, even if it is killed (see `tether`).
- Each directory is locked while it is in use. If a benchmark is killed, the next one finds its directory unlocked and
  removes it.
"""

import os
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

from cluster.processes import ports, rundir
from cluster.processes.environment import server_environment


class ServerProcesses:
    """The servers of one cluster. `close()` kills them and removes their directory.

    The directory is under `TMPDIR`, which must be on a real disk for fsync times to be meaningful.
    """

    def __init__(self, name: str, port_count: int) -> None:
        base = rundir.base_dir(f"{tempfile.gettempdir()}/faultline-{os.getuid()}-bench")
        rundir.remove_stale(base)
        self._run_dir = rundir.create_run_dir(base)
        self.path = self._run_dir.path / name
        self.path.mkdir()
        self._ports = ports.allocate(port_count)
        self.ports = self._ports.ports
        self.processes: list[subprocess.Popen[str]] = []

    @property
    def pids(self) -> list[int]:
        return [process.pid for process in self.processes]

    def spawn(
        self, name: str, command: Sequence[str], *, use_pipes: bool = False, isolated: bool = False
    ) -> subprocess.Popen[str]:
        """Start one server, with its standard error in a file of its own.

        With `use_pipes`, the server's standard input and output are connected to pipes. With `isolated`, the server
        does not inherit the user's environment variables.
        """
        environment = _environment(server_environment() if isolated else os.environ)
        pipe = subprocess.PIPE if use_pipes else subprocess.DEVNULL
        with (self.path / f"{name}.err").open("wb") as errors:
            tether = [sys.executable, "-P", "-m", "tui.tools.bench.baselines.tether", str(os.getpid())]
            process = subprocess.Popen(
                [*tether, *command], stdin=pipe, stdout=pipe, stderr=errors, text=True, env=environment
            )
        self.processes.append(process)
        return process

    def last_error_line(self, name: str) -> str:
        """Return the last line of a server's standard error."""
        lines = (self.path / f"{name}.err").read_text(encoding="utf-8", errors="replace").strip().splitlines()
        return lines[-1] if lines else "no error message"

    def close(self) -> None:
        for process in self.processes:
            process.kill()
        for process in self.processes:
            process.wait()
            for pipe in (process.stdin, process.stdout):
                if pipe is not None:
                    pipe.close()
        self._ports.close()
        self._run_dir.close()


def _environment(base: Mapping[str, str]) -> dict[str, str]:
    """Return `base` with a PYTHONPATH of this copy of faultline, followed by this process's `sys.path`."""
    here = str(Path(__file__).parents[4])
    return {**base, "PYTHONPATH": os.pathsep.join([here, *filter(None, sys.path)])}
