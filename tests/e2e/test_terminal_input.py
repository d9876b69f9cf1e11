"""In a real terminal, no input ends a screen, hangs it, or injects a fault that the user did not ask for."""

import json
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e.cli_process import ROOT
from tests.e2e.terminal import Terminal
from tests.programs import needs
from tests.tui.terminal.test_input_parser import CUT_SEQUENCES, NOT_UTF_8, START, UNKNOWN_SEQUENCES

pytestmark = [pytest.mark.processes, needs("tmux")]

DEBUGGER = ("debug", "4", "--calm", "--steps", "1000")
TEXT_DRILL = ("drill", "stale-lock-holder", "--lines")


@pytest.fixture
def t(runtime: Path) -> Iterator[Terminal]:
    terminal = Terminal(runtime, 120, 30)
    yield terminal
    terminal.close()


def list_faults(recording: Path) -> list[str]:
    command = [sys.executable, "-m", "tui", "export", str(recording)]
    exported = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True)
    events = map(json.loads, exported.stdout.splitlines())
    return [event["text"] for event in events if event.get("event") == "FaultBegan"]


def test_only_a_real_key_injects_a_fault(t: Terminal, runtime: Path) -> None:
    recording = runtime / "input.flt"
    t.start("live", "-n", "3", "--record", str(recording))
    t.until("✓ QUORUM +3 of 3 voters", "x Crash")
    for data in (*NOT_UTF_8, *UNKNOWN_SEQUENCES, *CUT_SEQUENCES):
        t.send_bytes(data)
    t.paste("x\np\n")
    t.until("no text field is open")
    t.send_bytes(START + b"x\x1b[xp\r")
    t.until("the text was cut off")
    t.send_bytes("ч".encode())
    t.until("Cyrillic keyboard layout")
    t.press(":")
    t.paste("crash n\n3\n")
    t.until("one line at a time")
    t.press("Enter")

    # A stray x would have crashed n1, so select another node.
    t.send_bytes(b"\xe9j\xe9x")
    t.until(r"1 fault\b")
    t.press("q", "q")
    assert "over 0" in t.wait_for_exit()
    assert list_faults(recording) == ["crash n2"]


def test_one_fg_resumes_under_a_wrapper(t: Terminal) -> None:
    t.type_line("set -m")
    t.start(*DEBUGGER, wrapped=True)
    for _ in range(2):  # the second round needs the signal handler again
        t.until("TIMELINE")
        t.press("C-z")
        t.until("Stopped", gone="TIMELINE")
        t.assert_restored()
        t.type_line("clear; fg")
    t.until("TIMELINE")
    t.press("q")
    t.until("wrapper ended 0")


@pytest.mark.parametrize("command", [DEBUGGER, TEXT_DRILL, ("live", "-n", "3", "--lines")], ids=lambda words: words[0])
def test_unreadable_terminal_is_reported(t: Terminal, command: tuple[str, ...]) -> None:
    t.start(*command, redirected='0>"$(tty)"')  # open only for writing
    t.until("TIMELINE|Expect a page|leader")
    t.press("Enter")
    screen = t.wait_for_exit()
    assert "faultline: cannot read the terminal: Bad file descriptor" in screen
    assert "over 4" in screen


def test_drill_prompt_survives_a_stray_byte(t: Terminal) -> None:
    t.start(*TEXT_DRILL, PYTHONIOENCODING="utf-8:strict")  # as in most locales
    t.until("Expect a page")
    t.send_bytes(b"zz\xe9zz\r")
    t.until("unknown.*zz.zz")
    t.type_line("quit")
    assert "Traceback" not in t.wait_for_exit()


def test_debugger_prompt_survives_a_stray_byte(t: Terminal) -> None:
    t.start(*DEBUGGER, "--do", "-", PYTHONIOENCODING="utf-8:strict")
    t.until("(?m)^>")
    t.send_bytes(b"zz\xe9zz\r")
    t.type_line("quit")
    assert "over 0" in t.wait_for_exit()
