"""Inspects processes, and ties a process's lifetime to that of its parent."""

import os
import signal
import time
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple
lazy import ctypes
lazy import resource
lazy import subprocess

lazy import psutil

from cluster.runtime.platform.system import IS_LINUX, IS_MACOS

# Linux sends SIGCHLD when a stopped child continues, and `waitpid` reports a child as continued only if it was stopped.
# macOS sends no SIGCHLD, and reports a child as continued after any SIGCONT, even if the child was running.
SIGCHLD_ON_CONTINUE: Final = IS_LINUX
# Linux reports the state and context switches of each thread, under its thread ID. macOS reports only process totals,
# and shows a sleeping process as running.
REPORTS_THREAD_STATES: Final = IS_LINUX
# On Linux, opening /dev/stderr opens its pipe anew, which only the owner may do. macOS copies the descriptor.
CHECKS_PIPE_OWNER: Final = IS_LINUX

# The Linux file that holds the `oom_kill` counter. Other systems have no such file.
VM_COUNTERS_FILE: Final = Path("/proc/vmstat")

_PR_SET_PDEATHSIG: Final = 1
_PR_SET_CHILD_SUBREAPER: Final = 36
_WATCHDOG_INTERVAL_S: Final = 0.1
_PS_TIMEOUT_S: Final = 1.0


def adopt_orphans() -> None:
    """Become the parent of each descendant whose own parent exits. Only Linux can do this."""
    assert IS_LINUX
    ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)


def die_with_parent(parent_pid: int, *, watchdog: bool = True) -> None:
    """Have this process killed when its parent exits, even after an exec. Call this while it has one thread.

    Linux does this in the kernel. Other systems need a watchdog process, which this function forks. Pass
    `watchdog=False` if the caller detects the parent's exit by itself on those systems.
    """
    if IS_LINUX:
        libc = ctypes.CDLL(None, use_errno=True)
        if libc.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0) != 0:
            raise OSError(ctypes.get_errno(), "prctl(PR_SET_PDEATHSIG)")
    elif watchdog:
        _fork_watchdog(parent_pid)
    if os.getppid() != parent_pid:  # the parent exited before the signal was requested
        os._exit(1)


def stop_threads(pid: int) -> None:
    """Send SIGSTOP to each thread of a process, on Linux.

    A signal to the process goes to one thread. If that one waits for a disk, the others run on until its call returns.
    """
    if not IS_LINUX:
        return
    with suppress(OSError, AttributeError):  # the process has exited, or the C library is too old
        tgkill = ctypes.CDLL(None).tgkill
        for thread in os.listdir(f"/proc/{pid}/task"):
            tgkill(pid, int(thread), signal.SIGSTOP)


def _fork_watchdog(parent_pid: int) -> None:
    """Fork a watchdog that kills this process when `parent_pid` exits. The watchdog exits when this process does."""
    watched = psutil.Process()
    if os.fork() != 0:
        return
    try:
        close_all_but(-1, lowest_fd=0)  # readers of the watched process's pipes must see EOF when it exits
        for signum in (signal.SIGINT, signal.SIGHUP):
            signal.signal(signum, signal.SIG_IGN)
        while os.getppid() == watched.pid:
            if watched.ppid() != parent_pid:
                watched.kill()
            time.sleep(_WATCHDOG_INTERVAL_S)
    finally:
        os._exit(0)  # never return into the caller's stack


def close_all_but(kept_fd: int, *, lowest_fd: int = 3) -> None:
    """Close all descriptors from `lowest_fd` up except `kept_fd`. Pass -1 to keep none.

    A forked child calls this so that it does not hold its parent's sockets open.
    """
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    highest = limit if 0 < limit < 65_536 else 65_536
    if kept_fd < 0:
        os.closerange(lowest_fd, highest)
        return
    os.closerange(lowest_fd, kept_fd)
    os.closerange(kept_fd + 1, highest)


def is_running(pid: int) -> bool:
    """Return whether `pid` is alive and this user may signal it. Zombies are excluded: containers may not reap them."""
    try:
        os.kill(pid, 0)
        return psutil.Process(pid).status() != psutil.STATUS_ZOMBIE
    except ProcessLookupError, PermissionError, OverflowError, psutil.Error:
        return False


def is_any_runnable(pids: Iterable[int]) -> bool:
    """Return whether a process is running, or waiting for a CPU or a disk. For systems without `REPORTS_THREAD_STATES`.

    macOS's `ps` has the privilege to read thread states, which psutil lacks. Returns False if `ps` fails.
    """
    command = ("ps", "-o", "state=", "-p", ",".join(map(str, pids)))
    try:
        states = subprocess.run(command, capture_output=True, timeout=_PS_TIMEOUT_S, check=False).stdout.split()
    except OSError, subprocess.TimeoutExpired:
        return False
    return any(state.startswith((b"R", b"U", b"D")) for state in states)


def controlling_terminal(pid: int) -> str:
    """Return the device path of a process's terminal, or "" if it has none or has exited."""
    try:
        return psutil.Process(pid).terminal() or ""
    except psutil.Error:
        return ""


def max_rss_bytes(ru_maxrss: int) -> int:
    """Convert `ru_maxrss` to bytes. macOS reports it in bytes, and Linux in KiB."""
    return ru_maxrss if IS_MACOS else ru_maxrss * 1024


class ProcessEntry(NamedTuple):
    """A running process. `started` has no fixed unit; it distinguishes processes that have had the same PID."""

    pid: int
    parent: int
    group: int
    started: float


def list_processes() -> list[ProcessEntry]:
    """Return all visible processes, except zombies."""
    if IS_LINUX:
        pids = [int(name) for name in os.listdir("/proc") if name.isdigit()]
    else:
        pids = psutil.pids()
    return [process for pid in pids if (process := read_process(pid)) is not None]


def read_process(pid: int) -> ProcessEntry | None:
    """Return the process with this PID, or None if it has exited or may not be inspected."""
    if IS_LINUX:  # several times faster than psutil
        fields = read_proc_file(pid, "stat").rpartition(b")")[2].split()
        # A process whose main thread has exited is shown as a zombie, although its other threads run.
        if not fields or (fields[0] in b"ZX" and int(fields[17]) <= 1):
            return None
        return ProcessEntry(pid, int(fields[1]), int(fields[2]), int(fields[19]))
    with suppress(OSError, psutil.Error):
        process = psutil.Process(pid)
        if pid and process.status() != psutil.STATUS_ZOMBIE:  # `getpgid(0)` would describe the caller
            return ProcessEntry(pid, process.ppid(), os.getpgid(pid), process.create_time())
    return None


def read_proc_file(pid: int, name: str, bytes_max: int = 4_096) -> bytes:
    """Return the start of Linux's `/proc/PID/NAME`, or b"" if it cannot be read."""
    try:
        with open(f"/proc/{pid}/{name}", "rb", buffering=0) as file:
            return file.read(bytes_max)
    except FileNotFoundError, ProcessLookupError, PermissionError:
        return b""
