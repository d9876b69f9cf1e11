"""Counts the CPU time of a whole process tree, with Linux's `task-clock` performance counter.

`os.times` and `getrusage` count a child only when its parent waits for it. A simulated program ignores SIGCHLD, so the
kernel discards the times of its children, and even a subreaper never sees them. Every new thread and process inherits
a performance counter, whatever becomes of its parent.
"""

import errno
import os
import platform
import struct
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final
lazy import ctypes

from cluster.core.errors import EnvironmentFailed
from cluster.runtime.platform.system import IS_LINUX

_SYS_PERF_EVENT_OPEN: Final = {"x86_64": 298, "aarch64": 241}
# The first version of `struct perf_event_attr`: its type, size, config and flags.
_ATTRIBUTES: Final = struct.Struct("=IIQ24xQ16x")
_COUNT_NS: Final = struct.Struct("=Q")
_TYPE_SOFTWARE: Final = 1
_TASK_CLOCK: Final = 1
_INHERIT: Final = 1 << 1
# An ordinary user must set this. It affects only sampling, so the count still includes the time in the kernel.
_EXCLUDE_KERNEL: Final = 1 << 5
_CLOSE_ON_EXEC: Final = 1 << 3
_THIS_THREAD: Final = 0
_ANY_CPU: Final = -1
_NO_GROUP: Final = -1


@contextmanager
def count_cpu_time() -> Iterator[Callable[[], float]]:
    """Yield a function that returns the CPU seconds since the start of the block, in user and kernel mode.

    They are those of this thread, and of every thread and descendant process that it starts in the block, whether
    running or exited. Raise `EnvironmentFailed` if the host has no such counter, or forbids it.
    """
    with open(_open_counter(), "rb", buffering=0) as counter:

        def read_cpu_s() -> float:
            [count_ns] = _COUNT_NS.unpack(counter.read(_COUNT_NS.size))
            return float(count_ns / 1e9)

        yield read_cpu_s


def check_cpu_counter() -> None:
    """Raise `EnvironmentFailed` unless `count_cpu_time` works on this host."""
    os.close(_open_counter())


def _open_counter() -> int:
    number = _SYS_PERF_EVENT_OPEN.get(platform.machine())
    if not IS_LINUX or number is None:
        raise EnvironmentFailed("cannot count the CPU time of every process here; use Linux on x86-64 or ARM64")
    attributes = _ATTRIBUTES.pack(_TYPE_SOFTWARE, _ATTRIBUTES.size, _TASK_CLOCK, _INHERIT | _EXCLUDE_KERNEL)
    buffer = ctypes.create_string_buffer(attributes)
    arguments = map(ctypes.c_long, (_THIS_THREAD, _ANY_CPU, _NO_GROUP, _CLOSE_ON_EXEC))
    descriptor: int = ctypes.CDLL(None, use_errno=True).syscall(number, buffer, *arguments)
    if descriptor < 0:
        raise EnvironmentFailed(_explain_refusal(ctypes.get_errno()))
    return descriptor


def _explain_refusal(code: int) -> str:
    if code in (errno.EACCES, errno.EPERM):
        advice = "run `sudo sysctl kernel.perf_event_paranoid=2`, or give a container `--cap-add PERFMON`"
    else:
        advice = "use a kernel with CONFIG_PERF_EVENTS, outside any sandbox that hides it"
    return f"cannot count the CPU time of every process (perf_event_open: {os.strerror(code)}); {advice}"
