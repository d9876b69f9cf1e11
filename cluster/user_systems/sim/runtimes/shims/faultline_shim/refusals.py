"""Reports the features that bypass the simulation. The node stops before using one that cannot give a correct run."""

from __future__ import annotations

import importlib.util
import os
import sys
from collections.abc import Callable
from typing import Any, NoReturn

from . import locate_caller, wrap
from .scheduler import SCHEDULER

# Audit event -> feature
_EVENTS = {
    "socket.bind": "a socket",
    "socket.connect": "a socket",
    "socket.sendto": "a socket",
    "socket.getaddrinfo": "a socket",
    "subprocess.Popen": "a subprocess",
    "os.fork": "a subprocess",
    "os.forkpty": "a subprocess",
    "os.posix_spawn": "a subprocess",
    "os.system": "a subprocess",
    "os.exec": "os.exec",
    "os.kill": "a signal to another process",
    "os.killpg": "a signal to a process group",
}
# Module -> feature. These wait in C, which raises no audit event.
_MODULES = {
    "uvloop": "uvloop",
    "gevent": "gevent",
    "eventlet": "eventlet",
    "trio": "trio",
    "zmq": "a ZeroMQ socket",
    "grpc": "a gRPC socket",
}
# Module -> functions that raise no audit event
_FUNCTIONS = {
    "os": ("timerfd_create",),
    "select": ("epoll", "kqueue"),
    "signal": ("sigwait", "sigwaitinfo", "pidfd_send_signal"),
    "time": ("clock_settime", "clock_settime_ns", "pthread_getcpuclockid"),
}
# Module -> functions that run for real, with a warning
_UNSIMULATED = {
    "os": ("getloadavg",),
    "signal": ("sigtimedwait",),
    "sys": ("getallocatedblocks",),
    "gc": ("get_count", "get_stats"),
    "_tracemalloc": ("start",),
}
_warned: set[str] = set()


def refuse(feature: str) -> NoReturn:
    """Report the feature and the line of the program that uses it, and exit."""
    SCHEDULER.report_feature("refused", _add_location(feature))
    os._exit(1)


def warn(feature: str) -> None:
    """Report the first use of a feature that runs for real."""
    if feature not in _warned:
        _warned.add(feature)
        SCHEDULER.report_feature("unsimulated", _add_location(feature))


def _add_location(feature: str) -> str:
    return f"{feature} ({locate_caller()})"


def _audit(event: str, args: tuple[Any, ...]) -> None:
    if event in _EVENTS and not (event == "os.killpg" and args[1] == 0):  # signal 0 only tests for existence
        refuse(_EVENTS[event])
    # A program may try to import an optional package that is not installed.
    if event == "import" and args[0] in _MODULES and importlib.util.find_spec(args[0]) is not None:
        refuse(_MODULES[args[0]])
    # Few programs use SQLite, so its shim is loaded on first use.
    uses_sqlite = event == "sqlite3.connect" or (event == "import" and args[0] == "sqlite3.dbapi2")
    if uses_sqlite and f"{__package__}.sqlite" not in sys.modules:
        try:
            from . import sqlite
        except ImportError:
            if event != "import":
                warn("sqlite3 in a Python without ctypes")
        else:
            sqlite.install()


def _refuse_calls(module_name: str, name: str, feature: str) -> None:
    if importlib.util.find_spec(module_name) is not None:
        wrap(importlib.import_module(module_name), (name,), lambda _: lambda *_, **__: refuse(feature))


def _with_warning(function: Callable[..., object]) -> Callable[..., object]:
    def warn_and_call(*args: object) -> object:
        warn(f"{function.__module__.lstrip('_')}.{function.__name__}")
        return function(*args)

    return warn_and_call


def install() -> None:
    for module, names in _UNSIMULATED.items():
        wrap(importlib.import_module(module), names, _with_warning)
    for module, names in _FUNCTIONS.items():
        for name in names:
            _refuse_calls(module, name, f"{module}.{name}")
    _refuse_calls("_posixsubprocess", "fork_exec", "a subprocess")
    _refuse_calls("_posixshmem", "shm_open", "shared memory")
    _refuse_calls("_interpreters", "create", "a subinterpreter")


def start_auditing() -> None:
    """Refuse the features that a fork server itself needs. Call this after the fork."""
    sys.addaudithook(_audit)
