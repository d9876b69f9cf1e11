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

import hashlib
import os
import re
import signal
from collections import deque
from collections.abc import Sequence
from typing import Final, Self

import msgspec

from cluster.core.errors import EnvironmentFailed
from cluster.core.types import NODES_MAX, Micros
from cluster.server_file.passwords import mask_passwords
from cluster.user_systems.programs.crash_logs import DUMP_LINES_MAX
from cluster.user_systems.programs.options import advise_on_typescript
from cluster.user_systems.sim.disk.file_times import stamp, stamp_changes
from cluster.user_systems.sim.disk.machine import Machine
from cluster.user_systems.sim.runtimes.base import USE_NATIVE, USE_OWN, Runtime
from cluster.user_systems.sim.runtimes.pipes import BusyTime, PipedProcess
from cluster.user_systems.sim.runtimes.reader import InvalidReport, TurnReader
from cluster.user_systems.sim.runtimes.turns import (
    NodeDebugger,
    NodeError,
    NodeExited,
    NodeHung,
    NodeRefused,
    Report,
    Turn,
)
from cluster.user_systems.sim.setup import Stall

BUSY_LIMIT_S: Final = 5.0
_TURN_BYTES_MAX: Final = 64 * 1024 * 1024
_PLAIN_TURN_MS: Final = 20  # longer than most turns, and too short to delay the report of a hang
_EPOCH_S: Final = 1_700_000_000
_EPOCH_STEP_NS: Final = 1_001  # so that both the microseconds and the nanoseconds differ
_MISSING_ERROR: Final = re.compile(rb"[Ff]unction not implemented|ENOSYS|No such file|NoSuchFile")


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
        earliest_s: A wall-clock time, in seconds, that must have passed by virtual time 0.
        watches: The name and the Python expression of each field that the shim reports.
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
        earliest_s: int = 0,
        watches: Sequence[tuple[str, str]] = (),
        busy_limit_s: float = BUSY_LIMIT_S,
        debugger: NodeDebugger | None = None,
        label: str = "",
        secrets: Sequence[str] = (),
    ) -> None:
        self._secrets = secrets
        self._label = label or node
        self._debugger = debugger
        self._runtime = runtime
        self._node = node
        self._now_us = now_us
        self._busy_limit_s = busy_limit_s
        self.expects_hang = False  # an earlier run has already waited for this turn in vain
        self._has_started = False
        self._started_us: Micros = 0
        self._status: int | None = None
        self._reader = TurnReader(runtime, node, machine)
        self._machine = machine
        self._data_dir = data_dir
        self._epoch_ns = _choose_epoch_ns(seed, node, earliest_s)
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
        if machine is not None and machine.follows_mappings:
            settings["FAULTLINE_MAPPINGS"] = "1"
        if debugger is not None:
            settings["FAULTLINE_STOP"] = debugger.build_request(node, now_us)
        self.pipes = PipedProcess(runtime, node, settings, fresh=fresh)
        self._log_tail = deque[str](maxlen=DUMP_LINES_MAX)  # a server can take several turns to exit after an error

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.close()

    @property
    def pid(self) -> int:
        return self.pipes.child.pid

    @property
    def partial_output(self) -> bytes:
        """The output that the node has not yet ended with a newline."""
        return bytes(self.pipes.stdout)

    @property
    def _wall_clock_ns(self) -> int:
        return self._epoch_ns + self._now_us * 1_000

    def start(self, lab_us: Micros = 0) -> Turn:
        """Wait until the node is idle for the first time."""
        self._started_us = lab_us
        turn = self._read_turn()
        self._has_started = True
        return turn

    def tick(self, now_us: Micros, lines: Sequence[bytes], lab_us: Micros = 0) -> Turn:
        """Advance the node's clock, deliver `lines` (without line ends), and wait until the node is idle."""
        assert self._status is None, f"{self._label} is closed"
        self._reader.turn.had_input = bool(lines)
        self._now_us = now_us
        if self._debugger is not None:
            self._debugger.begin_turn(self._node, lab_us or now_us, self.pid, lines)  # a server's clock can drift
        tick = b'{"src":"clock","body":{"type":"tick","now":%d,"lines":%d}}\n' % (now_us, len(lines))
        self.pipes.write(tick + b"\n".join(lines) + b"\n" if lines else tick)
        return self._read_turn()

    def close(self) -> None:
        """Kill the process, if it is still running."""
        if self._status is None:
            self._status = -signal.SIGKILL
            try:
                if self._debugger is not None:
                    self._debugger.release(self.pid)
                self._status = self.pipes.child.kill()
                if self._runtime.has_network:  # a restarted server must not find the locks of its old children
                    self.pipes.await_hangup(self._busy_limit_s)
                if not self._runtime.keeps_file_times:
                    stamp(self._data_dir, self._wall_clock_ns)
            finally:
                self.pipes.close()

    def _read_turn(self) -> Turn:
        if self._machine is not None:
            self._machine.begin_step()
        self.pipes.transfer(_PLAIN_TURN_MS)
        if (wake := self._reader.take_plain_turn(self.pipes.stdout)) is not None:
            self.pipes.transfer(0)  # as in `_end_turn`
            is_struck = self._machine is not None and self._machine.is_struck
            return self._take_turn(wake if wake > self._now_us else self._now_us + 1, is_settled=not is_struck)
        try:
            return self._end_turn(self._await_last_report())
        except InvalidReport as error:
            raise self._refuse(f"{self._label} sent an invalid idle message: {error}") from None

    def _await_last_report(self) -> Report:
        busy = BusyTime(self.pipes.child)
        stdout = self.pipes.stdout
        received_bytes = stdout_bytes = 0
        while self.pipes.open_outputs:
            report = None
            if stdout.find(b"\n", stdout_bytes) >= 0 and (report := self._reader.take_report(stdout, self._now_us)):
                response = b""
                if report.type == "debug" and self._debugger is not None:
                    if not self._has_started:
                        self._debugger.begin_turn(self._node, self._started_us, self.pid, ())
                    response = self._debugger.respond(self._node, self._now_us, report).encode(errors="replace")
                    busy = BusyTime(self.pipes.child)
                elif report.type in ("exit", "fault"):
                    raise self._describe_native_exit(report)
                elif report.type == "shim_failed":
                    self.close()
                    raise EnvironmentFailed(report.text)
                elif report.type == "refused" or self._reader.follow_step(report):
                    return report
                self.pipes.write(response + b"\n")
            if received_bytes > _TURN_BYTES_MAX:
                raise self._describe_hang(f"wrote more than {_TURN_BYTES_MAX >> 20} MiB without becoming idle")
            was_held = report is not None or self.pipes.has_backlog
            if self._debugger is not None and self._debugger.is_inspected:
                self._debugger.attend()
            elif busy.measure_s(was_held=was_held) > (0 if self.expects_hang else self._busy_limit_s):
                raise self._describe_hang(f"did not become idle within {self._busy_limit_s:g} s of real time")
            stdout_bytes = len(stdout)
            received_bytes += self.pipes.transfer()
        raise self._describe_native_exit(None) if self._runtime.reports_exit else self._describe_exit()

    def _end_turn(self, report: Report) -> Turn:
        if report.type == "refused":
            advice = f"; {self._runtime.advise_on_refusal(report.feature)}"
            if not self._has_started and any(os.path.basename(word) == "tsx" for word in self._runtime.command):
                advice = advise_on_typescript(self._runtime.command) or advice  # tsx itself needs a subprocess
            raise self._refuse(f"{self._label} uses {report.feature}, which cannot be simulated{advice}")
        turn = self._reader.turn
        if turn.operations and not self._runtime.keeps_file_times:
            stamp_changes(self._data_dir, turn.operations, self._wall_clock_ns)
        self.pipes.transfer(0)  # stderr was written before the report, and one read empties a pipe
        # One thread may have died. A server, though, often logs that it does without something.
        if turn.missing and not self._runtime.has_network and _MISSING_ERROR.search(self.pipes.stderr):
            raise self._refuse_missing(f"{self._label} reported an error", turn)
        wake = None if report.wake < 0 else max(report.wake, self._now_us + 1)
        is_struck = self._machine is not None and self._machine.is_struck
        return self._take_turn(wake, is_settled=not report.interrupted and not is_struck)

    def _take_turn(self, wake: Micros | None = None, *, is_settled: bool = False) -> Turn:
        turn, self._reader.turn = self._reader.turn, Turn()
        turn.wake = wake
        turn.is_settled = is_settled
        if buffer := self.pipes.stderr:
            end = len(buffer) if self._status is not None else buffer.rfind(b"\n") + 1
            turn.stderr = [line.decode(errors="replace") for line in buffer[:end].splitlines()]
            self._log_tail += turn.stderr
            del buffer[:end]
        return turn

    def _refuse(self, message: str) -> NodeRefused:
        self.close()
        return NodeRefused(message, self._node, self._take_turn())

    def _refuse_missing(self, failure: str, turn: Turn) -> NodeRefused:
        features = ", ".join(turn.missing)
        return self._refuse(f"{failure}, after using {features}, which cannot be simulated; {USE_OWN}")

    def _describe_native_exit(self, report: Report | None) -> NodeError:
        """Blame the program only for an exit that the runtime reported, and did not cause."""
        self.pipes.transfer(0)
        self.close()
        if report is None:
            return self._refuse(f"the native runtime failed: {self._describe_exit()}; {USE_OWN}")
        if report.type == "fault":
            cause = f"{self._label} passed an invalid pointer to {report.call or 'the kernel'}"
            return self._refuse(f"either {cause}, or the native runtime has a bug; {USE_OWN}")
        self._status = os.waitstatus_to_exitcode(report.number)
        exited = self._describe_exit()
        if exited.turn.missing and not self._runtime.has_network:
            return self._refuse_missing(str(exited), exited.turn)
        return exited

    def _describe_exit(self) -> NodeExited:
        self.close()
        assert self._status is not None
        turn = self._take_turn()
        lines = self._log_tail if self._runtime.has_network else turn.stderr
        stderr = [mask_passwords(line, self._secrets) for line in lines]
        error = NodeExited(f"{self._label} {self._runtime.describe_exit(self._status, stderr)}", self._node, turn)
        error.status = self._status
        return error

    def _describe_hang(self, problem: str) -> NodeError:
        if not self._has_started and self._runtime.is_guess:
            name = os.path.basename(self._runtime.program or self._runtime.command[0])
            reason = "only Python, Node.js and Go source code have a shim"
            return self._refuse(f"{name} does not speak tick/idle, and {reason}; {USE_NATIVE}")
        turn = self._take_turn()
        message = f"{self._label} {problem}: {self._runtime.hang_causes}"
        error = NodeHung(message, self._node, turn)
        if self._runtime.stack_request:
            request, mark = self._runtime.stack_request
            response = self.pipes.request_stack(request, mark, self.pid)
            if self._runtime.buffers_stderr:
                turn.stderr += (line for line in self._take_turn().stderr if mark.decode() not in line)
            error.stack = self._runtime.parse_stack(response, self.pid, self.pipes.request_stack)
        if watch := re.search(r'File "<watch (.+?)>"', "".join(error.stack)):  # allow(prose): Python's traceback
            return self._refuse(f"--watch {watch[1]} did not return within {self._busy_limit_s:g} s on {self._label}")
        self.close()
        return error


def _choose_epoch_ns(seed: int, node: str, earliest_s: int) -> int:
    """Return the node's wall-clock time at virtual time 0.

    Many programs seed their random numbers with the time, so it differs between seeds and between nodes. Two nodes'
    clocks differ by less than any message takes, which keeps timestamps in causal order.
    """
    number = int(re.sub(r"\D", "", node) or 0) % NODES_MAX
    return (max(_EPOCH_S, earliest_s) + seed % 1_000_000) * 10**9 + number * _EPOCH_STEP_NS
