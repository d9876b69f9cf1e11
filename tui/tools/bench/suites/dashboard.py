"""Dashboard startup time, CPU use and input latency.

Runs a real lab in a pseudo-terminal and measures the time to the first frame, the first leader and the last node; the
CPU use of every process on each screen; and the latency from a key press to its visible effect. Keys are reported in
three groups: "screen" keys only change the view, "cluster" keys inject a fault and wait for its effect to be reported,
and "time" keys move through the message timeline of `debug --live` (measured with five nodes or fewer).
"""

# allow-file(prose): drives the real screen as a test does, and fails if a label changes

import random
import re
from collections.abc import Iterator
from typing import Any

import click
import msgspec

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import NODES_MAX, SECOND, Micros
from tui.option_types import Duration
from tui.tools.bench.debugger_pilot import KEY_HELD_LABEL, measure_timeline
from tui.tools.bench.parameters import TerminalSize
from tui.tools.bench.pilot import (
    EFFECT_TIMEOUT_S,
    Latencies,
    Pilot,
    StartupTimes,
    count_sides,
    selected_node,
    shows_paused_node,
)
from tui.tools.bench.process_tree import ROLES, DashboardProcesses, cpu_percent_by_role
from tui.tools.bench.report import Progress, Report, Summary, Target, summarise, table
from tui.tools.bench.screen import Screen
from tui.tools.bench.terminal import ScreenCondition

PARAMETERS: list[click.Parameter] = [
    click.Option(
        ["-n", "--nodes"], type=click.IntRange(1, NODES_MAX), default=50, show_default=True, help="Number of nodes."
    ),
    click.Option(
        ["--voters"], type=click.IntRange(1, NODES_MAX), default=5, show_default=True, help="Number of voting nodes."
    ),
    click.Option(
        ["--size"], type=TerminalSize(), default="200x50", show_default=True, help="Terminal size, as COLUMNSxROWS."
    ),
    click.Option(
        ["--for", "for_us"], type=Duration(), default="20s", show_default=True, help="CPU measurement time per screen."
    ),
    click.Option(
        ["--starts"],
        type=click.IntRange(1, 100),
        default=5,
        show_default=True,
        help="Number of startup time measurements.",
    ),
    click.Option(
        ["--presses"],
        type=click.IntRange(0, 1_000),
        default=50,
        show_default=True,
        help="Number of times to press each key.",
    ),
]

SCREEN_NAMES_BY_KEY = {"1": "live", "2": "raft", "3": "gossip", "6": "faults"}
# A heading near the bottom of each screen. Once it is visible, most of the screen has been drawn. On the Live
# screen, the size of the terminal decides which one there is.
SCREEN_HEADINGS_BY_KEY = {
    "1": "METRICS|PHI SUSPICION|tab tables",
    "2": "LEADERS",
    "3": "MEMBERSHIP",
    "6": "JOURNAL|successful requests",
}
_COLUMN_LABELS = {"front": "UI", "kB_per_s": "output kB/s", "frames_per_s": "frames/s"}
PICTURE_LABEL = "1 moving picture"
_PICTURE_TIME_ROW = 3
SETTLE_S = 2.0
# The range of the random delay between presses, so that they are not synchronized with frames.
KEY_PAUSE_RANGE_S = (0.15, 0.45)
# Performance targets, all upper limits. The CPU targets are for the UI process, in a small or a large cluster.
TARGET_LEADER_MS = 1_500.0  # median time from launch until a leader is shown
TARGET_READY_MS = 3_000.0  # median time from launch until all nodes and a leader are shown
TARGET_CPU_PERCENT_SMALL = 10.0
TARGET_CPU_PERCENT_LARGE = 25.0
TARGET_CPU_PERCENT_KEY_HELD = 15.0
TARGET_CPU_PERCENT_PICTURE = 25.0
TARGET_FRAME_MS = 50.0
TARGET_KEY_P50_MS = 60.0
TARGET_KEY_P99_MS = 150.0
SMALL_CLUSTER_NODES_MAX = 5


def measure(
    progress: Progress, *, nodes: int, voters: int, size: tuple[int, int], for_us: Micros, starts: int, presses: int
) -> Report:
    """Time `starts` startups, then measure CPU use and input latency on the last dashboard."""
    if voters > nodes:
        raise UsageError(f"--voters {voters} exceeds --nodes {nodes}")
    startups: list[StartupTimes] = []
    for number in range(1, starts):
        pilot, start = _start_dashboard(progress, number, nodes, voters, size)
        startups.append(start)
        pilot.quit()
    pilot, start = _start_dashboard(progress, starts, nodes, voters, size)
    startups.append(start)
    try:
        processes = DashboardProcesses(pilot.terminal.pid)
        cpu = _measure_cpu(progress, pilot, processes, for_us / SECOND)
        before = processes.read_cpu_usage()
        keys = _measure_keys(progress, pilot, nodes, presses)
        if keys:
            cpu["keys"] = cpu_percent_by_role(before, processes.read_cpu_usage())
        if nodes <= SMALL_CLUSTER_NODES_MAX:
            progress("moving picture")
            cpu[PICTURE_LABEL] = _measure_picture(pilot, processes, for_us / SECOND)
    finally:
        pilot.quit()
    if nodes <= SMALL_CLUSTER_NODES_MAX:
        progress("message timeline (screen 4)")
        timeline_cpu, timeline_keys = measure_timeline(nodes, size, for_us / SECOND, presses)
        cpu = {**cpu, **timeline_cpu}
        keys = {**keys, **timeline_keys}
    return _build_report(nodes, voters, size, startups, cpu, keys)


def _start_dashboard(
    progress: Progress, start_number: int, node_count: int, voter_count: int, size: tuple[int, int]
) -> tuple[Pilot, StartupTimes]:
    """Start a dashboard in a pseudo-terminal. Return the `Pilot` that drives it, and its startup times."""
    progress(f"startup trial {start_number}: {node_count} nodes, {voter_count} voters, {size[0]}x{size[1]}")
    pilot = Pilot(node_count, voter_count, *size)
    return pilot, pilot.start()


# ---- CPU ----------------------------------------------------------------------------------------------------------


def _measure_cpu(
    progress: Progress, pilot: Pilot, processes: DashboardProcesses, duration_s: float
) -> dict[str, dict[str, float]]:
    """Measure each screen's CPU use by role, in percent of a core, and its terminal output rate."""
    results: dict[str, dict[str, float]] = {}
    for digit, name in (*list(SCREEN_NAMES_BY_KEY.items())[1:], ("1", "live")):
        progress(f"measuring CPU usage on screen {digit} for {duration_s:g} s")
        if pilot.time_key_press(digit, _shows_screen(digit)) is None:
            raise EnvironmentFailed(f"screen {digit} did not appear within {EFFECT_TIMEOUT_S:g} s")
        pilot.terminal.read_for(SETTLE_S)
        before = processes.read_cpu_usage()
        bytes_before = pilot.terminal.received_bytes
        pilot.terminal.read_for(duration_s)
        after = processes.read_cpu_usage()
        written = (pilot.terminal.received_bytes - bytes_before) / 1_000 / (after.at_s - before.at_s)
        results[f"{digit} {name}"] = {**cpu_percent_by_role(before, after), "kB_per_s": round(written, 1)}
    return {name: results[name] for name in sorted(results)}


def _measure_picture(pilot: Pilot, processes: DashboardProcesses, duration_s: float) -> dict[str, float]:
    """Measure the moving picture's CPU use, and count its frames by the different times that it shows."""
    times: set[str] = set()

    def note_time(screen: Screen) -> bool:
        times.update(re.findall(r"(\d+\.\d{4}) s", screen.row(_PICTURE_TIME_ROW)))
        return False

    if pilot.time_key_press("M", lambda screen: note_time(screen) or bool(times)) is None:
        raise EnvironmentFailed(f"the moving picture did not appear within {EFFECT_TIMEOUT_S:g} s")
    pilot.terminal.read_for(SETTLE_S)
    times.clear()
    before = processes.read_cpu_usage()
    pilot.terminal.until(note_time, duration_s)
    after = processes.read_cpu_usage()
    return {**cpu_percent_by_role(before, after), "frames_per_s": round((len(times) - 1) / duration_s, 1)}


def _shows_screen(screen_key: str) -> ScreenCondition:
    heading = re.compile(SCREEN_HEADINGS_BY_KEY[screen_key])
    return lambda screen: (
        f"{SCREEN_NAMES_BY_KEY[screen_key]}]" in screen.row(0) and any(map(heading.search, screen.rows))
    )


# ---- keys ---------------------------------------------------------------------------------------------------------


def _measure_keys(progress: Progress, pilot: Pilot, node_count: int, presses: int) -> Latencies:
    """Measure the latency of each key `presses` times. The live screen must be showing."""
    results: Latencies = {}
    rng = random.Random(presses)
    for number in range(presses):
        if number % 10 == 0:
            progress(f"input latency: round {number + 1} of {presses}")
        for name, keys, expected in _key_presses(selected_node(pilot.terminal.current_screen()), node_count, number):
            results.setdefault(name, []).append(pilot.time_key_press(keys, expected))
            pilot.terminal.read_for(rng.uniform(*KEY_PAUSE_RANGE_S))
    return results


def _key_presses(selected: str, node_count: int, round_number: int) -> Iterator[tuple[str, str, ScreenCondition]]:
    """Yield (label, keys, expected effect) for each key press of one round.

    `selected` is the selected node. Each press that injects a fault is followed by one that undoes it.
    """
    down = round_number // max(1, node_count - 1) % 2 == 0  # move to the last node, then back
    if node_count > 1:
        yield "screen: cursor", "j" if down else "J", lambda now: selected_node(now) not in ("", selected)
    yield "screen: raft", "2", _shows_screen("2")
    yield "screen: live", "1", _shows_screen("1")
    yield "screen: prompt", "g", lambda now: "for how long?" in _last_rows(now)
    yield "cluster: pause", "9", shows_paused_node
    yield "cluster: undo pause", "u", lambda now: not shows_paused_node(now)
    if node_count > 1:
        yield "cluster: isolate", "i", lambda now: count_sides(now) == 2
        yield "cluster: undo isolate", "u", lambda now: count_sides(now) == 1
    rumour = f"round{round_number}."
    yield "cluster: rumour", f":rumor {rumour}\r", lambda now: any(f"“{rumour}” from" in row for row in now.rows)


def _last_rows(screen: Screen) -> str:
    """Return the bottom rows, where prompts appear."""
    return " ".join(screen.rows[-5:])


# ---- report -------------------------------------------------------------------------------------------------------


def _build_report(
    node_count: int,
    voter_count: int,
    size: tuple[int, int],
    startups: list[StartupTimes],
    cpu: dict[str, dict[str, float]],
    key_latencies: Latencies,
) -> Report:
    start = {name: summarise([getattr(each, name) for each in startups]) for name in StartupTimes.__struct_fields__}
    latencies = {name: _summarize_latencies(values) for name, values in key_latencies.items()}
    for group in ("screen", "cluster", "time"):
        together = [value for name, values in key_latencies.items() if name.startswith(group) for value in values]
        if together:
            latencies[f"all {group} keys"] = _summarize_latencies(together)
    document: dict[str, Any] = {
        "nodes": node_count,
        "voters": voter_count,
        "size": "x".join(map(str, size)),
        "start_ms": msgspec.to_builtins(start),
        "cpu_percent_of_a_core": cpu,
        "key_ms": msgspec.to_builtins(latencies),
    }
    return Report(
        document, tuple(_format_tables(start, cpu, latencies)), tuple(_build_targets(node_count, start, cpu, latencies))
    )


def _summarize_latencies(values: list[float | None]) -> Summary:
    """Summarize latencies in ms. None is a timeout, which counts as the full timeout duration."""
    timeouts = sum(value is None for value in values)
    return summarise([1_000 * EFFECT_TIMEOUT_S if value is None else value for value in values], timeouts)


def _format_tables(
    startup: dict[str, Summary], cpu: dict[str, dict[str, float]], latencies: dict[str, Summary]
) -> Iterator[str]:
    heading = ("", "n", "p50", "p90", "p99", "max", "timeouts")
    yield "Startup time, ms"
    yield from table(heading, [_format_row(name.removesuffix("_ms"), each) for name, each in startup.items()])
    yield "CPU, % of a core"
    columns = (*ROLES, "bench", "others", "kB_per_s", "frames_per_s")
    yield from table(
        ("screen", *(_COLUMN_LABELS.get(column, column) for column in columns)),
        [(name, *(_format_optional(by_role.get(column)) for column in columns)) for name, by_role in cpu.items()],
    )
    if latencies:
        yield "Input latency (key press to visible effect), ms"
        yield from table(heading, [_format_row(name, each) for name, each in latencies.items()])


def _format_optional(value: float | None) -> str:
    return "" if value is None else f"{value:.1f}"


def _format_row(name: str, summary: Summary) -> tuple[str, ...]:
    return (
        name,
        str(summary.count),
        f"{summary.p50:.1f}",
        f"{summary.p90:.1f}",
        f"{summary.p99:.1f}",
        f"{summary.max:.1f}",
        str(summary.timed_out),
    )


def _build_targets(
    node_count: int, startup: dict[str, Summary], cpu: dict[str, dict[str, float]], latencies: dict[str, Summary]
) -> Iterator[Target]:
    few = node_count <= SMALL_CLUSTER_NODES_MAX
    if few:
        yield Target("median time until a leader is shown", TARGET_LEADER_MS, startup["leader_ms"].p50, "ms")
    yield Target("median time until all nodes and a leader are shown", TARGET_READY_MS, startup["ready_ms"].p50, "ms")
    limit = TARGET_CPU_PERCENT_SMALL if few else TARGET_CPU_PERCENT_LARGE
    own_limits = {KEY_HELD_LABEL: TARGET_CPU_PERCENT_KEY_HELD, PICTURE_LABEL: TARGET_CPU_PERCENT_PICTURE}
    if PICTURE_LABEL in cpu:
        frame_ms = 1_000 / max(1.0, cpu[PICTURE_LABEL]["frames_per_s"])
        yield Target("mean time between frames of the moving picture", TARGET_FRAME_MS, frame_ms, "ms")
    for screen, by_role in cpu.items():
        if screen != "keys":
            yield Target(
                f"dashboard CPU usage on screen {screen}",
                own_limits.get(screen, limit),
                by_role["front"],
                "%",
            )
    for name in (name for name in latencies if name.startswith("all ")):
        yield Target(f"median input latency, {name}", TARGET_KEY_P50_MS, latencies[name].p50, "ms")
        yield Target(f"p99 input latency, {name}", TARGET_KEY_P99_MS, latencies[name].p99, "ms")
