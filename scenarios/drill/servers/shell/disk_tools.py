"""Runs a tool such as `dd` under the servers' disk faults: disk_tools.py RUN_DIR PROGRAM [ARGUMENT...]

A disk fault acts on a server's own processes. Without this, the faulty disk would look healthy to the trainee.
"""

import errno
import os
import select
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from cluster.core.types import SECOND
from cluster.runtime.platform.sync_calls import SyncCall, SyncListener, intercept_syncs
from scenarios.drill.servers.shell.guard import SOCKET_NAME
from scenarios.drill.servers.shell.operation_client import send_request

_POLL_INTERVAL_S = 0.02


def main() -> int:
    run_dir, *command = sys.argv[1:]
    try:
        with ThreadPoolExecutor(1) as thread:  # the filter must not apply to the thread that serves it
            listener = SyncListener(thread.submit(intercept_syncs, with_writes=True).result())
            tool = thread.submit(subprocess.Popen, command, close_fds=False).result()
    except OSError:  # a process can have only one listener, and an outer tool has it
        os.execv(command[0], command)
    while (status := tool.poll()) is None:
        select.select([listener], [], [], _POLL_INTERVAL_S)
        if call := listener.receive():
            listener.finish(call, _apply_fault(Path(run_dir), call) if call.waits_for_disk() else 0)
    return status if status >= 0 else 128 - status


def _apply_fault(run_dir: Path, call: SyncCall) -> int:
    """Wait for as long as the file's disk takes, and return the call's error number or 0."""
    while True:
        response = b""
        with suppress(OSError):
            _, response = send_request(str(run_dir / SOCKET_NAME), ["disk-fault", call.read_path()])
        match response.split():
            case [b"hang", _]:
                time.sleep(_POLL_INTERVAL_S)
            case [mode, delay_us]:
                time.sleep(int(delay_us) / SECOND)
                return errno.EIO if mode == b"fail" else 0
            case _:
                return 0
