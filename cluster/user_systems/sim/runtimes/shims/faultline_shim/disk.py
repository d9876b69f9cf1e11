"""Reports the operations that change or sync the node's data directory. The simulator works out their effects."""

from __future__ import annotations

import fcntl
import importlib
import io
import json
import mmap
import os
import random
import stat
import sys
from base64 import b64encode
from collections.abc import Callable
from io import FileIO
from os import fstat as real_fstat
from os import open as real_open
from typing import Any

from . import patch, wrap
from .scheduler import SCHEDULER

_PATH_BYTES_MAX = 1_024
_THREAD_DELAY_S = (0.000_1, 0.002)
_SYNC_SYMBOLS = ("fsync", "fdatasync", "sync", "syncfs", "fcntl", "syscall")
# The functions of any other library may sync. SQLite's own shim loads the last one, and pins its databases.
_KNOWN_LIBRARIES = ("libc.", "libm.", "libSystem.", "_sqlite3.")
_SYNC_COMMANDS = ("F_FULLFSYNC", "F_BARRIERFSYNC")
# allow(platform): a shim cannot import the platform package
_SYNC_WRITE_FLAGS = getattr(os, "RWF_SYNC", 0) | getattr(os, "RWF_DSYNC", 0)
# Function -> the reported call, and the position and name of each parameter that identifies a changed file
_FUNCTIONS = {
    "write": ("write", {0: "fd"}),
    "writev": ("write", {0: "fd"}),
    "pwrite": ("write", {0: "fd"}),
    "pwritev": ("write", {0: "fd"}),
    "sendfile": ("write", {0: "out_fd"}),
    "copy_file_range": ("write", {1: "dst"}),
    "posix_fallocate": ("allocate", {0: "fd"}),
    "truncate": ("truncate", {0: "path"}),
    "ftruncate": ("truncate", {0: "fd"}),
    "rename": ("rename", {0: "src", 1: "dst"}),
    "replace": ("rename", {0: "src", 1: "dst"}),
    "link": ("link", {0: "src", 1: "dst"}),
    "symlink": ("symlink", {1: "dst"}),
    "remove": ("remove", {0: "path"}),
    "unlink": ("remove", {0: "path"}),
    "rmdir": ("remove", {0: "path"}),
    "mkdir": ("mkdir", {0: "path"}),
    "utime": ("touch", {0: "path"}),
}
_import_locks = importlib.import_module("importlib._bootstrap")._module_locks


class _State:
    root = ""  # the data directory with a final slash, once the operations are reported
    waits = False  # whether the simulator responds to each report
    follows_outside = False  # whether files elsewhere are observed too, because the node may move them in
    is_reporting = False


def is_reporting() -> bool:
    return _State.is_reporting


def _read_path(fd: int) -> str:
    command = getattr(fcntl, "F_GETPATH", None)  # macOS
    if command is None:
        return os.readlink(f"/proc/self/fd/{fd}")  # allow(platform): a shim cannot import the platform package
    return os.fsdecode(fcntl.fcntl(fd, command, bytes(_PATH_BYTES_MAX)).partition(b"\0")[0])


def _resolve(path: str, dir_fd: int | None) -> str:
    """Return an absolute path in which only the last component can be a symbolic link."""
    parent, name = os.path.split(path.rstrip("/"))
    fd = real_open(parent or ".", os.O_RDONLY | os.O_DIRECTORY, dir_fd=dir_fd)
    try:
        return os.path.normpath(os.path.join(_read_path(fd), name))
    finally:
        os.close(fd)


def locate(file: Any, dir_fd: int | None = None) -> str:
    """Return the place of a path or a descriptor in the data directory, or "" if it is elsewhere."""
    if not _State.root:
        return ""
    try:
        if isinstance(file, int):
            path = _read_path(file) if real_fstat(file).st_nlink else ""
            if path.startswith(_State.root) and not os.access(path, os.F_OK):
                path = _find_other_link(file)
        else:
            path = _resolve(os.fsdecode(file), dir_fd)
    except (OSError, TypeError, ValueError):  # the operation itself reports it
        return ""
    return (path[len(_State.root) :] or ".") if f"{path}/".startswith(_State.root) else ""


def _find_other_link(fd: int) -> str:
    paths = (os.path.join(folder, name) for folder, _, names in os.walk(_State.root) for name in names)
    return next((path for path in paths if os.path.samestat(os.lstat(path), real_fstat(fd))), "")


def observe(call: str, paths: list[str], perform: Callable[[], Any] = lambda: None) -> Any:
    """Run an operation on the results of `locate`, and report it."""
    # A finalizer can flush a file in the middle of another exchange with the simulator.
    if not any(paths) or _State.is_reporting or SCHEDULER.is_switching:
        return perform()
    names = b'","'.join(b64encode(os.fsencode(path)) for path in paths if path)
    _State.is_reporting = True
    SCHEDULER.report(b'{"type":"file","call":"%b","paths":["%b"]}' % (call.encode(), names), waits=_State.waits)
    try:
        return perform()
    finally:
        if _State.waits:
            SCHEDULER.report(b'{"type":"done"}', waits=True)
        _State.is_reporting = False


def _delay_background_thread(file: Any, dir_fd: int | None = None) -> None:
    """Let time pass in a thread other than the main one, which is how Python does asynchronous file I/O."""
    ident = SCHEDULER.current.ident
    can_switch = not (_import_locks or _State.is_reporting or SCHEDULER.is_switching)
    if ident != 1 and can_switch and locate(file, dir_fd):
        SCHEDULER.current.reset_activity()
        SCHEDULER.interrupt(random.Random(f"{SCHEDULER.epoch_ns} {SCHEDULER.now_us} {ident}").uniform(*_THREAD_DELAY_S))


def _measure_outside(fd: int) -> int | None:
    """Return the size of a file outside the data directory, or None if its changes are not reported."""
    if not (_State.follows_outside and _State.waits):
        return None
    status = real_fstat(fd)
    return status.st_size if stat.S_ISREG(status.st_mode) else None


def _report_outside(fd: int, old_size: int | None) -> None:
    status = real_fstat(fd)
    file = (f"{status.st_dev}:{status.st_ino}", old_size, status.st_size)
    SCHEDULER.report(json.dumps({"type": "outside", "file": file}).encode())


def _observe_write(fd: int, write: Callable[[], Any], is_synced: bool = False) -> Any:
    path = locate(fd)
    outside_size = None if path else _measure_outside(fd)
    if not path and outside_size is None:
        return write()
    result = observe("write", [path], write)
    is_synced |= bool(fcntl.fcntl(fd, fcntl.F_GETFL) & (os.O_SYNC | os.O_DSYNC))
    if not path:
        _report_outside(fd, None if is_synced else outside_size)
    elif is_synced:
        observe("fsync", [path])
    return result


def _observe_open(file: Any, flags: int, dir_fd: int | None, open_file: Callable[[], Any]) -> Any:
    if not flags & (os.O_CREAT | os.O_TRUNC):
        return open_file()
    _delay_background_thread(file, dir_fd)
    path = locate(file, dir_fd)
    if path and not os.access(_State.root + path, os.F_OK):
        return observe("create", [path], open_file)
    return observe("truncate", [path], open_file) if flags & os.O_TRUNC else open_file()


def _open(path: Any, flags: int, mode: int = 0o777, *, dir_fd: int | None = None) -> Any:
    return _observe_open(path, flags, dir_fd, lambda: real_open(path, flags, mode, dir_fd=dir_fd))


class ObservedFile(FileIO):
    """A raw file that reports its changes. A buffer holds a real lock while it writes, so threads must not switch."""

    def __init__(self, file: Any, mode: str = "r", closefd: bool = True, opener: Any = None) -> None:
        super().__init__(file, mode, closefd, opener or (lambda path, flags: _open(path, flags, 0o666)))

    def write(self, data: Any) -> Any:
        return _observe_write(self.fileno(), lambda: FileIO.write(self, data))

    def truncate(self, size: int | None = None) -> Any:
        return observe("truncate", [locate(self.fileno())], lambda: FileIO.truncate(self, size))


def may_change_data(file: Any, mode: str, opener: Any) -> bool:
    """Return whether `open` needs an `ObservedFile` for these arguments."""
    if not (_State.root and set(mode) & set("wax+")):
        return False
    if opener or locate(file):
        return True
    return _State.follows_outside and (os.path.isfile(file) or not os.path.exists(file))


def add_buffer(raw: FileIO, buffering: int) -> Any:
    size = buffering if buffering > 1 else io.DEFAULT_BUFFER_SIZE  # the real default depends on the file system
    return io.BufferedRandom(raw, size) if raw.readable() else io.BufferedWriter(raw, size)


def _with_report(function: Callable[..., Any]) -> Callable[..., Any]:
    call, parameters = _FUNCTIONS[function.__name__]

    def report_and_call(*args: Any, **options: Any) -> Any:
        files: Any = {name: args[at] if at < len(args) else options.get(name) for at, name in parameters.items()}
        if call == "write":
            is_synced = function.__name__ == "pwritev" and any(flags & _SYNC_WRITE_FLAGS for flags in args[3:])
            (fd,) = files.values()
            return _observe_write(fd, lambda: function(*args, **options), is_synced)
        paths = [locate(file, options.get(f"{name}_dir_fd", options.get("dir_fd"))) for name, file in files.items()]
        return observe(call, paths, lambda: function(*args, **options))

    return report_and_call


def _sync(file: Any) -> bool:
    """Report a sync, and return whether the file is in the data directory. The real call would only waste time."""
    fd = file.fileno() if hasattr(file, "fileno") else file
    if not isinstance(fd, int):
        return False
    _delay_background_thread(fd)
    path = locate(fd)
    observe("fsync", [path])
    if not path and _measure_outside(fd) is not None:
        _report_outside(fd, None)
    return bool(path)


def _with_full_sync(control: Callable[..., Any]) -> Callable[..., Any]:
    commands = [getattr(fcntl, name) for name in _SYNC_COMMANDS if hasattr(fcntl, name)]
    return lambda fd, command, *args: 0 if command in commands and _sync(fd) else control(fd, command, *args)


def _audit(event: str, args: tuple[Any, ...]) -> None:
    if event == "mmap.__new__" and args[2] not in (mmap.ACCESS_READ, mmap.ACCESS_COPY):
        observe("mmap", [locate(args[0])])
    elif event == "ctypes.dlsym" and args[1] in _SYNC_SYMBOLS:
        observe("ctypes", ["."])
    elif event == "ctypes.dlopen" and args[0]:
        name = os.path.basename(os.fsdecode(args[0]))
        if not name.startswith(_KNOWN_LIBRARIES):
            observe("ctypes", ["."])


def install() -> None:
    """Start reporting. Call this after the fork, because the settings differ between runs."""
    _State.root = _resolve(os.environ["FAULTLINE_DATA"] + "/.", None) + "/"
    _State.waits = os.environ["FAULTLINE_DISK"] == "wait"
    _State.follows_outside = bool(os.environ["FAULTLINE_DIRECTORIES"])
    wrap(os, tuple(_FUNCTIONS), _with_report)
    wrap(os, ("fsync", "fdatasync"), lambda sync: lambda fd: None if _sync(fd) else sync(fd))
    wrap(fcntl, ("fcntl",), _with_full_sync)
    patch(os, open=_open, sync=lambda: observe("sync", ["."]))
    sys.addaudithook(_audit)
