"""Describes where a native node hangs, from the line that `on_hang` in runtime/traps.c writes to stderr."""

from __future__ import annotations

import re
from base64 import b64decode
from collections.abc import Container
from typing import Final

HANG_MARK: Final = b"faultline-hang "


def describe_stack(stderr: bytes, pids: Container[int]) -> tuple[str, ...]:
    """Return the hung thread's name and location. `pids` are the node's processes."""
    found = re.search(HANG_MARK + rb"(\d+),(\d+),(\w*),([\w+/=]*)\n\Z", stderr)
    if found is None or int(found[1]) not in pids:
        return ()
    thread = b64decode(found[4]).decode(errors="replace")
    place = f"in the system call {found[3].decode()}" if found[3] else f"at address {int(found[2]):#x}"
    return (f"thread {thread!r}, {place}",)
