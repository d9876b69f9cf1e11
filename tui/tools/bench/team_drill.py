"""The team drill part of `bench share`: measures how quickly a shared on-call drill responds to key presses.

It starts `faultline drill --share` and connects eight simulated responders over loopback. Each responder continuously
searches the logs, scrolls and opens dialogs. For example, it presses `/` and measures the time until a frame with the
search prompt arrives. The time that a browser would need to draw the frame is not included.

The benchmark also counts the *voided* batches: those that could not be scored, usually because the machine was
overloaded.
"""

import asyncio
import json
import os
import random
import re
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import NamedTuple

import aiohttp
import msgspec
import psutil

from cluster.core.errors import EnvironmentFailed
from scenarios.drill.model.team import RESPONDERS_MAX
from scenarios.drill.report.history import load_all
from tui.tools.bench.pilot import dashboard_environment
from tui.tools.bench.report import Progress, Report, Summary, Target, summarise, table

SEED = 1
SIZE = {"columns": 170, "rows": 48}  # a laptop's browser window
KEY_INTERVAL_S = (0.05, 0.35)  # five keys a second on average, as in fast typing
SCROLLED_LINES = 4
KEY_TIMEOUT_S = 5.0
START_TIMEOUT_S = 120.0
BATCH_TIMEOUT_S = 120.0
# The search phrase of each responder. Their capitalization differs, so that no search is served from another's cache.
PHRASES = ("info", "infO", "inFo", "inFO", "iNfo", "iNfO", "iNFo", "iNFO")
LATENCY_P99_MS = 200.0  # the performance target
_SELECTED_LINE = re.compile(r"^▸.(\d+:\d\d\.\d\d .*)")


class TeamResults(NamedTuple):
    """The measurements of one team drill.

    Attributes:
        runs: The number of batches that were run. A batch that was repeated is counted each time.
        voided: How many of those batches were voided.
        host_cpu_percent: The CPU use of the `faultline drill` process, in percent of a core. It excludes the processes
            of the service under test.
    """

    incident: str
    responders: int
    latency_ms: Summary
    runs: int
    voided: int
    host_cpu_percent: float


class _Responder:
    """A simulated browser tab that times its own keys."""

    def __init__(self, socket: aiohttp.ClientWebSocketResponse, number: int) -> None:
        self._socket = socket
        self._phrase = PHRASES[number]
        self._rng = random.Random(number)
        self._lines: dict[int, str] = {}
        self._changed = asyncio.Event()
        self.latencies_ms: list[float] = []
        self.timed_out = 0

    def shows(self, text: str) -> bool:
        return any(text in line for line in self._lines.values())

    @property
    def has_ended(self) -> bool:
        return self.shows("DEBRIEF") or self.shows("ended early") or self._socket.closed

    async def receive(self) -> None:
        """Apply frames and answer pings until the connection closes."""
        async for received in self._socket:
            message = json.loads(received.data)
            if message["type"] == "ping":
                await self._socket.send_json({"type": "pong"})
            elif message["type"] == "frame":
                self._lines |= {y: "".join(run[0] for run in runs) for y, runs in message["changed"]}
                self._changed.set()
        self._changed.set()

    async def wait_until(self, condition: Callable[[], object]) -> None:
        """Wait until `condition` holds or the drill has ended."""
        while not condition() and not self.has_ended:
            self._changed.clear()
            await self._changed.wait()

    async def investigate(self) -> None:
        """Wait for the first result, and then repeat a sequence of keys until the drill ends."""
        await self.wait_until(lambda: self.shows("✓ no impact") or self.shows("paged") or self.shows("PAGED"))
        while not self.has_ended:
            await self._press_for("/", "Search all logs")
            for length in range(1, len(self._phrase) + 1):
                await self._press_for(self._phrase[length - 1], f" /{self._phrase[:length]}")
            await self._press_for("enter", f"matching {self._phrase}")
            await self._press_for("z", "all panes")
            await self._press_for("z", "─ METRICS")
            for key, title in (("d", "╭─ ROOT CAUSE"), ("m", "╭─ MITIGATIONS"), ("t", "╭─ TEAM ─")):
                await self._press_for(key, title)
                await self._press_for("escape", "─ METRICS")
            await self._press("escape", lambda: not self.shows("matching"))
            await self._press_for("l", "esc back")
            for _ in range(SCROLLED_LINES):
                await self._select_previous_line()
            if not self.has_ended:  # follow the newest batch again, which may have no visible effect to time
                await self._socket.send_json({"type": "key", "key": "escape"})

    async def _select_previous_line(self) -> None:
        """Press the up key to select the previous log line."""
        # In a very short log, the selection may already be at the start, where the key has no effect to time.
        # allow(prose): reads the real screen, as a test does
        is_long = any(re.search(r"LOG  \d[\d ]*\d lines", line) for line in self._lines.values())
        if is_long and (before := self._find_selected_line()):
            await self._press("up", lambda: self._find_selected_line() != before)

    def _find_selected_line(self) -> str:
        matches = ((y, _SELECTED_LINE.search(line)) for y, line in self._lines.items())
        return next((f"{y} {match[1]}" for y, match in matches if match), "")

    async def _press_for(self, key: str, text: str) -> None:
        await self._press(key, lambda: self.shows(text))

    async def _press(self, key: str, has_effect: Callable[[], bool]) -> None:
        """Send a key after a pause, and record the time until the screen shows its effect."""
        await asyncio.sleep(self._rng.uniform(*KEY_INTERVAL_S))
        if self.has_ended:
            return
        was_shown = has_effect()  # possible only after a timeout; such a key cannot be timed
        sent_s = time.perf_counter()
        await self._socket.send_json({"type": "text", "text": key} if len(key) == 1 else {"type": "key", "key": key})
        try:
            await asyncio.wait_for(self.wait_until(has_effect), KEY_TIMEOUT_S)
        except TimeoutError:
            self.timed_out += 1
        if not was_shown and not self.has_ended:
            self.latencies_ms.append(1_000 * (time.perf_counter() - sent_s))


def measure_team_drill(progress: Progress, incident: str, batches: int) -> TeamResults:
    """Run a drill of `batches` batches at the highest difficulty (level 3) and at normal speed.

    Raise `EnvironmentFailed` if it does not complete.
    """
    progress(f"a team drill of {incident} with {RESPONDERS_MAX} responders, for {batches} batches")
    with tempfile.TemporaryDirectory(prefix="faultline-bench-") as directory:
        try:
            return asyncio.run(_measure(Path(directory), incident, batches))
        except* (TimeoutError, aiohttp.ClientError) as errors:
            cause = str(errors.exceptions[0]) or "timeout"
    raise EnvironmentFailed(f"the team drill did not complete: {cause}")


async def _measure(home: Path, incident: str, batches: int) -> TeamResults:
    async with AsyncExitStack() as stack:
        host = await stack.enter_async_context(_run_host(home, incident, batches))
        assert host.stdin is not None
        session = await stack.enter_async_context(aiohttp.ClientSession())
        responders = []
        for number, url in enumerate(await asyncio.wait_for(_read_links(host), START_TIMEOUT_S)):
            base, _, token = url.partition("#")
            socket = await stack.enter_async_context(session.ws_connect(f"{base}socket", origin=base.rstrip("/")))
            await socket.send_json({"type": "hello", "token": token})
            await socket.send_json({"type": "resize", **SIZE})
            responders.append(_Responder(socket, number))
        process = psutil.Process(host.pid)
        async with asyncio.timeout(START_TIMEOUT_S + batches * BATCH_TIMEOUT_S), asyncio.TaskGroup() as tasks:
            receivers = [tasks.create_task(responder.receive()) for responder in responders]
            await responders[0].wait_until(lambda: responders[0].shows("All responders are connected"))
            host.stdin.write(b"start\n")
            process.cpu_percent()
            await asyncio.gather(*(responder.investigate() for responder in responders))
            cpu_percent = process.cpu_percent()
            for receiver in receivers:
                receiver.cancel()
    saved, _ = load_all(home / "faultline" / "drills")
    latencies_ms = [latency for responder in responders for latency in responder.latencies_ms]
    if not saved or not latencies_ms:
        raise EnvironmentFailed(
            f"the team drill ended early: run `faultline drill {incident} --share` to find the cause"
        )
    runs = saved[0].log.batches
    summary = summarise(latencies_ms, sum(responder.timed_out for responder in responders))
    return TeamResults(incident, len(responders), summary, len(runs), sum(run.invalid for run in runs), cpu_percent)


@asynccontextmanager
async def _run_host(home: Path, incident: str, batches: int) -> AsyncIterator[asyncio.subprocess.Process]:
    """Run the host's process, with its state and its runs under `home`."""
    names = ",".join(f"R{number}" for number in range(1, RESPONDERS_MAX + 1))
    host = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "tui", "drill", incident, "--share", "--responders", names, "--level", "3"),
        *("--batches", str(batches), "--seed", str(SEED), "--scale", "1", "--runs", str(home / "runs")),
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.DEVNULL,
        stderr=asyncio.subprocess.PIPE,
        env={**dashboard_environment(), "XDG_STATE_HOME": os.fspath(home)},
    )
    try:
        yield host
    finally:
        if host.returncode is None:
            host.terminate()
        await host.communicate()


async def _read_links(host: asyncio.subprocess.Process) -> list[str]:
    """Return the URLs at which the responders join the drill. The host prints them before any other URLs."""
    assert host.stderr is not None
    links: list[str] = []
    last_line = ""
    while len(links) < RESPONDERS_MAX:
        line = (await host.stderr.readline()).decode(errors="replace")
        if not line:
            raise EnvironmentFailed(f"the team drill did not start: {last_line}")
        last_line = line.strip()
        if last_line.startswith("http"):
            links.append(last_line)
    return links


def build_team_report(results: TeamResults) -> Report:
    latency = results.latency_ms
    figures = (str(latency.count), *(f"{value:.1f}" for value in (latency.p50, latency.p90, latency.p99, latency.max)))
    lines = (
        f"Team drill of {results.incident} with {results.responders} responders",
        *table(("", "keys", "p50", "p90", "p99", "max"), [("input latency, ms", *figures)]),
        f"  host process: {results.host_cpu_percent:.1f} % of a core; unscored batches: {results.voided} of "
        f"{results.runs}; timed-out key presses: {latency.timed_out}",
        "",
    )
    targets = (
        Target(f"p99 input latency with {results.responders} responders", LATENCY_P99_MS, latency.p99, "ms"),
        Target("unscored batches in the team drill", 0, results.voided, ""),
    )
    return Report({"team_drill": {**results._asdict(), "latency_ms": msgspec.to_builtins(latency)}}, lines, targets)
