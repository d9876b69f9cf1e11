"""`blame` in a process of its own: it plays many runs, and whoever waits for it may end that.

Law 1: the answer is that of the debugger: the run is played there again, from its setup.
Law 2: it ends with whoever waits for it, however that happened.
"""

from __future__ import annotations

import asyncio
import os
import sys
from typing import Final

import msgspec

from cluster.causes.reader import Answer
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.sim.debugger import Debugger
from cluster.sim.setup import Setup

LINE: Final = "blame"


class _BlameReply(msgspec.Struct):
    """`refused`: why there is no answer."""

    answer: Answer | None = None
    refused: str = ""


class Blame:
    """`await answered(setup)`; `end()` while that is waited for."""

    def __init__(self) -> None:
        self._process: asyncio.subprocess.Process | None = None
        self._is_searching = self._ended = False

    async def answered(self, setup: Setup) -> Answer | None:
        """None: it was ended. Raises `UsageError` where nothing is to blame."""
        self._is_searching = True
        self._ended = False
        try:
            return await self._answer_from_process(setup)
        finally:
            self._process = None
            self._is_searching = False

    async def _answer_from_process(self, setup: Setup) -> Answer | None:
        pipe = asyncio.subprocess.PIPE
        words = (sys.executable, "-P", "-m", __name__, str(os.getpid()))
        process = self._process = await asyncio.create_subprocess_exec(
            *words, stdin=pipe, stdout=pipe, stderr=asyncio.subprocess.DEVNULL
        )
        if self._ended:
            process.kill()
        try:
            written, _ = await process.communicate(msgspec.json.encode(setup))
        finally:
            if process.returncode is None:  # the dashboard is being left
                process.kill()
        if self._ended:
            return None
        if process.returncode:
            raise EnvironmentFailed(f"blame failed: its worker process exited with status {process.returncode}")
        said = msgspec.json.decode(written, type=_BlameReply)
        if said.answer is None:
            raise UsageError(said.refused)
        return said.answer

    def end(self) -> bool:
        """Whether there was anything to end."""
        if self._is_searching and not self._ended:
            self._ended = True
            if self._process is not None and self._process.returncode is None:
                self._process.kill()
        return self._is_searching


def _run_blame_process() -> None:
    """The process: a setup comes in, what was said goes out."""
    from cluster.runtime.platform import die_with_parent  # nobody else needs it here

    die_with_parent(int(sys.argv[1]))
    debugger = Debugger(msgspec.json.decode(sys.stdin.buffer.read(), type=Setup), lambda name, data: None)
    try:
        said = _BlameReply(debugger.answer(LINE))
    except UsageError as error:
        said = _BlameReply(refused=str(error))
    sys.stdout.buffer.write(msgspec.json.encode(said))


if __name__ == "__main__":
    _run_blame_process()
