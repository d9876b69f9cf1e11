"""Cost of sharing the dashboard with browsers, and key latency in a team drill.

The mirror part runs `faultline live` in a pseudo-terminal, first without --share and then with it. The shared dashboard
is measured without viewers, and then with simulated viewers on loopback, one of which never reads. The figures are
those of the UI process, which contains the server.

The drill part runs `faultline drill --share` with eight simulated responders, who search and scroll without a break.
"""

import asyncio
import importlib.util
import re
import time
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Any, NamedTuple

import click
import psutil

from cluster.core.errors import EnvironmentFailed
from cluster.core.types import NODES_MAX, SECOND, Micros
from cluster.runtime.extras import install_command
from tui.option_types import Duration
from tui.tools.bench.parameters import TerminalSize
from tui.tools.bench.pilot import START_TIMEOUT_S, Pilot
from tui.tools.bench.report import Progress, Report, Target, table
from tui.tools.bench.screen import Screen
from tui.tools.bench.terminal import Terminal
from tui.web.limits import Limits
lazy from scenarios.drill.launch.factory import load_drill_spec
lazy from tui.tools.bench.share_viewers import connect_stalled_viewer, connect_viewers
lazy from tui.tools.bench.team_drill import SEED, build_team_report, measure_team_drill

PARAMETERS: list[click.Parameter] = [
    click.Option(
        ["--viewers"],
        type=click.IntRange(2, Limits().viewers),
        default=100,
        show_default=True,
        help="Number of viewers. One of them stops reading, to simulate a stalled client.",
    ),
    click.Option(
        ["-n", "--nodes"], type=click.IntRange(1, NODES_MAX), default=5, show_default=True, help="Number of nodes."
    ),
    click.Option(
        ["--size"], type=TerminalSize(), default="200x50", show_default=True, help="Terminal size, as COLUMNSxROWS."
    ),
    click.Option(
        ["--for", "for_us"], type=Duration(), default="20s", show_default=True, help="Length of each measurement."
    ),
    click.Option(
        ["--part"],
        type=click.Choice(("all", "mirror", "drill")),
        default="all",
        show_default=True,
        help="What to measure.",
    ),
    click.Option(
        ["--incident"],
        default="stale-lock-holder",
        show_default=True,
        metavar="SLUG",
        help="Incident to use for the team drill.",
    ),
    click.Option(
        ["--batches"], type=click.IntRange(3, 100), default=6, show_default=True, help="Length of the team drill."
    ),
]

SETTLE_S = 2.0
READ_INTERVAL_S = 0.02
VOTERS_MAX = 5
# Performance targets: upper limits on what the viewers add to the unshared dashboard.
ADDED_CPU_PERCENT = 10.0
ADDED_MEMORY_MB = 50.0
_LINK = re.compile(r"http://\S+#\w+")


class Cost(NamedTuple):
    """The CPU use of the UI process in percent of a core, and its resident memory at the end of the measurement."""

    cpu_percent: float
    memory_mb: float


class Delivery(NamedTuple):
    """The data that the viewers received. The viewer that never reads is not counted.

    The rates are those of the viewer that received the least. `disconnected` counts the viewers that lost their
    connection.
    """

    frames_per_s: float
    kilobytes_per_s: float
    disconnected: int


class MirrorResults(NamedTuple):
    """The cost of the dashboard without `--share`, with `--share` but no viewer, and with viewers."""

    unshared: Cost
    unwatched: Cost
    watched: Cost
    delivery: Delivery


def measure(
    progress: Progress,
    *,
    viewers: int,
    nodes: int,
    size: tuple[int, int],
    for_us: Micros,
    part: str,
    incident: str,
    batches: int,
) -> Report:
    """Measure the dashboard without sharing, without viewers, and with `viewers` viewers, and then a team drill."""
    if importlib.util.find_spec("aiohttp") is None:
        raise EnvironmentFailed(
            f"this benchmark needs aiohttp from the 'web' extra: {install_command('web', 'aiohttp')}"
        )
    load_drill_spec(incident, SEED)  # rejects an unknown incident before anything is measured
    reports = []
    if part != "drill":
        reports.append(
            build_report(viewers, nodes, size, _measure_mirror(progress, viewers, nodes, size, for_us / SECOND))
        )
    if part != "mirror":
        reports.append(build_team_report(measure_team_drill(progress, incident, batches)))
    return Report(
        {name: value for report in reports for name, value in report.document.items()},
        tuple(line for report in reports for line in report.lines),
        tuple(target for report in reports for target in report.targets),
    )


def _measure_mirror(progress: Progress, viewers: int, nodes: int, size: tuple[int, int], for_s: float) -> MirrorResults:
    progress(f"without --share, for {for_s:g} s")
    pilot = Pilot(nodes, min(nodes, VOTERS_MAX), *size)
    pilot.start()
    try:
        pilot.terminal.read_for(SETTLE_S)
        unshared = _measure_cost(pilot.terminal, for_s)
    finally:
        pilot.quit()
    progress(f"with --share and no viewers, for {for_s:g} s")
    pilot = Pilot(nodes, min(nodes, VOTERS_MAX), *size, "--share")
    pilot.start()
    try:
        url = _read_link(pilot.terminal)
        pilot.terminal.read_for(SETTLE_S)
        unwatched = _measure_cost(pilot.terminal, for_s)
        progress(f"with {viewers} viewers, one of them stalled, for {for_s:g} s")
        watched, delivery = asyncio.run(_measure_with_viewers(pilot.terminal, url, viewers, for_s))
    finally:
        pilot.quit()
    return MirrorResults(unshared, unwatched, watched, delivery)


def _read_link(terminal: Terminal) -> str:
    """Read the link from the dialog that a shared dashboard opens at startup, and close the dialog."""

    def find_link(screen: Screen) -> str:
        found = (_LINK.search(row) for row in screen.rows if "│" in row)
        return next((match[0] for match in found if match), "")

    if terminal.until(lambda screen: bool(find_link(screen)), START_TIMEOUT_S) is None:
        raise EnvironmentFailed("the dashboard did not show its link: try a larger --size")
    url = find_link(terminal.current_screen())
    terminal.type("\r")
    return url


def _measure_cost(terminal: Terminal, for_s: float) -> Cost:
    process = psutil.Process(terminal.pid)
    before = process.cpu_times()
    start_s = time.monotonic()
    terminal.read_for(for_s)
    if terminal.has_exited:
        raise EnvironmentFailed("the dashboard exited during the measurement")
    after = process.cpu_times()
    cpu_s = after.user + after.system - before.user - before.system
    return Cost(round(100 * cpu_s / (time.monotonic() - start_s), 1), round(process.memory_info().rss / 1e6, 1))


async def _measure_with_viewers(terminal: Terminal, url: str, viewers: int, for_s: float) -> tuple[Cost, Delivery]:
    async with AsyncExitStack() as stack:
        async with _reading(terminal):
            stack.enter_context(await asyncio.to_thread(connect_stalled_viewer, url))
            receptions = await stack.enter_async_context(connect_viewers(url, viewers - 1))
            await asyncio.sleep(SETTLE_S)
        for reception in receptions:
            reception.frames = reception.bytes = 0
        cost = await asyncio.to_thread(_measure_cost, terminal, for_s)
        delivery = Delivery(
            frames_per_s=round(min(reception.frames for reception in receptions) / for_s, 1),
            kilobytes_per_s=round(min(reception.bytes for reception in receptions) / 1_000 / for_s, 1),
            disconnected=sum(not reception.is_connected for reception in receptions),
        )
        async with _reading(terminal):
            await stack.aclose()
    return cost, delivery


@asynccontextmanager
async def _reading(terminal: Terminal) -> AsyncIterator[None]:
    """Keep reading the dashboard's terminal output, because a full terminal buffer would block the UI process."""
    loop = asyncio.get_running_loop()

    timer: asyncio.TimerHandle

    def read() -> None:
        nonlocal timer
        terminal.read_for(0)
        timer = loop.call_later(READ_INTERVAL_S, read)

    timer = loop.call_later(0, read)
    try:
        yield
    finally:
        timer.cancel()


def build_report(viewers: int, nodes: int, size: tuple[int, int], results: MirrorResults) -> Report:
    """Tabulate each cost, and its difference from the cost of the unshared dashboard."""
    unshared, unwatched, watched, delivery = results
    costs = {"not shared": unshared, "no viewers": unwatched, f"{viewers} viewers": watched}
    rows = [
        (
            name,
            f"{cost.cpu_percent:.1f}",
            f"{cost.cpu_percent - unshared.cpu_percent:+.1f}",
            f"{cost.memory_mb:.1f}",
            f"{cost.memory_mb - unshared.memory_mb:+.1f}",
        )
        for name, cost in costs.items()
    ]
    lines = (
        f"UI process of a lab with {nodes} nodes, at {size[0]}x{size[1]}",
        *table(("", "CPU %", "added", "memory MB", "added"), rows),
        f"  slowest reading viewer: {delivery.frames_per_s:g} frames/s, {delivery.kilobytes_per_s:g} kB/s",
        "",
    )
    document: dict[str, Any] = {"viewers": viewers, "nodes": nodes, "size": list(size)}
    document |= {name: result._asdict() for name, result in results._asdict().items()}
    added_cpu_percent = round(watched.cpu_percent - unshared.cpu_percent, 1)
    added_memory_mb = round(watched.memory_mb - unshared.memory_mb, 1)
    targets = (
        Target(f"CPU added by {viewers} viewers", ADDED_CPU_PERCENT, added_cpu_percent, "%"),
        Target(f"memory added by {viewers} viewers", ADDED_MEMORY_MB, added_memory_mb, "MB"),
        Target("healthy viewers disconnected", 0, delivery.disconnected, ""),
    )
    return Report(document, lines, targets)
