"""Marks a process with a number that its descendants inherit, so that they can be found even after they daemonize.

On Linux, the mark is stored as the soft limit on file locks, which the kernel has not enforced since version 2.4. If
the hard limit is too low for a mark (as after `ulimit -x`), the mark is stored in an environment variable instead.

macOS does not show another process's limits. There the mark is stored both in an environment variable and in the
address of an inherited socket, because either copy can be lost. Servers such as Redis overwrite their environment with
their process title, and many `subprocess` libraries close inherited sockets.
"""

import os
import re
import socket
from contextlib import suppress
from functools import cache
from typing import Final
lazy import resource

lazy import psutil

from cluster.runtime.platform.named_sockets import socket_directory
from cluster.runtime.platform.processes import ProcessEntry, read_proc_file
from cluster.runtime.platform.system import IS_LINUX

_RLIMIT_LOCKS: Final = 10
_MARK_VARIABLE: Final = "FAULTLINE_MARK"
_MARK_SOCKET_PREFIX: Final = "mark-"
_MARK_IN_ENVIRONMENT: Final = re.compile(rb"(?:^|\0)%b=([0-9]{1,19})\0" % _MARK_VARIABLE.encode())
_ENVIRONMENT_BYTES_MAX: Final = 256 * 1024
_INIT_PID: Final = 1


@cache
def _can_use_lock_limit() -> bool:
    return IS_LINUX and resource.getrlimit(_RLIMIT_LOCKS)[1] == resource.RLIM_INFINITY


def set_process_mark(mark: int) -> None:
    """Mark this process with a positive 63-bit number, if the system allows it."""
    with suppress(OSError, ValueError):
        if _can_use_lock_limit():
            resource.setrlimit(_RLIMIT_LOCKS, (mark, resource.RLIM_INFINITY))
            return
        os.environ[_MARK_VARIABLE] = str(mark)
        if IS_LINUX:
            return
        path = socket_directory() / f"{_MARK_SOCKET_PREFIX}{mark}"
        with socket.socket(socket.AF_UNIX) as endpoint:
            endpoint.bind(str(path))
            path.unlink()  # the socket keeps its address
            os.set_inheritable(endpoint.detach(), True)


def inherited_mark_variables() -> dict[str, str]:
    """Return the variables that a marked process must keep when it executes a program with a new environment."""
    return {_MARK_VARIABLE: os.environ[_MARK_VARIABLE]} if _MARK_VARIABLE in os.environ else {}


def read_process_mark(process: ProcessEntry) -> int:
    """Return a process's mark. For an unmarked process, return 0 or, on Linux, its real limit on file locks.

    On macOS, reading a mark is slow, so it is done only for orphans (children of PID 1). For any other process, the
    result is 0.
    """
    if _can_use_lock_limit():
        return _read_lock_limit(process.pid)
    if IS_LINUX:
        found = _MARK_IN_ENVIRONMENT.search(read_proc_file(process.pid, "environ", _ENVIRONMENT_BYTES_MAX))
        return int(found[1]) if found else 0
    if process.parent != _INIT_PID:
        return 0
    with suppress(OSError, ValueError, psutil.Error):
        inspected = psutil.Process(process.pid)
        if mark := inspected.environ().get(_MARK_VARIABLE):
            return int(mark)
        for connection in inspected.net_connections("unix"):
            name = os.path.basename(str(connection.laddr))
            if name.startswith(_MARK_SOCKET_PREFIX):
                return int(name.removeprefix(_MARK_SOCKET_PREFIX))
    return 0


def _read_lock_limit(pid: int) -> int:
    try:
        return resource.prlimit(pid, _RLIMIT_LOCKS)[0]
    except ProcessLookupError:
        return 0
    except PermissionError:  # in a container, root can signal other users' processes but not query their limits
        limits = read_proc_file(pid, "limits") if os.geteuid() == 0 else b""
        found = re.search(rb"Max file locks +([0-9]+)", limits)
        return int(found[1]) if found else 0
