"""A rival's directory, ports and processes; all gone when it is left.

Law 1: the processes end with this one, also when it is killed (`tether`).
Law 2: a directory that a killed bench left is removed by the next one: the kernel dropped the lock on it.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

from cluster.backends.environment import server_environment
from cluster.processes import ports, rundir


class ServerProcesses:
    """`close()` kills what was started and removes the directory. Its disk is the one of `TMPDIR`: look that it is a real one."""

    def __init__(self, name: str, port_count: int) -> None:
        base = rundir.base_dir(f"{tempfile.gettempdir()}/faultline-{os.getuid()}-bench")
        rundir.sweep(base)
        self._place = rundir.make(base)
        self.path = self._place.path / name
        self.path.mkdir()
        self._ports = ports.allocate(port_count)
        self.ports = self._ports.ports
        self.processes: list[subprocess.Popen[str]] = []

    @property
    def pids(self) -> list[int]:
        return [process.pid for process in self.processes]

    def spawn(
        self, name: str, command: Sequence[str], *, talks: bool = False, isolated: bool = False
    ) -> subprocess.Popen[str]:
        """Start one server, with its standard error in a file of its own.

        `talks`: connect its standard input and output to pipes. `isolated`: withhold the user's environment variables.
        """
        environment = _environment(server_environment() if isolated else os.environ)
        pipe = subprocess.PIPE if talks else subprocess.DEVNULL
        with (self.path / f"{name}.err").open("wb") as errors:
            tether = [sys.executable, "-P", "-m", "tui.tools.bench.baselines.tether", str(os.getpid())]
            process = subprocess.Popen(
                [*tether, *command], stdin=pipe, stdout=pipe, stderr=errors, text=True, env=environment
            )
        self.processes.append(process)
        return process

    def last_words(self, name: str) -> str:
        """The last line of a server's standard error."""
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
        self._place.close()


def _environment(base: Mapping[str, str]) -> dict[str, str]:
    """Return `base` with a PYTHONPATH that finds this code first, and then this process's modules in the same order."""
    here = str(Path(__file__).parents[4])
    return {**base, "PYTHONPATH": os.pathsep.join([here, *filter(None, sys.path)])}
