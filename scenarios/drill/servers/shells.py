"""Starts the shells of a server drill, and serves their operations on a Unix socket in the lab's run directory."""

from __future__ import annotations

import asyncio
import os
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any, Final, NamedTuple

from cluster.core.errors import FaultlineError, UsageError
from cluster.processes import rundir
from cluster.text.escaping import escape_controls
from scenarios.drill.servers import guard
from scenarios.drill.servers.operations import Operations

SCRIPT_TIMEOUT_S: Final = 120
TIMED_OUT: Final = 124  # the exit code that timeout(1) uses
_OUTPUT_BYTES_MAX = 16 * 1024
_IMPORT_ROOT = str(Path(__file__).resolve().parents[3])
_SEED_FILE = "drill-seed"


class ScriptResult(NamedTuple):
    """The exit code of a script, and the last lines of its output."""

    exit_code: int
    lines: list[str]

    def describe(self) -> str:
        return ": ".join((f"exit {self.exit_code}", *self.lines[-1:]))


@asynccontextmanager
async def serve_shells(run_dir: Path, seed: int, operations: Operations) -> AsyncIterator[None]:
    """Accept shells during the block. Each guard holds an idle connection, and ends its shell when that closes."""
    writers: set[asyncio.StreamWriter] = set()

    async def respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writers.add(writer)
        # ValueError is an overlong line. Python 3.11 prints a traceback if a connection's task is cancelled.
        with suppress(OSError, ValueError, asyncio.CancelledError):
            if line := await reader.readline():
                words = line.decode(errors="replace").removesuffix("\n").split("\0")
                try:
                    response = f"0{await operations.execute(words)}\n"
                except FaultlineError as error:
                    response = f"1{words[0]}: {error}\n"
                writer.write(escape_controls(response).encode())
        writers.discard(writer)
        writer.close()

    server = await asyncio.start_unix_server(respond, run_dir / guard.SOCKET_NAME)
    (run_dir / _SEED_FILE).write_text(str(seed), encoding="ascii")
    try:
        yield
    finally:
        server.close()
        for writer in writers:
            writer.close()


def find_drill(seed: int | None) -> Path:
    """Return the run directory of this user's running server drill. Raise `UsageError` unless there is exactly one."""
    base = rundir.base_dir()
    seeds = {}
    for run_dir in rundir.list_running(base, rundir.other_bases(base)):
        with suppress(OSError):
            seeds[run_dir] = (run_dir / _SEED_FILE).read_text(encoding="ascii")
    matches = [run_dir for run_dir in seeds if seed is None or seeds[run_dir] == str(seed)]
    if not seeds:
        raise UsageError("no server drill is ready; start one with `faultline drill --servers redis`")
    if len(matches) != 1:
        raise UsageError(f"choose one drill with --seed; the running drills have the seeds {', '.join(seeds.values())}")
    return matches[0]


@asynccontextmanager
async def _start_guard(*arguments: str, **options: Any) -> AsyncIterator[asyncio.subprocess.Process]:
    environment = {**os.environ, "PYTHONPATH": _IMPORT_ROOT}
    command = (sys.executable, "-P", "-m", guard.__name__, *arguments)
    process = await asyncio.create_subprocess_exec(*command, env=environment, **options)
    try:
        yield process
    finally:
        with suppress(ProcessLookupError):
            process.terminate()
        await process.communicate()


async def run_interactive_shell(run_dir: Path) -> None:
    """Run a shell on this process's terminal, which the caller must leave alone meanwhile."""
    async with _start_guard(str(run_dir), stderr=1) as process:
        await process.wait()


async def run_script(run_dir: Path, script: str) -> ScriptResult:
    """Run bash code in the trainee's environment, for at most `SCRIPT_TIMEOUT_S`."""
    pipe = asyncio.subprocess.PIPE
    options = {"stdin": pipe, "stdout": pipe, "stderr": asyncio.subprocess.STDOUT, "start_new_session": True}
    async with _start_guard(str(run_dir), "script", **options) as process:
        assert process.stdin is not None
        assert process.stdout is not None
        process.stdin.write(script.encode(errors="surrogateescape"))
        process.stdin.close()
        output = b""
        try:
            async with asyncio.timeout(SCRIPT_TIMEOUT_S):
                while data := await process.stdout.read(_OUTPUT_BYTES_MAX):
                    output = (output + data)[-_OUTPUT_BYTES_MAX:]
                exit_code = await process.wait()
        except TimeoutError:
            exit_code = TIMED_OUT
            output += f"\nkilled after {SCRIPT_TIMEOUT_S} s".encode()
    return ScriptResult(exit_code, [line for line in output.decode(errors="replace").splitlines() if line.strip()])
