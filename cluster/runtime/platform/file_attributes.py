"""Reads and writes the extended attributes of files. Python supports them only on Linux."""

import os
from contextlib import suppress
from pathlib import Path

from cluster.runtime.platform.system import IS_LINUX


def read_attributes(path: Path) -> dict[str, bytes]:
    """Return a file's extended attributes, if the platform and the file system have them."""
    if IS_LINUX:
        with suppress(OSError):
            return {name: os.getxattr(path, name) for name in os.listxattr(path, follow_symlinks=False)}
    return {}


def write_attributes(path: Path, attributes: dict[str, bytes]) -> None:
    if IS_LINUX:
        for name, value in attributes.items():
            with suppress(OSError):  # the host may protect its own, such as an SELinux label
                os.setxattr(path, name, value)
