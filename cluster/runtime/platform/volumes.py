"""Volumes: size-limited file systems in memory (tmpfs), which are mounted in the caller's own mount namespace.

A volume has the same path for every process of its user. In the namespace, the path is the mount point. Outside, it is
a symbolic link into the namespace, through the /proc entry of the process that mounted it.
"""

import errno
import os
import shutil
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from cluster.runtime.platform.namespaces import call_libc

_CLONE_NEWIPC: Final = 0x0800_0000
_MS_REMOUNT: Final = 0x20


def total_bytes_max() -> int:
    """Return the limit on the total size of a lab's volumes: half of the memory."""
    return os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") // 2


def mount_volumes(directory: Path, sizes: Mapping[str, int]) -> list[int]:
    """Create `directory` with a volume for each name. Return the descriptor of a new IPC namespace for their users.

    The file that names PostgreSQL's shared memory segment disappears with its volume, so the segment must do so too.
    """
    directory.mkdir(parents=True)
    for name in sizes:
        (directory / name).symlink_to(f"/proc/{os.getpid()}/root{directory.resolve() / name}")
    call_libc("mount", b"tmpfs", bytes(directory), b"tmpfs", 0, b"size=4k,mode=711")  # hides the links
    for name, size_bytes in sizes.items():
        (directory / name).mkdir()
        call_libc("mount", name.encode(), bytes(directory / name), b"tmpfs", 0, b"size=%d,mode=700" % size_bytes)
    call_libc("unshare", _CLONE_NEWIPC)
    return [os.open("/proc/self/ns/ipc", os.O_RDONLY)]


def resize_volume(path: Path, size_bytes: int) -> None:
    """Change a volume's size. Raise ENOMEM above `total_bytes_max`, and EINVAL below the space in use."""
    others_bytes = sum(shutil.disk_usage(other).total for other in path.parent.iterdir() if other != path)
    if others_bytes + size_bytes > total_bytes_max():
        raise OSError(errno.ENOMEM, os.strerror(errno.ENOMEM))
    call_libc("mount", None, bytes(path), None, _MS_REMOUNT, b"size=%d" % max(1, size_bytes))  # 0 means unlimited


def fill_volume(filler: Path) -> None:
    """Create or extend the file `filler` until its volume has no free space."""
    descriptor = os.open(filler, os.O_WRONLY | os.O_CREAT | os.O_NOFOLLOW | os.O_NONBLOCK, 0o600)
    try:
        while free_bytes := shutil.disk_usage(filler.parent).free:
            try:
                os.posix_fallocate(descriptor, os.fstat(descriptor).st_size, free_bytes)
            except OSError as error:
                if error.errno != errno.ENOSPC or shutil.disk_usage(filler.parent).free == free_bytes:
                    raise  # otherwise the server has just taken some of the space
    finally:
        os.close(descriptor)
