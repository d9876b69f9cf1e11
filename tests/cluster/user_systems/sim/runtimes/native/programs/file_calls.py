"""Evaluates each line of its input in the data directory, and prints the result or the name of the error."""

import ctypes
import errno
import os
import signal
import sys
import threading
import time

libc = ctypes.CDLL(None, use_errno=True)
libc.mmap.restype = ctypes.c_void_p
# A Python that was built for an old C library has neither these flags nor `pwritev2`.
RWF_DSYNC = 2
RWF_APPEND = 16
PWRITEV2 = 328  # the system call's number on x86-64


def pwritev(fd, buffers, offset, flags=0):
    data = b"".join(buffers)
    vector = (ctypes.c_char_p * 2)(data, len(data))  # a `struct iovec`
    written = libc.syscall(PWRITEV2, fd, vector, ctypes.c_long(1), ctypes.c_long(offset), ctypes.c_long(0), flags)
    if written < 0:
        raise OSError(ctypes.get_errno(), "pwritev2")
    return written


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
