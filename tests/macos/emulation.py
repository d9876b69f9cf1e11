"""Imposes macOS behaviour on the current Python process. `interpreter` builds a Python that calls `install` at startup.

What is imposed:

- `sys.platform` is "darwin" for faultline, its tests and platformdirs. Other libraries still see Linux, because their
  binaries need it.
- Linux-only names (`linux_only`) and `prctl` are missing; F_FULLFSYNC exists.
- /proc, /sys and /dev/shm cannot be opened, except by psutil, which has its own macOS backend.
- A continued child does not wake its parent with SIGCHLD, and `waitpid` also reports a SIGCONT that the parent sent to
  a running child.
- There are no abstract sockets, socket paths have at most 103 bytes, and 127.0.0.1 is the only loopback address.
- A datagram must fit both socket buffers, which have the default sizes of macOS.
- `setsockopt` fails with EINVAL on a connection that is shut down in both directions.
- The default selector treats files, devices and named pipes as kqueue does.
- The soft limit on open files starts at 256.

uvloop is hidden, because its system calls would bypass all of this. Programs that are not Python (Valkey, etcd) are not
affected.
"""

import errno
import fcntl
import importlib
import os
import resource
import select
import selectors
import signal
import socket
import stat
import sys
import termios
import time

from .linux_only import LINUX_ONLY, LINUX_ONLY_PATH

_SEES_DARWIN = ("cluster", "scenarios", "tui", "faultline_start", "tests", "__main__", "platformdirs")
_NEEDED_BY_PSUTIL = ("AF_PACKET",)
# This file stays readable, because Linux still assigns the ephemeral ports, and its range differs from that of macOS.
_PORT_RANGE_FILE = "/proc/sys/net/ipv4/ip_local_port_range"
_SOCKET_PATH_BYTES_MAX = 103
_F_GETPATH = 50
_F_FULLFSYNC = 51
_OPEN_FILES = 256
_LIMITS_APPLIED = "MACOS_EMULATION_LIMITS_APPLIED"
_CONTINUED_STATUS = 0xFFFF
_DEV_TTY = os.makedev(5, 0)
# net.inet.udp.maxdgram and recvspace; net.local.dgram.maxdgram and recvspace.
_DATAGRAM_BUFFERS = {
    (socket.AF_INET, socket.SO_SNDBUF): 9_216,
    (socket.AF_INET, socket.SO_RCVBUF): 786_896,
    (socket.AF_UNIX, socket.SO_SNDBUF): 2_048,
    (socket.AF_UNIX, socket.SO_RCVBUF): 4_096,
}
_SMALLEST_BUFFER_BYTES = min(_DATAGRAM_BUFFERS.values())

# The emulation itself uses Linux interfaces that `install` removes or replaces.
_poll = select.poll
_waitid = os.waitid
_readlink = os.readlink
_POLLRDHUP = select.POLLRDHUP


def install():
    """Install the emulation once. Exit on failure, because `site` would only log the error and run without it."""
    if selectors.DefaultSelector is _KqueueLikeSelector:  # `site` reads the .pth files of a virtual environment twice
        return
    try:
        _report_darwin()
        _emulate_child_signals()
        _emulate_sockets()
        _emulate_files()
        _remove_linux_names()
    except Exception as error:
        raise SystemExit("cannot install the macOS emulation") from error
    selectors.DefaultSelector = _KqueueLikeSelector
    sys.modules["uvloop"] = None
    sys.addaudithook(_audit)


def _error(number, *filename):
    return OSError(number, os.strerror(number), *filename)


def _report_darwin():
    def missing_attribute(name):
        if name != "platform":
            raise AttributeError(f"module 'sys' has no attribute {name!r}")
        package = sys._getframe(1).f_globals.get("__name__", "").partition(".")[0]
        return "darwin" if package in _SEES_DARWIN else "linux"

    sys.__getattr__ = missing_attribute
    del sys.platform


def _remove_linux_names():
    for module_name, pattern in LINUX_ONLY.items():
        module = importlib.import_module(module_name)
        removed = {name for name in dir(module) if pattern.fullmatch(name) and name not in _NEEDED_BY_PSUTIL}
        for name in removed:
            delattr(module, name)
        if hasattr(module, "__all__"):
            module.__all__ = [name for name in module.__all__ if name not in removed]
    os.process_cpu_count = os.cpu_count  # as `os` defines it where there is no CPU affinity


# ---- paths and addresses --------------------------------------------------------------------------------------------


def _audit(event, arguments):
    if event in ("open", "os.listdir", "os.scandir"):
        _check_path(arguments[0])
    elif event in ("socket.bind", "socket.connect", "socket.sendto"):
        _check_address(arguments[0].family, arguments[1])
    elif event == "ctypes.dlsym" and arguments[1] == "prctl":
        raise AttributeError("dlsym(RTLD_DEFAULT, prctl): symbol not found")


def _check_path(path):
    name = os.fsdecode(path) if isinstance(path, str | bytes | os.PathLike) else ""
    if LINUX_ONLY_PATH.match(name) and name != _PORT_RANGE_FILE and not _is_exempt():
        raise _error(errno.ENOENT, path)


def _is_exempt():
    frame = sys._getframe()
    while frame is not None:
        if (
            frame.f_globals.get("__name__", "").partition(".")[0] == "psutil"
            or frame.f_code is _is_running_child.__code__
        ):
            return True
        frame = frame.f_back
    return False


def _check_address(family, address):
    if family == socket.AF_UNIX:
        path = os.fsencode(address)
        if path.startswith(b"\0"):
            raise _error(errno.ENOENT)
        if len(path) > _SOCKET_PATH_BYTES_MAX:
            raise OSError("AF_UNIX path too long")
    elif family == socket.AF_INET and address[0].startswith("127.") and address[0] != "127.0.0.1":
        raise _error(errno.EADDRNOTAVAIL)


def _emulate_files():
    real_fcntl = fcntl.fcntl

    def emulated_fcntl(fd, command, *arguments):
        if command == _F_GETPATH:
            return _readlink(b"/proc/self/fd/%d" % fd).ljust(len(arguments[0]), b"\0")
        return os.fsync(fd) if command == _F_FULLFSYNC else real_fcntl(fd, command, *arguments)

    def readlink(path, **options):  # raises no audit event
        _check_path(path)
        return _readlink(path, **options)

    fcntl.F_GETPATH = _F_GETPATH
    fcntl.F_FULLFSYNC = _F_FULLFSYNC
    fcntl.fcntl = emulated_fcntl
    os.readlink = readlink
    # Once per process tree: children inherit a limit that their parent has raised.
    if _LIMITS_APPLIED not in os.environ:
        os.environ[_LIMITS_APPLIED] = "1"
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(soft, _OPEN_FILES), hard))


# ---- child processes ------------------------------------------------------------------------------------------------

_wakeup_pipe_inode = None


def _emulate_child_signals():
    real_set_wakeup_fd = signal.set_wakeup_fd
    real_kill = os.kill
    real_waitpid = os.waitpid
    marked_continued = set()

    def set_wakeup_fd(fd, **options):
        global _wakeup_pipe_inode  # noqa: PLW0603 - the wakeup descriptor is process-wide state
        _wakeup_pipe_inode = os.fstat(fd).st_ino if fd >= 0 else None
        return real_set_wakeup_fd(fd, **options)

    def kill(pid, signum):
        if signum == signal.SIGCONT and _is_running_child(pid):
            marked_continued.add(pid)
        elif signum != 0:
            marked_continued.discard(pid)
        real_kill(pid, signum)

    def waitpid(pid, options):
        if pid == -1 and options & os.WCONTINUED and marked_continued:
            return marked_continued.pop(), _CONTINUED_STATUS
        found = real_waitpid(pid, options)
        marked_continued.discard(found[0])
        return found

    signal.set_wakeup_fd = set_wakeup_fd
    os.kill = kill
    os.waitpid = waitpid
    select.poll = _PollWithoutContinueSignal
    os.register_at_fork(after_in_child=marked_continued.clear)


def _is_running_child(pid):
    try:
        with open(f"/proc/{pid}/stat") as file:
            state, parent = file.read().rpartition(")")[2].split()[:2]
    except FileNotFoundError, ProcessLookupError:
        return False
    return state not in "TZ" and int(parent) == os.getpid()


class _PollWithoutContinueSignal:
    """A `select.poll` object that is not woken through the signal wakeup pipe by the SIGCHLD of a continued child."""

    def __init__(self):
        self._poller = _poll()

    def __getattr__(self, name):
        return getattr(self._poller, name)

    def poll(self, timeout_ms=None):
        deadline_s = None if timeout_ms is None or timeout_ms < 0 else time.monotonic() + timeout_ms / 1_000
        while True:
            left_ms = None if deadline_s is None else max(0.0, deadline_s - time.monotonic()) * 1_000
            ready = self._poller.poll(left_ms)
            reported = [(fd, events) for fd, events in ready if not _discard_continue_signal(fd, events)]
            if reported or not ready:
                return reported


def _discard_continue_signal(fd, events):
    """Drain `fd` and return True if it is the wakeup pipe and holds only SIGCHLDs caused by a continued child."""
    if events != select.POLLIN or os.fstat(fd).st_ino != _wakeup_pipe_inode:
        return False
    signals = os.read(fd, 4_096)
    try:
        child_changed = _waitid(os.P_ALL, 0, os.WEXITED | os.WSTOPPED | os.WNOHANG | os.WNOWAIT) is not None
    except ChildProcessError:
        child_changed = False
    delivered = [signum for signum in signals if signum != signal.SIGCHLD or child_changed]
    if delivered:
        wakeup_fd = signal.set_wakeup_fd(-1)
        signal.set_wakeup_fd(wakeup_fd, warn_on_full_buffer=False)
        os.write(wakeup_fd, bytes(delivered))
    return not delivered


# ---- sockets --------------------------------------------------------------------------------------------------------


_RealSocket = socket.socket.__base__
_buffer_sizes = {}  # (inode, option) -> bytes, as set by `setsockopt`


def _emulate_sockets():
    socket.socket.getsockopt = _getsockopt
    socket.socket.setsockopt = _setsockopt
    socket.socket.send = _limit_datagrams(_RealSocket.send)
    socket.socket.sendto = _limit_datagrams(_RealSocket.sendto)
    socket.socket.recv = _recv


def _has_emulated_buffer(endpoint, level, option):
    return (
        level == socket.SOL_SOCKET
        and endpoint.type == socket.SOCK_DGRAM
        and (endpoint.family, option) in _DATAGRAM_BUFFERS
    )


def _getsockopt(endpoint, level, option, *length):
    if _has_emulated_buffer(endpoint, level, option):
        return _buffer_sizes.get(
            (os.fstat(endpoint.fileno()).st_ino, option), _DATAGRAM_BUFFERS[endpoint.family, option]
        )
    return _RealSocket.getsockopt(endpoint, level, option, *length)


def _setsockopt(endpoint, level, option, value, *length):
    if _is_fully_shut_down(endpoint):
        raise _error(errno.EINVAL)
    _RealSocket.setsockopt(endpoint, level, option, value, *length)
    if _has_emulated_buffer(endpoint, level, option):
        _buffer_sizes[os.fstat(endpoint.fileno()).st_ino, option] = value


def _exceeds_buffer(endpoint, data, option):
    """Check the length first: this runs for every read and write, and `endpoint.type` is slow."""
    if len(data) <= _SMALLEST_BUFFER_BYTES or endpoint.type != socket.SOCK_DGRAM:
        return False
    return len(data) > endpoint.getsockopt(socket.SOL_SOCKET, option)


def _limit_datagrams(send):
    def limited_send(endpoint, data, *arguments):
        if _exceeds_buffer(endpoint, data, socket.SO_SNDBUF):
            raise _error(errno.EMSGSIZE)
        return send(endpoint, data, *arguments)

    return limited_send


def _recv(endpoint, *arguments):
    while True:
        data = _RealSocket.recv(endpoint, *arguments)
        if not _exceeds_buffer(endpoint, data, socket.SO_RCVBUF):
            return data


def _is_fully_shut_down(endpoint):
    """A socket that was never connected reports POLLHUP too, but not POLLRDHUP."""
    if endpoint.fileno() < 0:
        return False
    poller = _poll()
    poller.register(endpoint, _POLLRDHUP)
    return any(events & select.POLLHUP and events & _POLLRDHUP for _, events in poller.poll(0))


class _KqueueLikeSelector(selectors.PollSelector):
    """Rejects /dev/tty and non-terminal devices with EINVAL, and reports no EOF on regular files and named pipes."""

    def __init__(self):
        super().__init__()
        self._without_eof = set()

    def register(self, fileobj, events, data=None):
        fd = fileobj if isinstance(fileobj, int) else fileobj.fileno()
        found = os.fstat(fd)
        if stat.S_ISCHR(found.st_mode) and (found.st_rdev == _DEV_TTY or not os.isatty(fd)):
            raise _error(errno.EINVAL)
        is_named_pipe = stat.S_ISFIFO(found.st_mode) and not _readlink(f"/proc/self/fd/{fd}").startswith("pipe:")
        if stat.S_ISREG(found.st_mode) or is_named_pipe:
            self._without_eof.add(fd)
        else:
            self._without_eof.discard(fd)
        return super().register(fileobj, events, data)

    def select(self, timeout=None):
        return [(key, events) for key, events in super().select(timeout) if not self._is_at_eof(key.fd, events)]

    def _is_at_eof(self, fd, events):
        return (
            fd in self._without_eof
            and events == selectors.EVENT_READ
            and not any(fcntl.ioctl(fd, termios.FIONREAD, bytes(4)))
        )
