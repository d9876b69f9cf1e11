"""`COMMAND_RUNNER`: runs the command of a probe or a check, and collects its output."""

import asyncio
import os
import signal
from collections.abc import Mapping, Sequence
from contextlib import suppress
from contextvars import ContextVar
from typing import Final, NamedTuple, Protocol

from cluster.processes.environment import server_environment


class CommandResult(NamedTuple):
    status: int
    stdout: bytes
    stderr: bytes = b""


class RunCommand(Protocol):
    async def __call__(
        self, command: Sequence[str], env: Mapping[str, str], bytes_max: int, /, *, separates_streams: bool = False
    ) -> CommandResult:
        """Keep the first `bytes_max` of each stream. Without `separates_streams`, `stdout` has both, in order."""


async def _run_process(
    command: Sequence[str], env: Mapping[str, str], bytes_max: int, *, separates_streams: bool = False
) -> CommandResult:
    process = await asyncio.create_subprocess_exec(
        *command,
        env={**server_environment(), **env},
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE if separates_streams else asyncio.subprocess.STDOUT,
        start_new_session=True,
    )
    try:
        stdout, stderr = await asyncio.gather(_drain(process.stdout, bytes_max), _drain(process.stderr, bytes_max))
        status = await process.wait()
    except asyncio.CancelledError:
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(process.pid, signal.SIGKILL)
        raise
    return CommandResult(status, stdout, stderr)


async def _drain(stream: asyncio.StreamReader | None, bytes_max: int) -> bytes:
    output = b""
    while stream and (data := await stream.read(bytes_max)):
        output += data[: bytes_max - len(output)]
    return output


# The simulator replaces it, so that the command runs in virtual time too.
COMMAND_RUNNER: Final[ContextVar[RunCommand]] = ContextVar("command runner", default=_run_process)
