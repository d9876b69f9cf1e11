"""A run that something befalls, from its start until nothing of it is left.

Law 1: it is started as a front starts one, in a home and a place for temporary files of its own: whatever it leaves is found there.
Law 2: the blow falls at a moment of the run's own clock, which a seat at the run is told; nothing here waits by another one.
Law 3: a run that does not end in many times its time is ended here, and told as one that hangs.
"""

from __future__ import annotations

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
from scenarios.catalog import load
from scenarios.records.outcome import Outcome
from scenarios.watch.fold import fold_all
from scenarios.watch.messages import ASKS, NEWS, Ask, News, RecordLines
from scenarios.watch.request import REPLIES, REQUESTS, Accepted, RunOptions, RunRequest
from scenarios.watch.run_view import RunView
from tests.cluster.supervisor.labs import SOON_S, Watched, children_of
from tests.scenarios.chaos.cases import BY_HAND, FROM_OUTSIDE, Case
from tests.scenarios.faultline_runs import ROOT

ACCEPTED_WITHIN_S = 60.0
PATIENCE = 3.0  # times the time that a run has at most, and once more what its start may take
_FOLLOWED = ("phases.jsonl", "supervisor.jsonl", "faults.jsonl")
_READ_BYTES = 1 << 18
_EARLIEST = 0.005


class Ended(msgspec.Struct, frozen=True):
    """`blow`: what was done, "" when the run was over before. `left`: processes and files that it left. `said`: on standard error."""

    case: Case
    blow: str
    victim: str
    outcome: Outcome | None
    status: int | None  # of the runner; None: it did not end
    said: str
    left: tuple[str, ...]


class Seat:
    """What a run tells of its processes, and an ear for what is asked."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.run = RunView()
        self._reader, self._writer = reader, writer
        self._frames = FrameSplitter()
        self._requests = 0

    async def until_told(self) -> bool:
        """Something new. False: the run tells no more."""
        try:
            data = await self._reader.read(_READ_BYTES)
        except ConnectionError:
            return False
        news = [NEWS.decode_body(body) for body in self._frames.feed(data)]
        self.run = fold_all(self.run, filter(_of_processes, news))
        return bool(data)

    async def ask(self, text: str) -> bool:
        """One line of the operators' grammar; whether it is done."""
        self._requests += 1
        self._writer.write(ASKS.encode(Ask(self._requests, text)))
        while self.run.answer is None or self.run.answer.request != self._requests:
            if not await self.until_told():
                return False
        return self.run.answer.ok


def _of_processes(news: News) -> bool:
    return not isinstance(news, RecordLines) or news.file in _FOLLOWED


@asynccontextmanager
async def seated(socket: str) -> AsyncIterator[Seat]:
    reader, writer = await asyncio.open_unix_connection(socket)
    try:
        yield Seat(reader, writer)
    finally:
        writer.close()
        with suppress(ConnectionError):
            await writer.wait_closed()


async def struck(case: Case, runs: Path) -> Ended:
    """As it is drawn; when the run was over before the moment came, once more with an earlier one. Short runs miss it, and cost little."""
    ended = await played(case, runs)
    while not ended.blow and ended.outcome is not None and case.at > _EARLIEST:
        case = msgspec.structs.replace(case, at=case.at / 3)
        ended = await played(case, runs)
    return ended


async def played(case: Case, runs: Path, runner: str = "scenarios") -> Ended:
    """The whole of one run. `runner`: the module that is the run's."""
    with tempfile.TemporaryDirectory(prefix="fl-", dir="/tmp") as folder:
        base = Path(folder)
        (base / "home").mkdir()
        said, blow, victim, outcome = base / "said", "", "", None
        with said.open("wb") as told, _started(runner, base, told) as process:
            duration_s = load(case.slug).card.scenario.duration_s
            try:
                async with asyncio.timeout(ACCEPTED_WITHIN_S + PATIENCE * duration_s):
                    accepted = await _accepted(process, case, runs)
                    async with seated(accepted.socket) as seat:
                        blow, victim = await _strike(case, seat, process.pid, Path(accepted.run_dir))
                        while await seat.until_told():
                            pass
                        outcome = seat.run.outcome
                    status: int | None = await asyncio.to_thread(process.wait)
            except TimeoutError:
                status = None
            except FaultlineError:  # it did not begin, and has said why
                status = await asyncio.to_thread(process.wait)
        words = said.read_text(errors="replace")
        said.unlink()
        return Ended(case, blow, victim, outcome, status, words, (*processes_left(base), *files_left(base)))


@contextmanager
def _started(runner: str, base: Path, said: object) -> Iterator[subprocess.Popen[bytes]]:
    """A runner that waits for its request. What is below it ends with it."""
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


async def _accepted(process: subprocess.Popen[bytes], case: Case, runs: Path) -> Accepted:
    assert process.stdin is not None
    process.stdin.write(REQUESTS.encode(RunRequest(case.slug, RunOptions(case.variant, seed=case.seed), str(runs))))
    process.stdin.flush()
    reply = REPLIES.decode_body(await launch.answer(process, "the run did not start", ACCEPTED_WITHIN_S))
    assert isinstance(reply, Accepted), reply
    return reply


async def _strike(case: Case, seat: Seat, runner: int, run_dir: Path) -> tuple[str, str]:
    """What was done, and to whom. From outside also the two that the run has for itself can be reached."""
    while not (_is_time(case, seat.run) and (up := _whom(seat.run, run_dir))):
        if not await seat.until_told() or seat.run.phase == "ending":
            return "", ""
    if case.kind in FROM_OUTSIDE:
        up |= {("zygote" if children_of(pid) else "cleaner"): pid for pid in children_of(runner)}
    order = case.victims(list(up))
    if case.kind in FROM_OUTSIDE:
        for name in order:
            with suppress(ProcessLookupError):  # it has just left
                os.kill(up[name], signal.Signals[case.kind])
                return f"{case.kind} to {name}", name
    # Not everybody has links that can be cut, and in some incidents nobody has.
    for verb in dict.fromkeys((case.kind, "pause") if case.kind in BY_HAND else ()):
        for name in order:
            asked = f"{verb} {name}" + (f" {case.ms}ms" if case.ms else "")
            if await seat.ask(asked):
                return asked, name
    return "", ""


def _whom(run: RunView, run_dir: Path) -> dict[str, int]:
    """Everybody who runs, with his PID, but for those who have begun the books by which the run is judged."""
    books = {path.stem for path in (run_dir / "ledger").glob("*.jsonl")}
    return {name: process.pid for name, process in run.processes.items() if process.state == "up" and name not in books}


def _is_time(case: Case, run: RunView) -> bool:
    if case.at < 0:
        return True
    return (
        run.opened is not None and run.went_ns > 0 and run.now_ns >= run.went_ns + case.at * run.opened.duration_s * 1e9
    )


# ---- what is left ----------------------------------------------------------------------------------------------------


def processes_left(base: Path) -> list[str]:
    """Those that were started from this place and have not ended a moment later. A port that is left is a process's, too."""
    left = []
    for path in Path("/proc").iterdir():
        with suppress(OSError):
            if path.name.isdigit() and _is_from(path, base):
                command = (path / "cmdline").read_bytes().replace(b"\0", b" ").decode(errors="replace").strip()
                with closing(Watched([int(path.name)])) as watched:
                    if watched.still_there(SOON_S):
                        left.append(f"process {command}")
                        os.kill(int(path.name), signal.SIGKILL)
    return left


def _is_from(process: Path, base: Path) -> bool:
    """By its environment; by its folder or its command, where a server has written its title over that."""
    known = (
        (process / "environ").read_bytes()
        + (process / "cmdline").read_bytes()
        + os.fsencode((process / "cwd").readlink())
    )
    return os.fsencode(base) in known


def files_left(base: Path) -> list[str]:
    """All but the folder in which runs have theirs while they go on."""
    places = {base / "home", base / f"faultline-{os.getuid()}", base / f"faultline-{os.getuid()}-incidents"}
    return [f"file {path.relative_to(base)}" for path in sorted(base.rglob("*")) if path not in places]
