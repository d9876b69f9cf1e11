"""Unix sockets that other processes of the same user can list, and connect to by name.

Linux has the abstract namespace, where a name disappears with its process. Elsewhere a name is a socket file in a
private directory, next to a lock file that the owner holds. The files of a killed owner are never listed, and the next
listing removes them.
"""

import errno
import os
import re
import socket
import stat
import struct
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final
lazy import fcntl
lazy import tempfile

from cluster.runtime.platform.system import IS_LINUX

_LOCK_SUFFIX: Final = ".lock"


def named_socket_address(name: str) -> str:
    """Return the address to connect to. Raises `OSError` if the socket directory is unusable."""
    return f"\0{name}" if IS_LINUX else str(socket_directory() / name)


@contextmanager
def named_socket(name: str) -> Iterator[socket.socket]:
    """Bind a stream socket to `name` within the block. Raise `OSError` if the name is in use or binding fails."""
    with _reserve_name(name), socket.socket(socket.AF_UNIX) as endpoint:
        endpoint.bind(named_socket_address(name))
        yield endpoint


def list_named_sockets() -> list[str]:
    """Return the socket names in use (on Linux, those of all users and programs). Raise `OSError` if listing fails."""
    if IS_LINUX:
        return re.findall(r" @(\S+)$", Path("/proc/net/unix").read_text(errors="replace"), re.MULTILINE)
    sockets = [lock.with_suffix("") for lock in socket_directory().glob(f"*{_LOCK_SUFFIX}")]
    return [path.name for path in sockets if not _remove_if_stale(path) and path.exists()]


def peer_is_same_user(connection: socket.socket) -> bool:
    """Return whether the client of a named socket runs as this user."""
    if not IS_LINUX:
        return True  # other users cannot enter the socket directory
    credentials = struct.Struct("iIi")
    _pid, uid, _gid = credentials.unpack(connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, credentials.size))
    return bool(uid == os.getuid())


def socket_directory() -> Path:
    """Return this user's private directory for socket files, creating it if necessary."""
    # Not below TMPDIR: on macOS that path is long, and can differ between an ssh session and a local terminal.
    directory = Path(f"/tmp/faultline-{os.getuid()}-sockets")
    _make_private_directory(directory)
    return directory


def _make_private_directory(directory: Path) -> None:
    with suppress(FileExistsError):
        directory.mkdir(mode=0o700)
    found = directory.lstat()
    if not stat.S_ISDIR(found.st_mode) or found.st_uid != os.getuid() or found.st_mode & 0o077:
        raise PermissionError(errno.EACCES, f"{directory} must be a directory that only you can access; remove it")


@contextmanager
def _reserve_name(name: str) -> Iterator[None]:
    """Hold a name's lock file within the block, then remove the lock and socket files. Do nothing on Linux."""
    if IS_LINUX:
        yield
        return
    path = socket_directory() / name
    if name in list_named_sockets():
        raise OSError(errno.EADDRINUSE, os.strerror(errno.EADDRINUSE))
    # The file is locked before it gets its name, so a listing never takes a live owner's lock file for a stale one.
    lock, unnamed = tempfile.mkstemp(dir=path.parent)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX)
        os.rename(unnamed, f"{path}{_LOCK_SUFFIX}")
        yield
    finally:
        _remove_socket_files(path)
        os.close(lock)


def _remove_if_stale(path: Path) -> bool:
    """Remove the files of a name whose owner has exited. Return whether the owner has exited."""
    try:
        with open(f"{path}{_LOCK_SUFFIX}", "rb") as lock:
            fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
            _remove_socket_files(path)
    except BlockingIOError:
        return False
    except FileNotFoundError:  # removed by its owner or by another listing
        return True
    return True


def _remove_socket_files(path: Path) -> None:
    path.unlink(missing_ok=True)
    Path(f"{path}{_LOCK_SUFFIX}").unlink(missing_ok=True)
