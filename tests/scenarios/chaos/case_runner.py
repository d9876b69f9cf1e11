"""Runs one chaos case: starts the incident, injects the fault, and collects the outcome and any leaks.

Invariants:
- The runner starts as it does under the UI, with its own HOME and TMPDIR, so anything that it leaks is found there.
- The fault is timed only by the run's own clock, which the run reports to attached clients.
- A run that takes several times its maximum duration is killed and reported as hung.
"""

import asyncio
import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, closing, contextmanager, suppress
from pathlib import Path

import msgspec

from cluster.core.errors import FaultlineError
from cluster.net.framing import FrameSplitter
from cluster.processes import launch
from scenarios.catalog import load_incident
from scenarios.records.outcome import Outcome
from scenarios.watch.messages import RUN_COMMANDS, RUN_UPDATES, CommandRequest, RecordLines, RunUpdate
from scenarios.watch.reducer import apply_updates
from scenarios.watch.request import REPLIES, REQUESTS, Accepted, RunOptions, RunRequest
from scenarios.watch.run_view import RunView
from tests.cluster.lab.supervisor.labs import ProcessWatcher, children_of
from tests.scenarios.chaos.cases import EXTERNAL_SIGNALS, OPERATOR_FAULTS, Case
from tests.scenarios.faultline_runs import ROOT

ACCEPTED_WITHIN_S = 60.0
TIMEOUT_FACTOR = 3.0  # the timeout is this multiple of the run's maximum duration, plus ACCEPTED_WITHIN_S
_FOLLOWED = ("phases.jsonl", "supervisor.jsonl", "faults.jsonl")
_READ_BYTES = 1 << 18
_EARLIEST = 0.005
_LEAK_GRACE_S = 5.0  # a longer wait would miss a leaked process that later exits by itself


class ChaosResult(msgspec.Struct, frozen=True):
    """The result of a chaos run.

    Attributes:
        blow: The injected fault, or "" if the run ended first.
        status: The runner's exit status, or None if it hung.
        said: The runner's standard error.
        left: The leaked processes and files.
    """

    case: Case
    blow: str
    victim: str
    outcome: Outcome | None
    status: int | None
    said: str
    left: tuple[str, ...]


class RunClient:
    """A client attached to a run. It tracks process states and sends operator commands."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.run = RunView()
        self._reader, self._writer = reader, writer
        self._frames = FrameSplitter()
        self._requests = 0

    async def receive(self) -> bool:
        """Wait for the next updates and apply them. Return False once the run has closed the connection."""
        try:
            data = await self._reader.read(_READ_BYTES)
        except ConnectionError:
            return False
        news = [RUN_UPDATES.decode_body(body) for body in self._frames.feed(data)]
        self.run = apply_updates(self.run, filter(_concerns_processes, news))
        return bool(data)

    async def ask(self, text: str) -> bool:
        """Send an operator command and return whether it succeeded."""
        self._requests += 1
        self._writer.write(RUN_COMMANDS.encode(CommandRequest(self._requests, text)))
        while self.run.last_response is None or self.run.last_response.request != self._requests:
            if not await self.receive():
                return False
        return self.run.last_response.ok


def _concerns_processes(news: RunUpdate) -> bool:
    return not isinstance(news, RecordLines) or news.file in _FOLLOWED


@asynccontextmanager
async def attach(socket: str) -> AsyncIterator[RunClient]:
    reader, writer = await asyncio.open_unix_connection(socket)
    try:
        yield RunClient(reader, writer)
    finally:
        writer.close()
        with suppress(ConnectionError):
            await writer.wait_closed()


async def run_until_injected(case: Case, runs: Path) -> ChaosResult:
    """Run the case. If the run ends before the fault is due, repeat it with an earlier time; such runs are short."""
    ended = await run_case(case, runs)
    while not ended.blow and ended.outcome is not None and case.at > _EARLIEST:
        case = msgspec.structs.replace(case, at=case.at / 3)
        ended = await run_case(case, runs)
    return ended


async def run_case(case: Case, runs: Path, runner: str = "scenarios") -> ChaosResult:
    """Run the case once. `runner` is the module to execute as the runner."""
    with tempfile.TemporaryDirectory(prefix="fl-", dir="/tmp") as folder:
        base = Path(folder)
        (base / "home").mkdir()
        said, blow, victim, outcome = base / "said", "", "", None
        with said.open("wb") as told, _start_runner(runner, base, told) as process:
            duration_s = load_incident(case.slug).spec.scenario.duration_s
            try:
                async with asyncio.timeout(ACCEPTED_WITHIN_S + TIMEOUT_FACTOR * duration_s):
                    accepted = await _request_run(process, case, runs)
                    async with attach(accepted.socket) as client:
                        blow, victim = await _inject_fault(case, client, process.pid, Path(accepted.run_dir))
                        while await client.receive():
                            pass
                        outcome = client.run.outcome
                    status: int | None = await asyncio.to_thread(process.wait)
            except TimeoutError:
                status = None
            except FaultlineError:  # the run failed to start and reported why
                status = await asyncio.to_thread(process.wait)
        words = said.read_text(errors="replace")
        said.unlink()
        return ChaosResult(case, blow, victim, outcome, status, words, (*processes_left(base), *files_left(base)))


@contextmanager
def _start_runner(runner: str, base: Path, said: object) -> Iterator[subprocess.Popen[bytes]]:
    """Start a runner that waits for its request. On exit, kill it, which also ends its descendants."""
    environment = {**os.environ, "PYTHONPATH": str(ROOT), "TMPDIR": str(base), "HOME": str(base / "home")}
    environment.pop("XDG_RUNTIME_DIR", None)
    process = subprocess.Popen(
        [sys.executable, "-P", "-m", runner],
        cwd=base / "home",
        env=environment,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=said,  # type: ignore[call-overload]
    )
    try:
        yield process
    finally:
        process.kill()
        process.wait()
        launch.close_pipes(process)


async def _request_run(process: subprocess.Popen[bytes], case: Case, runs: Path) -> Accepted:
    assert process.stdin is not None
    process.stdin.write(REQUESTS.encode(RunRequest(case.slug, RunOptions(case.variant, seed=case.seed), str(runs))))
    process.stdin.flush()
    reply = REPLIES.decode_body(await launch.read_response(process, "the run did not start", ACCEPTED_WITHIN_S))
    assert isinstance(reply, Accepted), reply
    return reply


async def _inject_fault(case: Case, client: RunClient, runner: int, run_dir: Path) -> tuple[str, str]:
    """Inject the fault, and return its description and victim. Signals may also hit the zygote and the cleaner."""
    while not (_is_time(case, client.run) and (up := _candidate_victims(client.run, run_dir))):
        if not await client.receive() or client.run.phase == "ending":
            return "", ""
    if case.kind in EXTERNAL_SIGNALS:
        up |= {("zygote" if children_of(pid) else "cleaner"): pid for pid in children_of(runner)}
    order = case.victims(list(up))
    if case.kind in EXTERNAL_SIGNALS:
        for name in order:
            with suppress(ProcessLookupError):  # the process has just exited
                os.kill(up[name], signal.Signals[case.kind])
                return f"{case.kind} to {name}", name
    # Fall back to a pause, because in some incidents no process has links that can be partitioned.
    for verb in dict.fromkeys((case.kind, "pause") if case.kind in OPERATOR_FAULTS else ()):
        for name in order:
            asked = f"{verb} {name}" + (f" {case.ms}ms" if case.ms else "")
            if await client.ask(asked):
                return asked, name
    return "", ""


def _candidate_victims(run: RunView, run_dir: Path) -> dict[str, int]:
    """Return the PIDs of running processes by name, except those that write a ledger for the oracle."""
    books = {path.stem for path in (run_dir / "ledger").glob("*.jsonl")}
    return {name: process.pid for name, process in run.processes.items() if process.state == "up" and name not in books}


def _is_time(case: Case, run: RunView) -> bool:
    if case.at < 0:
        return True
    return (
        run.description is not None
        and run.workload_start_ns > 0
        and run.now_ns >= run.workload_start_ns + case.at * run.description.duration_s * 1e9
    )


# ---- leaks -----------------------------------------------------------------------------------------------------------


def processes_left(base: Path) -> list[str]:
    """Kill and list the processes started from `base` that do not exit. This also covers leaked ports."""
    left = []
    for path in Path("/proc").iterdir():
        with suppress(OSError):
            if path.name.isdigit() and _is_from(path, base):
                command = (path / "cmdline").read_bytes().replace(b"\0", b" ").decode(errors="replace").strip()
                with closing(ProcessWatcher([int(path.name)])) as watched:
                    if watched.still_there(_LEAK_GRACE_S):
                        left.append(f"process {command}")
                        os.kill(int(path.name), signal.SIGKILL)
    return left


def _is_from(process: Path, base: Path) -> bool:
    """Check whether a process refers to `base`. Some servers overwrite their environment with a process title."""
    known = (
        (process / "environ").read_bytes()
        + (process / "cmdline").read_bytes()
        + os.fsencode((process / "cwd").readlink())
    )
    return os.fsencode(base) in known


def files_left(base: Path) -> list[str]:
    """List everything under `base` except the home directory and the empty runtime directories."""
    places = {base / "home", base / f"faultline-{os.getuid()}", base / f"faultline-{os.getuid()}-incidents"}
    return [f"file {path.relative_to(base)}" for path in sorted(base.rglob("*")) if path not in places]
