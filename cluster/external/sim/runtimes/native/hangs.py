"""Describes where a native node hangs, from the line that `on_hang` in runtime/traps.c writes to stderr."""

from __future__ import annotations

import os
import re
from base64 import b64decode
from collections.abc import Container
from contextlib import closing
from typing import Final

from cluster.core.errors import UsageError
from cluster.external.sim.runtimes.native.gdb import Gdb

HANG_MARK: Final = b"faultline-hang "
_FRAMES_MAX: Final = 8
_SEARCHED_FRAMES_MAX: Final = 60  # in a debug build, a library's frames can be dozens deep
_FRAME: Final = re.compile(r"(?m)^#\d+ +(?:0x\w+ in )?(.+?) \((?:\.\.\.)?\)(?: at (.+):(\d+))?$")


def describe_stack(stderr: bytes, pids: Container[int]) -> tuple[str, ...]:
    """Return the hung thread's name, and its stack if gdb can read that. `pids` are the node's processes."""
    found = re.search(HANG_MARK + rb"(\d+),(\d+),(\w*),([\w+/=]*)\n\Z", stderr)
    if found is None or int(found[1]) not in pids:
        return ()
    thread = f"thread {b64decode(found[4]).decode(errors='replace')!r}"
    heading = (
        f"{thread} is in the system call {found[3].decode()}" if found[3] else f"{thread} is computing or spinning"
    )
    try:
        return (heading, *_read_frames(int(found[1]))[:_FRAMES_MAX])
    except UsageError as error:
        return (f"{heading}, at address {int(found[2]):#x}", f"no stack: {error}")


def _read_frames(pid: int) -> list[str]:
    """Return the frames of the user's code, or else all that have a name."""
    with closing(Gdb()) as gdb:
        gdb.attach(pid)
        gdb.run("set filename-display absolute")
        trace = gdb.run(f"backtrace -frame-arguments presence {_SEARCHED_FRAMES_MAX}")
        sources = gdb.list_sources()
    frames = _FRAME.findall(trace.rpartition("<signal handler called>")[2])
    own = [f"at {name} ({os.path.relpath(path)}:{line})" for name, path, line in frames if path in sources]
    return own or [f"at {name}" for name, _, _ in frames if name != "??"]
