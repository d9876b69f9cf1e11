"""Runs an incident like the command line, and reports on standard output when w1 has stopped at its failpoint.

`python -m tests.scenarios.until_stopped RUNS_DIR` prints the process's name, and then continues to the output and exit
code of `faultline run --json`. Further arguments:

    LOG NUMBER   simulate a full disk for this log (such as `supervisor`) after NUMBER lines
    bug          raise an unexpected error while handling the stop
    pair         run both variants
    late         kill Redis once all clients are done, and report that to the runner only after the run
    --OPTION     passed to `faultline run`
"""

import os
import select
import signal
import sys
from pathlib import Path
from typing import Any

from scenarios.faults.processes import ProcessFaults
from scenarios.record_writer import LineFile
from scenarios.run import launch
from scenarios.run.orchestrator import Orchestrator
from tui.cli import run as command_line

_stopped, _wait_for_workload = ProcessFaults.on_stopped, Orchestrator._wait_for_workload


def _tell(faults: ProcessFaults, process: str, at_us: int) -> Any:
    sys.stdout.write(f"{process}\n")
    sys.stdout.flush()
    return _stopped(faults, process, at_us)


def _fail(faults: ProcessFaults, process: str, at_us: int) -> Any:
    raise AssertionError


async def _until_late(orchestrator: Orchestrator) -> None:
    await _wait_for_workload(orchestrator)
    children = orchestrator._processes._children
    assert children is not None
    os.kill(children._pids["redis"], signal.SIGKILL)
    select.select([children._channel], [], [])  # wait until the exit report is readable, without reading it


class FullAfter(LineFile):
    """A log file whose later writes fail with a real ENOSPC from the kernel."""

    log, left = "", 0

    def __init__(self, path: Path) -> None:
        super().__init__(path)
        self._is_it = path.stem == self.log

    def write_raw(self, lines: bytes) -> None:
        if self._is_it and FullAfter.left == 0:
            os.dup2(os.open("/dev/full", os.O_WRONLY), self._descriptor, inheritable=False)
        FullAfter.left -= self._is_it
        super().write_raw(lines)


if __name__ == "__main__":
    ProcessFaults.on_stopped = _fail if sys.argv[2:] == ["bug"] else _tell  # type: ignore[method-assign]
    if sys.argv[2:] == ["late"]:
        Orchestrator._wait_for_workload = _until_late  # type: ignore[method-assign]
    options = sys.argv[2:] if sys.argv[2:3] and sys.argv[2].startswith("--") else []
    if len(sys.argv) > 3 and not options:
        FullAfter.log, FullAfter.left = sys.argv[2], int(sys.argv[3])
        launch.LineFile = FullAfter  # type: ignore[misc]
    command = ["pair"] if sys.argv[2:] == ["pair"] else ["run", "--set", "ttl_ms=2000"]
    sys.exit(command_line([*command, "stale-lock-holder", "--json", "--runs", sys.argv[1], *options]))
