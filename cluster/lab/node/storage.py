"""Writes a node's log to disk with group commit, and applies injected disk faults.

A *request* (`Persist`) is data that the node needs to have on disk. Each request has an increasing number, its *token*.
A *write* puts a group of requests on disk together. For example, the node submits requests 7, 8 and 9 and then calls
`Storage.write`. The call returns token 9, which means that every request up to 9 is durable.

A write normally blocks the event loop, because a thread handoff costs more than a fast write. A write that may be slow
runs on a separate *storage thread* instead, which passes the token to a callback when it has finished.

Invariants:
- Nothing is reported durable before it is on the device.
- A real disk error stops the node. After a failed fsync the disk's content is unknown, and a retry would only appear to
  succeed.
"""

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
from cluster.lab.node.segments import SegmentedLog

# The most requests that the storage thread combines into one write. The size of each request is limited too.
GROUP_COMMIT_REQUESTS_MAX: Final = 256
# The most requests that may wait to become durable. Raft's flow control stays far below this limit, so reaching it
# counts as a disk failure.
PENDING_REQUESTS_MAX: Final = 8_192
_DURATION_SAMPLES_MAX = 32
# If a write blocks the event loop for longer than this, the storage thread takes over so that heartbeats continue.
SLOW_WRITE_US: Final = 20_000
THREAD_AFTER_SLOW_WRITE_US: Final = 1_000_000  # how long the storage thread is then used for all writes


class _DiskFault:
    """An active disk fault. The event `ended` wakes the storage thread when the fault is healed or replaced."""

    def __init__(self, mode: str, delay_us: Micros) -> None:
        self.mode = mode
        self.delay_us = delay_us
        self.ended = threading.Event()


class Storage:
    """The write queue of one log. All public methods and callbacks run on the event loop.

    Args:
        on_durable: Receives the last token of each write that the storage thread completes.
        warn: Receives warnings.
        on_failure: Receives a fatal error, after which nothing becomes durable.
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
        self._requests_in_thread = 0  # handed to the thread and not yet durable
        self._use_thread_until_us: Micros = 0
        self._has_disk_failed = False
        self._write_durations_us: deque[Micros] = deque(maxlen=_DURATION_SAMPLES_MAX)
        self._thread = threading.Thread(target=self._run_thread, name="storage", daemon=True)
        self._thread.start()

    def submit(self, persist: Persist, lab_us: Micros) -> None:
        """Queue a request for the next `write`. `lab_us` is the current time on `lab_clock`."""
        if len(self._pending) >= PENDING_REQUESTS_MAX:
            self._on_failure(f"write queue full: {PENDING_REQUESTS_MAX} writes are pending")
            return
        self._pending.append((persist.token, lab_us))
        self._submitted_this_step.append(persist)

    def write(self, *, use_thread: bool = False) -> int:
        """Write the submitted requests, either at once or on the storage thread. `use_thread` forces the latter.

        Return the last request's token if the requests are now durable, or else 0. If the storage thread writes them,
        `on_durable` receives the token later.
        """
        if not self._submitted_this_step or self._has_disk_failed:
            return 0
        group = self._submitted_this_step
        self._submitted_this_step = []
        started_us = true_us()
        # Use the thread on a leader under load (`use_thread`; its followers can commit without its disk), behind the
        # thread's earlier writes, during a disk fault, after a slow write, and for a new segment or a snapshot.
        if (
            use_thread
            or self._requests_in_thread
            or self._fault.mode != "ok"
            or started_us < self._use_thread_until_us
            or not self._segments.fits_current_segment(group)
        ):
            self._requests_in_thread += len(group)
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

    def oldest_request_age_us(self, lab_us: Micros) -> Micros:
        """Return the age of the oldest request that is not yet durable, or 0 if idle."""
        return lab_us - self._pending[0][1] if self._pending else 0

    def median_write_us(self) -> Micros:
        """Return the median duration of recent writes, including fsync."""
        return int(statistics.median_low(self._write_durations_us)) if self._write_durations_us else 0

    def set_fault(self, mode: str, delay_us: Micros) -> None:
        """Set the injected disk fault, which also applies to a write that is already waiting.

        `mode` is one of:
        - "ok": There is no fault.
        - "slow": Each write is delayed by `delay_us`.
        - "hang": Writes block until the fault is healed.
        - "fail": Like "hang", but an I/O error is also logged.
        """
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
        self._requests_in_thread -= count
        self._mark_durable(token, duration_us)
        self._on_durable(token)

    def _mark_durable(self, token: int, duration_us: Micros) -> None:
        pending = self._pending
        while pending and pending[0][0] <= token:
            pending.popleft()
        self._write_durations_us.append(duration_us)

    # ---- the storage thread

    def _run_thread(self) -> None:
        while (first := self._queue.get()) is not None:
            # Faults act before the first byte is written, so a blocked write is lost if the process is killed.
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
        """Return `first` and the requests that are queued behind it, up to the limit for one write."""
        group = [first]
        while len(group) < GROUP_COMMIT_REQUESTS_MAX:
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
            # Unlike a real error, an injected one does not end the node, because the disk's content is still known.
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
