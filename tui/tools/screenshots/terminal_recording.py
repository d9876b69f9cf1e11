"""Runs a real lab in a pseudo-terminal, types scripted keys, and records the exact terminal output.

Invariants:
- Keystroke times are relative to the first leader on screen, however long startup takes.
- The program is stopped with its quit key. If it does not exit, it is killed and there is no recording.
"""

from __future__ import annotations

import fcntl
import os
import pty
import select
import struct
import subprocess
import sys
import termios
import time
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from cluster.core.errors import EnvironmentFailed

LEADER_GLYPH = "★".encode()  # the first occurrence in the output marks the cluster as ready
READY_TIMEOUT_S = 20.0
EXIT_TIMEOUT_S = 10.0


class TypedKeys(NamedTuple):
    """Keys to type, one every `every_s` seconds, starting `at_s` seconds after the first leader appears."""

    at_s: float
    keys: str
    every_s: float = 0.07


class TerminalRecording(NamedTuple):
    """A program's terminal output.

    Attributes:
        chunks: (seconds since the start, bytes) for each read.
        leader_s: When the first leader appeared on screen.
    """

    size: tuple[int, int]
    chunks: list[tuple[float, bytes]]
    leader_s: float


def record_terminal(
    arguments: Sequence[str], size: tuple[int, int], keystrokes: Sequence[TypedKeys], duration_s: float
) -> TerminalRecording:
    """Run `faultline ARGUMENTS` in a terminal, type `keystrokes`, and quit `duration_s` after a leader appears."""
    presses = sorted((act.at_s + place * act.every_s, key) for act in keystrokes for place, key in enumerate(act.keys))
    program, terminal = _start_in_terminal(arguments, size)
    began = time.monotonic()
    chunks: list[tuple[float, bytes]] = []
    try:
        while not (chunks and LEADER_GLYPH in chunks[-1][1]):
            chunks += _read_chunk(terminal, began, until_s=READY_TIMEOUT_S)
            if time.monotonic() - began > READY_TIMEOUT_S:
                raise EnvironmentFailed(f"no leader appeared on screen within {READY_TIMEOUT_S:.0f} s")
        leader_s = chunks[-1][0]
        while (now_s := time.monotonic() - began - leader_s) < duration_s:
            while presses and presses[0][0] <= now_s:
                os.write(terminal, presses.pop(0)[1].encode())
            chunks += _read_chunk(terminal, began, until_s=leader_s + min([duration_s, *(at for at, _ in presses[:1])]))
        os.write(terminal, b"qq")  # the second q confirms
        _wait_for_exit(program, terminal)
    finally:
        os.close(terminal)
        program.kill()  # no effect if it has exited
        program.wait()
    return TerminalRecording(size, chunks, leader_s)


def _start_in_terminal(arguments: Sequence[str], size: tuple[int, int]) -> tuple[subprocess.Popen[bytes], int]:
    """Start faultline in a new pseudo-terminal. Return the process and the master file descriptor."""
    home = str(Path(__file__).parents[3])
    environment = {**os.environ, "TERM": "xterm-256color", "COLORTERM": "truecolor", "PYTHONPATH": home}
    environment.pop("NO_COLOR", None)
    terminal, child_fd = pty.openpty()
    width, height = size
    fcntl.ioctl(child_fd, termios.TIOCSWINSZ, struct.pack("HHHH", height, width, 0, 0))
    program = subprocess.Popen(
        [sys.executable, "-P", "-m", "tui", *arguments],
        stdin=child_fd,
        stdout=child_fd,
        stderr=child_fd,
        env=environment,
        start_new_session=True,
    )
    os.close(child_fd)
    return program, terminal


def _read_chunk(terminal_fd: int, began_s: float, until_s: float) -> list[tuple[float, bytes]]:
    """Read the next chunk of output. Return an empty list if none arrives before `until_s`."""
    wait_s = max(0.0, until_s - (time.monotonic() - began_s))
    if not select.select([terminal_fd], [], [], wait_s)[0]:
        return []
    try:
        return [(time.monotonic() - began_s, os.read(terminal_fd, 65_536))]
    except OSError as error:
        raise EnvironmentFailed("faultline exited during the recording") from error


def _wait_for_exit(program: subprocess.Popen[bytes], terminal_fd: int) -> None:
    """Wait for the program to exit. Keep reading its output, because a full terminal buffer would block it."""
    deadline = time.monotonic() + EXIT_TIMEOUT_S
    while program.poll() is None:
        if time.monotonic() > deadline:
            raise EnvironmentFailed(f"faultline did not quit within {EXIT_TIMEOUT_S:.0f} s after the recording")
        if select.select([terminal_fd], [], [], 0.1)[0]:
            try:
                os.read(terminal_fd, 65_536)
            except OSError:  # the program has closed the terminal and is about to exit
                program.wait(EXIT_TIMEOUT_S)
