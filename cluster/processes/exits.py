"""How a process ended, for people who did not order it: in words, by signal or exit code, with what it said last.

Law 1: only words of this life count: a log goes on where the last process of its name left off.
Law 2: what somebody else has ended said nothing of its end: its last words are kept, and not taken for the reason.
"""

from __future__ import annotations

import signal
from pathlib import Path

import msgspec

from cluster.runtime.platform import VM_COUNTERS_FILE

FROM_OUTSIDE = "from outside"  # of signals that nobody here has sent
LINES_MAX = 10
LINE_CHARS_MAX = 300
_TAIL_BYTES = 8_192
_OWN_DEFECTS = (signal.SIGSEGV, signal.SIGBUS, signal.SIGABRT, signal.SIGFPE, signal.SIGILL, signal.SIGSYS)
_TRACEBACK_DRAWING = " |+-^~"  # what tracebacks are drawn with


class Exit(msgspec.Struct, frozen=True):
    """`signal`: its name, or ""; `code`: None after a signal. `by_itself`: no signal from outside ended it."""

    how: str
    signal: str
    code: int | None
    last_words: tuple[str, ...]
    by_itself: bool


class OutOfMemoryKills:
    """Whether the kernel has killed for want of memory: its SIGKILL is like anybody's, but it counts them (Linux)."""

    def __init__(self, counters: Path = VM_COUNTERS_FILE) -> None:
        self._counters = counters
        self._kills = self._count()

    def ran_out(self) -> bool:
        """Since this was asked last."""
        before = self._kills
        self._kills = self._count()
        return self._kills > before

    def _count(self) -> int:
        try:
            lines = self._counters.read_text().splitlines()
        except OSError:
            return 0
        return next((int(line.split()[1]) for line in lines if line.startswith("oom_kill ")), 0)


def exit_of(status: int, words: tuple[str, ...] = (), *, out_of_memory: bool = False) -> Exit:
    """`status` as `os.waitstatus_to_exitcode` has it; `words` as `last_words` found them."""
    reason = next(
        (text for line in reversed(words) if any(map(str.isalpha, text := line.strip(_TRACEBACK_DRAWING)))), ""
    )
    if status >= 0:
        # Whoever ends well without an order was asked to by somebody else.
        how = f"exited with {status}" + (
            f": {reason}" if status and reason else "" if status else f", probably after a SIGTERM {FROM_OUTSIDE}"
        )
        return Exit(how, "", status, words, by_itself=status != 0)
    name = signal_name(-status)
    if -status in _OWN_DEFECTS:
        return Exit(f"{name}: {reason}" if reason else name, name, None, words, by_itself=True)
    starved = " (killed by the kernel: out of memory)" if out_of_memory and -status == signal.SIGKILL else ""
    return Exit(f"{name} {FROM_OUTSIDE}{starved}", name, None, words, by_itself=False)


def signal_name(number: int) -> str:
    """`SIGKILL`; those in real time have no names."""
    return next((known.name for known in signal.Signals if known == number), f"signal {number}")


def size_of(log: Path) -> int:
    """Where the next life's words will begin."""
    try:
        return log.stat().st_size
    except OSError:
        return 0


def last_words(log: Path, since: int = 0) -> tuple[str, ...]:
    """The last lines that are not empty, after the first `since` bytes; none where there is no log. A log that grew too long began anew."""
    try:
        with log.open("rb") as file:
            size = file.seek(0, 2)
            file.seek(max(since if since <= size else 0, size - _TAIL_BYTES))
            said = file.read(_TAIL_BYTES).decode("utf-8", "replace")
    except OSError:
        return ()
    lines = [line.rstrip()[:LINE_CHARS_MAX] for line in said.splitlines() if line.strip()]
    return tuple(lines[-LINES_MAX:])
