"""Intercepts the system calls with which a process and its descendants flush files to disk, on Linux and without root.

A seccomp filter makes each such call wait until the holder of the filter's *listener* lets it run or fails it. This
works for any program, including a static one. It cannot see io_uring. To see writes with O_SYNC, it must stop every
write, which is too slow for a server.

Invariant: the listener must stay open while its processes run. Once it is closed, their syncs fail with ENOSYS.
"""

import errno
import fcntl
import os
import re
import select
import stat
import struct
import threading
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Final, NamedTuple
lazy import ctypes

from cluster.runtime.platform.system import IS_LINUX


class _CallNumbers(NamedTuple):
    audit_architecture: int
    seccomp: int
    msync: int
    file_syncs: tuple[int, ...]  # fsync, fdatasync and syncfs
    writes: tuple[int, ...]  # write and pwrite


_NUMBERS_BY_MACHINE: Final = {
    "x86_64": _CallNumbers(0xC000_003E, seccomp=317, msync=26, file_syncs=(74, 75, 306), writes=(1, 18)),
    "aarch64": _CallNumbers(0xC000_00B7, seccomp=277, msync=227, file_syncs=(82, 83, 267), writes=(64, 68)),
}
_NUMBERS: Final = _NUMBERS_BY_MACHINE.get(os.uname().machine) if IS_LINUX else None
_KERNEL_MIN: Final = (5, 5)  # the first that can let an intercepted call run

_PR_SET_NO_NEW_PRIVS: Final = 38
_SET_MODE_FILTER: Final = 1
_FLAG_SPEC_ALLOW: Final = 1 << 2  # or kernels before 5.16 would turn on costly CPU mitigations
_FLAG_NEW_LISTENER: Final = 1 << 3
_FLAG_WAIT_KILLABLE_RECV: Final = 1 << 5
_BPF_LOAD: Final = 0x20
_BPF_JUMP_IF_EQUAL: Final = 0x15
_BPF_RETURN: Final = 0x06
_RETURN_ALLOW: Final = 0x7FFF_0000
_RETURN_NOTIFY: Final = 0x7FC0_0000
_IOCTL_RECEIVE: Final = 0xC050_2100
_IOCTL_SEND: Final = 0xC018_2101
_RESPONSE_CONTINUE: Final = 1
_MS_SYNC: Final = 4
_NOTIFICATION: Final = struct.Struct("=QI4xi12xi12xi28x")  # ID, thread, call number, first and third argument
_RESPONSE: Final = struct.Struct("=QqiI")  # ID, return value, negated error number, flags


@cache
def explain_unavailable() -> str:
    """Return why syncs cannot be intercepted on this system, or "" if they can."""
    if _NUMBERS is None:
        return "intercepting fsync needs Linux on x86-64 or arm64"
    if tuple(map(int, re.findall(r"[0-9]+", os.uname().release)[:2])) < _KERNEL_MIN:
        return "intercepting fsync needs Linux 5.5 or later"
    errors = []

    def try_filter() -> None:
        try:
            os.close(intercept_syncs())
        except OSError as error:
            errors.append(f"this system forbids the seccomp filter that intercepts fsync ({error.strerror})")

    thread = threading.Thread(target=try_filter)  # a filter ends with the thread that installed it
    thread.start()
    thread.join()
    return "".join(errors)


def intercept_syncs(*, with_writes: bool = False) -> int:
    """Install the filter for this thread and its descendants, and return the listener. Raise `OSError` on failure."""
    assert _NUMBERS is not None, "call explain_unavailable first"
    libc = ctypes.CDLL(None, use_errno=True)
    instructions = _build_filter(_NUMBERS, _NUMBERS.writes if with_writes else ())
    code = ctypes.create_string_buffer(b"".join(instructions))
    program = struct.pack("HP", len(instructions), ctypes.addressof(code))
    flags = _FLAG_SPEC_ALLOW | _FLAG_NEW_LISTENER | _FLAG_WAIT_KILLABLE_RECV
    has_dropped_privileges = False
    while (listener := libc.syscall(_NUMBERS.seccomp, _SET_MODE_FILTER, flags, program)) < 0:
        error = ctypes.get_errno()
        if error == errno.EINVAL and flags & _FLAG_WAIT_KILLABLE_RECV:
            flags &= ~_FLAG_WAIT_KILLABLE_RECV  # before Linux 5.19, a signal interrupts a waiting call
        elif error == errno.EACCES and not has_dropped_privileges:
            libc.prctl(_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)  # only root may filter a program that can gain privileges
            has_dropped_privileges = True
        else:
            raise OSError(error, os.strerror(error))
    return int(listener)


def _build_filter(numbers: _CallNumbers, writes: tuple[int, ...]) -> list[bytes]:
    calls = (*numbers.file_syncs, numbers.msync, *writes)
    # Each instruction is an operation, how many instructions to skip if its test holds and if it does not, and a value.
    instructions = [
        (_BPF_LOAD, 0, 0, 4),  # the architecture
        (_BPF_JUMP_IF_EQUAL, 0, len(calls) + 1, numbers.audit_architecture),
        (_BPF_LOAD, 0, 0, 0),  # the call number
        *((_BPF_JUMP_IF_EQUAL, len(calls) - index, 0, call) for index, call in enumerate(calls)),
        (_BPF_RETURN, 0, 0, _RETURN_ALLOW),
        (_BPF_RETURN, 0, 0, _RETURN_NOTIFY),
    ]
    return [struct.pack("HBBI", *instruction) for instruction in instructions]


class SyncCall(NamedTuple):
    """A call that waits for `SyncListener.finish`."""

    id: int
    thread: int
    number: int
    descriptor: int
    flags: int

    def waits_for_disk(self) -> bool:
        """Return False for a call that no disk could delay, such as a logger's fsync of a pipe."""
        if _NUMBERS is not None and self.number == _NUMBERS.msync:
            return bool(self.flags & _MS_SYNC)
        try:
            if _NUMBERS is not None and self.number in _NUMBERS.writes and not self._read_open_flags() & os.O_DSYNC:
                return False
            mode = os.stat(f"/proc/{self.thread}/fd/{self.descriptor}").st_mode
        except OSError as error:
            return isinstance(error, PermissionError)  # a process can hide its descriptors
        return stat.S_ISREG(mode) or stat.S_ISDIR(mode) or stat.S_ISBLK(mode)

    def read_path(self) -> str:
        """Return the path of the call's file. Raise `OSError` if it has none."""
        return os.readlink(f"/proc/{self.thread}/fd/{self.descriptor}")

    def _read_open_flags(self) -> int:
        words = Path(f"/proc/{self.thread}/fdinfo/{self.descriptor}").read_bytes().split()
        return int(words[words.index(b"flags:") + 1], 8)


class SyncListener:
    """Owns a listener from `intercept_syncs`. Call `receive` whenever `fileno()` is readable."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor
        # An event loop would not distinguish a call from the last process's exit, after which receiving blocks.
        self._poller = select.epoll()
        self._poller.register(descriptor, select.EPOLLIN)

    def fileno(self) -> int:
        return self._poller.fileno()

    def receive(self) -> SyncCall | None:
        """Return the next call, or None if there is none."""
        for _, events in self._poller.poll(0):
            if events & select.EPOLLHUP:
                self._poller.unregister(self._descriptor)
            elif events & select.EPOLLIN:
                notification = bytearray(_NOTIFICATION.size)
                with suppress(FileNotFoundError, InterruptedError):  # a signal has interrupted the caller, or us
                    fcntl.ioctl(self._descriptor, _IOCTL_RECEIVE, notification)
                    return SyncCall(*_NOTIFICATION.unpack(notification))
        return None

    def finish(self, call: SyncCall, error: int = 0) -> None:
        """Let a call run, or make it fail with the error number `error`. Do nothing if it no longer waits."""
        response = _RESPONSE.pack(call.id, 0, -error, 0 if error else _RESPONSE_CONTINUE)
        while True:
            with suppress(InterruptedError):
                with suppress(FileNotFoundError):
                    fcntl.ioctl(self._descriptor, _IOCTL_SEND, response)
                return

    def close(self) -> None:
        self._poller.close()
        os.close(self._descriptor)
