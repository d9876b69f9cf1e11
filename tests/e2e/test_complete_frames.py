"""The dashboard never writes a partly drawn frame, across key presses and resizes."""

import fcntl
import os
import signal
import struct
import sys
import termios
from pathlib import Path

import pytest

from tests.cluster.lab.supervisor.labs import DEADLINE_S
from tests.e2e.cli_process import ROOT, environment
from tui.tools.bench.screen import Screen
from tui.tools.bench.terminal import Terminal

pytestmark = [pytest.mark.processes]

DRILL = ROOT / "tests" / "tui" / "golden" / "drill.flt"
# Synchronized output (mode 2026): the query, the response that it is supported, and the end of a frame.
QUERY, RESPONSE, END = "\x1b[?2026$p", "\x1b[?2026;2$y", "\x1b[?2026l"


class FrameRecorder(Terminal):
    """A terminal that records every completed frame, except those in flight during a resize."""

    def __init__(self, place: Path, columns: int, lines: int) -> None:
        self.frames: list[list[str]] = []
        self._has_former_size = False
        self._text = ""
        command = [sys.executable, "-P", "-m", "tui", "replay", str(DRILL)]
        super().__init__(command, environment(place, TERM="xterm-256color", HOME=str(place)), columns, lines)

    def current_screen(self) -> Screen:
        unread, self._unread = self._unread, []
        for data in unread:
            text = self._decoder.decode(data)
            if QUERY in text:
                self.type(RESPONSE)
            self._text += text
        *ended, self._text = self._text.split(END)
        for frame in ended:
            self._screen.feed(frame)
            self._has_former_size = self._has_former_size and not _ends_at_edge(self._screen)
            if not self._has_former_size:
                self.frames.append(self._screen.rows)
        return self._screen

    def wait_for(self, word: str, gone: str = "\0") -> None:
        """Wait for a frame of the current size that contains `word` and not `gone`."""

        def seen(screen: Screen) -> bool:
            text = "\n".join(screen.rows)
            return word in text and gone not in text and _ends_at_edge(screen)

        assert self.until(seen, DEADLINE_S) is not None, word

    def resize(self, columns: int, lines: int) -> None:
        self._screen = Screen(columns, lines)
        self._has_former_size = True
        fcntl.ioctl(self._fd, termios.TIOCSWINSZ, struct.pack("HHHH", lines, columns, 0, 0))
        os.kill(self.pid, signal.SIGWINCH)


def _ends_at_edge(screen: Screen) -> bool:
    """Return whether the title bar ends at the right edge, as it does in a frame of the current size."""
    return screen.row(0).endswith(("? ", "7phi"))


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("columns", "lines"),
    [
        pytest.param(80, 24, marks=pytest.mark.slow),
        (120, 36),
        pytest.param(200, 50, marks=pytest.mark.slow),
    ],
)
def test_every_frame_has_closed_borders(tmp_path: Path, columns: int, lines: int) -> None:
    terminal = FrameRecorder(tmp_path, columns, lines)
    try:
        terminal.wait_for("SUSPECTED BY")
        for key, word, gone in (
            ("2", "RAFT", "SUSPECTED BY"),
            ("3", "MEMBERSHIP", "RAFT"),
            ("6", "FAULTS", "MEMBERSHIP"),
            ("1", "SUSPECTED BY", "what followed"),
        ):
            terminal.type(key)
            terminal.wait_for(word, gone)
        terminal.type("z")
        terminal.wait_for("all panes")
        terminal.type("z")
        terminal.wait_for("SUSPECTED BY", "all panes")
        terminal.resize(columns + 10, lines + 4)
        terminal.wait_for("SUSPECTED BY")
        terminal.resize(100, 30)
        terminal.wait_for("SUSPECTED BY")
        terminal.type("\t")
        terminal.wait_for("PHI SUSPICION", "SUSPECTED BY")
        terminal.type("q")
    finally:
        terminal.close()
    torn = ["\n".join(rows) for rows in terminal.frames if "".join(rows).count("╭") != "".join(rows).count("╯")]
    assert torn == [], "\n=====\n".join(torn)
    assert len(terminal.frames) > 8
