"""Checks the limits on open files and processes, and increases them if necessary.

A soft limit that is too low is increased, at most to the hard limit. If that is not enough, `check_limits` fails before
any process starts, and its error names the `ulimit` command to run. `describe_limit_error` gives that advice for a
limit that is hit later.
"""

import errno
import os
import resource

from cluster.core.errors import EnvironmentFailed

# Enough for 100 voting nodes and other servers alongside them. The default on macOS is 256.
RECOMMENDED_OPEN_FILES = 1_024
# The kernel counts threads as processes. A node has its main thread, a disk thread and four uvloop threads.
THREADS_PER_NODE = 6
_FREE_BYTES_MIN = 64 * 1024  # a file system can reject writes before its last block is used


def check_limits(subject: str, *, files: int, processes: int) -> None:
    """Increase the soft limits as needed. Raise `EnvironmentFailed` if they are still too low.

    `subject` appears in the error ("a lab of 5 nodes"). `files` is the most that any one process needs.
    """
    if (allowed := _raise_limit(resource.RLIMIT_NOFILE, RECOMMENDED_OPEN_FILES)) < files:
        raise EnvironmentFailed(
            f"{subject} needs {files} open files per process, but the limit is {allowed}: "
            f"run ulimit -n {RECOMMENDED_OPEN_FILES}"
        )
    if os.getuid() == 0:  # the process limit does not apply to root
        return
    if (allowed := _raise_limit(resource.RLIMIT_NPROC, processes)) < processes:
        raise EnvironmentFailed(
            f"{subject} needs {processes} processes and threads, but the limit is {allowed}: "
            f"run ulimit -u {2 * processes}"
        )


def raise_open_file_limit(files: int) -> None:
    """Raise this process's soft limit on open files towards `files`."""
    _raise_limit(resource.RLIMIT_NOFILE, files)


def describe_full_disk(data_dir: str) -> str:
    """Return an error message if the file system of the nodes' data is full, and "" otherwise."""
    try:
        disk = os.statvfs(data_dir)
    except OSError:
        return ""
    free_blocks = disk.f_bfree if os.geteuid() == 0 else disk.f_bavail
    is_full = disk.f_blocks > 0 and free_blocks * disk.f_frsize < _FREE_BYTES_MIN  # ramfs reports no blocks
    return f"no space left for the nodes' data in {data_dir}; free some space and run again" if is_full else ""


def describe_limit_error(error: BaseException) -> str:
    """Return an actionable message if `error` means that a file or process limit was hit, and "" otherwise."""
    if isinstance(error, OSError) and error.errno in (errno.EMFILE, errno.ENFILE):
        return f"too many open files: raise the limit with ulimit -n {RECOMMENDED_OPEN_FILES}"
    forked = isinstance(error, BlockingIOError) and error.strerror == os.strerror(errno.EAGAIN)
    # allow(prose): Python has no error code for this
    if forked or (isinstance(error, RuntimeError) and str(error) == "can't start new thread"):
        return "cannot start more processes or threads: raise ulimit -u or the container's limit"
    return ""


def describe_memory_limits() -> str:
    """Return a text such as "`ulimit -v` is 3.8 GiB" if a process's address space is limited, or ""."""
    limits = []
    for resource_id, option in ((resource.RLIMIT_AS, "-v"), (resource.RLIMIT_DATA, "-d")):
        size_bytes = resource.getrlimit(resource_id)[0]
        if size_bytes != resource.RLIM_INFINITY:
            limits.append(f"`ulimit {option}` is {size_bytes / 2**30:.1f} GiB")
    return " and ".join(limits)


def _raise_limit(resource_id: int, wanted: int) -> int:
    """Raise a soft limit towards `wanted`, and return the resulting limit."""
    soft, hard = (wanted if value == resource.RLIM_INFINITY else value for value in resource.getrlimit(resource_id))
    if soft < wanted and soft < hard:
        soft = min(wanted, hard)
        resource.setrlimit(resource_id, (soft, resource.getrlimit(resource_id)[1]))
    return soft
