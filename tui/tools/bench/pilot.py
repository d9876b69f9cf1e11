"""A real dashboard over a real lab in a terminal, and somebody who presses keys and watches for what comes of them.

Law 1: an effect is what stands on the screen: nothing else is asked, of nobody.
"""

from __future__ import annotations

import os
import re
import sys
import time
from pathlib import Path

import msgspec

from cluster.core.errors import EnvironmentFailed
from tui.tools.bench.screen import Screen
from tui.tools.bench.terminal import Sight, Terminal

START_WITHIN_S = 30.0
EFFECT_WITHIN_S = 3.0
# Between the keys of one line: a fast typist.
TYPE_S = 0.06

Latencies = dict[str, list[float | None]]  # by what was pressed, in milliseconds; None: not seen in time

_BRACKETS = re.compile(r"\[([^\] ]*)\]")
_CURSOR = re.compile(r"▸.\s+(n\d+)\b")


class Start(msgspec.Struct, frozen=True):
    """Milliseconds from the moment before the command was started until the whole picture, a leader and all nodes stood on the screen."""

    painted_ms: float
    leader_ms: float
    ready_ms: float


class Pilot:
    """`nodes` nodes, `voters` of them voting, on a screen of `columns` × `lines`."""

    def __init__(self, nodes: int, voters: int, columns: int, lines: int) -> None:
        self._nodes = nodes
        command = [sys.executable, "-P", "-m", "tui", "live", "--nodes", str(nodes), "--voters", str(voters)]
        self.terminal = Terminal(command, environment(), columns, lines)

    def start(self) -> Start:
        """Wait until it is there. Raises `EnvironmentFailed` with its last words when it does not come."""
        sights: dict[str, Sight] = {
            "its first frame": lambda screen: any("NODES" in row for row in screen.rows),
            "a leader": lambda screen: "★" in pulse(screen),
            "all nodes": self._ready,
        }
        seen_s: dict[str, float] = {}

        def all_seen(screen: Screen) -> bool:
            now_s = time.monotonic()
            seen_s.update({what: now_s for what, sight in sights.items() if what not in seen_s and sight(screen)})
            return len(seen_s) == len(sights)

        if self.terminal.until(all_seen, START_WITHIN_S) is None:
            missing = next(what for what in sights if what not in seen_s)
            said = " ".join(" ".join(self.terminal.look().rows).split())
            self.terminal.close()
            raise EnvironmentFailed(f"the dashboard did not show {missing} within {START_WITHIN_S:.0f} s: {said[:300]}")
        return Start(*(1_000 * (seen_s[what] - self.terminal.began_s) for what in sights))

    def _ready(self, screen: Screen) -> bool:
        """Every node runs, and one of them leads."""
        strip = pulse(screen)
        return len(strip) == self._nodes and "★" in strip and not set(strip) & set("◌✖‖")

    def press(self, keys: str, sight: Sight) -> float | None:
        return press(self.terminal, keys, sight)

    def leave(self) -> None:
        """Quit as a person does: the second key answers the question."""
        self.terminal.type("qq")
        self.terminal.close()


def press(terminal: Terminal, keys: str, sight: Sight) -> float | None:
    """Milliseconds from the last of `keys` to what should come of it; None when it did not come in time. An escape sequence is one key.

    Raises `EnvironmentFailed` when it is there before and does not go: what an earlier key left behind.
    """
    *first, last = [keys] if keys.startswith("\x1b") else list(keys)
    for key in first:
        terminal.type(key)
        terminal.rest(TYPE_S)
    if terminal.until(lambda screen: not sight(screen), START_WITHIN_S) is None:
        raise EnvironmentFailed(
            f"the expected effect of {keys!r} is already on the screen, so its latency cannot be measured"
        )
    pressed_s = terminal.type(last)
    at_s = terminal.until(sight, EFFECT_WITHIN_S)
    return None if at_s is None else 1_000 * (at_s - pressed_s)


def pulse(screen: Screen) -> str:
    """The shapes of all nodes: what stands in the brackets of row 2."""
    return "".join(_BRACKETS.findall(screen.row(1)))


def cursor(screen: Screen) -> str:
    """The node under the cursor of the node table; "" when it cannot be seen."""
    found = next(filter(None, (_CURSOR.search(row) for row in screen.rows)), None)
    return found.group(1) if found else ""


def environment() -> dict[str, str]:
    """This one, with a terminal that can do everything; the product is found where this module was."""
    root = str(Path(__file__).resolve().parents[3])
    path = os.pathsep.join(filter(None, (root, os.environ.get("PYTHONPATH", ""))))
    kept = {name: value for name, value in os.environ.items() if name not in ("NO_COLOR", "COLUMNS", "LINES")}
    return {**kept, "PYTHONPATH": path, "TERM": "xterm-256color", "COLORTERM": "truecolor", "LC_ALL": "C.UTF-8"}
