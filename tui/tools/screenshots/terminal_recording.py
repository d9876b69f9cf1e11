"""Runs a faultline command in a pseudo-terminal, types scripted keys, and records the exact terminal output.

The command runs in a temporary directory, which also holds its settings and state. The user's theme does not affect
the recording, and a recorded drill does not enter the user's history.
"""

import os
import re
import shlex
import subprocess
import sys
import time
from collections.abc import Sequence
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import NamedTuple

from cluster.core.errors import EnvironmentFailed
from cluster.processes.cleaner import temporary_directory
from cluster.runtime.platform.processes import die_with_parent
from tui.tools.bench.terminal import Terminal

BURST_GAP_S = 0.010  # writes closer together than this form one screen update
CUE_TIMEOUT_S = 600.0  # a drill's page can take two minutes, and a sweep on a busy machine takes longer
SCRIPT_FILE = "faults.txt"
USER_NAME = "alice"  # replaces the real login name, which the dashboard shows beside each fault


class Cue(NamedTuple):
    """Wait until the screen matches the regular expression `until`, let `hold_s` pass, and then type `keys`.

    An animation shows `caption` from the match until the next caption.
    """

    until: str = ""
    hold_s: float = 0.0
    keys: str = ""
    caption: str = ""


class TerminalShot(NamedTuple):
    """A run of `faultline COMMAND`, which ends after its last cue.

    Attributes:
        script: The content of `SCRIPT_FILE`.
        prepare: A faultline command that runs first, without a terminal.
    """

    name: str
    command: str
    cues: Sequence[Cue]
    script: str = ""
    prepare: str = ""
    size: tuple[int, int] = (120, 36)


class TerminalRecording(NamedTuple):
    """A program's terminal output.

    Attributes:
        chunks: (monotonic seconds, bytes) for each read.
        ready_s: When the screen matched the first cue.
        captions: (monotonic seconds, text) for each cue that has a caption.
    """

    size: tuple[int, int]
    chunks: list[tuple[float, bytes]]
    ready_s: float
    captions: Sequence[tuple[float, str]] = ()


def record_terminal(shot: TerminalShot) -> TerminalRecording:
    """Run the shot's command. Raise `EnvironmentFailed` if it exits early, or if a cue's text does not appear."""
    chunks: list[tuple[float, bytes]] = []
    with temporary_directory() as folder:
        environment = _build_environment(folder)
        Path(folder, SCRIPT_FILE).write_text(shot.script, encoding="utf-8")
        if shot.prepare:
            _prepare(shot.prepare, environment, folder)
        # A command that outlived this process would create its state directory again, after the removal.
        tie = partial(die_with_parent, os.getpid())
        with closing(Terminal(_build_command(shot.command), environment, *shot.size, folder, tie)) as terminal:
            terminal.on_output = lambda data: chunks.append((time.monotonic(), data))
            try:
                times_s = [_follow_cue(cue, terminal, shot.command) for cue in shot.cues]
                _finish_burst(terminal)
                captions = [(at_s, cue.caption) for at_s, cue in zip(times_s, shot.cues, strict=True) if cue.caption]
                return TerminalRecording(shot.size, chunks.copy(), times_s[0], captions)
            finally:
                terminal.terminate()


def _build_command(command: str) -> list[str]:
    return [sys.executable, "-P", "-m", "tui", *shlex.split(command)]


def _build_environment(folder: str) -> dict[str, str]:
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(("FAULTLINE_", "NO_COLOR"))}
    return inherited | {
        "TERM": "xterm-256color",
        "COLORTERM": "truecolor",
        "LOGNAME": USER_NAME,
        "PYTHONPATH": str(Path(__file__).parents[3]),
        "XDG_STATE_HOME": folder,
        "XDG_CONFIG_HOME": folder,
    }


def _prepare(command: str, environment: dict[str, str], folder: str) -> None:
    done = subprocess.run(
        _build_command(command),
        check=False,
        env=environment,
        cwd=folder,
        capture_output=True,
        text=True,
        preexec_fn=partial(die_with_parent, os.getpid()),
    )
    if done.returncode:
        raise EnvironmentFailed(f"`faultline {command}` exited with {done.returncode}:\n{done.stdout}{done.stderr}")


def _follow_cue(cue: Cue, terminal: Terminal, command: str) -> float:
    """Return the time at which the screen matched."""
    matched_s = terminal.until(lambda screen: bool(re.search(cue.until, "\n".join(screen.rows))), CUE_TIMEOUT_S)
    if matched_s is None:
        shown = "\n".join(row.rstrip() for row in terminal.current_screen().rows).strip()
        raise EnvironmentFailed(f"`faultline {command}` never showed {cue.until!r}; its last screen was:\n{shown}")
    terminal.read_for(cue.hold_s)
    terminal.type(cue.keys)
    return matched_s


def _finish_burst(terminal: Terminal) -> None:
    """Read the rest of the current screen update, so that the recording does not end with a partly drawn screen."""
    received_bytes = -1
    while received_bytes != terminal.received_bytes:
        received_bytes = terminal.received_bytes
        terminal.read_for(BURST_GAP_S)
