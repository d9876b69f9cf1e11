"""One simulated node's process, driven in virtual time through the tick/idle protocol.

The simulator writes a tick, followed by `lines` ordinary messages. The node writes its own messages, and then `idle`.
It also writes `idle` once at startup. Times are microseconds, and `wake` is -1 if the node has no timer.

    {"src":"clock","body":{"type":"tick","now":1500000,"lines":2}}
    {"dest":"clock","body":{"type":"idle","wake":1550000}}

A shim also reports each file operation before it begins. If the run has crashes, the shim reports its end as well, and
waits for an empty line after both reports. The native runtime waits only after the first: its files cannot change
again before the next report.

Invariants:
- A node runs only between a tick and its `idle`, which follows its output on the same pipe. Nothing races.
- Real time decides only whether a node is reported as hung. It never affects a `Turn`.
"""

from __future__ import annotations

import hashlib
import os
import re
import select
import signal
import time
from collections import deque
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Final, Self

import msgspec
import psutil

from cluster.core.errors import UNDECODABLE
from cluster.core.types import NODES_MAX, SECOND, Micros
from cluster.external.lab.crash_logs import SEARCHED_LINES_MAX, find_error
from cluster.external.lab.options import advise_on_typescript
from cluster.external.router.pipes import count_unread_bytes
from cluster.external.router.process_groups import measure_activity, measure_usage
from cluster.external.sim.disk.file_times import stamp, stamp_changes
from cluster.external.sim.disk.machine import Machine
from cluster.external.sim.disk.model import FileOperation
from cluster.external.sim.runtimes.base import (
    SHIMS_DIR,
    USE_OWN,
    Runtime,
    advise_on_refusal,
    build_environment,
    describe_unsupported,
)
from cluster.external.sim.runtimes.children import ForkedProcess, GuardedProcess, find_fork_server, list_tree
from cluster.external.sim.runtimes.native.build import find_build
from cluster.external.sim.runtimes.native.hangs import HANG_MARK, describe_stack
from cluster.external.sim.runtimes.native.settings import OPTIONAL_HOST_FILE, build_launch, is_program_code
from cluster.external.sim.runtimes.turns import (
    NodeDebugger,
    NodeError,
    NodeExited,
    NodeHung,
    NodeRefused,
    Report,
    Turn,
    Watched,
)
from cluster.external.sim.setup import Stall
from cluster.processes.exits import describe_exit, signal_name
from cluster.processes.limits import RECOMMENDED_OPEN_FILES, raise_open_file_limit
from cluster.runtime.platform.system import is_x86_64_linux

BUSY_LIMIT_S: Final = 5.0
_TURN_BYTES_MAX: Final = 64 * 1024 * 1024
_READ_BYTES: Final = 64 * 1024
_POLL_MS: Final = 250
# A program that has read its input, and then sleeps for this many polls, is waiting for a message.
_QUIET_POLLS: Final = 2
_STACK_TIMEOUT_S: Final = 10.0
_STACK_BYTES_MAX: Final = 1024 * 1024
_STACK_QUIET_MS: Final = 1_000
# Runtime -> the signal that requests a stack, and a part of the response
_STACK_REQUESTS: Final = {
    "python": (signal.SIGUSR1, b"(most recent call first)"),
    "native": (signal.SIGUSR1, HANG_MARK),
}
_EPOCH_S: Final = 1_700_000_000
_EPOCH_STEP_NS: Final = 1_001  # so that both the microseconds and the nanoseconds differ
# The shims' form of a report. It may follow a partial line, which the node completes in a later turn.
_REPORT_START: Final = b'{"dest":"clock",'
_MISSING_ERROR: Final = re.compile(rb"[Ff]unction not implemented|ENOSYS|No such file|NoSuchFile")


class _Envelope(msgspec.Struct):
    dest: str
    body: msgspec.Raw


_decode_envelope: Final = msgspec.json.Decoder(_Envelope).decode
_decode_body: Final = msgspec.json.Decoder(Report).decode


class NodeProcess:
    """A node in virtual time. The constructor launches it; call `start` once, then `tick`, and finally `close`.

    Args:
        seed: The run's seed. The node's own seed also depends on its name and on `now_us`.
        stall_threads: Suspend threads briefly at random calls, to expose races.
        fresh: Do not use a fork server. Its children share their memory addresses, which can hide nondeterminism.
        simulates_disk: Have the shim report the file operations in `data_dir`.
        machine: Follows those operations while the node waits, and can end a turn early. The caller must then `close`.
        simulates_directories: Have the shim order directory listings, and report writes outside `data_dir`.
        now_us: The virtual time at which the process starts.
        watches: The name and the Python expression of each field that the shim reports.
        overrides, environment: Replace settings of the native runtime, and the variables that its program inherits.
        label: The node's name in error messages.
        busy_limit_s: How long one turn may compute or block. Time spent waiting for a CPU does not count.
    """

    def __init__(
        self,
        runtime: Runtime,
        node: str,
        seed: int,
        *,
        stall_threads: bool = False,
        fresh: bool = False,
        skipped_stalls: Sequence[Stall] = (),
        data_dir: str = "",
        simulates_disk: bool = True,
        simulates_directories: bool = True,
        machine: Machine | None = None,
        now_us: Micros = 0,
        watches: Sequence[tuple[str, str]] = (),
        busy_limit_s: float = BUSY_LIMIT_S,
        debugger: NodeDebugger | None = None,
        overrides: Mapping[str, object] = {},
        environment: Mapping[str, str] | None = None,
        label: str = "",
    ) -> None:
        self._has_network = "port_count" in overrides
        self._label = label or node
        self._debugger = debugger
        self._skipped_breakpoint = ""
        self._runtime = runtime
        self._node = node
        self._now_us = now_us
        self._busy_limit_s = busy_limit_s
        self._has_started = False
        self._started_us: Micros = 0
        self._had_input = False
        self._status: int | None = None
        self._input = bytearray()
        self._lines: list[bytes] = []
        self._unsimulated: tuple[str, ...] = ()
        self._missing: dict[str, None] = {}
        self._operations: list[FileOperation] = []
        self._disk_effects: dict[str, None] = {}
        self._stalls: list[Stall] = []
        self._imports: list[str] = []
        self._watched: Watched | None = None
        self._machine = machine
        self._data_dir = data_dir
        self._epoch_ns = _choose_epoch_ns(seed, node)
        stamp(data_dir, self._wall_clock_ns)
        disk_mode = "report" if machine is None else "wait"
        self.seed = int.from_bytes(hashlib.sha256(f"{seed} {node} {now_us}".encode()).digest()[:8])
        settings = {
            "FAULTLINE_SEED": str(self.seed),
            "FAULTLINE_NOW": str(now_us),
            "FAULTLINE_EPOCH_NS": str(self._epoch_ns),
            "FAULTLINE_STALL_THREADS": str(int(stall_threads)),
            "FAULTLINE_DATA": data_dir,
            "FAULTLINE_DISK": disk_mode if simulates_disk and data_dir else "",
            "FAULTLINE_DIRECTORIES": "1" if simulates_directories else "",
            "FAULTLINE_SKIPPED_STALLS": " ".join(f"{stall.at_us}:{stall.number}" for stall in skipped_stalls),
            "FAULTLINE_WATCHES": msgspec.json.encode(watches).decode() if watches else "",
        }
        if debugger is not None:
            settings["FAULTLINE_STOP"] = debugger.build_request(node, now_us)
        raise_open_file_limit(RECOMMENDED_OPEN_FILES)
        stdin, self._stdin = os.pipe()
        self._stdout, stdout = os.pipe()
        self._stderr, stderr = os.pipe()
        try:
            self._child = _launch(runtime, node, settings, (stdin, stdout, stderr), fresh, overrides, environment)
        except BaseException:
            _close_all(self._stdin, self._stdout, self._stderr)
            raise
        finally:
            _close_all(stdin, stdout, stderr)
        self.pid = self._child.pid
        os.set_blocking(self._stdin, False)
        self._output = {self._stdout: bytearray(), self._stderr: bytearray()}
        self._log_tail = deque[str](maxlen=SEARCHED_LINES_MAX)  # a server can take several turns to exit after an error
        self._open_outputs = set(self._output)
        self._poll = select.poll()
        for descriptor in self._output:
            self._poll.register(descriptor, select.POLLIN)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.close()

    @property
    def partial_output(self) -> bytes:
        """The output that the node has not yet ended with a newline."""
        return bytes(self._output[self._stdout])

    @property
    def _wall_clock_ns(self) -> int:
        return self._epoch_ns + self._now_us * 1_000

    def start(self, lab_us: Micros = 0) -> Turn:
        """Wait until the node is idle for the first time."""
        self._started_us = lab_us
        turn = self._read_turn()
        self._has_started = True
        return turn

    def ignores_protocol(self) -> bool:
        """Return whether the program waits for messages without reporting that it is idle. This replaces `start`."""
        self._input += b" "  # not a whole line, so the program does not act on it
        self._write_input()
        busy = _BusyTime(self.pid)
        quiet_polls = 0
        while quiet_polls < _QUIET_POLLS and busy.measure_s() <= self._busy_limit_s:
            if self._transfer(_POLL_MS):
                if b'"clock"' in self._output[self._stdout]:
                    return False
                for buffer in self._output.values():
                    del buffer[:-_READ_BYTES]
            elif not self._open_outputs:  # the first run will report the exit
                return False
            elif is_x86_64_linux():  # the guess is useless elsewhere, and macOS shows no count at a pipe's write end
                is_waiting = count_unread_bytes(self._stdin) == 0 and not _may_be_starting(list_tree(self.pid))
                quiet_polls = quiet_polls + 1 if is_waiting else 0
        return True

    def tick(self, now_us: Micros, lines: Sequence[bytes], lab_us: Micros = 0) -> Turn:
        """Advance the node's clock, deliver `lines` (without line ends), and wait until the node is idle."""
        assert self._status is None, f"{self._label} is closed"
        self._had_input = bool(lines)
        self._now_us = now_us
        if self._debugger is not None:
            self._debugger.begin_turn(self._node, lab_us or now_us, self.pid, lines)  # a server's clock can drift
        tick = b'{"src":"clock","body":{"type":"tick","now":%d,"lines":%d}}' % (now_us, len(lines))
        self._input += b"\n".join((tick, *lines, b""))
        self._write_input()
        return self._read_turn()

    def close(self) -> None:
        """Kill the process, if it is still running."""
        if self._status is None:
            self._status = -signal.SIGKILL
            try:
                if self._debugger is not None:
                    self._debugger.release(self.pid)
                self._status = self._child.kill()
                if self._has_network:
                    self._await_children()
                if self._runtime.name == "native":  # the next start stamps any other file
                    stamp_changes(self._data_dir, self._operations, self._wall_clock_ns)
                else:
                    stamp(self._data_dir, self._wall_clock_ns)
            finally:
                _close_all(self._stdin, self._stdout, self._stderr)

    def _await_children(self) -> None:
        """Wait until the killed processes have closed their files. A restarted server must not find their locks."""
        hangup = select.poll()
        hangup.register(self._stdout, select.POLLHUP)
        hangup.poll(self._busy_limit_s * 1e3)

    def _read_turn(self) -> Turn:
        busy = _BusyTime(self.pid)
        received_bytes = 0
        if self._machine is not None:
            self._machine.begin_step()
        while self._open_outputs:
            report = None
            stdout_bytes = len(self._output[self._stdout])
            received_bytes += self._transfer(_POLL_MS)
            if self._output[self._stdout].find(b"\n", stdout_bytes) >= 0 and (report := self._take_report()):
                if report.type == "debug" and self._debugger is not None:
                    if not self._has_started:
                        self._debugger.begin_turn(self._node, self._started_us, self.pid, ())
                    self._input += self._debugger.respond(self._node, self._now_us, report).encode(errors="replace")
                    busy = _BusyTime(self.pid)
                elif report.type in ("exit", "fault"):
                    raise self._describe_native_exit(report)
                elif report.type == "refused" or self._follow_step(report):
                    return self._end_turn(report)
                self._input += b"\n"
                self._write_input()
            if received_bytes > _TURN_BYTES_MAX:
                raise self._describe_hang(f"wrote more than {_TURN_BYTES_MAX >> 20} MiB without becoming idle")
            if self._debugger is not None and self._debugger.is_inspected:
                self._debugger.attend()
                continue
            if busy.measure_s(was_held=report is not None) > self._busy_limit_s:
                raise self._describe_hang(f"did not become idle within {self._busy_limit_s:g} s of real time")
        raise self._describe_native_exit(None) if self._runtime.name == "native" else self._describe_exit()

    def _follow_step(self, report: Report) -> bool:
        """Pass a report after which the node waits to the machine. Return whether the turn is over."""
        if self._machine is None:
            return True
        if report.type == "done":
            if not self._operations:
                raise self._refuse(f"{self._label} sent an invalid idle message: its type is 'done'")
            self._machine.finish_operation(self._operations[-1])
            return False
        operation = _decode_operation(report) if report.type == "file" else None
        sent_count = self._machine.find_crash(len(self._lines), operation)
        if sent_count is not None:
            del self._lines[sent_count:]
        if sent_count is not None or operation is None:
            return True
        self._operations.append(operation)
        self._machine.begin_operation(operation)
        return False

    def _transfer(self, timeout_ms: int) -> int:
        """Write pending input and read available output. Return the number of bytes read."""
        received_bytes = 0
        for descriptor, _ in self._poll.poll(timeout_ms):
            if descriptor == self._stdin:
                self._poll.unregister(descriptor)
                self._write_input()
            elif data := os.read(descriptor, _READ_BYTES):
                self._output[descriptor] += data
                received_bytes += len(data)
            else:
                self._poll.unregister(descriptor)
                self._open_outputs.remove(descriptor)
        return received_bytes

    def _write_input(self) -> None:
        try:
            del self._input[: os.write(self._stdin, self._input)]
        except BlockingIOError:
            pass
        except BrokenPipeError:  # the exit is reported when the output ends
            self._input.clear()
        if self._input:
            self._poll.register(self._stdin, select.POLLOUT)

    def _take_report(self) -> Report | None:
        """Move complete lines from stdout to the turn, up to a report after which the node waits."""
        buffer = self._output[self._stdout]
        lines = bytes(buffer).split(b"\n")
        buffer[:] = lines.pop()
        partial = b""
        for index, line in enumerate(lines):
            start = max(0, line.rfind(_REPORT_START))
            report = self._decode_report(line[start:]) if b'"clock"' in line else None
            if report is None:
                self._lines.append(partial + line)
                partial = b""
                continue
            partial += line[:start]
            if report.type == "unsimulated":
                self._unsimulated += (_name_unsimulated(report),)
            elif report.type == "stall":
                location = report.location or f"{report.call}() in thread {report.thread.decode(errors='replace')!r}"
                self._stalls.append(Stall(self._node, self._now_us, report.number, location))
            elif report.type == "missing":
                self._record_missing(report)
            elif report.type == "breakpoint":
                self._skipped_breakpoint = report.location
            elif report.type == "import":
                paths = map(os.fsdecode, report.paths)
                self._imports += (
                    filter(is_program_code, paths)
                    if self._runtime.name == "native" and not self._has_network
                    else paths
                )
            elif report.type == "watch":
                self._watched = Watched(report.values, report.errors)
            elif report.type in ("outside", "finished", "synced", "disk_effect"):
                self._record_disk_report(report)
            elif report.type == "file" and self._machine is None:
                self._operations.append(_decode_operation(report))
            else:
                buffer[:0] = partial + b"".join(later + b"\n" for later in lines[index + 1 :])
                return report
        buffer[:0] = partial
        return None

    def _record_disk_report(self, report: Report) -> None:
        if report.type == "disk_effect":
            self._disk_effects[report.text] = None
        elif self._machine is None:
            return
        elif report.type == "outside":
            self._machine.record_outside(report.file)
        elif report.type == "synced":
            self._machine.complete_sync(report.number)
        elif self._operations:
            self._machine.finish_operation(self._operations[-1])

    def _record_missing(self, report: Report) -> None:
        if not report.paths:
            self._missing[f"the system call {report.call or report.number}"] = None
        elif not OPTIONAL_HOST_FILE.fullmatch(path := report.paths[0].decode(errors="replace")):
            self._missing[re.sub(r"(?<=/)\d+(?=/)", "PID", path)] = None

    def _decode_report(self, line: bytes) -> Report | None:
        try:
            envelope = _decode_envelope(line)
        except UNDECODABLE:  # the engine reports malformed messages
            return None
        try:
            return _decode_body(envelope.body) if envelope.dest == "clock" else None
        except UNDECODABLE as error:
            raise self._refuse(f"{self._label} sent an invalid idle message: {error}") from None

    def _end_turn(self, report: Report) -> Turn:
        if report.type == "refused":
            advice = f"; {USE_OWN if self._runtime.name == 'native' else advise_on_refusal(report.feature)}"
            if not self._has_started and any(os.path.basename(word) == "tsx" for word in self._runtime.command):
                advice = advise_on_typescript(self._runtime.command) or advice  # tsx itself needs a subprocess
            raise self._refuse(f"{self._label} uses {report.feature}, which cannot be simulated{advice}")
        if self._operations:
            stamp_changes(self._data_dir, self._operations, self._wall_clock_ns)
        self._transfer(0)  # stderr was written before the report, and one read empties a pipe
        # One thread may have died. A server, though, often logs that it does without something.
        if self._missing and not self._has_network and _MISSING_ERROR.search(self._output[self._stderr]):
            raise self._refuse_missing(f"{self._label} reported an error")
        wake = None if report.wake < 0 else max(report.wake, self._now_us + 1)
        is_struck = self._machine is not None and self._machine.is_struck
        return self._take_turn(wake, is_settled=not report.interrupted and not is_struck)

    def _take_turn(self, wake: Micros | None = None, *, is_settled: bool = False) -> Turn:
        lines, self._lines = self._lines, []
        buffer = self._output[self._stderr]
        end = len(buffer) if self._status is not None else buffer.rfind(b"\n") + 1
        stderr = [line.decode(errors="replace") for line in buffer[:end].splitlines()]
        self._log_tail += stderr
        del buffer[:end]
        unsimulated, self._unsimulated = self._unsimulated, ()
        operations, self._operations = self._operations, []
        stalls, self._stalls = self._stalls, []
        imports, self._imports = self._imports, []
        watched, self._watched = self._watched, None
        skipped, self._skipped_breakpoint = self._skipped_breakpoint, ""
        missing, self._missing = self._missing, {}
        disk_effects, self._disk_effects = self._disk_effects, {}
        return Turn(
            lines,
            stderr,
            wake,
            unsimulated,
            tuple(operations),
            tuple(stalls),
            tuple(imports),
            watched,
            is_settled,
            skipped,
            tuple(missing),
            tuple(disk_effects),
            self._had_input,
        )

    def _refuse(self, message: str) -> NodeRefused:
        self.close()
        return NodeRefused(message, self._node, self._take_turn())

    def _refuse_missing(self, failure: str, turn: Turn | None = None) -> NodeRefused:
        features = ", ".join(self._missing if turn is None else turn.missing)
        return self._refuse(f"{failure}, after using {features}, which cannot be simulated; {USE_OWN}")

    def _describe_native_exit(self, report: Report | None) -> NodeError:
        """Blame the program only for an exit that the runtime reported, and did not cause."""
        self._transfer(0)
        self.close()
        if report is None:
            return self._refuse(f"the native runtime failed: {self._describe_exit()}; {USE_OWN}")
        if report.type == "fault":
            cause = f"{self._label} passed an invalid pointer to {report.call or 'the kernel'}"
            return self._refuse(f"either {cause}, or the native runtime has a bug; {USE_OWN}")
        self._status = os.waitstatus_to_exitcode(report.number)
        exited = self._describe_exit()
        return (
            self._refuse_missing(str(exited), exited.turn) if exited.turn.missing and not self._has_network else exited
        )

    def _describe_exit(self) -> NodeExited:
        self.close()
        assert self._status is not None
        turn = self._take_turn()
        is_native = self._runtime.name == "native"
        stderr = list(self._log_tail) if self._has_network else turn.stderr
        log_tail = (find_error(stderr),) if is_native else _trim_to_error(turn.stderr)
        if self._status > 0:
            how = describe_exit(self._status, log_tail).description
        elif is_native and self._status == -signal.SIGABRT:  # a failed assertion, or an uncaught exception
            how = f"was killed by {describe_exit(self._status, log_tail).description}"
        else:
            how = f"was killed by {signal_name(-self._status)}" if self._status else "exited with 0"
        error = NodeExited(f"{self._label} {how}", self._node, turn)
        error.status = self._status
        return error

    def _describe_hang(self, problem: str) -> NodeError:
        if not self._has_started and self._runtime.name == "protocol":
            return self._refuse(describe_unsupported(self._runtime))
        turn = self._take_turn()
        message = f"{self._label} {problem}: it loops without waiting, or blocks in a call that is not simulated"
        error = NodeHung(message, self._node, turn)
        error.stack = self._request_stack()
        if self._runtime.name == "native":  # it holds back stderr until a turn ends, or the stack is requested
            turn.stderr.extend(line for line in self._take_turn().stderr if HANG_MARK.decode() not in line)
        if watch := re.search(r'File "<watch (.+?)>"', "".join(error.stack)):
            return self._refuse(f"--watch {watch[1]} did not return within {self._busy_limit_s:g} s on {self._label}")
        self.close()
        return error

    def _request_stack(self) -> tuple[str, ...]:
        """Signal the runtime to print its stack, and return the frames of the user's code."""
        if self._runtime.name == "protocol":
            return ()
        request, start = _STACK_REQUESTS.get(self._runtime.name, (signal.SIGINT, b"KEYBOARD_INTERRUPT"))
        with suppress(ProcessLookupError):
            os.kill(self.pid, request)
        stderr = self._output[self._stderr]
        with suppress(KeyError):  # a node that floods stdout now blocks on it
            self._poll.unregister(self._stdout)
        # Python writes a stack one character at a time, so it can take thousands of reads.
        deadline_s = time.monotonic() + _STACK_TIMEOUT_S
        bytes_max = len(stderr) + _STACK_BYTES_MAX
        while time.monotonic() < deadline_s and len(stderr) < bytes_max:
            if not self._transfer(_STACK_QUIET_MS) and start in stderr:
                break
        if self._runtime.name == "native":
            return describe_stack(bytes(stderr), [process.pid for process in list_tree(self.pid)])
        text = stderr.decode(errors="replace")
        # Python lists every thread. All but the hung one are parked by the shim.
        threads = [
            thread for thread in re.split(r"(?m)^(?:Current t|T)hread 0x.*$", text) if " in park\n" not in thread
        ]
        frames = re.findall(r'(?m)^ +((?:File "|at ).*)$', "".join(threads))
        return tuple(frame for frame in frames if str(SHIMS_DIR) not in frame)


class _BusyTime:
    """Measures how long a process has computed or been blocked. A loaded machine must not make a node look hung."""

    def __init__(self, pid: int) -> None:
        self._pid = pid
        self._measured_s = time.monotonic()
        self._cpu_us: Micros | None = None
        self._total_s = 0.0

    def measure_s(self, *, was_held: bool = False) -> float:
        """Return the total. A process that `was_held` has waited for the simulator, which does not count."""
        now_s = time.monotonic()
        if now_s - self._measured_s >= _POLL_MS / 1e3:
            processes = list_tree(self._pid)
            cpu_us = measure_usage(processes).cpu_us
            if self._cpu_us is not None:
                is_running = was_held or measure_activity(processes).is_running
                self._total_s += (cpu_us - self._cpu_us) / SECOND if is_running else _POLL_MS / 1e3
            self._cpu_us = cpu_us
            self._measured_s = now_s
        return self._total_s


def _name_unsimulated(report: Report) -> str:
    if not report.paths:
        return report.feature
    return f"a writable file in {os.path.dirname(report.paths[0]).decode(errors='replace')} instead of {{data}}"


def _decode_operation(report: Report) -> FileOperation:
    return FileOperation(report.call, tuple(map(os.fsdecode, report.paths)), report.target)


def _choose_epoch_ns(seed: int, node: str) -> int:
    """Return the node's wall-clock time at virtual time 0.

    Many programs seed their random numbers with the time, so it differs between seeds and between nodes. Two nodes'
    clocks differ by less than any message takes, which keeps timestamps in causal order.
    """
    number = int(re.sub(r"\D", "", node) or 0) % NODES_MAX
    return (_EPOCH_S + seed % 1_000_000) * 10**9 + number * _EPOCH_STEP_NS


def _may_be_starting(processes: list[psutil.Process]) -> bool:
    """Return whether a program computes, or its wrapper script sleeps before the next command."""
    try:
        return measure_activity(processes).is_running or any(each.name() == "sleep" for each in processes)
    except psutil.NoSuchProcess:  # a command has just ended
        return True


def _launch(
    runtime: Runtime,
    node: str,
    settings: dict[str, str],
    streams: tuple[int, int, int],
    fresh: bool,
    overrides: Mapping[str, object],
    inherited: Mapping[str, str] | None,
) -> GuardedProcess | ForkedProcess:
    command: Sequence[str] = runtime.command
    if runtime.name == "native":
        command, environment = build_launch(find_build(), command, node, settings, overrides, inherited)
    elif runtime.name == "python" and not fresh:
        server = find_fork_server(runtime.command, runtime.cwd, build_environment(runtime, node))
        return ForkedProcess(server, settings, streams)
    else:
        environment = build_environment(runtime, node) | settings
    stdin, stdout, stderr = streams
    return GuardedProcess(command, cwd=runtime.cwd, env=environment, stdin=stdin, stdout=stdout, stderr=stderr)


def _trim_to_error(stderr: list[str]) -> tuple[str, ...]:
    """Drop the lines after the last error message. Node.js and Go print the stack after the message."""
    errors = [index for index, line in enumerate(stderr) if re.match(r"[\w.]*Error\b|panic: |fatal error: ", line)]
    return tuple(stderr[: errors[-1] + 1] if errors else stderr)


def _close_all(*descriptors: int) -> None:
    for descriptor in descriptors:
        os.close(descriptor)
