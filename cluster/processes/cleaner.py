"""A helper process that removes a directory if its owner is killed before it can clean up.

Invariants:
- The helper detects the owner's exit through a pipe, which the kernel closes however the owner dies.
- The helper has its own session and ignores terminal signals, because it must briefly outlive the owner.
"""

import os
import shutil
import signal
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from cluster.runtime.platform.processes import close_all_but
from cluster.runtime.platform.shared_memory import remove_leaked_segments

# Dying child processes may still write files while the removal begins.
_REMOVE_ATTEMPTS = 50
_RETRY_PAUSE_S = 0.02


@contextmanager
def remove_on_exit(path: Path) -> Iterator[None]:
    """Remove `path` when the block ends, even if this process is killed.

    This forks, so enter it while the process has one thread and no event loop.
    """
    read_end, write_end = os.pipe()
    pid = os.fork()
    if pid == 0:
        try:
            _remove_after_owner_exits(read_end, path)
        finally:
            os._exit(0)  # never return into the forked copy of the caller's stack
    os.close(read_end)
    try:
        yield
    finally:
        os.close(write_end)
        os.kill(pid, signal.SIGCONT)  # if the helper was stopped from outside, `waitpid` would block forever
        os.waitpid(pid, 0)


@contextmanager
def temporary_directory(prefix: str = "faultline-", parent: Path | None = None) -> Iterator[str]:
    """Create a directory, and remove it as `remove_on_exit` does."""
    path = tempfile.mkdtemp(prefix=prefix, dir=parent)
    with remove_on_exit(Path(path)):
        yield path


def _remove_after_owner_exits(pipe: int, path: Path) -> None:
    for signum in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(signum, signal.SIG_IGN)
    os.setsid()
    null = os.open(os.devnull, os.O_RDWR)
    for standard in (0, 1, 2):  # a reader of the owner's output must see EOF when the owner dies
        os.dup2(null, standard)
    close_all_but(pipe)
    os.read(pipe, 1)
    for _ in range(_REMOVE_ATTEMPTS):
        remove_leaked_segments(path)
        shutil.rmtree(path, ignore_errors=True)
        if not path.exists():
            return
        time.sleep(_RETRY_PAUSE_S)
