"""Starts a subprocess before its request is known, so that its imports overlap with those of this process.

Invariants:
- This module imports almost nothing, because it runs first at startup.
- A process that is started but never taken is killed when this process exits.
"""

from __future__ import annotations

import atexit
import os
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

_waiting: dict[str, subprocess.Popen[bytes]] = {}


def start(module: str) -> None:
    """Start `python -m MODULE` for a later `take`. A failure is ignored here and raised by `take`."""
    with suppress(OSError):
        _waiting[module] = _start_module(module)
        atexit.register(_kill_unclaimed)


def take(module: str) -> subprocess.Popen[bytes]:
    """Return the prestarted process for `module`, or start one. The process waits for its request on stdin."""
    return _waiting.pop(module, None) or _start_module(module)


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
    while _waiting:
        _, process = _waiting.popitem()
        process.kill()
        process.wait()
