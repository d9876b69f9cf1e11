"""Evaluates each line of its input in the data directory, and prints the result or the name of the error."""

import ctypes
import errno
import os
import signal
import sys
import threading
import time

libc = ctypes.CDLL(None)
libc.mmap.restype = ctypes.c_void_p


def create(path, flags=0):
    return os.open(path, os.O_RDWR | os.O_CREAT | flags, 0o600)


def statx(path):
    """Return the inode number, the size and the number of blocks."""
    status = (ctypes.c_uint64 * 32)()
    libc.statx(-100, path.encode(), 0, 0x7FF, status)
    return status[4:7]


os.chdir(os.environ["FAULTLINE_DATA"])
scope = vars(os) | vars(ctypes) | vars(signal) | vars(threading) | vars(time) | globals()
for line in sys.stdin:
    try:
        # allow(execution): the calls come from this program's test
        result = eval(line, scope)  # noqa: S307
    except OSError as error:
        result = errno.errorcode[error.errno]
    os.write(1, f"{result}\n".encode())
