"""Drives a real dashboard in a pseudo-terminal for `bench dashboard`, and times its startup and its response to keys.

Effects are detected only from the screen contents, as a user would see them.
"""

# allow-file(prose): drives the real screen as a test does, and fails if a label changes

import os
import re
import sys
import time
from pathlib import Path

import msgspec

from cluster.core.errors import EnvironmentFailed
from tui.tools.bench.screen import Screen
from tui.tools.bench.terminal import ScreenCondition, Terminal

START_TIMEOUT_S = 30.0
EFFECT_TIMEOUT_S = 3.0
# The delay between the keys of a typed line, as for a fast typist.
KEY_INTERVAL_S = 0.06

Latencies = dict[str, list[float | None]]  # milliseconds by action; None for a timeout

_SUMMARY_ROW = 1
_SIDE_HEADINGS_ROW = 2
# A narrow card shows a state only as a word, and a chip only as a glyph. Faults and events have similar texts, such as
# "‖ pause 3 s" and "start 5 nodes".
_PAUSED_NODE = re.compile(r"PAUSED|‖(?! \w)")
_STARTING_OR_DOWN_NODE = re.compile(r"[◌✖]|DOWN|\bstart(ing)?\b(?! \d)")
# A selected chip differs only in color, but the node table and the target row name it.
_SELECTED_NODE = re.compile(r"(?:▶|▸.|^ target) *(n\d+)\b")


class StartupTimes(msgspec.Struct, frozen=True):
    """Milliseconds from launch until the screen shows the first frame, a leader, and all nodes running."""

    painted_ms: float
    leader_ms: float
    ready_ms: float


class Pilot:
    """Launches `faultline live` with further `options` in a terminal of `columns` × `lines`, and operates it."""

    def __init__(self, node_count: int, voter_count: int, columns: int, lines: int, *options: str) -> None:
        command = [sys.executable, "-P", "-m", "tui", "live", "--nodes", str(node_count), "--voters", str(voter_count)]
        self.terminal = Terminal([*command, *options], dashboard_environment(), columns, lines)

    def start(self) -> StartupTimes:
        """Wait for the dashboard to be ready. On a timeout, raise `EnvironmentFailed` with the screen's text."""
        conditions: dict[str, ScreenCondition] = {
            "its first frame": lambda screen: count_sides(screen) > 0,
            "a leader": _shows_leader,
            "all nodes": is_ready,
        }
        seen_s: dict[str, float] = {}

        def all_seen(screen: Screen) -> bool:
            now_s = time.monotonic()
            seen_s.update(
                {label: now_s for label, condition in conditions.items() if label not in seen_s and condition(screen)}
            )
            return len(seen_s) == len(conditions)

        if self.terminal.until(all_seen, START_TIMEOUT_S) is None:
            missing = next(label for label in conditions if label not in seen_s)
            screen_text = " ".join(" ".join(self.terminal.current_screen().rows).split())
            self.terminal.close()
            raise EnvironmentFailed(
                f"the dashboard did not show {missing} within {START_TIMEOUT_S:.0f} s: {screen_text[:300]}"
            )
        return StartupTimes(*(1_000 * (seen_s[label] - self.terminal.began_s) for label in conditions))

    def time_key_press(self, keys: str, condition: ScreenCondition) -> float | None:
        return time_key_press(self.terminal, keys, condition)

    def quit(self) -> None:
        """Quit with the keyboard. The second `q` confirms."""
        self.terminal.type("qq")
        self.terminal.close()


def time_key_press(terminal: Terminal, keys: str, condition: ScreenCondition) -> float | None:
    """Type `keys`, and return the ms from the last key until the screen meets `condition`.

    An escape sequence counts as one key. Return None if the effect does not appear within `EFFECT_TIMEOUT_S`.

    An effect that is already on the screen cannot be timed, so the last key is delayed while `condition` is true. Raise
    `EnvironmentFailed` if `condition` is still true after `START_TIMEOUT_S`.
    """
    *first, last = [keys] if keys.startswith("\x1b") else list(keys)
    for key in first:
        terminal.type(key)
        terminal.read_for(KEY_INTERVAL_S)
    if terminal.until(lambda screen: not condition(screen), START_TIMEOUT_S) is None:
        raise EnvironmentFailed(
            f"the expected effect of {keys!r} is already on the screen, so its latency cannot be measured"
        )
    pressed_s = terminal.type(last)
    at_s = terminal.until(condition, EFFECT_TIMEOUT_S)
    return None if at_s is None else 1_000 * (at_s - pressed_s)


def _shows_leader(screen: Screen) -> bool:
    return "★" in screen.row(_SUMMARY_ROW)


def is_ready(screen: Screen) -> bool:
    """Return whether the screen shows all nodes running and a leader."""
    rows = screen.rows
    is_drawn = count_sides(screen) > 0 and bool(rows[-1].strip())
    is_any_stopped = shows_paused_node(screen) or any(map(_STARTING_OR_DOWN_NODE.search, rows))
    return is_drawn and _shows_leader(screen) and not is_any_stopped


def count_sides(screen: Screen) -> int:
    """Count the side headings of the cluster picture. A cluster without a partition has one."""
    return sum(glyph in "✓✗" for glyph in screen.row(_SIDE_HEADINGS_ROW))


def shows_paused_node(screen: Screen) -> bool:
    return any(map(_PAUSED_NODE.search, screen.rows))


def selected_node(screen: Screen) -> str:
    """Return the selected node, or "" if none is visible."""
    found = next(filter(None, (_SELECTED_NODE.search(row) for row in screen.rows)), None)
    return found.group(1) if found else ""


def dashboard_environment() -> dict[str, str]:
    """Return the environment for a dashboard process: a true-colour UTF-8 terminal, and this copy of faultline."""
    root = str(Path(__file__).resolve().parents[3])
    path = os.pathsep.join(filter(None, (root, os.environ.get("PYTHONPATH", ""))))
    kept = {name: value for name, value in os.environ.items() if name not in ("NO_COLOR", "COLUMNS", "LINES")}
    return {**kept, "PYTHONPATH": path, "TERM": "xterm-256color", "COLORTERM": "truecolor", "LC_ALL": "C.UTF-8"}
