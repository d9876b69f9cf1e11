"""The dashboard picks its theme from the terminal's background colour, and does not read the response as keys."""

import os
import sys
from pathlib import Path

import pytest

from tests.e2e.cli_process import environment
from tests.tui.golden.scenes import RECORDING
from tui.tools.bench.terminal import Terminal
from tui.widgets.themes import FAULTLINE, PAPER

pytestmark = pytest.mark.processes

WITHIN_S = 30.0


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("answer", "theme"),
    [("\x1b]11;rgb:ffff/ffff/ffff\x1b\\", PAPER), ("", FAULTLINE)],
)
def test_theme_matches_terminal_background(
    runtime: Path, answer: str, theme: object, monkeypatch: pytest.MonkeyPatch
) -> None:
    received = bytearray()
    read = os.read

    def recording_read(descriptor: int, count: int) -> bytes:
        data = read(descriptor, count)
        received.extend(data)
        return data

    monkeypatch.setattr(os, "read", recording_read)
    settings = environment(
        runtime, TERM="xterm-256color", COLORTERM="truecolor", XDG_CONFIG_HOME=str(runtime), XDG_STATE_HOME=str(runtime)
    )
    settings.pop("NO_COLOR", None)
    terminal = Terminal([sys.executable, "-P", "-m", "tui", "replay", RECORDING], settings, 120, 36)
    try:
        assert terminal.until(lambda screen: b"\x1b]11;?" in received, WITHIN_S) is not None
        terminal.type(answer)
        red, green, blue = (int(theme.background[place : place + 2], 16) for place in (1, 3, 5))  # type: ignore[attr-defined]
        background = f"48;2;{red};{green};{blue}".encode()
        assert terminal.until(lambda screen: background in received and "1 live" in screen.row(0), WITHIN_S) is not None
        terminal.type("q")
    finally:
        terminal.close()
