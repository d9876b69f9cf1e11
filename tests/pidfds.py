"""Opens pidfds. Portable builds of Python, such as conda-forge's, have no `os.pidfd_open`."""

import ctypes
import os

_SYS_PIDFD_OPEN = 434  # on both x86-64 and ARM64


def open_pidfd(pid: int) -> int:
    descriptor: int = ctypes.CDLL(None, use_errno=True).syscall(_SYS_PIDFD_OPEN, pid, 0)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return descriptor
