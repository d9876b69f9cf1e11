"""Measures the CPU use and input latency of the debugger's message timeline, for `bench dashboard`.

It runs `faultline debug --live` in a pseudo-terminal, in three phases:

1. Watch the running cluster, and measure the CPU use.
2. Step through the messages, and time each key press.
3. Hold down an arrow key, and measure the CPU use.
"""

# allow-file(prose): drives the real screen as a test does, and fails if a label changes

import re
import sys

from cluster.core.errors import EnvironmentFailed
from tui.tools.bench.pilot import EFFECT_TIMEOUT_S, START_TIMEOUT_S, Latencies, dashboard_environment, time_key_press
from tui.tools.bench.process_tree import DashboardProcesses, cpu_percent_by_role
from tui.tools.bench.screen import Screen
from tui.tools.bench.terminal import ScreenCondition, Terminal

SETTLE_S = 1.0  # the wait for the screen to settle before a phase
KEY_PAUSE_S = 0.2  # the pause between key presses
START_ROW_OFFSET = 4  # how far the cursor moves down from the first row before keys are timed
# A typical keyboard repeat rate.
REPEATS_PER_S = 30
DOWN = "\x1b[B"
UP = "\x1b[A"
HOME = "\x1b[H"
END = "\x1b[F"
ENTER = "\r"
# The report's label for the phase in which an arrow key is held down. "4 time" is the title of the timeline's tab.
KEY_HELD_LABEL = "4 time, ↓ held"
_SELECTED_MESSAGE = re.compile(r"message (m\d+)")


def measure_timeline(
    node_count: int, size: tuple[int, int], duration_s: float, presses: int
) -> tuple[dict[str, dict[str, float]], Latencies]:
    """Return the CPU use (in percent of a core, by phase and then by kind of process) and the key latencies in ms."""
    command = [
        sys.executable,
        "-P",
        "-m",
        "tui",
        "debug",
        "--live",
        "-n",
        str(node_count),
        "--for",
        f"{duration_s + 4 * SETTLE_S:.0f}s",
    ]
    terminal = Terminal(command, dashboard_environment(), *size)
    try:
        if terminal.until(_is_frozen, START_TIMEOUT_S) is None:
            title = " ".join(terminal.current_screen().row(0).split())
            raise EnvironmentFailed(f"the debugger did not start within {START_TIMEOUT_S:.0f} s: {title[:300]}")
        processes = DashboardProcesses(terminal.pid)
        cpu: dict[str, dict[str, float]] = {}
        keys: Latencies = {}
        terminal.type(" ")
        terminal.read_for(SETTLE_S)
        before = processes.read_cpu_usage()
        terminal.read_for(duration_s)
        cpu["4 time"] = cpu_percent_by_role(before, processes.read_cpu_usage())
        if terminal.until(_is_frozen, START_TIMEOUT_S) is None:
            raise EnvironmentFailed("the cluster did not freeze again after the measurement")
        terminal.read_for(SETTLE_S)  # let the cursor move to the point where the cluster froze
        # Go to the first election, because some keys have no effect at either end of the timeline.
        for key in (HOME, *START_ROW_OFFSET * (DOWN,)):
            terminal.type(key)
            terminal.read_for(KEY_PAUSE_S)
        for number in range(presses):
            back = number % 2 == 1
            for name, key in (("time: row", UP if back else DOWN), ("time: message", "," if back else ".")):
                keys.setdefault(name, []).append(
                    time_key_press(terminal, key, _selection_differs_from(_read_selection(terminal.current_screen())))
                )
                terminal.read_for(KEY_PAUSE_S)
        arrow = _seek_steady_traffic(terminal)
        before = processes.read_cpu_usage()
        for _ in range(round(duration_s * REPEATS_PER_S)):
            terminal.type(arrow)
            terminal.read_for(1 / REPEATS_PER_S)
        cpu[KEY_HELD_LABEL] = cpu_percent_by_role(before, processes.read_cpu_usage())
        return cpu, keys
    finally:
        terminal.type("qq")
        terminal.close()


def _seek_steady_traffic(terminal: Terminal) -> str:
    """Move the cursor next to a long sequence of periodic messages, such as heartbeats.

    Return the arrow key that scrolls through that sequence.
    """
    terminal.type(END)
    terminal.read_for(KEY_PAUSE_S)  # the screen may still show an earlier collapsed row as selected
    # If the last row is a collapsed group of messages, expand it and scroll down through it. Otherwise scroll up.
    if terminal.until(_on_collapsed_row, 2 * KEY_PAUSE_S) is None:
        return UP
    terminal.type(ENTER)
    if terminal.until(lambda screen: not _on_collapsed_row(screen), EFFECT_TIMEOUT_S) is None:
        raise EnvironmentFailed("the collapsed rows at the end of the run did not expand")
    return DOWN


def _on_collapsed_row(screen: Screen) -> bool:
    return any("enter expands these" in row for row in screen.rows)


def _is_frozen(screen: Screen) -> bool:
    return "live cluster: FROZEN" in screen.row(0)


def _selection_differs_from(previous_selection: tuple[str, str]) -> ScreenCondition:
    return lambda screen: _read_selection(screen) != previous_selection


def _read_selection(screen: Screen) -> tuple[str, str]:
    """Return the cursor's row (its number and text) and the ID of the selected message."""
    # The row alone does not identify the selection, because several messages can share a row.
    chosen = _SELECTED_MESSAGE.search("\n".join(screen.rows))
    return next((f"{y} {row}" for y, row in enumerate(screen.rows) if "▸" in row), ""), chosen[1] if chosen else ""
