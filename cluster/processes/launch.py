"""Starts a controlling process: the supervisor of a lab or the runner of an incident.

The process reads one request (the spec of what to run) on standard input, and writes one response on standard output
once it has started. Each is sent as a frame.

Invariants:
- The process has its own POSIX session. Ctrl-C reaches only the UI process, which then detaches in an orderly way.
- A startup failure is reported in one line: the process's last error message, or a timeout.
"""

import asyncio
import subprocess
from typing import IO

from cluster.core.errors import EnvironmentFailed
from cluster.net.framing import FrameSplitter
from cluster.processes import prestart

_STDERR_BYTES_MAX = 64 * 1024


def start(module: str, request: bytes) -> subprocess.Popen[bytes]:
    """Run `python -m MODULE` from this installation and write the frame `request` to its standard input."""
    process = prestart.take(module)
    assert process.stdin is not None
    try:
        process.stdin.write(request)
        process.stdin.flush()
    except BrokenPipeError:
        pass  # it exited at once; `read_response` reports its error message
    return process


async def read_response(process: subprocess.Popen[bytes], error_prefix: str, timeout_s: float) -> bytes:
    """Return the body of the process's response frame.

    Raise `EnvironmentFailed` if there is none in time. `error_prefix` is, for example, "the lab did not open".
    """
    assert process.stdout is not None
    reading = asyncio.get_running_loop().run_in_executor(None, process.stdout.read)
    done, _ = await asyncio.wait({reading}, timeout=timeout_s)
    if not done:
        process.kill()  # also unblocks the read
        await reading
        raise EnvironmentFailed(f"{error_prefix} within {timeout_s:.0f} s")
    frames = FrameSplitter().feed(reading.result())
    if not frames:
        raise EnvironmentFailed(f"{error_prefix}: {read_last_error(process.stderr)}")
    return frames[0]


def close_pipes(process: subprocess.Popen[bytes]) -> None:
    for pipe in (process.stdin, process.stdout, process.stderr):
        if pipe is not None:
            pipe.close()


def read_last_error(stderr: IO[bytes] | None) -> str:
    """Return the last line that an exited process wrote to standard error."""
    text = stderr.read(_STDERR_BYTES_MAX).decode(errors="replace").strip() if stderr is not None else ""
    return text.splitlines()[-1] if text else "no error message"
