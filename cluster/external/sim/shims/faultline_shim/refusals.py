"""Stops the node when it uses a feature that would bypass virtual time, before that feature has any effect."""

from __future__ import annotations

import importlib.util
import os
import select
import signal
import sys
from typing import Any, NoReturn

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
}
# Module -> feature. These wait or start processes in C, which raises no audit event.
_MODULES = {
    "uvloop": "uvloop",
    "gevent": "gevent",
    "eventlet": "eventlet",
    "trio": "trio",
    "zmq": "a ZeroMQ socket",
    "grpc": "a gRPC socket",
    "multiprocessing.popen_spawn_posix": "a subprocess",
    "multiprocessing.resource_tracker": "a subprocess",
}


def _refuse(feature: str) -> NoReturn:
    library_paths = (os.path.dirname(os.__file__), os.path.dirname(__file__), "<frozen")
    frame = sys._getframe()
    while frame.f_back is not None and frame.f_code.co_filename.startswith(library_paths):
        frame = frame.f_back
    SCHEDULER.refuse(f"{feature} ({os.path.basename(frame.f_code.co_filename)}, line {frame.f_lineno})")


def _audit(event: str, args: tuple[Any, ...]) -> None:
    if event in _EVENTS:
        _refuse(_EVENTS[event])
    # A program may try to import an optional package that is not installed.
    if event == "import" and args[0] in _MODULES and importlib.util.find_spec(args[0]) is not None:
        _refuse(_MODULES[args[0]])


def install() -> None:
    sys.addaudithook(_audit)
    for module, names in ((signal, {"alarm", "setitimer", "pause"}), (select, {"epoll", "kqueue"})):
        for name in names & vars(module).keys():
            setattr(module, name, lambda *_, feature=f"{module.__name__}.{name}": _refuse(feature))
