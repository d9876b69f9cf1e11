"""Describes an unexpected process exit: the signal or exit code, and the last lines of the process's log.

Invariants:
- A restarted process appends to the same log file. Lines from before the restart are never quoted.
- If a process was killed from outside, its last log lines are kept but not presented as the cause.
"""

import signal
from pathlib import Path

import msgspec

from cluster.runtime.platform.processes import VM_COUNTERS_FILE

FROM_OUTSIDE = "from outside"  # describes a signal that faultline did not send
LOG_TAIL_LINES_MAX = 10
LINE_CHARS_MAX = 300
TAIL_BYTES = 8_192
_CRASH_SIGNALS = (signal.SIGSEGV, signal.SIGBUS, signal.SIGABRT, signal.SIGFPE, signal.SIGILL, signal.SIGSYS)
_TRACEBACK_DECORATION = " |+-^~"  # the decoration characters in Python tracebacks


class Exit(msgspec.Struct, frozen=True):
    """The cause of a process exit.

    Attributes:
        description: A one-line description.
        signal: The name of the fatal signal, or "".
        code: The exit code, or None after a signal.
        log_tail: The last lines of the process's log.
        crashed: Whether the process failed on its own, rather than being terminated from outside.
    """

    description: str
    signal: str
    code: int | None
    log_tail: tuple[str, ...]
    crashed: bool


class OutOfMemoryKills:
    """Detects OOM kills from Linux's counter, because they look like any other SIGKILL."""

    def __init__(self, counters: Path = VM_COUNTERS_FILE) -> None:
        self._counters = counters
        self._kills = self._read_kill_count()

    def has_new_kills(self) -> bool:
        """Return whether the kernel has OOM-killed any process since the previous call."""
        before = self._kills
        self._kills = self._read_kill_count()
        return self._kills > before

    def _read_kill_count(self) -> int:
        try:
            lines = self._counters.read_text().splitlines()
        except OSError:
            return 0
        # allow(prose): a counter in a cgroup file
        return next((int(line.split()[1]) for line in lines if line.startswith("oom_kill ")), 0)


def describe_exit(status: int, log_tail: tuple[str, ...] = (), *, out_of_memory: bool = False) -> Exit:
    """Describe an exit. `status` comes from `os.waitstatus_to_exitcode`, and `log_tail` from `read_log_tail`."""
    stripped = (line.strip(_TRACEBACK_DECORATION) for line in reversed(log_tail))
    reason = next((text for text in stripped if any(map(str.isalpha, text))), "")
    if status == 0:  # an unrequested clean exit means that something else asked the process to stop
        return Exit(f"exited with 0, probably after a SIGTERM {FROM_OUTSIDE}", "", 0, log_tail, crashed=False)
    if status > 0:
        how = f"exited with {status}: {reason}" if reason else f"exited with {status}"
        return Exit(how, "", status, log_tail, crashed=True)
    name = signal_name(-status)
    if -status in _CRASH_SIGNALS:
        return Exit(f"{name}: {reason}" if reason else name, name, None, log_tail, crashed=True)
    oom_note = " (killed by the kernel: out of memory)" if out_of_memory and -status == signal.SIGKILL else ""
    return Exit(f"{name} {FROM_OUTSIDE}{oom_note}", name, None, log_tail, crashed=False)


def signal_name(number: int) -> str:
    """Return a name such as "SIGKILL", or "signal N" for a real-time signal."""
    return next((known.name for known in signal.Signals if known == number), f"signal {number}")


def log_size(log: Path) -> int:
    """Return the log's size in bytes, or 0 if it cannot be read."""
    try:
        return log.stat().st_size
    except OSError:
        return 0


def read_log_tail(log: Path, start_offset: int = 0, chars_max: int = LINE_CHARS_MAX) -> tuple[str, ...]:
    """Return the last non-empty lines after offset `start_offset`, or () if the log cannot be read.

    `start_offset` is ignored if the log has been truncated below it.
    """
    try:
        with log.open("rb") as file:
            size = file.seek(0, 2)
            file.seek(max(start_offset if start_offset <= size else 0, size - TAIL_BYTES))
            tail = file.read(TAIL_BYTES).decode("utf-8", "replace")
    except OSError:
        return ()
    lines = [line.rstrip()[:chars_max] for line in tail.splitlines() if line.strip()]
    return tuple(lines[-LOG_TAIL_LINES_MAX:])
