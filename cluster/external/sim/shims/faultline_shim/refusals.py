"""Stops the node when it uses a feature that would bypass virtual time, before that feature has any effect."""

from __future__ import annotations

import importlib.util
import os
import sys
from typing import Any, NoReturn

from . import wrap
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
    "os": ("pidfd_open", "timerfd_create"),
    "select": ("epoll", "kqueue"),
    "signal": ("sigwait", "sigwaitinfo", "sigtimedwait", "pidfd_send_signal"),
    "time": ("clock_settime", "clock_settime_ns", "pthread_getcpuclockid"),
}


def refuse(feature: str) -> NoReturn:
    """Report the feature and the line of the program that uses it, and exit."""
    library_paths = (os.path.dirname(os.__file__), os.path.dirname(__file__), "<frozen")
    frame = sys._getframe()
    while frame.f_back is not None and frame.f_code.co_filename.startswith(library_paths):
        frame = frame.f_back
    SCHEDULER.refuse(f"{feature} ({os.path.basename(frame.f_code.co_filename)}, line {frame.f_lineno})")


def _audit(event: str, args: tuple[Any, ...]) -> None:
    if event in _EVENTS:
        refuse(_EVENTS[event])
    # A program may try to import an optional package that is not installed.
    if event == "import" and args[0] in _MODULES and importlib.util.find_spec(args[0]) is not None:
        refuse(_MODULES[args[0]])
    # Few programs use SQLite, so its shim is loaded on first use.
    if event == "sqlite3.connect" and f"{__package__}.sqlite" not in sys.modules:
        try:
            from . import sqlite
        except ImportError:
            refuse("sqlite3 in a Python without ctypes")
        sqlite.install()


def _refuse_calls(module_name: str, name: str, feature: str) -> None:
    if importlib.util.find_spec(module_name) is not None:
        wrap(importlib.import_module(module_name), (name,), lambda _: lambda *_, **__: refuse(feature))


def install() -> None:
    for module, names in _FUNCTIONS.items():
        for name in names:
            _refuse_calls(module, name, f"{module}.{name}")
    _refuse_calls("_posixsubprocess", "fork_exec", "a subprocess")
    _refuse_calls("_posixshmem", "shm_open", "shared memory")
    _refuse_calls("_interpreters", "create", "a subinterpreter")


def start_auditing() -> None:
    """Refuse the features that a fork server itself needs. Call this after the fork."""
    sys.addaudithook(_audit)
