"""Runs the debugger's `blame` command in a worker process, because it is slow and must be cancelable.

`blame` reruns a simulation many times to find the step at which an injected bug caused an invariant violation. The
simulation is deterministic, so the worker can rebuild the debugger's run from the simulation's parameters (`Setup`)
alone. The worker exits when its parent process does.
"""

import asyncio
import os
import sys
from typing import Final

import msgspec

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.debugger.debugger import CommandResult
from cluster.sim.debugging.debugger import Debugger
from cluster.sim.setup import Setup
lazy from cluster.runtime.platform.processes import die_with_parent

BLAME_COMMAND: Final = "blame"  # the debugger command that the worker runs


class _BlameReply(msgspec.Struct):
    """The worker's result: an answer, or an error message."""

    answer: CommandResult | None = None
    error: str = ""


class BlameWorker:
    """Starts and cancels the `blame` worker process."""

    def __init__(self) -> None:
        self._process: asyncio.subprocess.Process | None = None
        self._is_searching = self._is_cancelled = False

    async def run(self, setup: Setup) -> CommandResult | None:
        """Run `blame` and return its answer, or None if it was canceled.

        Raise `UsageError` if `blame` does not apply to the run, for example because the run has no violation.
        """
        self._is_searching = True
        self._is_cancelled = False
        try:
            return await self._answer_from_process(setup)
        finally:
            self._process = None
            self._is_searching = False

    async def _answer_from_process(self, setup: Setup) -> CommandResult | None:
        pipe = asyncio.subprocess.PIPE
        argv = (sys.executable, "-P", "-m", __name__, str(os.getpid()))
        process = self._process = await asyncio.create_subprocess_exec(
            *argv, stdin=pipe, stdout=pipe, stderr=asyncio.subprocess.DEVNULL
        )
        if self._is_cancelled:
            process.kill()
        try:
            stdout, _ = await process.communicate(msgspec.json.encode(setup))
        finally:
            if process.returncode is None:  # the dashboard is exiting
                process.kill()
        if self._is_cancelled:
            return None
        if process.returncode:
            raise EnvironmentFailed(f"blame failed: its worker process exited with status {process.returncode}")
        reply = msgspec.json.decode(stdout, type=_BlameReply)
        if reply.answer is None:
            raise UsageError(reply.error)
        return reply.answer

    def cancel(self) -> bool:
        """Cancel `blame` by killing the worker. Return whether `blame` was running."""
        if self._is_searching and not self._is_cancelled:
            self._is_cancelled = True
            if self._process is not None and self._process.returncode is None:
                self._process.kill()
        return self._is_searching


def _run_blame_process() -> None:
    """Run the worker: read a setup from stdin and write the reply to stdout."""
    die_with_parent(int(sys.argv[1]))
    debugger = Debugger(msgspec.json.decode(sys.stdin.buffer.read(), type=Setup), lambda name, data: None)
    try:
        # The screen shows only the text. Claims are an open set of types, which the parent could not decode.
        reply = _BlameReply(msgspec.structs.replace(debugger.execute(BLAME_COMMAND), reasons=()))
    except UsageError as error:
        reply = _BlameReply(error=str(error))
    sys.stdout.buffer.write(msgspec.json.encode(reply))


if __name__ == "__main__":
    _run_blame_process()
