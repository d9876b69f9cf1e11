"""Describes where a native node hangs, from the line that `on_hang` in runtime/traps.c writes to stderr.

gdb reads the stack of a compiled program. Python and the JVM print their own when they receive a signal.
"""

# allow-file(prose): parses the stack traces of gdb and of language runtimes

import os
import re
import signal
from base64 import b64decode
from collections.abc import Container
from contextlib import closing
from typing import Final

from cluster.core.errors import UsageError
from cluster.user_systems.sim.runtimes.base import StackRequest
from cluster.user_systems.sim.runtimes.native.gdb import Gdb, list_images

HANG_MARK: Final = b"faultline-hang "
_FRAMES_MAX: Final = 8
_SEARCHED_FRAMES_MAX: Final = 60  # in a debug build, a library's frames can be dozens deep
_FRAME: Final = re.compile(r"(?m)^#\d+ +(?:0x\w+ in )?(.+?) \((?:\.\.\.)?\)(?: at (.+):(\d+))?$")


def describe_stack(stderr: bytes, pids: Container[int], request: StackRequest) -> tuple[str, ...]:
    """Return the hung thread's name, and its stack if that can be read. `pids` are the node's processes."""
    found = re.search(HANG_MARK + rb"(\d+),(\d+),(\d+),(\w*),([\w+/=]*)\n\Z", stderr)
    if found is None or int(found[1]) not in pids:
        return ()
    pid, thread_id, address = map(int, found.groups()[:3])
    call = found[4].decode()
    thread = f"thread {b64decode(found[5]).decode(errors='replace')!r}"
    heading = f"{thread} is in the system call {call}" if call else f"{thread} is computing or spinning"
    try:
        frames = _read_frames(pid)  # first, because a signal can end the process
    except UsageError as error:
        frames = [f"at address {address:#x}", f"no stack: {error}"]
    images = [os.path.basename(path) for path in list_images(pid)]
    if "libjvm.so" in images:
        frames = _parse_java_frames(request(signal.SIGQUIT, b"JNI global ref", pid), thread_id) or frames
    elif any(name.startswith(("python", "libpython")) for name in images):
        frames = _parse_python_frames(request(signal.SIGABRT, b"Current thread", pid)) or frames
    return (heading, *frames[:_FRAMES_MAX])


def _parse_java_frames(dump: bytes, thread_id: int) -> list[str]:
    thread = re.search(rf" nid=(?:{thread_id:#x}|{thread_id}) (?:.+\n)+", dump.decode(errors="replace"))
    return re.findall(r"\t(at .+)", thread[0]) if thread else []


def _parse_python_frames(dump: bytes) -> list[str]:
    thread = re.search(r"Current thread 0x(?:.+\n)+", dump.decode(errors="replace"))
    return re.findall(r'File ".+', thread[0]) if thread else []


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
