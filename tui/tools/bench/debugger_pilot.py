"""The debugger over a real cluster in a terminal: what its picture of the messages costs, and how soon a key moves on it.

Three things that people do there: they let the cluster go on and look, they read message by message, and they hold an arrow key down.
"""

from __future__ import annotations

import re
import sys

from cluster.core.errors import EnvironmentFailed
from tui.tools.bench.pilot import EFFECT_WITHIN_S, START_WITHIN_S, Latencies, environment, press
from tui.tools.bench.process_tree import DashboardProcesses, percent
from tui.tools.bench.screen import Screen
from tui.tools.bench.terminal import Sight, Terminal

SETTLE_S = 1.0
THINK_S = 0.2
FEW_ROWS = 4
# What a keyboard repeats in a second, held down.
REPEATS_PER_S = 30
DOWN = "\x1b[B"
UP = "\x1b[A"
HOME = "\x1b[H"
END = "\x1b[F"
ENTER = "\r"
KEY_HELD = "4 time, ↓ held"
_MESSAGE = re.compile(r"message (m\d+)")


def measure_time_screen(
    nodes: int, size: tuple[int, int], for_s: float, presses: int
) -> tuple[dict[str, dict[str, float]], Latencies]:
    """Percent of a core by what is done, and milliseconds from key to sight."""
    command = [
        sys.executable,
        "-P",
        "-m",
        "tui",
        "debug",
        "--live",
        "-n",
        str(nodes),
        "--for",
        f"{for_s + 4 * SETTLE_S:.0f}s",
    ]
    terminal = Terminal(command, environment(), *size)
    try:
        if terminal.until(_stands, START_WITHIN_S) is None:
            raise EnvironmentFailed(
                f"the debugger did not start within {START_WITHIN_S:.0f} s: {' '.join(terminal.look().row(0).split())[:300]}"
            )
        family, cpu, keys = DashboardProcesses(terminal.pid), {}, Latencies()
        terminal.type(" ")
        terminal.rest(SETTLE_S)
        before = family.usage()
        terminal.rest(for_s)
        cpu["4 time"] = percent(before, family.usage())
        if terminal.until(_stands, START_WITHIN_S) is None:
            raise EnvironmentFailed("the cluster did not freeze again after the measurement")
        terminal.rest(SETTLE_S)  # the cursor goes to where it stands
        for key in (HOME, *FEW_ROWS * (DOWN,)):  # to the first election: at either end some keys lead nowhere
            terminal.type(key)
            terminal.rest(THINK_S)
        for number in range(presses):
            back = number % 2 == 1
            for name, key in (("time: row", UP if back else DOWN), ("time: message", "," if back else ".")):
                keys.setdefault(name, []).append(press(terminal, key, _moved_from(_place(terminal.look()))))
                terminal.rest(THINK_S)
        arrow = _towards_all_traffic(terminal)
        before = family.usage()
        for _ in range(round(for_s * REPEATS_PER_S)):
            terminal.type(arrow)
            terminal.rest(1 / REPEATS_PER_S)
        cpu[KEY_HELD] = percent(before, family.usage())
        return cpu, keys
    finally:
        terminal.type("qq")
        terminal.close()


def _towards_all_traffic(terminal: Terminal) -> str:
    """The arrow that leads through what went on all the time, thousands of rows. It is folded, unless the cluster stood in the middle."""
    terminal.type(END)
    terminal.rest(THINK_S)  # a fold may have been chosen before
    if terminal.until(_on_fold, 2 * THINK_S) is None:
        return UP
    terminal.type(ENTER)
    if terminal.until(lambda screen: not _on_fold(screen), EFFECT_WITHIN_S) is None:
        raise EnvironmentFailed("the collapsed rows at the end of the run did not expand")
    return DOWN


def _on_fold(screen: Screen) -> bool:
    return any("enter expands these" in row for row in screen.rows)


def _stands(screen: Screen) -> bool:
    return "live cluster: FROZEN" in screen.row(0)


def _moved_from(here: tuple[str, str]) -> Sight:
    return lambda screen: _place(screen) != here


def _place(screen: Screen) -> tuple[str, str]:
    """The row of the cursor, and the message that is chosen: several can share a row."""
    chosen = _MESSAGE.search("\n".join(screen.rows))
    return next((f"{y} {row}" for y, row in enumerate(screen.rows) if "▸" in row), ""), chosen[1] if chosen else ""
