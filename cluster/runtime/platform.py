"""Hides the differences between Linux and macOS. No other module checks the platform or uses a Linux-only interface.

For example, `sync_data` calls `fdatasync` on Linux and `fsync` elsewhere. `tests/macos` runs the portable alternatives
on Linux.

This module is imported at startup, even on Windows, where the CLI reports that the system is unsupported. Slow and
POSIX-only imports are therefore inside the functions.
"""

from __future__ import annotations

import errno
import os
import re
import signal
import socket
import stat
import struct
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

IS_LINUX: Final[bool] = sys.platform == "linux"
IS_MACOS: Final[bool] = sys.platform == "darwin"
IS_WINDOWS: Final[bool] = sys.platform == "win32"


def describe_system() -> str:
    """Return the kernel's name, release and architecture, such as "Darwin 24.1.0 arm64"."""
    system = os.uname()
    return f"{system.sysname} {system.release} {system.machine}"


def cpu_model() -> str:
    """Return the CPU's model name, or its architecture where the name is not available."""
    with suppress(OSError):
        for line in Path("/proc/cpuinfo").read_text(encoding="utf-8").splitlines():
            if line.startswith("model name"):
                return line.partition(":")[2].strip()
    return os.uname().machine


# ---- processes ------------------------------------------------------------------------------------------------------

# Linux sends SIGCHLD when a stopped child continues, and `waitpid` reports a child as continued only if it was stopped.
# macOS sends no SIGCHLD, and reports a child as continued after any SIGCONT, even if the child was running.
SIGCHLD_ON_CONTINUE: Final = IS_LINUX
# Linux reports the state and context switches of each thread, under its thread ID. macOS reports only process totals,
# and shows a sleeping process as running.
REPORTS_THREAD_STATES: Final = IS_LINUX

# The Linux file that holds the `oom_kill` counter. Other systems have no such file.
VM_COUNTERS_FILE: Final = Path("/proc/vmstat")

_PR_SET_PDEATHSIG: Final = 1
_WATCHDOG_INTERVAL_S: Final = 0.1


def die_with_parent(parent_pid: int, *, watchdog: bool = True) -> None:
    """Have this process killed when its parent exits, even after an exec. Call this while it has one thread.

    Except on Linux, this forks a watchdog process. Pass `watchdog=False` if the caller has its own fallback there.
    """
    if IS_LINUX:
        import ctypes

        libc = ctypes.CDLL(None, use_errno=True)
        if libc.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0) != 0:
            raise OSError(ctypes.get_errno(), "prctl(PR_SET_PDEATHSIG)")
    elif watchdog:
        _fork_watchdog(parent_pid)
    if os.getppid() != parent_pid:  # the parent exited before the signal was requested
        os._exit(1)


def _fork_watchdog(parent_pid: int) -> None:
    """Fork a watchdog that kills this process when `parent_pid` exits. The watchdog exits when this process does."""
    import psutil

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
    """Close all descriptors from `lowest_fd` up except `kept_fd` (-1: none), so no socket outlives its owner."""
    import resource

    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    highest = limit if 0 < limit < 65_536 else 65_536
    if kept_fd < 0:
        os.closerange(lowest_fd, highest)
        return
    os.closerange(lowest_fd, kept_fd)
    os.closerange(kept_fd + 1, highest)


def is_running(pid: int) -> bool:
    """Return whether `pid` is alive and this user may signal it. Zombies are excluded: containers may not reap them."""
    import psutil

    try:
        os.kill(pid, 0)
        return psutil.Process(pid).status() != psutil.STATUS_ZOMBIE
    except (ProcessLookupError, PermissionError, OverflowError, psutil.Error):
        return False


def controlling_terminal(pid: int) -> str:
    """Return the device path of a process's terminal, or "" if it has none or has exited."""
    import psutil

    try:
        return psutil.Process(pid).terminal() or ""
    except psutil.Error:
        return ""


def max_rss_bytes(ru_maxrss: int) -> int:
    """Convert `ru_maxrss`, which is in bytes on macOS and in KiB on Linux."""
    return ru_maxrss if IS_MACOS else ru_maxrss * 1024


# ---- the process table and process marks -----------------------------------------------------------------------------
#
# A *mark* is a number that a process's descendants inherit. It identifies them even after they have become daemons.

_RLIMIT_LOCKS: Final = 10
_MARK_VARIABLE: Final = "FAULTLINE_MARK"
_MARK_SOCKET_PREFIX: Final = "mark-"
_INIT_PID: Final = 1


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
        import psutil

        pids = psutil.pids()
    return [process for pid in pids if (process := read_process(pid)) is not None]


def read_process(pid: int) -> ProcessEntry | None:
    """Return the process with this PID, or None if it has exited or may not be inspected."""
    if IS_LINUX:  # several times faster than psutil
        fields = _read_proc_file(pid, "stat").rpartition(b")")[2].split()
        # A process whose main thread has exited is shown as a zombie, although its other threads run.
        if not fields or (fields[0] in b"ZX" and int(fields[17]) <= 1):
            return None
        return ProcessEntry(pid, int(fields[1]), int(fields[2]), int(fields[19]))
    import psutil

    with suppress(OSError, psutil.Error):
        process = psutil.Process(pid)
        if pid and process.status() != psutil.STATUS_ZOMBIE:  # `getpgid(0)` would describe the caller
            return ProcessEntry(pid, process.ppid(), os.getpgid(pid), process.create_time())
    return None


def _read_proc_file(pid: int, name: str) -> bytes:
    try:
        with open(f"/proc/{pid}/{name}", "rb", buffering=0) as file:
            return file.read(4_096)
    except (FileNotFoundError, ProcessLookupError, PermissionError):
        return b""


def set_process_mark(mark: int) -> None:
    """Mark this process with a positive 63-bit number, if the system allows it. See also `mark_environment`."""
    # On Linux, a mark is the soft limit on file locks, which the kernel has not enforced since version 2.4. macOS does
    # not show another process's limits, so there the mark is stored both in an environment variable and in the address
    # of an inherited socket. Either copy can be lost: servers such as Redis overwrite their environment with their
    # process title, and many `subprocess` libraries close inherited sockets.
    with suppress(OSError, ValueError):
        if IS_LINUX:
            import resource

            resource.setrlimit(_RLIMIT_LOCKS, (mark, resource.getrlimit(_RLIMIT_LOCKS)[1]))
            return
        os.environ[_MARK_VARIABLE] = str(mark)
        path = _socket_directory() / f"{_MARK_SOCKET_PREFIX}{mark}"
        with socket.socket(socket.AF_UNIX) as endpoint:
            endpoint.bind(str(path))
            path.unlink()  # the socket keeps its address
            os.set_inheritable(endpoint.detach(), True)


def mark_environment() -> dict[str, str]:
    """Return the variables that a marked process must keep when it executes a program with a new environment."""
    return {_MARK_VARIABLE: os.environ[_MARK_VARIABLE]} if _MARK_VARIABLE in os.environ else {}


def read_process_mark(process: ProcessEntry) -> int:
    """Return a process's mark. An unmarked process yields 0 or a value that was never set as a mark.

    On macOS, reading a mark is slow, so it is done only for orphans (children of PID 1). Other processes yield 0.
    """
    if IS_LINUX:
        return _read_lock_limit(process.pid)
    if process.parent != _INIT_PID:
        return 0
    import psutil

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
    import resource

    try:
        return resource.prlimit(pid, _RLIMIT_LOCKS)[0]
    except ProcessLookupError:
        return 0
    except PermissionError:  # in a container, root can signal other users' processes but not query their limits
        limits = _read_proc_file(pid, "limits") if os.geteuid() == 0 else b""
        found = re.search(rb"Max file locks +([0-9]+)", limits)
        return int(found[1]) if found else 0


# ---- files ----------------------------------------------------------------------------------------------------------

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
        import fcntl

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


# ---- sockets --------------------------------------------------------------------------------------------------------

# `sun_path` holds 108 bytes on Linux and 104 on macOS. One limit for both keeps a run directory valid on either.
SOCKET_PATH_BYTES_MAX: Final = 100

_EPHEMERAL_PORTS_FILE = Path("/proc/sys/net/ipv4/ip_local_port_range")
_DEFAULT_EPHEMERAL_PORTS: Final = range(32_768, 61_000) if IS_LINUX else range(49_152, 65_536)
_BUFFERED_DATAGRAMS: Final = 8


def ephemeral_ports() -> range:
    """Return the ports that the system assigns to outgoing connections."""
    try:
        first, last = (int(word) for word in _EPHEMERAL_PORTS_FILE.read_text().split())
    except (OSError, ValueError):
        return _DEFAULT_EPHEMERAL_PORTS
    return range(first, last + 1)


def set_connection_option(connection: socket.socket, level: int, option: int, value: int | bytes) -> None:
    """Set an option on a connection that the peer may have reset. macOS then fails with EINVAL, which is ignored."""
    try:
        connection.setsockopt(level, option, value)
    except OSError as error:
        if IS_LINUX or error.errno != errno.EINVAL:
            raise


def allow_datagram_size(endpoint: socket.socket, size_bytes: int) -> None:
    """Enlarge a datagram socket's buffers so that it can send and receive messages of this size."""
    # On macOS a datagram must fit the socket buffers, whose defaults allow 9,216 bytes for UDP and 2,048 for Unix
    # sockets.
    wanted_bytes = _BUFFERED_DATAGRAMS * size_bytes
    for option in (socket.SO_SNDBUF, socket.SO_RCVBUF):
        if endpoint.getsockopt(socket.SOL_SOCKET, option) < wanted_bytes:
            endpoint.setsockopt(socket.SOL_SOCKET, option, wanted_bytes)


# ---- socket owners: Linux's sock_diag(7) finds one socket in microseconds, while /proc/net/tcp lists all of them -----

TcpAddress = tuple[str, int]

_NETLINK_SOCK_DIAG: Final = 4
_SOCK_DIAG_BY_FAMILY: Final = 20
_NLM_F_REQUEST: Final = 1
_ALL_TCP_STATES: Final = 0xFFFF_FFFF
_NO_COOKIE: Final = 0xFFFF_FFFF_FFFF_FFFF
_DIAG_REQUEST: Final = "=IHH8x BB2xI 36s4xQ"  # nlmsghdr, inet_diag_req_v2 and its inet_diag_sockid
_DIAG_RESPONSE: Final = "=4xH10x 64xII"  # the type in nlmsghdr; the UID and inode in inet_diag_msg


class SocketIdentity(NamedTuple):
    uid: int
    inode: int


@cache
def supports_socket_lookup() -> bool:
    """Return whether `find_tcp_socket` and `has_socket_inode` work. Some Linux kernels and sandboxes lack sock_diag."""
    if not IS_LINUX:
        return False
    with socket.create_server(("127.0.0.1", 0)) as probe:
        try:
            found = find_tcp_socket(probe.getsockname(), ("127.0.0.1", 0))
        except OSError:
            return False
        return found is not None and has_socket_inode(os.getpid(), found.inode)


def find_tcp_socket(local: TcpAddress, remote: TcpAddress) -> SocketIdentity | None:
    """Look up the socket with these IPv4 addresses. Return None if no process has it open. May raise `OSError`."""
    addresses = struct.pack("!HH16s16s", local[1], remote[1], socket.inet_aton(local[0]), socket.inet_aton(remote[0]))
    header = (struct.calcsize(_DIAG_REQUEST), _SOCK_DIAG_BY_FAMILY, _NLM_F_REQUEST)
    query = (socket.AF_INET, socket.IPPROTO_TCP, _ALL_TCP_STATES, addresses, _NO_COOKIE)
    with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, _NETLINK_SOCK_DIAG) as kernel:
        kernel.send(struct.pack(_DIAG_REQUEST, *header, *query))
        response = kernel.recv(4_096, socket.MSG_DONTWAIT)  # the kernel responds during `send`
    if len(response) < struct.calcsize(_DIAG_RESPONSE):
        return None
    message_type, uid, inode = struct.unpack_from(_DIAG_RESPONSE, response)
    return SocketIdentity(uid, inode) if message_type == _SOCK_DIAG_BY_FAMILY and inode else None


def has_socket_inode(pid: int, inode: int) -> bool:
    """Return whether a process has the socket open. Return False if it has exited or may not be inspected."""
    try:
        descriptors = os.listdir(f"/proc/{pid}/fd")
    except (FileNotFoundError, ProcessLookupError, PermissionError):
        return False
    wanted = f"socket:[{inode}]"
    for descriptor in reversed(descriptors):  # a new socket tends to have a high number
        with suppress(OSError):
            if os.readlink(f"/proc/{pid}/fd/{descriptor}") == wanted:
                return True
    return False


# ---- named sockets: Unix sockets that other processes of the same user can list and connect to -----------------------
#
# Linux has the abstract namespace, where a name disappears with its process. Elsewhere a name is a socket file in a
# private directory, next to a lock file that the owner holds. The files of a killed owner are never listed, and the
# next listing removes them.

_LOCK_SUFFIX: Final = ".lock"


def named_socket_address(name: str) -> str:
    """Return the address to connect to. Raises `OSError` if the socket directory is unusable."""
    return f"\0{name}" if IS_LINUX else str(_socket_directory() / name)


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
    sockets = [lock.with_suffix("") for lock in _socket_directory().glob(f"*{_LOCK_SUFFIX}")]
    return [path.name for path in sockets if not _remove_if_stale(path) and path.exists()]


def peer_is_same_user(connection: socket.socket) -> bool:
    """Return whether the client of a named socket runs as this user."""
    if not IS_LINUX:
        return True  # other users cannot enter the socket directory
    credentials = struct.Struct("iIi")
    _pid, uid, _gid = credentials.unpack(connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, credentials.size))
    return bool(uid == os.getuid())


def _socket_directory() -> Path:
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
    import fcntl
    import tempfile

    path = _socket_directory() / name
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
    import fcntl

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


# ---- clipboard ------------------------------------------------------------------------------------------------------


def clipboard_command() -> str:
    """Return the command that copies its standard input to the clipboard, or "" to use the terminal (OSC 52)."""
    # Terminal.app ignores OSC 52. Over ssh, though, `pbcopy` would fill the clipboard of the remote machine.
    return "pbcopy" if IS_MACOS and "SSH_CONNECTION" not in os.environ else ""


def clipboard_environment() -> dict[str, str]:
    """Return the environment for a clipboard command that is sent UTF-8. `pbcopy` decodes according to the locale."""
    return {**os.environ, "LC_ALL": "en_US.UTF-8"} if IS_MACOS else dict(os.environ)
