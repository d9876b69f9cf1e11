"""Whatever a person presses, and however the terminal changes, every picture that is written is whole."""

from __future__ import annotations

import fcntl
import os
import signal
import struct
import sys
import termios
from pathlib import Path

import pytest

from tests.cluster.supervisor.labs import DEADLINE_S
from tests.e2e.fronts import ROOT, environment
from tui.bench.screen import Screen
from tui.bench.terminal import Terminal

pytestmark = [pytest.mark.processes]

DRILL = ROOT / "tests" / "tui" / "golden" / "drill.flt"
# A terminal that shows a picture only when it has ended is asked for that, and says so.
ASKED, ANSWER, END = "\x1b[?2026$p", "\x1b[?2026;2$y", "\x1b[?2026l"


class Watched(Terminal):
    """Keeps every picture as it stood when its end was written, but those that were on their way while the terminal was resized."""

    def __init__(self, place: Path, columns: int, lines: int) -> None:
        self.pictures: list[list[str]] = []
        self._has_former_size = False
        self._text = ""
        command = [sys.executable, "-P", "-m", "tui", "replay", str(DRILL)]
        super().__init__(command, environment(place, TERM="xterm-256color", HOME=str(place)), columns, lines)

    def look(self) -> Screen:
        unread, self._unread = self._unread, []
        for data in unread:
            text = self._decoder.decode(data)
            if ASKED in text:
                self.type(ANSWER)
            self._text += text
        *ended, self._text = self._text.split(END)
        for picture in ended:
            self._screen.feed(picture)
            self._has_former_size = self._has_former_size and not _ends_at_edge(self._screen)
            if not self._has_former_size:
                self.pictures.append(self._screen.rows)
        return self._screen

    def shows(self, word: str, gone: str = "\0") -> None:
        """On a picture of the present size."""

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
    """As the title of the present size does."""
    return screen.row(0).endswith("? ")


@pytest.mark.parametrize(("columns", "lines"), [(80, 24), (120, 36), (200, 50)])
def test_from_the_first_picture_on_every_frame_is_closed(tmp_path: Path, columns: int, lines: int) -> None:
    terminal = Watched(tmp_path, columns, lines)
    try:
        terminal.shows("NODES")
        for key, word, gone in (
            ("2", "RAFT", "NODES"),
            ("3", "GOSSIP", "RAFT"),
            ("6", "FAULTS", "GOSSIP"),
            ("1", "NODES", "FAULTS "),
        ):
            terminal.type(key)
            terminal.shows(word, gone)
        terminal.type("z")
        terminal.shows("all panes")
        terminal.type("z")
        terminal.shows("NODES", "all panes")
        terminal.resize(columns + 10, lines + 4)
        terminal.shows("NODES")
        terminal.resize(100, 30)
        terminal.shows("TOPOLOGY")
        terminal.type("q")
    finally:
        terminal.close()
    torn = ["\n".join(rows) for rows in terminal.pictures if "".join(rows).count("╭") != "".join(rows).count("╯")]
    assert torn == [], "\n=====\n".join(torn)
    assert len(terminal.pictures) > 8
