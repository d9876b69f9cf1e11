"""Creates and joins Linux namespaces. An ordinary user first needs a user namespace, and root does not.

A user namespace maps only the user's own IDs, each to itself. A program that is executed in it is therefore as
unprivileged as outside, which PostgreSQL requires.

Invariant: no function changes anything outside the namespaces that it creates.
"""

import errno
import fcntl
import os
import socket
import struct
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Final
lazy import ctypes

from cluster.runtime.platform.system import IS_LINUX

_CLONE_NEWNS: Final = 0x0002_0000
_CLONE_NEWUSER: Final = 0x1000_0000
_CLONE_NEWNET: Final = 0x4000_0000
_MS_REC: Final = 0x4000
_MS_SLAVE: Final = 0x8_0000
_SIOCSIFFLAGS: Final = 0x8914
_IFF_UP: Final = 1
_RESULT_BYTES_MAX: Final = 256
_DESCRIPTORS_MAX: Final = 8
# Each setting forbids user namespaces when it has this value.
_RESTRICTIONS: Final = {
    "kernel.apparmor_restrict_unprivileged_userns": "1",
    "kernel.unprivileged_userns_clone": "0",
    "user.max_user_namespaces": "0",
    "user.max_net_namespaces": "0",
    "user.max_mnt_namespaces": "0",
}


@cache
def explain_unavailable() -> str:
    """Return why this process cannot create namespaces, or "" if it can. A child process tries it."""
    if not IS_LINUX:
        return "namespaces exist only on Linux"
    try:
        _call_in_child(_try_namespaces)
    except OSError as error:
        for name, value in _RESTRICTIONS.items():
            with suppress(OSError):
                if Path("/proc/sys", *name.split(".")).read_text(encoding="ascii").strip() == value:
                    return f"this system forbids namespaces ({name} is {value})"
        advice = "; containers forbid them by default" if error.errno in (errno.EPERM, errno.ENOSYS) else ""
        return f"no namespace can be created ({os.strerror(error.errno or errno.EIO).lower()}{advice})"
    return ""


def _try_namespaces() -> list[int]:
    enter_new_mount_namespace()
    create_network()
    return []


def enter_new_mount_namespace() -> list[int]:
    """Give this single-threaded process its own mounts, and return the descriptors that `join` needs for them."""
    descriptors = _unshare(_CLONE_NEWNS, "mnt")
    call_libc("mount", None, b"/", None, _MS_REC | _MS_SLAVE, None)  # or new mounts would propagate to the host
    return descriptors


def create_network() -> list[int]:
    """Create a network that has only a loopback interface, and return the descriptors that `join` needs for it.

    It gets a user namespace of its own, because a program that has joined this process's one can join only a nested
    one. The last descriptor is that of the network.
    """
    return _call_in_child(_enter_new_network)


def _enter_new_network() -> list[int]:
    descriptors = _unshare(_CLONE_NEWNET, "net")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as control:
        fcntl.ioctl(control, _SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", _IFF_UP))
    return descriptors


def _unshare(flag: int, kind: str) -> list[int]:
    uid, gid = os.geteuid(), os.getegid()
    if uid == 0:
        call_libc("unshare", flag)
        return [_open_own(kind)]
    call_libc("unshare", _CLONE_NEWUSER | flag)
    for name, text in (("setgroups", "deny"), ("uid_map", f"{uid} {uid} 1"), ("gid_map", f"{gid} {gid} 1")):
        Path("/proc/self", name).write_text(text, encoding="ascii")
    return [_open_own("user"), _open_own(kind)]


def _open_own(kind: str) -> int:
    return os.open(f"/proc/self/ns/{kind}", os.O_RDONLY)


def join(descriptor: int) -> None:
    """Move this single-threaded process into a namespace, unless it is already there. Raise `OSError` on failure."""
    kind = os.readlink(f"/proc/self/fd/{descriptor}").partition(":")[0]
    if os.path.samestat(os.fstat(descriptor), os.stat(f"/proc/self/ns/{kind}")):
        return
    directory = os.readlink("/proc/self/cwd")
    call_libc("setns", descriptor, 0)
    if kind == "mnt":  # joining has changed the directory to /
        with suppress(OSError):  # it was deleted, or its parent is not accessible
            os.chdir(directory)


def call_libc(function: str, *arguments: int | bytes | None) -> None:
    """Call a function of the C library, and raise `OSError` if it does not return 0."""
    if getattr(_load_libc(), function)(*arguments) != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


@cache
def _load_libc() -> object:
    return ctypes.CDLL(None, use_errno=True)


def send_result(connection: socket.socket, work: Callable[[], list[int]]) -> None:
    """Send the descriptors that `work` returns and close them, or else send its `OSError`."""
    try:
        descriptors, code = work(), 0
    except OSError as error:
        descriptors, code = [], error.errno or errno.EIO
    with suppress(ConnectionError):
        socket.send_fds(connection, [b"%d" % code], descriptors)
    for descriptor in descriptors:
        os.close(descriptor)


def receive_result(connection: socket.socket) -> list[int]:
    """Return the descriptors from `send_result`, or raise its error."""
    data, descriptors, flags, _ = socket.recv_fds(connection, _RESULT_BYTES_MAX, _DESCRIPTORS_MAX)
    for descriptor in descriptors:
        os.set_inheritable(descriptor, False)
    if code := errno.EMFILE if flags & socket.MSG_CTRUNC else int(data or errno.EPIPE):
        raise OSError(code, os.strerror(code))
    return descriptors


def _call_in_child(work: Callable[[], list[int]]) -> list[int]:
    _load_libc()  # another thread could hold the import lock at the time of the fork
    ours, theirs = socket.socketpair()
    with ours:
        with theirs:
            child = os.fork()
            if child == 0:
                try:
                    send_result(theirs, work)
                finally:
                    os._exit(0)
        try:
            return receive_result(ours)
        finally:
            os.waitpid(child, 0)
