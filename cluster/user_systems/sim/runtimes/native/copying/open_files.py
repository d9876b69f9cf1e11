"""Records the open files of a node's processes, and opens equal ones for a copy.

An *open file* has a position and flags. Several descriptors, even of different processes, can share one, and so must
their copies. Nothing here reads from a pipe or a socket, or writes to one: that would wake the original's epoll sets.
"""

import ctypes
import fcntl
import os
import re
import select
import socket
import stat
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Final, Literal

import psutil

from cluster.runtime.platform.socket_owners import open_lookup
from cluster.runtime.platform.unix_sockets import UnixSocketTable
from cluster.user_systems.router.pipes import count_unread_bytes
from cluster.user_systems.sim.disk.file_table import FileTable
from cluster.user_systems.sim.disk.tree_image import copy_data
from cluster.user_systems.sim.runtimes.native.copying.remote import CopyFailed

DELETED_MARK: Final = " (deleted)"
_OPENING_FLAGS: Final = os.O_CREAT | os.O_NOFOLLOW | (os.O_TMPFILE & ~os.O_DIRECTORY)  # they applied only to the name
_CLOSE_ON_EXEC: Final = 1  # MFD_CLOEXEC
_LARGE_FILE: Final = 0o100000  # the kernel adds it in `open`, so the two first ends of a pipe lack it

Kind = Literal["file", "pipe", "socket", "pair", "eventfd", "epoll"]


@dataclass(frozen=True, eq=False)
class UnnamedFile:
    """A file that no path leads to, or anonymous shared memory. `saved_fd` has its contents."""

    saved_fd: int
    mode: int = 0o600
    times_ns: tuple[int, int] | None = None


@dataclass(eq=False, kw_only=True)
class OpenFile:
    """`link` and `info` are its texts in /proc/PID/fd and /proc/PID/fdinfo.

    Attributes:
        record: Its entry in the file table.
        content: The unread data of a pipe.
        size: The capacity of a pipe, or the type of a socket.
        peer: The `link` of a pair's other end, or "" if that is closed.
        has_events: Whether an epoll set has events that nobody has taken yet.
    """

    kind: Kind
    link: str
    info: str
    flags: int
    record: bytes
    unnamed: UnnamedFile | None = None
    content: bytes = b""
    size: int = 0
    peer: str = ""
    has_events: bool = False


class FileRecorder:
    """Records the open files of one node. It keeps them open until `close`, to recognize each when it comes again.

    Attributes:
        unnamed: By their links and inodes, by which a mapping names them too.
    """

    def __init__(self, table: FileTable) -> None:
        self._table = table
        self._fds: dict[OpenFile, int] = {}
        self._borrowed = ExitStack()
        self.unnamed: dict[tuple[str, int], UnnamedFile] = {}

    def close(self) -> None:
        self._borrowed.close()

    @property
    def files(self) -> list[OpenFile]:
        return list(self._fds)

    def record(self, fd: int, info: str) -> OpenFile:
        """Take over `fd`, which a process has lent."""
        link = os.readlink(f"/proc/self/fd/{fd}")
        for known, known_fd in self._fds.items():
            if known.link == link and _share_file(fd, known_fd):
                os.close(fd)
                return known
        self._borrowed.callback(os.close, fd)
        flags = fcntl.fcntl(fd, fcntl.F_GETFL)
        file = OpenFile(kind="file", link=link, info=info, flags=flags, record=self._table.read(os.fstat(fd)))
        self._inspect(file, fd)
        self._fds[file] = fd
        return file

    def _inspect(self, file: OpenFile, fd: int) -> None:
        if file.link.startswith("pipe:"):
            file.kind = "pipe"
            file.size = fcntl.fcntl(fd, fcntl.F_GETPIPE_SZ)
            file.content = b"" if file.flags & os.O_WRONLY else _peek_pipe(fd, file.size)
        elif file.link.startswith("socket:"):
            self._inspect_socket(file, fd)
        elif file.link == "anon_inode:[eventfd]":
            file.kind = "eventfd"
        elif file.link == "anon_inode:[eventpoll]":
            file.kind = "epoll"
            file.has_events = bool(_poll(fd) & select.POLLIN)
        elif not file.link.startswith("/") or file.link.startswith("/proc/"):
            raise CopyFailed(f"a program has {re.sub(r'\d+', 'N', file.link)} open")
        elif file.link.endswith(DELETED_MARK):
            file.unnamed = self._save_unnamed(file.link, fd)

    def _inspect_socket(self, file: OpenFile, fd: int) -> None:
        file.kind = "socket"  # a simulated one, for which the real one only holds the number
        end = socket.socket(fileno=fd)
        try:
            file.size = end.type
            with suppress(OSError):
                end.getpeername()
                file.kind = "pair"
        finally:
            end.detach()
        if file.kind == "socket":
            return
        events = _poll(fd)
        is_half_closed = events & select.POLLRDHUP and not events & select.POLLHUP
        if count_unread_bytes(fd) or is_half_closed:
            raise CopyFailed("a program has unread data in a socket pair")

    def _save_unnamed(self, link: str, fd: int) -> UnnamedFile:
        status = os.fstat(fd)
        if status.st_nlink or not stat.S_ISREG(status.st_mode):
            raise CopyFailed("a program has a removed directory open, or a file by a name that it has lost")
        if (link, status.st_ino) not in self.unnamed:
            with Path(f"/proc/self/fd/{fd}").open("rb", buffering=0) as source:  # `fd` may be only for writing
                saved_fd = save_in_memory(source.fileno())
            times_ns = status.st_atime_ns, status.st_mtime_ns
            self.unnamed[link, status.st_ino] = UnnamedFile(saved_fd, stat.S_IMODE(status.st_mode), times_ns)
        return self.unnamed[link, status.st_ino]

    def connect_pairs(self) -> None:
        """Call this once all files are recorded."""
        for file in self._fds:
            if file.kind != "pair":
                continue
            if file.link not in self._peers:
                raise CopyFailed("this kernel does not show the two ends of a socket pair")
            file.peer = self._peers[file.link]

    @cached_property
    def _peers(self) -> dict[str, str]:
        with open_lookup() as lookup:
            sockets = UnixSocketTable([lookup]).list_sockets(psutil.Process())
        return {f"socket:[{each.id}]": f"socket:[{each.peer_id}]" for each in sockets}


def create_memory_file() -> int:
    """Call memfd_create, which the portable builds of Python lack."""
    fd: int = ctypes.CDLL(None).memfd_create(b"faultline", _CLOSE_ON_EXEC)
    if fd < 0:
        raise CopyFailed("its programs have too many open files")
    return fd


def save_in_memory(source_fd: int) -> int:
    fd = create_memory_file()
    copy_data(source_fd, fd)
    return fd


def _share_file(fd: int, other_fd: int) -> bool:
    """Change a flag for a moment, and see whether the other follows. Containers forbid kcmp, which could tell."""
    flags = fcntl.fcntl(fd, fcntl.F_GETFL)
    if flags & os.O_PATH or flags != fcntl.fcntl(other_fd, fcntl.F_GETFL):
        return False
    fcntl.fcntl(fd, fcntl.F_SETFL, flags ^ os.O_NONBLOCK)
    has_followed = fcntl.fcntl(other_fd, fcntl.F_GETFL) != flags
    fcntl.fcntl(fd, fcntl.F_SETFL, flags)
    return has_followed


def _poll(fd: int) -> int:
    poll = select.poll()
    poll.register(fd, select.POLLIN | select.POLLRDHUP)
    return sum(events for _, events in poll.poll(0))


def _peek_pipe(fd: int, capacity: int) -> bytes:
    size = count_unread_bytes(fd)
    if not size:
        return b""
    reader, writer = os.pipe()
    with open(reader, "rb") as source:
        with open(writer, "wb"):
            fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, capacity)
            ctypes.CDLL(None).tee(fd, writer, ctypes.c_size_t(size), os.SPLICE_F_NONBLOCK)
        return source.read()


class FileOpener:
    """Opens the files of one copy. After `close`, only the processes that have received them hold them."""

    def __init__(self, files: list[OpenFile], table: FileTable) -> None:
        self._owned = ExitStack()
        self._unnamed: dict[UnnamedFile, int] = {}
        self._pipes: dict[str, tuple[int, int]] = {}
        self._ends: dict[str, int] = {}  # of the socket pairs, by the links of the originals
        self.fds = {file: self._open(file) for file in files}
        table.write_all((os.fstat(fd), file.record) for file, fd in self.fds.items())

    def close(self) -> None:
        self._owned.close()

    def _own(self, fd: int) -> int:
        self._owned.callback(os.close, fd)
        return fd

    def find_unnamed(self, file: UnnamedFile) -> int:
        if file not in self._unnamed:
            fd = self._unnamed[file] = self._own(save_in_memory(file.saved_fd))
            if file.times_ns is not None:
                os.utime(fd, ns=file.times_ns)
        return self._unnamed[file]

    def take_other_end(self, pipe: OpenFile) -> int:
        """Return a new descriptor for the end of a pipe that the simulator holds."""
        reader, writer = self._pipes[pipe.link]
        return os.dup(reader if pipe.flags & os.O_WRONLY else writer)

    def _open(self, file: OpenFile) -> int:
        if file.kind == "file":
            return self._own(self._open_file(file))
        if file.kind == "pipe":
            fd = self._open_pipe(file)
        elif file.kind == "pair":
            fd = self._open_pair(file)
        elif file.kind == "socket":
            fd = self._own(socket.socket(socket.AF_UNIX).detach())
        elif file.kind == "eventfd":
            fd = self._own(os.eventfd(0, os.EFD_SEMAPHORE if read_field(file.info, "eventfd-semaphore") else 0))
            os.eventfd_write(fd, read_field(file.info, "eventfd-count", base=16))
        else:
            with select.epoll() as empty:  # only a process can fill it, because the entries name its descriptors
                fd = self._own(os.dup(empty.fileno()))
        fcntl.fcntl(fd, fcntl.F_SETFL, file.flags)
        return fd

    def _open_file(self, file: OpenFile) -> int:
        path = file.link if file.unnamed is None else f"/proc/self/fd/{self.find_unnamed(file.unnamed)}"
        flags = file.flags & ~_OPENING_FLAGS
        fd = os.open(path, flags if file.unnamed is None else flags & ~os.O_DIRECTORY)
        if position := read_field(file.info, "pos"):
            os.lseek(fd, position, os.SEEK_SET)
        return fd

    def restore_modes(self) -> None:
        """Call this last, because a mode can forbid opening the file again."""
        for file, fd in self._unnamed.items():
            os.fchmod(fd, file.mode)

    def _open_pipe(self, file: OpenFile) -> int:
        if file.link not in self._pipes:
            reader, writer = self._pipes[file.link] = os.pipe()
            self._own(reader)
            self._own(writer)
            fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, file.size)
        reader, writer = self._pipes[file.link]
        if file.content and not count_unread_bytes(reader):
            os.write(writer, file.content)
        if file.flags & _LARGE_FILE:
            return self._own(os.open(f"/proc/self/fd/{reader}", file.flags & ~_OPENING_FLAGS))
        return writer if file.flags & os.O_WRONLY else reader

    def _open_pair(self, file: OpenFile) -> int:
        if file.link not in self._ends:
            first, second = socket.socketpair(type=file.size)
            self._ends[file.link] = self._own(first.detach())
            self._ends[file.peer] = self._own(second.detach())
        return self._ends[file.link]


def read_field(info: str, name: str, base: int = 10) -> int:
    """Return a number from a text in /proc/PID/fdinfo, or 0 if this kernel does not show it."""
    found = re.search(rf"^{name}:\s*(\w+)", info, re.MULTILINE)
    return int(found[1], base) if found else 0


def list_watches(info: str) -> Iterator[tuple[int, int, int, int]]:
    """Yield the descriptor, the events, the data and the inode of each entry of an epoll set."""
    # allow(prose): the format of the kernel's fdinfo
    for fd, *numbers in re.findall(r"^tfd:\s*(\d+) events:\s*(\w+) data:\s*(\w+) .* ino:(\w+)", info, re.MULTILINE):
        events, data, inode = (int(each, 16) for each in numbers)
        yield int(fd), events, data, inode


def release_files(kept: set[int]) -> None:
    """Let go of this process's other files. The numbers stay taken, because objects still refer to them."""
    with open(os.devnull, "r+b") as null:
        for fd in {*map(int, os.listdir("/proc/self/fd"))} - kept - {null.fileno()}:
            os.dup2(null.fileno(), fd, inheritable=False)
