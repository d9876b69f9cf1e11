"""A node's write queue, with group commit and injected disk faults.

The node handles its inputs in batches, called *steps*, during which it submits numbered write requests (`Persist`). A
request's number is its *token*. `Storage` reports a token once that request and all earlier ones are durable.

Normally the event loop writes at the end of each step, because a thread handoff costs more than a fast write. The
storage thread writes instead:
- for a while after a slow write, so that heartbeats continue;
- during an injected disk fault;
- when the write needs a new segment file or contains a snapshot;
- on a leader under load, whose followers can commit without its disk.

Invariants:
- Nothing is reported durable before it is on the device.
- A real disk error ends the node. After a failed fsync the disk's content is unknown, and a retry would only appear
  to succeed.
- Injected faults act before the first byte is written, so a blocked write is lost if the process is killed. "slow"
  delays each write. "hang" blocks writes until the fault is healed. "fail" logs an I/O error and then acts like "hang":
  it does not end the node, because the disk's content is still known.
"""

from __future__ import annotations

import asyncio
import queue
import statistics
import threading
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from cluster.clock.lab_clock import LabClock
from cluster.clock.monotonic import now_us as true_us
from cluster.core.raft.ready import Persist
from cluster.core.types import Micros
from cluster.node.segments import SegmentedLog

# Requests per write. The protocol limits the size of each, so this also limits the size of the write.
GROUP_COMMIT_WRITES_MAX: Final = 256
# Requests that are not yet durable. Raft's flow control stays far below this, so reaching it counts as a disk failure.
PENDING_WRITES_MAX: Final = 8_192
_FSYNC_SAMPLES_MAX = 32
# After a write on the event loop that takes longer than this, the storage thread takes over for a while.
SLOW_WRITE_US: Final = 20_000
THREAD_AFTER_SLOW_WRITE_US: Final = 1_000_000


class _DiskFault:
    """An active disk fault. The event `ended` wakes the storage thread when the fault is healed or replaced."""

    def __init__(self, mode: str, delay_us: Micros) -> None:
        self.mode = mode
        self.delay_us = delay_us
        self.ended = threading.Event()


class Storage:
    """Writes to the log, on the event loop or on its own thread.

    All public methods and callbacks run on the event loop. `on_durable(token)` reports a write that the thread has
    completed, `warn` reports a warning, and `on_failure` reports a fatal error, after which nothing becomes durable.
    """

    def __init__(
        self,
        segments: SegmentedLog,
        on_durable: Callable[[int], None],
        warn: Callable[[str], None],
        on_failure: Callable[[str], None],
        lab_clock: LabClock,
    ) -> None:
        self._segments = segments
        self._lab_clock = lab_clock
        self._on_durable = on_durable
        self._warn = warn
        self._on_failure = on_failure
        self._loop = asyncio.get_running_loop()
        self._queue: queue.SimpleQueue[Persist | None] = queue.SimpleQueue()
        self._fault = _DiskFault("ok", 0)
        self._closing = False
        self._pending: deque[tuple[int, Micros]] = deque()
        self._submitted_this_step: list[Persist] = []
        self._writes_in_thread = 0  # handed to the thread and not yet durable
        self._use_thread_until_us: Micros = 0
        self._has_disk_failed = False
        self._fsyncs_us: deque[Micros] = deque(maxlen=_FSYNC_SAMPLES_MAX)
        self._thread = threading.Thread(target=self._run_thread, name="storage", daemon=True)
        self._thread.start()

    def submit(self, persist: Persist, now_us: Micros) -> None:
        """Queue a request for the next `write`. `now_us` is lab time."""
        if len(self._pending) >= PENDING_WRITES_MAX:
            self._on_failure(f"write queue full: {PENDING_WRITES_MAX} writes are pending")
            return
        self._pending.append((persist.token, now_us))
        self._submitted_this_step.append(persist)

    def write(self, *, use_thread: bool = False) -> int:
        """Write the requests of this step, or hand them to the storage thread. `use_thread` forces the latter.

        If this call made the requests durable, return the last one's token. Otherwise return 0. The storage thread
        reports its writes later, through `on_durable`.
        """
        if not self._submitted_this_step or self._has_disk_failed:
            return 0
        group = self._submitted_this_step
        self._submitted_this_step = []
        started_us = true_us()
        if (
            use_thread
            or self._writes_in_thread
            or self._fault.mode != "ok"
            or started_us < self._use_thread_until_us
            or not self._segments.fits_current_segment(group)
        ):
            self._writes_in_thread += len(group)
            for persist in group:
                self._queue.put(persist)
            return 0
        try:
            self._segments.append(group)
        except OSError as error:
            self._has_disk_failed = True
            self._on_failure(error.strerror or str(error))
            return 0
        duration_us = true_us() - started_us
        if duration_us > SLOW_WRITE_US:
            self._use_thread_until_us = started_us + duration_us + THREAD_AFTER_SLOW_WRITE_US
        self._mark_durable(group[-1].token, duration_us)
        return group[-1].token

    def record_commit(self, commit: int) -> None:
        """Persist the commit index at a clean shutdown. At other times it is saved as part of the next write."""
        if not (self._pending or self._has_disk_failed) and self._fault.mode == "ok":
            with suppress(OSError):  # best effort
                self._segments.record_commit(commit)

    def oldest_write_age_us(self, now_us: Micros) -> Micros:
        """Return the age of the oldest write that is not yet durable, or 0 if idle. `now_us` is lab time."""
        return now_us - self._pending[0][1] if self._pending else 0

    def fsync_us(self) -> Micros:
        """Return the median duration of recent writes, including fsync."""
        return int(statistics.median_low(self._fsyncs_us)) if self._fsyncs_us else 0

    def set_fault(self, mode: str, delay_us: Micros) -> None:
        """Set the disk mode to "ok", "slow", "hang" or "fail". The mode also applies to a blocked write."""
        old = self._fault
        if (old.mode, old.delay_us) != (mode, delay_us):
            self._fault = _DiskFault(mode, delay_us)
            old.ended.set()

    def close(self) -> None:
        """Finish the write in progress, discard queued writes and close the files."""
        self._closing = True
        self._fault.ended.set()
        self._queue.put(None)
        self._thread.join()
        self._segments.close()

    # ---- write completion, on the event loop

    def _thread_write_done(self, count: int, token: int, duration_us: Micros) -> None:
        self._writes_in_thread -= count
        self._mark_durable(token, duration_us)
        self._on_durable(token)

    def _mark_durable(self, token: int, duration_us: Micros) -> None:
        pending = self._pending
        while pending and pending[0][0] <= token:
            pending.popleft()
        self._fsyncs_us.append(duration_us)

    # ---- the storage thread

    def _run_thread(self) -> None:
        while (first := self._queue.get()) is not None:
            self._wait_out_disk_fault()
            group = self._take_write_group(first)
            if self._closing:
                return
            started_us = true_us()
            try:
                self._segments.append(group)
            except OSError as error:
                self._call_on_loop(self._on_failure, error.strerror or str(error))
                return
            except Exception as error:  # noqa: BLE001 - if the thread died silently, all later writes would hang
                self._call_on_loop(self._on_failure, f"{type(error).__name__}: {error}")
                return
            self._call_on_loop(self._thread_write_done, len(group), group[-1].token, true_us() - started_us)

    def _take_write_group(self, first: Persist) -> list[Persist]:
        group = [first]
        while len(group) < GROUP_COMMIT_WRITES_MAX:
            try:
                more = self._queue.get_nowait()
            except queue.Empty:
                break
            if more is None:
                break
            group.append(more)
        return group

    def _wait_out_disk_fault(self) -> None:
        """Block for as long as the active disk fault requires."""
        clock = self._lab_clock
        started_us = clock.now(true_us())
        while not self._closing and (fault := self._fault).mode != "ok":
            if fault.mode == "slow":
                remaining_us = started_us + fault.delay_us - clock.now(true_us())
                if remaining_us <= 0:
                    return
                fault.ended.wait(clock.to_machine_duration_us(remaining_us) / 1e6)
                continue
            if fault.mode == "fail":
                self._call_on_loop(
                    self._warn, "disk: input/output error (injected); writes block until the fault is healed"
                )
            fault.ended.wait()

    def _call_on_loop(self, callback: Callable[..., None], *arguments: object) -> None:
        try:
            self._loop.call_soon_threadsafe(callback, *arguments)
        except RuntimeError:
            # The loop is closed, so the process is exiting.
            self._closing = True
