import os
import sys
import time

import pytest

from tui.tools.bench.process_tree import DashboardProcesses, cpu_percent_by_role
from tui.tools.bench.terminal import Terminal

pytestmark = pytest.mark.processes

# Prints the terminal size, then echoes each key until `q`.
ECHO = """
import os, sys, tty
tty.setraw(0)
size = os.get_terminal_size(0)
print(f"\\x1b[1;1H{size.columns}x{size.lines}", end="", flush=True)
while (key := os.read(0, 1)) != b"q":
    print(f"\\x1b[2;1H\\x1b[31mgot {key.decode()}", end="", flush=True)
"""


def echo(columns: int = 40, lines: int = 5) -> Terminal:
    return Terminal([sys.executable, "-c", ECHO], os.environ, columns, lines)


def test_program_receives_terminal_size_and_keys() -> None:
    terminal = echo()
    try:
        assert terminal.until(lambda screen: screen.row(0).startswith("40x5"), 20.0) is not None
        pressed_s = terminal.type("z")
        seen_s = terminal.until(lambda screen: screen.row(1).startswith("got z"), 20.0)
        assert seen_s is not None
        assert pressed_s < seen_s <= time.monotonic()
    finally:
        terminal.type("q")
        terminal.close()
    assert terminal.has_exited


def test_until_times_out_and_close_kills_program(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tui.tools.bench.terminal._EXIT_TIMEOUT_S", 0.1)
    terminal = echo()
    try:
        assert terminal.until(lambda screen: "never" in screen.row(0), 0.2) is None
    finally:
        terminal.close()
    assert terminal.has_exited


def test_until_returns_when_program_exits() -> None:
    terminal = Terminal([sys.executable, "-c", "print('gone')"], os.environ, 20, 3)
    try:
        began_s = time.monotonic()
        assert terminal.until(lambda screen: "never" in screen.row(0), 60.0) is None
        assert time.monotonic() - began_s < 50.0, "waited for the deadline after the program had exited"
        assert "gone" in terminal.current_screen().row(0)
    finally:
        terminal.close()


def test_output_read_during_rest_reaches_screen() -> None:
    terminal = echo()
    try:
        terminal.until(lambda screen: "40x5" in screen.row(0), 20.0)
        terminal.type("a")
        while terminal.received_bytes < len("\x1b[1;1H40x5\x1b[2;1H\x1b[31mgot a"):
            terminal.read_for(0.01)
        assert terminal.current_screen().row(1).startswith("got a")
    finally:
        terminal.type("q")
        terminal.close()


def test_cpu_use_is_reported_by_role() -> None:
    terminal = echo()
    try:
        terminal.until(lambda screen: "40x5" in screen.row(0), 20.0)
        processes = DashboardProcesses(terminal.pid)
        before = processes.read_cpu_usage()
        spent_until_s = time.process_time() + 0.05
        while time.process_time() < spent_until_s:
            pass
        found = cpu_percent_by_role(before, processes.read_cpu_usage())
    finally:
        terminal.type("q")
        terminal.close()
    assert set(found) == {"front", "supervisor", "zygote", "cluster", "bench", "others"}
    assert found["bench"] > 0
    assert found["supervisor"] == 0
