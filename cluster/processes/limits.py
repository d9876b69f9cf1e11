"""How many files and processes the system lets this user have at a time.

Law 1: a limit that is too low is raised as far as it may be; what is too low even then is named with its cure, before anything is started.
Law 2: whoever meets a limit later on is told which: the system's own words for it do not say.
"""

from __future__ import annotations

import errno
import os
import resource

from cluster.core.errors import EnvironmentFailed

# Enough for a hundred nodes that all vote, and for other servers beside them. On macOS a process has 256 unless it asks.
FILES_USUAL = 1_024
# The kernel counts threads as processes. Of a node: its own, that of its disk, and four of uvloop's.
THREADS_OF_A_NODE = 6


def check_limits(what: str, *, files: int, processes: int) -> None:
    """`what` ("a lab of 5 nodes") is about to be started. `files`: of the process that needs most. Raises `EnvironmentFailed`."""
    if (allowed := _raise_limit(resource.RLIMIT_NOFILE, FILES_USUAL)) < files:
        raise EnvironmentFailed(
            f"{what} needs {files} open files per process, but the limit is {allowed}: run ulimit -n {FILES_USUAL}"
        )
    if (
        os.getuid() != 0 and (allowed := _raise_limit(resource.RLIMIT_NPROC, processes)) < processes
    ):  # root has no such limit
        raise EnvironmentFailed(
            f"{what} needs {processes} processes and threads, but the limit is {allowed}: run ulimit -u {2 * processes}"
        )


def refusal(error: BaseException) -> str:
    """The line for an error with which the system refuses a file or a process; "" for any other."""
    if isinstance(error, OSError) and error.errno in (errno.EMFILE, errno.ENFILE):
        return f"too many open files: raise the limit with ulimit -n {FILES_USUAL}"
    forked = isinstance(error, BlockingIOError) and error.strerror == os.strerror(errno.EAGAIN)
    if forked or (isinstance(error, RuntimeError) and str(error) == "can't start new thread"):
        return "cannot start more processes or threads: raise ulimit -u or the container's limit"
    return ""


def _raise_limit(limit: int, wanted: int) -> int:
    """What is allowed now: `wanted`, or more than that, where it may be."""
    soft, hard = (wanted if most == resource.RLIM_INFINITY else most for most in resource.getrlimit(limit))
    if soft < wanted and soft < hard:
        soft = min(wanted, hard)
        resource.setrlimit(limit, (soft, resource.getrlimit(limit)[1]))
    return soft
