"""Starts a Python subprocess before it is needed, so that both processes import their modules in parallel.

The subprocess then waits for its job, which `cluster.processes.launch` later writes to its standard input.

Invariants:
- This module imports almost nothing, because it runs first at startup.
- A subprocess that is never claimed with `take` is killed when this process exits.
"""

import atexit
import os
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

_prestarted_by_module: dict[str, subprocess.Popen[bytes]] = {}


def start(module: str) -> None:
    """Start `python -m MODULE` for a later `take`. Ignore a failure: `take` tries again, and raises if that fails."""
    with suppress(OSError):
        _prestarted_by_module[module] = _start_module(module)
        atexit.register(_kill_unclaimed)


def take(module: str) -> subprocess.Popen[bytes]:
    """Return the prestarted process for `module`, or start one now. Raise `OSError` if it cannot be started."""
    return _prestarted_by_module.pop(module, None) or _start_module(module)


def _start_module(module: str) -> subprocess.Popen[bytes]:
    root = str(Path(__file__).resolve().parents[2])
    path = os.pathsep.join(filter(None, (root, os.environ.get("PYTHONPATH", ""))))
    return subprocess.Popen(
        [sys.executable, "-P", "-m", module],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        env={**os.environ, "PYTHONPATH": path},
        start_new_session=True,
    )


def _kill_unclaimed() -> None:
    while _prestarted_by_module:
        _, process = _prestarted_by_module.popitem()
        process.kill()
        process.wait()
