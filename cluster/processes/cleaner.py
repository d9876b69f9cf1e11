"""A process that removes a directory when the one that made it was killed before it could.

Law 1: it knows of that end by a pipe, which the kernel closes however its other end dies.
Law 2: it has a session of its own and ignores what a terminal sends: it must outlive whom it waits for, by a moment.
"""

from __future__ import annotations

import os
import shutil
import signal
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from cluster.runtime.platform import close_all_but

_TRIES, _RETRY_PAUSE_S = 50, 0.02  # processes below may write their last files while it begins


@contextmanager
def removed_at_death(path: Path) -> Iterator[None]:
    """Whoever dies in this block leaves no `path`. Enter it while this process has one thread and no event loop."""
    theirs, ours = os.pipe()
    pid = os.fork()
    if pid == 0:
        try:
            _wait_and_remove(theirs, path)
        finally:
            os._exit(0)  # the copy of the caller's stack above must never be run again
    os.close(theirs)
    try:
        yield
    finally:
        os.close(ours)
        os.kill(pid, signal.SIGCONT)  # somebody may have stopped it, and it would be waited for in vain
        os.waitpid(pid, 0)


def _wait_and_remove(line: int, path: Path) -> None:
    for signum in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(signum, signal.SIG_IGN)
    os.setsid()
    null = os.open(os.devnull, os.O_RDWR)
    for standard in (0, 1, 2):  # whoever reads what the dead one said must see its end
        os.dup2(null, standard)
    close_all_but(line)
    os.read(line, 1)
    for _ in range(_TRIES):
        shutil.rmtree(path, ignore_errors=True)
        if not path.exists():
            return
        time.sleep(_RETRY_PAUSE_S)
