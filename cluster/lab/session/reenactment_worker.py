"""Searches for the re-enactment of a lab in a worker process.

The search takes seconds of CPU time. In a process of its own, it can be canceled, returns its memory, and runs at a
lower priority than the lab's nodes, which would hold an election if they had to wait for a CPU.

The worker reads a `ReenactmentRequest` from stdin, and writes one `_Reply` per line. It exits when its parent does.
"""

import asyncio
import gc
import os
import sys
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from functools import partial
from typing import Final

import msgspec

from cluster.core.errors import EnvironmentFailed, FaultlineError, UsageError
from cluster.core.types import Micros
from cluster.debugger.built_in.recorded_run import RecordedRun
from cluster.lab.session.recorded_reenactment import add_needed_history, read_used_events, reenact_recording
from cluster.lab.session.recording import Recording
from cluster.lab.session.rolling_trace import Segment, unpack_items
from cluster.runtime.platform.processes import die_with_parent
from cluster.sim.reenactment.search import reenact
from cluster.sim.setup import Setup
from cluster.telemetry.control import TraceBatch
from cluster.telemetry.events import Event, LabOpened, SupervisorTick

_NICENESS: Final = 10  # a dashboard's nodes have 5
_ALLOCATIONS_PER_COLLECTION: Final = 100_000  # at the default, Python scans the growing trace over and over
_REPLY_BYTES_MAX: Final = 64 << 20


class ReenactmentRequest(msgspec.Struct, frozen=True):
    """What to re-enact.

    Attributes:
        path: A recording, or the milestones of a running lab.
        now_us: The host time up to which the lab is known to have run, even if the file ends earlier.
        segments: The stored trace of a running lab.
    """

    path: str
    fault_id: int
    now_us: Micros = 0
    segments: tuple[Segment, ...] = ()


class _Reply(msgspec.Struct):
    progress: str = ""
    error: str = ""
    setup: Setup | None = None


async def reenact_in_worker(request: ReenactmentRequest, on_progress: Callable[[str], None]) -> Setup:
    """Return the re-enactment, or raise `UsageError` if there is none. Canceling this kills the worker."""
    argv = (sys.executable, "-P", "-m", __name__, str(os.getpid()))
    pipe = asyncio.subprocess.PIPE
    try:
        worker = await asyncio.create_subprocess_exec(
            *argv, stdin=pipe, stdout=pipe, stderr=asyncio.subprocess.DEVNULL, limit=_REPLY_BYTES_MAX
        )
    except OSError as error:
        raise EnvironmentFailed(f"cannot start the re-enactment: {error.strerror}") from error
    assert worker.stdin is not None
    assert worker.stdout is not None
    reply = _Reply()
    try:
        worker.stdin.write(msgspec.msgpack.encode(request))
        worker.stdin.close()
        while (line := await worker.stdout.readline()).endswith(b"\n"):
            reply = msgspec.json.decode(line, type=_Reply)
            if reply.progress:
                on_progress(reply.progress)
    except BaseException:
        with suppress(ProcessLookupError):
            worker.kill()
        raise
    finally:
        await worker.communicate()
    if reply.error:
        raise UsageError(reply.error)
    if reply.setup is None:
        raise EnvironmentFailed(f"the re-enactment failed: its worker process exited with status {worker.returncode}")
    return reply.setup


def read_events(recording: Recording, now_us: Micros) -> list[Event]:
    """Return the events that a re-enactment or a script needs. The lab has run at least until `now_us`."""
    return [*read_used_events(recording), SupervisorTick(now_us, cpu_us=0)]


# ---- the worker -----------------------------------------------------------------------------------------------------


def _load_segments(
    events: Sequence[Event], segments: Sequence[Segment], from_us: Micros, to_us: Micros
) -> RecordedRun | None:
    """Return the stored trace between two host times, or None if there is none."""
    wanted = [segment for segment in segments if segment.start_us <= to_us and segment.reported_us >= from_us]
    if not wanted:
        return None
    assert isinstance(events[0], LabOpened), "`Recording` checks the first event"
    run = RecordedRun(events[0], over=True)
    for event in events:
        run.add_event(event)
    for segment in wanted:
        for item in unpack_items(segment):
            if isinstance(item, TraceBatch):
                run.add_reports(item.node, item.body, item.dropped_count)
    run.merge_until(to_us)
    return run


def _search(request: ReenactmentRequest) -> Setup:
    with closing(Recording(request.path)) as recording:
        if recording.has_trace:
            return reenact_recording(recording, request.fault_id, _send_progress)
        events = read_events(recording, request.now_us)
        with_history = add_needed_history(events, recording)
    load_trace = partial(_load_segments, events, request.segments)
    return reenact(with_history, fault_id=request.fault_id, load_trace=load_trace, on_progress=_send_progress)


def _send_progress(text: str) -> None:
    _send(_Reply(progress=text))


def _send(reply: _Reply) -> None:
    sys.stdout.buffer.write(msgspec.json.encode(reply) + b"\n")
    sys.stdout.buffer.flush()


def _run_worker() -> None:
    die_with_parent(int(sys.argv[1]))
    os.nice(_NICENESS)
    gc.set_threshold(_ALLOCATIONS_PER_COLLECTION)
    request = msgspec.msgpack.decode(sys.stdin.buffer.read(), type=ReenactmentRequest)
    try:
        _send(_Reply(setup=_search(request)))
    except FaultlineError as error:
        _send(_Reply(error=str(error)))


if __name__ == "__main__":
    _run_worker()
