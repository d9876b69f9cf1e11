"""Records the *scheduling delays* of a run's processes in `delays.jsonl`: how late each wakes up from a short sleep.

The probe is a thread and not a timer, so that a process that blocks its own event loop is not mistaken for a stalled
host. It measures on the run's clock, which excludes freezes. It ends when a process executes another program, such as
Redis; the other processes still see a stall of the host.
"""

import pkgutil
import signal
import threading
import time
from contextlib import suppress

import msgspec

from cluster.clock.lab_clock import LabClock
from cluster.clock.monotonic import now_us
from scenarios.record_writer import encode

_INTERVAL_NS = 40_000_000
PROBED_ENTRY_POINT = f"{__name__}:run_probed"


class ProbeConfig(msgspec.Struct, frozen=True):
    """The settings that all probes of a run share.

    Attributes:
        path: The file to which the probes append.
        stall_ns: Every delay of this length is recorded. A shorter one is recorded only if it is the longest so far.
    """

    path: str
    clock_path: str
    stall_ns: int


class ProbedLaunch(msgspec.Struct, frozen=True):
    """A request to call `entry` ("module:function") with `payload`, in a process that has a probe."""

    process: str
    entry: str
    payload: bytes
    probe: ProbeConfig


def run_probed(payload: bytes) -> None:
    """Run a forked process. `payload` is a MessagePack-encoded `ProbedLaunch`."""
    launch = msgspec.msgpack.decode(payload, type=ProbedLaunch)
    entry = pkgutil.resolve_name(launch.entry)
    DelayProbe(launch.process, launch.probe).start()
    entry(launch.payload)


class DelayProbe:
    """Measures the scheduling delays of the calling process."""

    def __init__(self, process: str, config: ProbeConfig) -> None:
        self._process = process
        self._config = config
        self._clock = LabClock(config.clock_path)
        self._thread = threading.Thread(target=self._run, name="delay-probe", daemon=True)
        self._stopping = threading.Event()
        self._lock = threading.Lock()
        self._sampled_ns = self._now_ns()
        self._sampled_cpu_ns = time.process_time_ns()
        self._longest_short_delay_ns = -1
        self._stalled_ns = 0

    def start(self) -> None:
        # The thread inherits this mask. Signals must reach the main thread, because a failpoint relies on that.
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
        with suppress(RuntimeError):  # at the process limit; the next fork reports that
            self._thread.start()
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)

    def stop(self) -> None:
        """Record the last delay, and wait until the thread has ended."""
        self._stopping.set()
        if self._thread.is_alive():
            self._thread.join()

    def stalled_ns(self) -> int:
        """Return the total length of the stalls so far."""
        if self._thread.is_alive():
            self._sample()  # after a stall, the caller may wake up before the thread does
        return self._stalled_ns

    def _run(self) -> None:
        while not self._stopping.wait(_INTERVAL_NS / 1e9):
            self._sample()
        self._sample()

    def _sample(self) -> None:
        with self._lock:
            since_ns = self._sampled_ns
            since_cpu_ns = self._sampled_cpu_ns
            self._sampled_ns = self._now_ns()
            self._sampled_cpu_ns = time.process_time_ns()
            # While the process computes, it can keep this thread from running, but it is not waiting for the host.
            expected_ns = max(_INTERVAL_NS, self._sampled_cpu_ns - since_cpu_ns)
            delay_ns = max(0, self._sampled_ns - since_ns - expected_ns)
            if delay_ns >= self._config.stall_ns:
                self._stalled_ns += delay_ns
                self._record(since_ns, delay_ns)
            elif delay_ns > self._longest_short_delay_ns:
                self._longest_short_delay_ns = delay_ns
                self._record(since_ns, delay_ns)

    def _record(self, since_ns: int, delay_ns: int) -> None:
        line = {"mono_ns": self._sampled_ns, "process": self._process, "since_ns": since_ns, "delay_ns": delay_ns}
        # A missing line only leaves a stall unreported. The run's other records report a full disk.
        with suppress(OSError), open(self._config.path, "ab", buffering=0) as file:
            file.write(encode(line))

    def _now_ns(self) -> int:
        return self._clock.now(now_us()) * 1_000
