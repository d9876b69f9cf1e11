"""Starts the shells of a server drill, and serves their operations on a Unix socket in the lab's run directory."""

import asyncio
import os
import re
import shlex
import signal
import sys
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any, Final, NamedTuple

from cluster.core.errors import FaultlineError, UsageError
from cluster.processes import rundir
from cluster.text.escaping import escape_controls, escape_line
from cluster.text.phrases import shorten
from scenarios.drill.servers.shell import guard
from scenarios.drill.servers.shell.operations import ACTIONS, Operations

SCRIPT_TIMEOUT_S: Final = 120
TIMED_OUT: Final = 124  # the exit code that timeout(1) uses
PROBE_INTERVAL_S = 3
PROBE_TIMEOUT_S = 10
_FINDING_CHARS_MAX = 300
_MESSAGE_LINES_MAX = 12  # enough for an error of PostgreSQL with its statement, detail, hint and context
_ERROR = re.compile(r"\b(error|fatal|panic)\b", re.IGNORECASE)
# allow(prose): psql's error text
_CONTINUATION = re.compile(r"\s|\^|(LINE \d+|DETAIL|HINT|QUERY|CONTEXT):|PL/pgSQL |SQL (statement|function) ")
_OUTPUT_BYTES_MAX = 16 * 1024
IMPORT_ROOT: Final = str(Path(__file__).resolve().parents[4])
_LAST_COMMAND = "\x01"  # begins the line that names it
# At the exit, $BASH_COMMAND can be the guard's `eval`, so each command is noted as it starts. The argument keeps $_.
_TRACE = (
    r"""_note_command() { [[ $1 = 'eval "$(cat)"' ]] || _last_command=${1%%$'\n'*}; }; """
    rf"""trap 'printf "\n{_LAST_COMMAND}%s\n" "$_last_command" >&2' EXIT; """
    """trap '_note_command "$BASH_COMMAND" "$_"' DEBUG; """
)
_SEED_FILE = "drill-seed"


class ScriptResult(NamedTuple):
    """The exit code of a script, and the last lines of its output."""

    exit_code: int
    lines: list[str]

    def describe(self) -> str:
        return ": ".join(filter(None, (f"exit {self.exit_code}", self.last_message)))

    @property
    def last_message(self) -> str:
        """The last line of output. If that only continues an error, as a line with `^` does, the whole error."""
        for index in reversed(range(len(self.lines))):
            if _CONTINUATION.match(self.lines[index]):
                continue
            if _ERROR.search(self.lines[index]):
                return " ".join(word for line in self.lines[index:] if line.strip(" ^~") for word in line.split())
            break
        return self.lines[-1].strip() if self.lines else ""

    @property
    def finding(self) -> str:
        """What a failed check found, which is its last message; "" if it succeeded."""
        if not self.exit_code:
            return ""
        line = self.last_message or f"the check exited with {self.exit_code}, without output"
        return escape_line(shorten(line, _FINDING_CHARS_MAX))


@asynccontextmanager
async def serve_shells(run_dir: Path, seed: int | None, operations: Operations) -> AsyncIterator[Callable[[], None]]:
    """Accept shells during the block. Yield a function that ends the open ones, and hides the drill from `find_drill`.

    Without a `seed`, the drill is hidden from the start. Each guard holds an idle connection, and ends its shell when
    that closes.
    """
    writers: set[asyncio.StreamWriter] = set()

    async def respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writers.add(writer)
        with suppress(OSError, ValueError):  # ValueError is an overlong line
            if line := await reader.readline():
                words = line.decode(errors="replace").removesuffix("\n").split("\0")
                try:
                    response = f"0{await operations.execute(words)}\n"
                except FaultlineError as error:
                    name = words[0].removesuffix("-output")
                    prefix = "" if words[0] in ACTIONS else f"{name}: "  # the console's errors name the command
                    response = f"1{prefix}{error}\n"
                writer.write(escape_controls(response).encode())
        writers.discard(writer)
        writer.close()

    def end_shells() -> None:
        with suppress(OSError):
            (run_dir / _SEED_FILE).unlink()
        for writer in writers:
            writer.close()

    server = await asyncio.start_unix_server(respond, run_dir / guard.SOCKET_NAME)
    if seed is not None:
        (run_dir / _SEED_FILE).write_text(str(seed), encoding="ascii")
    try:
        yield end_shells
    finally:
        server.close()
        end_shells()


def find_drill(seed: int | None) -> Path:
    """Return the run directory of this user's running server drill. Raise `UsageError` unless there is exactly one."""
    base = rundir.base_dir()
    seeds = {}
    for run_dir in rundir.list_running(base, rundir.other_bases(base)):
        with suppress(OSError):
            seeds[run_dir] = (run_dir / _SEED_FILE).read_text(encoding="ascii")
    matches = [run_dir for run_dir in seeds if seed is None or seeds[run_dir] == str(seed)]
    # A drill that was started in this environment takes precedence, like a second terminal of the same login.
    matches = [run_dir for run_dir in matches if run_dir.parent == base] or matches
    if not seeds:
        raise UsageError("no server drill is ready; start one with `faultline drill --servers redis`")
    if len(matches) != 1:
        raise UsageError(f"choose one drill with --seed; the running drills have the seeds {', '.join(seeds.values())}")
    return matches[0]


@asynccontextmanager
async def _start_guard(*arguments: str, **options: Any) -> AsyncIterator[asyncio.subprocess.Process]:
    environment = {**os.environ, "PYTHONPATH": IMPORT_ROOT}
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
    had_terminal = os.isatty(0)
    async with _start_guard(str(run_dir), stderr=1) as process:
        await process.wait()
    if had_terminal and not os.isatty(0):  # a closing terminal signals only its foreground, which was the shell
        signal.raise_signal(signal.SIGHUP)


@asynccontextmanager
async def _start_script(run_dir: Path, script: str) -> AsyncIterator[asyncio.subprocess.Process]:
    pipe = asyncio.subprocess.PIPE
    options = {"stdin": pipe, "stdout": pipe, "stderr": asyncio.subprocess.STDOUT, "start_new_session": True}
    async with _start_guard(str(run_dir), "script", **options) as process:
        assert process.stdin is not None
        process.stdin.write(script.encode(errors="surrogateescape"))
        process.stdin.close()
        yield process


async def repeat_script(run_dir: Path, script: str, on_result: Callable[[ScriptResult], None]) -> None:
    """Run bash code every `PROBE_INTERVAL_S`, until cancelled. The runs share a guard, which is slow to start."""
    loop = f"""
        exec 2>/dev/null
        while :; do
            output=$(eval {shlex.quote(script)} 2>&1)
            printf '%d %.{_OUTPUT_BYTES_MAX}s\\n' $? "$(tail -n {_MESSAGE_LINES_MAX} <<<"$output" | tr '\\n' '\\r')"
            sleep {PROBE_INTERVAL_S}
        done"""
    while True:  # the trainee may kill the loop
        async with _start_script(run_dir, loop) as process:
            assert process.stdout is not None
            try:
                while not process.stdout.at_eof():
                    async with asyncio.timeout(PROBE_INTERVAL_S + PROBE_TIMEOUT_S):
                        line = await process.stdout.readline()
                    exit_code, _, text = line.decode(errors="replace").strip().partition(" ")
                    if exit_code.isdecimal():  # bash prints a warning first if the locale is missing
                        on_result(ScriptResult(int(exit_code), [part for part in text.splitlines() if part.strip()]))
            except TimeoutError:
                on_result(ScriptResult(TIMED_OUT, [f"the probe got no response within {PROBE_TIMEOUT_S} s"]))
        await asyncio.sleep(PROBE_INTERVAL_S)


async def run_script(run_dir: Path, script: str, timeout_s: float = SCRIPT_TIMEOUT_S) -> ScriptResult:
    """Run bash code in the trainee's environment. After a timeout, an extra last line says so."""
    async with _start_script(run_dir, script) as process:
        assert process.stdout is not None
        output = b""
        try:
            async with asyncio.timeout(timeout_s):
                while data := await process.stdout.read(_OUTPUT_BYTES_MAX):
                    output = (output + data)[-_OUTPUT_BYTES_MAX:]
                exit_code = await process.wait()
        except TimeoutError:
            exit_code = TIMED_OUT
            output += f"\nkilled after {timeout_s:.0f} s".encode()
    return ScriptResult(exit_code, [line for line in output.decode(errors="replace").splitlines() if line.strip()])


async def run_traced_script(run_dir: Path, script: str, timeout_s: float = SCRIPT_TIMEOUT_S) -> ScriptResult:
    """Like `run_script`, but if the code fails without output, return a line that names its last command."""
    result = await run_script(run_dir, _TRACE + script, timeout_s)
    lines = [line for line in result.lines if not line.startswith(_LAST_COMMAND)]
    if result.exit_code and result.lines and not lines:
        command = result.lines[-1].removeprefix(_LAST_COMMAND)
        lines = [f"`{command}` exited with {result.exit_code}, without output"]
    return ScriptResult(result.exit_code, lines)
