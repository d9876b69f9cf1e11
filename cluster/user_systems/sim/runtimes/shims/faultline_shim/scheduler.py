"""Runs the node's threads one at a time in virtual time, and reports to the simulator when all of them are blocked.

Invariants:
- Threads are real, but every thread except `Scheduler.current` waits at its own gate. No state needs a lock.
- Random choices depend on the seed and the tick's time, not on earlier choices. Removing one operation from a run
  therefore leaves the later schedule mostly unchanged, which shrinking relies on.
"""

from __future__ import annotations

import gc
import heapq
import itertools
import json
import math
import os
import random
from _thread import allocate_lock
from builtins import open as real_open
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from os import write as real_write
from select import select
from signal import SIGALRM, raise_signal
from typing import Any, BinaryIO

from . import locate_caller

_STALL_CHANCE = 0.05
_STALL_MAX_S = 0.005
_STALLS_MAX = 2  # between two waits of a thread, so that a long computation does not look like a pause
# A thread that reads the clock or takes a lock this often without waiting is in a busy loop.
_BUSY_CALLS = 1_000
_BUSY_SLEEP_MIN_S = 0.001
_BUSY_SLEEP_MAX_S = 0.025
# A thread that keeps polling for input sleeps for this long, doubling each time. Input ends the sleep.
_POLL_SLEEP_MIN_S = 0.0125
_POLL_SLEEP_MAX_S = 0.2
_STARTUP_CPU_NS = 20_000_000  # the seed adds up to as much again


class Task:
    """The scheduler's record of one thread."""

    def __init__(self, ident: int) -> None:
        self.ident = ident
        self.gate = allocate_lock()
        self.gate.acquire()
        self.wakeups = 0  # a timer or a place in a queue is stale once this has changed
        self.timed_out = False
        self.interruptions = 0  # how many of its waits a signal has ended
        self.cpu_ns = 0
        self.reset_activity()

    def reset_activity(self) -> None:
        self.stalls = 0
        self.busy_calls = 0
        self.busy_sleep_s = _BUSY_SLEEP_MIN_S
        self.empty_polls = 0
        self.poll_sleep_s = _POLL_SLEEP_MIN_S


class Scheduler:
    """The virtual clock, the run queue and the connection to the simulator. Call `connect` first."""

    def __init__(self) -> None:
        self.now_us = 0
        self.tick_us = 0  # when the current turn began
        self.epoch_ns = 0  # the wall-clock time at which `now_us` is 0
        self.skew_ns = 0  # so that two nodes do not read the same nanosecond
        self.cpu_ns = 0
        self.current = self._main = Task(1)
        self.alarm_us: int | None = None  # when SIGALRM is due
        self.alarm_interval_us = 0
        self.pending_signals: deque[int] = deque()  # their handlers run in the main thread
        self.stalls_threads = False
        self.outputs: Sequence[os.stat_result] = ()  # the pipes that the simulator reads
        self.skipped_stalls: Sequence[str] = ()
        self.on_tick: Callable[[], None] | None = None
        self.on_settled: Callable[[], None] | None = None  # called before `idle`, unless a thread is interrupted
        self._interrupted_count = 0
        self.on_resume: Callable[[], None] | None = None  # called in each thread that has been scheduled
        self.is_frozen = False
        self._stall_count = 0  # at `tick_us`
        self._seed = 0
        self._rng = random.Random(0)
        self._has_ticked = False
        self._startup_reports: list[bytes] = []
        self.is_switching = False
        self._ready: deque[Task] = deque()
        self._timers: list[tuple[int, int, Task, int]] = []  # a heap of (deadline, number, task, task.wakeups)
        self._timer_numbers = itertools.count()
        self._io_waits: dict[Task, tuple[Sequence[Any], Sequence[Any]]] = {}
        self._unread_input = bytearray()
        self._ticks: BinaryIO
        self._reports_fd = 1
        self._input_fd = -1

    def connect(self, seed: int, now_us: int, epoch_ns: int, stalls_threads: bool) -> None:
        """Take over the real stdin, and give the program a private pipe that carries only its messages."""
        self.current.reset_activity()  # a forked process and a fresh one have made different calls so far
        self._seed = seed
        self._rng.seed(seed)
        self.now_us = self.tick_us = now_us
        self.epoch_ns = epoch_ns
        seconds, node_offset_ns = divmod(epoch_ns, 10**9)  # the seconds differ between runs
        self.skew_ns = node_offset_ns + seconds % 1_000
        self.charge_cpu(_STARTUP_CPU_NS + seed % _STARTUP_CPU_NS)
        self.stalls_threads = stalls_threads
        self.outputs = (os.fstat(1), os.fstat(2))
        self._ticks = real_open(os.dup(0), "rb")
        self._reports_fd = os.dup(1)
        read_end, self._input_fd = os.pipe()
        os.dup2(read_end, 0)
        os.close(read_end)
        os.set_blocking(self._input_fd, False)

    def read_clock_us(self) -> int:
        # A frozen clock would produce false duplicate IDs. Imports read it too, and must not shift the run.
        if self._has_ticked:
            self.now_us += 1
        self.count_busy_call()
        return self.now_us

    def charge_cpu(self, duration_ns: int) -> None:
        self.cpu_ns += duration_ns
        self.current.cpu_ns += duration_ns

    def wait(self, timeout_s: float | None = None) -> bool:
        """Block the current thread until `wake` or a signal ends the wait. Return False if the timeout expired."""
        self.current.reset_activity()
        return self._suspend(timeout_s)

    def wait_for_io(self, readers: Sequence[Any], writers: Sequence[Any], timeout_s: float | None) -> bool:
        self._io_waits[self.current] = (readers, writers)
        return self.wait(timeout_s)

    def wake(self, task: Task, *, timed_out: bool = False) -> None:
        task.wakeups += 1
        task.timed_out = timed_out
        self._io_waits.pop(task, None)
        self._ready.append(task)

    def yield_turn(self) -> None:
        """Let the other runnable threads run, without advancing the clock."""
        self.wake(self.current)
        self._suspend(None)

    def count_busy_call(self) -> None:
        """Charge time for a loop such as `while time() < deadline` or `while queue.empty()`."""
        task = self.current
        task.busy_calls += 1
        if task.busy_calls > _BUSY_CALLS and not self.is_switching:
            task.busy_calls = 0
            self._suspend(task.busy_sleep_s)
            self.charge_cpu(round(task.busy_sleep_s * 1e9))
            task.busy_sleep_s = min(2 * task.busy_sleep_s, _BUSY_SLEEP_MAX_S)

    def count_empty_poll(self, readers: Sequence[Any], writers: Sequence[Any], free_polls: int) -> None:
        """Charge time for a loop that polls without a timeout, once it has polled `free_polls` times in vain."""
        task = self.current
        task.empty_polls += 1
        if task.empty_polls > free_polls:
            task.empty_polls -= 2
            task.busy_calls = 0
            self._io_waits[task] = (readers, writers)
            self._suspend(task.poll_sleep_s)
            task.poll_sleep_s = min(2 * task.poll_sleep_s, _POLL_SLEEP_MAX_S)

    def maybe_stall(self) -> None:
        """Sometimes suspend the current thread briefly, as an operating system's scheduler would."""
        task = self.current
        if not self.is_switching and task.stalls < _STALLS_MAX and self._rng.random() < _STALL_CHANCE:
            task.stalls += 1
            duration_s = self._rng.random() ** 3 * _STALL_MAX_S
            self._stall_count += 1
            if f"{self.tick_us}:{self._stall_count}" not in self.skipped_stalls:
                stall = {"type": "stall", "number": self._stall_count, "location": locate_caller()}
                self.report(json.dumps(stall).encode())
                self.interrupt(duration_s)

    def interrupt(self, duration_s: float) -> None:
        """Suspend the current thread in the middle of its work. The node's state may be inconsistent meanwhile."""
        self._interrupted_count += 1
        try:
            self._suspend(duration_s)
        finally:
            self._interrupted_count -= 1

    def park(self, task: Task) -> None:
        """Hold the calling thread until `task` is scheduled. The simulator omits parked threads from stacks."""
        task.gate.acquire()
        self.is_switching = False
        if self.on_resume is not None:
            self.on_resume()

    @contextmanager
    def freeze(self) -> Iterator[None]:
        """Run code that is not part of the program. It takes no time, and cannot wait or switch threads."""
        task = self.current
        saved = (self.now_us, self.cpu_ns, task.cpu_ns, task.busy_calls, self.is_switching, self.is_frozen)
        self.is_switching = self.is_frozen = True
        try:
            yield
        finally:
            self.now_us, self.cpu_ns, task.cpu_ns, task.busy_calls, self.is_switching, self.is_frozen = saved

    def exit_thread(self) -> None:
        self._choose_next().gate.release()

    def report_feature(self, kind: str, feature: str) -> None:
        self.report(json.dumps({"type": kind, "feature": feature}).encode())

    def report_once_started(self, body: bytes) -> None:
        """Hold a report until the first wait. A wrapper can run helper scripts, whose output must stay their own."""
        if self._has_ticked:
            self.report(body)
        else:
            self._startup_reports.append(body)

    def _suspend(self, timeout_s: float | None) -> bool:
        if self.is_frozen:
            raise RuntimeError("cannot wait while virtual time stands still")
        task = self.current
        if timeout_s is not None and timeout_s != math.inf:
            deadline_us = self.now_us + max(1, math.ceil(timeout_s * 1e6))
            heapq.heappush(self._timers, (deadline_us, next(self._timer_numbers), task, task.wakeups))
        interruptions = task.interruptions
        self._choose_next().gate.release()
        self.park(task)
        if task.interruptions != interruptions:
            raise_signal(self.pending_signals.popleft())  # runs the handler, which may itself wait
            return True
        return not task.timed_out

    def _choose_next(self) -> Task:
        self.is_switching = True
        while not self._ready:
            if self.alarm_us is not None and self.alarm_us <= self.now_us:
                self.alarm_us = self.now_us + self.alarm_interval_us if self.alarm_interval_us else None
                self.pending_signals.append(SIGALRM)
            if self.pending_signals:
                self._main.interruptions += 1
                self.wake(self._main)
                break
            self._wake_for_io()
            self._wake_for_timers()
            if not self._ready:
                self._await_tick()
        if self.stalls_threads and len(self._ready) > 1:
            self._ready.rotate(self._rng.randrange(len(self._ready)))
        self.current = self._ready.popleft()
        return self.current

    def _wake_for_io(self) -> None:
        if self._unread_input:
            try:
                del self._unread_input[: real_write(self._input_fd, self._unread_input)]
            except (BlockingIOError, BrokenPipeError):  # the program is not reading its input
                pass
        for task, (readers, writers) in list(self._io_waits.items()):
            try:
                if any(select(readers, writers, (), 0)):
                    self.wake(task)
            except (OSError, ValueError):  # a file was closed, which only the waiting thread should notice
                self.wake(task)

    def _wake_for_timers(self) -> None:
        while self._timers:
            deadline_us, _, task, wakeups = self._timers[0]
            if task.wakeups == wakeups:
                if deadline_us > self.now_us:
                    return
                self.wake(task, timed_out=True)
            heapq.heappop(self._timers)

    def _await_tick(self) -> None:
        if self.on_settled is not None and not self._interrupted_count:
            self.on_settled()
        if not self._has_ticked:
            self._has_ticked = True
            for body in self._startup_reports:
                self.report(body)
            gc.freeze()  # resets the collector's counters, which depend on whether the imports were cached
        wake_us = self._timers[0][0] if self._timers else -1
        if self.alarm_us is not None and not 0 <= wake_us <= self.alarm_us:
            wake_us = self.alarm_us
        self.report(
            b'{"type":"idle","wake":%d%b}' % (wake_us, b',"interrupted":true' if self._interrupted_count else b"")
        )
        line = self._ticks.readline()
        if not line:
            os._exit(0)
        tick = json.loads(line.decode())["body"]
        if tick["now"] != self.tick_us:
            self._stall_count = 0
        self.tick_us = tick["now"]
        self.now_us = max(self.now_us, self.tick_us)
        if self.stalls_threads:
            self._rng.seed(self._seed + tick["now"])
        if self.on_tick is not None:
            self.on_tick()
        for _ in range(tick["lines"]):
            self._unread_input += self._ticks.readline()

    def report(self, body: bytes, *, waits: bool = False) -> None:
        """Send a report. With `waits`, block the whole process until the simulator responds."""
        real_write(self._reports_fd, b'{"dest":"clock","body":%b}\n' % body)
        if waits and not self._ticks.readline():
            os._exit(0)

    def call_debugger(self, call: str, **fields: object) -> str:
        """Block the whole process until the source debugger responds with a line."""
        self.report(json.dumps({"type": "debug", "call": call, **fields}).encode())
        return self._ticks.readline().decode(errors="replace") or os._exit(0)


SCHEDULER = Scheduler()
