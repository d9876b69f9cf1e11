"""Runs `live --headless` and holds back its script once all nodes are up and a leader is elected.

Usage: `python -m tests.e2e.held_run [ARGS]`. The process prints "held", then waits for a line on standard input before
it continues to the report and exit code. SIGUSR1 makes a node raise an invariant violation.
"""

import asyncio
import signal
import sys
from typing import Any

import msgspec

from cluster.core.errors import InvariantViolation
from cluster.lab.node import process
from cluster.lab.session.live import LiveSession
from cluster.telemetry.specs import LabSpec
from tui.cli import run as command_line
from tui.cli.lab import headless
from tui.cli.script_player import Steps, run_script

_open = LiveSession.open


def fragile(spec: bytes) -> None:
    """Run a node that raises an invariant violation on SIGUSR1."""
    signal.signal(signal.SIGUSR1, lambda *_: asyncio.get_running_loop().call_soon_threadsafe(_break))
    process.run(spec)


def _break() -> None:
    raise InvariantViolation("terms never fall", "from 7 to 3")


async def _open_fragile(spec: LabSpec, name: str) -> LiveSession:
    return await _open(msgspec.structs.replace(spec, node_entry="tests.e2e.held_run:fragile"), name)


async def _hold(submit: Any, steps: Steps, zero_s: float) -> None:
    sys.stdout.write("held\n")
    sys.stdout.flush()
    await asyncio.to_thread(sys.stdin.readline)
    await run_script(submit, steps, asyncio.get_running_loop().time())


if __name__ == "__main__":
    headless.run_script = _hold  # type: ignore[attr-defined]
    headless.LiveSession.open = _open_fragile  # type: ignore[method-assign, assignment]
    sys.exit(command_line(["live", "--headless", "--json", "--for", "100ms", *sys.argv[1:]]))
