"""`PipedProcess`: the real process behind a simulated node. All waiting in real time happens here."""

import os
import select
import signal
import time
from contextlib import suppress
from typing import Final

import psutil

from cluster.core.types import SECOND, Micros
from cluster.processes.limits import RECOMMENDED_OPEN_FILES, raise_open_file_limit
from cluster.runtime.platform.system import is_x86_64_linux
from cluster.user_systems.router.pipes import count_unread_bytes
from cluster.user_systems.router.process_groups import measure_activity, measure_usage
from cluster.user_systems.sim.runtimes.base import Runtime
from cluster.user_systems.sim.runtimes.children import Child, ForkedProcess, GuardedProcess

_READ_BYTES: Final = 64 * 1024
_POLL_MS: Final = 250
# A program that has read its input, and then sleeps for this many polls, is waiting for a message.
_QUIET_POLLS: Final = 2
_STACK_TIMEOUT_S: Final = 10.0
_STACK_BYTES_MAX: Final = 1024 * 1024
_STACK_QUIET_MS: Final = 1_000


class PipedProcess:
    """Launches a program. `transfer` appends its output to `stdout` and `stderr`, from which the caller removes it."""

    def __init__(self, runtime: Runtime, node: str, settings: dict[str, str], *, fresh: bool) -> None:
        raise_open_file_limit(RECOMMENDED_OPEN_FILES)
        stdin, self._stdin = os.pipe()
        self._stdout, stdout = os.pipe()
        self._stderr, stderr = os.pipe()
        try:
            if not fresh and (server := runtime.find_fork_server(node)):
                self.child: Child = ForkedProcess(server, settings, (stdin, stdout, stderr))
            else:
                argv, env = runtime.build_launch(node, settings)
                self.child = GuardedProcess(argv, cwd=runtime.cwd, env=env, stdin=stdin, stdout=stdout, stderr=stderr)
        except BaseException:
            self.close()
            raise
        finally:
            _close_all(stdin, stdout, stderr)
        self._input = bytearray()
        self.stdout = bytearray()
        self.stderr = bytearray()
        self._watch_pipes()

    def switch_to(self, child: Child, stdin: int, stdout: int, stderr: int) -> None:
        """Continue with a copy of the program, through these ends of its pipes."""
        self.close()
        self.child = child
        self._stdin = stdin
        self._stdout = stdout
        self._stderr = stderr
        self._watch_pipes()

    def _watch_pipes(self) -> None:
        os.set_blocking(self._stdin, False)
        self.has_backlog = False  # the last `transfer` may have left output in a pipe
        self.open_outputs = {self._stdout: self.stdout, self._stderr: self.stderr}
        self._poll = select.poll()
        for descriptor in self.open_outputs:
            self._poll.register(descriptor, select.POLLIN)

    def close(self) -> None:
        _close_all(self._stdin, self._stdout, self._stderr)

    def transfer(self, timeout_ms: int = _POLL_MS) -> int:
        """Write pending input and read available output. Return the number of bytes read."""
        received_bytes = 0
        self.has_backlog = False
        for descriptor, _ in self._poll.poll(timeout_ms):
            if descriptor == self._stdin:
                self._poll.unregister(descriptor)
                self.write(b"")
            elif data := os.read(descriptor, _READ_BYTES):
                self.open_outputs[descriptor] += data
                received_bytes += len(data)
                self.has_backlog |= len(data) == _READ_BYTES
            else:
                self._poll.unregister(descriptor)
                del self.open_outputs[descriptor]
        return received_bytes

    def write(self, data: bytes) -> None:
        """Write as much as fits in the pipe. `transfer` writes the rest."""
        self._input += data
        try:
            del self._input[: os.write(self._stdin, self._input)]
        except BlockingIOError:
            pass
        except BrokenPipeError:  # the exit is reported when the output ends
            self._input.clear()
        if self._input:
            self._poll.register(self._stdin, select.POLLOUT)

    def ignores_protocol(self, busy_limit_s: float) -> bool:
        """Return whether the program waits for messages without reporting that it is idle."""
        self.write(b" ")  # not a whole line, so the program does not act on it
        busy = BusyTime(self.child)
        quiet_polls = 0
        while quiet_polls < _QUIET_POLLS and busy.measure_s() <= busy_limit_s:
            if self.transfer():
                if b'"clock"' in self.stdout:
                    return False
                for buffer in (self.stdout, self.stderr):
                    del buffer[:-_READ_BYTES]
            elif not self.open_outputs:  # the first run will report the exit
                return False
            elif is_x86_64_linux():  # the guess is useless elsewhere, and macOS shows no count at a pipe's write end
                is_waiting = count_unread_bytes(self._stdin) == 0 and not _may_be_starting(self.child.list_processes())
                quiet_polls = quiet_polls + 1 if is_waiting else 0
        return True

    def await_hangup(self, timeout_s: float) -> None:
        """Wait until the killed process and its children have closed their files."""
        hangup = select.poll()
        hangup.register(self._stdout, select.POLLHUP)
        hangup.poll(timeout_s * 1e3)

    def request_stack(self, request: signal.Signals, mark: bytes, pid: int) -> bytes:
        """Send a signal, and return stderr once it contains `mark` and has stopped growing."""
        with suppress(ProcessLookupError):
            os.kill(pid, request)
        with suppress(KeyError):  # a node that floods stdout now blocks on it
            self._poll.unregister(self._stdout)
        # Python writes a stack one character at a time, so it can take thousands of reads.
        deadline_s = time.monotonic() + _STACK_TIMEOUT_S
        bytes_max = len(self.stderr) + _STACK_BYTES_MAX
        while time.monotonic() < deadline_s and len(self.stderr) < bytes_max:
            if not self.transfer(_STACK_QUIET_MS) and mark in self.stderr:
                break
        return bytes(self.stderr)


class BusyTime:
    """Measures how long a process has computed or been blocked. A loaded machine must not make a node look hung."""

    def __init__(self, child: Child) -> None:
        self._child = child
        self._measured_s = time.monotonic()
        self._cpu_us: Micros | None = None
        self._total_s = 0.0

    def measure_s(self, *, was_held: bool = False) -> float:
        """Return the total. A process that `was_held` has waited for the simulator, which does not count."""
        now_s = time.monotonic()
        if now_s - self._measured_s >= _POLL_MS / 1e3:
            processes = self._child.list_processes()
            cpu_us = measure_usage(processes).cpu_us
            if self._cpu_us is not None:
                is_running = was_held or measure_activity(processes).is_running
                self._total_s += (cpu_us - self._cpu_us) / SECOND if is_running else _POLL_MS / 1e3
            self._cpu_us = cpu_us
            self._measured_s = now_s
        return self._total_s


def _may_be_starting(processes: list[psutil.Process]) -> bool:
    """Return whether a program computes, or its wrapper script sleeps before the next command."""
    try:
        return measure_activity(processes).is_running or any(each.name() == "sleep" for each in processes)
    except psutil.NoSuchProcess:  # a command has just ended
        return True


def _close_all(*descriptors: int) -> None:
    for descriptor in descriptors:
        os.close(descriptor)
