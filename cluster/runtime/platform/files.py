"""Makes file writes durable, and watches file descriptors for input."""

import errno
import os
import stat
from collections.abc import Callable
from typing import TYPE_CHECKING, Final
lazy import fcntl

from cluster.runtime.platform.system import IS_LINUX, IS_MACOS

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop


# Flags for durable writes that bypass the page cache; 0 where the system has none.
DIRECT_WRITE_FLAGS: Final[int] = os.O_DIRECT | os.O_DSYNC if IS_LINUX else 0


def sync_data(fd: int) -> None:
    """Flush a file's data to the drive. On macOS it may stay in the drive's cache; see `sync_to_device`."""
    if IS_LINUX:
        os.fdatasync(fd)
    else:
        os.fsync(fd)


def sync_to_device(fd: int) -> None:
    """Flush a file's data so that it survives a power failure, as far as the file system supports that."""
    if IS_MACOS:
        try:
            fcntl.fcntl(fd, fcntl.F_FULLFSYNC)  # type: ignore[attr-defined,unused-ignore]
        except OSError as error:
            # Network file systems reject the request.
            if error.errno not in (errno.ENOTSUP, errno.ENOTTY, errno.EINVAL):
                raise
        else:
            return
    sync_data(fd)


def try_add_reader(loop: AbstractEventLoop, fd: int, callback: Callable[[], None]) -> bool:
    """Register `callback` for input and EOF on `fd`. Return False if that is impossible; the caller must then poll."""
    # epoll rejects regular files and /dev/null with EPERM. kqueue rejects /dev/null and /dev/tty with EINVAL, and
    # accepts regular files and named pipes but does not report their EOF.
    mode = os.fstat(fd).st_mode
    if not IS_LINUX and (stat.S_ISREG(mode) or stat.S_ISFIFO(mode)):
        return False
    try:
        loop.add_reader(fd, callback)
    except OSError as error:
        if error.errno not in (errno.EPERM, errno.EINVAL):
            raise
        return False
    return True


def is_kernel_path(path: str) -> bool:
    """Return whether an absolute path names a device or the kernel's state, and not a stored file."""
    return path.startswith(("/dev/", "/proc/", "/sys/"))


def open_unnamed_file(directory: os.PathLike[str], mode: int) -> int | None:
    """Open a file that vanishes with this process unless `link_unnamed_file` names it. Return None if unsupported."""
    if not IS_LINUX:
        return None
    try:
        return os.open(directory, os.O_TMPFILE | os.O_WRONLY, mode)
    except OSError:  # some file systems lack it; any other cause recurs when the caller creates a named file
        return None


def link_unnamed_file(fd: int, path: os.PathLike[str]) -> bool:
    """Name a file of `open_unnamed_file`. Raise `FileExistsError` if the name is taken; return False if unsupported."""
    try:
        os.link(f"/proc/self/fd/{fd}", path, follow_symlinks=True)
    except FileExistsError:
        raise
    except OSError:  # /proc is not mounted, for example
        return False
    return True
