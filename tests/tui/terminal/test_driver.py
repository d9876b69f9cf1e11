import asyncio
import errno
import io
import os
import signal
from types import SimpleNamespace

import pytest

from tui.terminal.driver import TerminalOutput, TerminalOutputDriver


class Closed(io.StringIO):
    """A terminal that closes after a given number of writes."""

    def __init__(self, writes: int) -> None:
        super().__init__()
        self._left = writes

    def write(self, text: str) -> int:
        self._left -= 1
        if self._left < 0:
            raise OSError(errno.EIO, "Input/output error")
        return super().write(text)


def test_output_reaches_the_terminal() -> None:
    told: list[str] = []
    file = io.StringIO()
    outlet = TerminalOutput(file, lambda: told.append("gone"))
    assert outlet.write("frame") == 5
    outlet.flush()
    assert (file.getvalue(), told) == ("frame", [])


def test_closed_terminal_is_reported_once_and_later_output_is_discarded() -> None:
    told: list[str] = []
    file = Closed(writes=1)
    outlet = TerminalOutput(file, lambda: told.append("gone"))
    for _ in range(4):
        outlet.write("frame")
        outlet.flush()
    assert (file.getvalue(), told) == ("frame", ["gone"])


@pytest.mark.parametrize("signum", [signal.SIGCONT, signal.SIGTSTP])
async def test_signal_handling_does_not_interrupt_a_write(
    signum: signal.Signals, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A closing terminal can send a signal at any moment, even while a writer holds the output lock."""
    writes, heard, answered = False, [], asyncio.Event()

    def answer(driver: TerminalOutputDriver, *signalled: object) -> None:
        heard.append("during a write" if writes else "afterwards")
        answered.set()

    monkeypatch.setattr(TerminalOutputDriver, f"_{signum.name.lower()}_application", answer)
    TerminalOutputDriver(
        SimpleNamespace(set_terminal_background=None, exit=None, create_terminal_title=lambda write: None, store=None)
    )
    writes = True
    os.kill(os.getpid(), signum)
    writes = False
    await answered.wait()
    assert heard == ["afterwards"]
