"""Installs the shim before the user's program starts, either in a fresh process or in a child of a fork server.

A *fork server* pays once for the interpreter's startup and the standard imports. Its children return from here into
the interpreter's normal startup, so they run the program and exit exactly as a fresh process does.
"""

from __future__ import annotations

import gc
import importlib
import json
import os
import signal
import socket
import threading
from _thread import get_ident as real_get_ident

from . import (
    breakpoints,
    clocks,
    disk,
    files,
    imports,
    listings,
    process_locks,
    refusals,
    signals,
    streams,
    threads,
    watches,
)
from .scheduler import SCHEDULER

_PRELOADED_MODULES = ("concurrent.futures.thread", "copy", "dataclasses", "pprint")
_REQUEST_BYTES_MAX = 16 * 1024


def start() -> None:
    clocks.install()
    files.install()
    threads.install()
    streams.install()
    process_locks.install()
    # Only now, because asyncio and logging create locks and copy functions when they are imported.
    from . import entropy

    entropy.install()
    refusals.install()
    for name in _PRELOADED_MODULES:
        importlib.import_module(name)
    if "FAULTLINE_FORK_FD" in os.environ:
        gc.freeze()  # a collection in a child would copy every page
        _serve_forks(socket.socket(fileno=int(os.environ.pop("FAULTLINE_FORK_FD"))))
    seed = int(os.environ["FAULTLINE_SEED"])
    entropy.set_seed(seed)
    signals.install(entropy.choose_process_number())
    threads.adopt_main_thread()
    refusals.start_auditing()
    now_us = int(os.environ["FAULTLINE_NOW"])
    SCHEDULER.connect(seed, now_us, int(os.environ["FAULTLINE_EPOCH_NS"]), os.environ["FAULTLINE_STALL_THREADS"] == "1")
    SCHEDULER.skipped_stalls = os.environ["FAULTLINE_SKIPPED_STALLS"].split()
    if os.environ["FAULTLINE_DISK"]:  # neither applies to the repros of older releases
        disk.install()
        entropy.reseed_periodically(seed)
    if os.environ["FAULTLINE_DIRECTORIES"]:
        listings.install()
    imports.install()
    if os.environ["FAULTLINE_WATCHES"]:
        watches.install()
    breakpoints.install()
    gc.freeze()


def _fork() -> int:
    """Fork with the real thread identifier. Since Python 3.13, `threading` compares it with its own in the child."""
    simulated_get_ident = threading.get_ident
    threading.get_ident = real_get_ident
    pid = os.fork()
    threading.get_ident = simulated_get_ident
    return pid


def _serve_forks(connection: socket.socket) -> None:
    """Serve requests to fork or to kill a child. Return only in a new child."""
    while True:
        data, descriptors, _, _ = socket.recv_fds(connection, _REQUEST_BYTES_MAX, 3)
        if not data:
            os._exit(0)
        request = json.loads(data)
        if "kill" in request:
            os.kill(request["kill"], signal.SIGKILL)
            connection.sendall(b"%d" % os.waitstatus_to_exitcode(os.waitpid(request["kill"], 0)[1]))
            continue
        SCHEDULER.current.reset_activity()  # each fork takes locks, which would add up to a busy loop
        pid = _fork()
        for standard, descriptor in enumerate(descriptors):
            if pid == 0:
                os.dup2(descriptor, standard)
            os.close(descriptor)
        if pid == 0:
            connection.close()
            os.environ.update(request["environment"])
            return
        connection.sendall(b"%d" % pid)
