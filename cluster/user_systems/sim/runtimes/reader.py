"""`TurnReader`: separates a node's messages from its reports, and collects both in a `Turn`."""

import os
import re
from typing import Final

import msgspec

from cluster.core.errors import UNDECODABLE
from cluster.core.types import Micros
from cluster.user_systems.sim.disk.machine import Machine
from cluster.user_systems.sim.disk.model import FileOperation
from cluster.user_systems.sim.runtimes.base import Runtime
from cluster.user_systems.sim.runtimes.native.settings import OPTIONAL_HOST_FILE
from cluster.user_systems.sim.runtimes.turns import Report, Turn, Watched
from cluster.user_systems.sim.setup import Stall

# The shims' form of a report. It may follow a partial line, which the node completes in a later turn.
_REPORT_START: Final = b'{"dest":"clock",'
_IDLE_START: Final = _REPORT_START + b'"body":{"type":"idle","wake":'
_WAKE_DIGITS_MAX: Final = 18  # the decoder decides about a number that may exceed 64 bits


class _Envelope(msgspec.Struct):
    dest: str
    body: msgspec.Raw


_decode_envelope: Final = msgspec.json.Decoder(_Envelope).decode
_decode_body: Final = msgspec.json.Decoder(Report).decode


class InvalidReport(Exception):
    """The node broke the tick/idle protocol."""


class TurnReader:
    """Fills in `turn`, and passes the file operations on to `machine`."""

    def __init__(self, runtime: Runtime, node: str, machine: Machine | None) -> None:
        self._runtime = runtime
        self._node = node
        self._machine = machine
        self.turn = Turn()

    def take_plain_turn(self, buffer: bytearray) -> Micros | None:
        """If `buffer` has only messages and then `idle` with a timer, take them and return its time.

        This is a shortcut for `take_report` and `follow_step`, which applies to most turns.
        """
        if self._machine is not None and self._machine.aim is not None:  # each message is a crash point
            return None
        output, _, end = bytes(buffer).partition(_IDLE_START)
        wake = end[:-3]
        if end[-3:] != b"}}\n" or not wake.isdigit() or len(wake) > _WAKE_DIGITS_MAX:
            return None
        if output:
            if output[-1:] != b"\n" or output.find(b'"clock"') >= 0:
                return None
            self.turn.lines += output[:-1].split(b"\n")
        buffer.clear()
        return int(wake)

    def take_report(self, buffer: bytearray, now_us: Micros) -> Report | None:
        """Move complete lines from `buffer` to the turn, up to a report after which the node waits."""
        lines = bytes(buffer).split(b"\n")
        buffer[:] = lines.pop()
        partial = b""
        for index, line in enumerate(lines):
            start = max(0, line.rfind(_REPORT_START))
            report = _decode_report(line[start:]) if line.find(b'"clock"') >= 0 else None  # `in` is slower for bytes
            if report is None:
                self.turn.lines.append(partial + line)
                partial = b""
                continue
            partial += line[:start]
            self.turn.has_reports |= report.type != "idle"
            if report.type == "unsimulated":
                self.turn.unsimulated += (_name_unsimulated(report),)
                self.turn.has_changed_host |= bool(report.paths)
            elif report.type == "stall":
                location = report.location or f"{report.call}() in thread {report.thread.decode(errors='replace')!r}"
                self.turn.stalls.append(Stall(self._node, now_us, report.number, location))
            elif report.type == "spin":
                self.turn.busy_thread = _name_thread(report)
            elif report.type == "missing":
                self._record_missing(report)
            elif report.type == "breakpoint":
                self.turn.skipped_breakpoint = report.location
            elif report.type == "import":
                self.turn.imports += filter(self._runtime.is_dependency, map(os.fsdecode, report.paths))
            elif report.type == "watch":
                self.turn.watched = Watched(report.values, report.errors)
            elif report.type in ("outside", "outside_name", "temporary", "finished", "synced", "disk_effect"):
                self._record_disk_report(report)
            elif report.type == "file" and self._machine is None:
                self.turn.operations.append(_decode_operation(report))
            else:
                buffer[:0] = partial + b"\n".join([*lines[index + 1 :], b""])
                return report
        buffer[:0] = partial
        return None

    def follow_step(self, report: Report) -> bool:
        """Pass a report after which the node waits to the machine. Return whether the turn is over."""
        if self._machine is None:
            return True
        if report.type == "done":
            if not self.turn.operations:
                raise InvalidReport("its type is 'done'")
            self._machine.finish_operation(self.turn.operations[-1])
            return False
        operation = _decode_operation(report) if report.type == "file" else None
        sent_count = self._machine.find_crash(len(self.turn.lines), operation)
        if sent_count is not None:
            del self.turn.lines[sent_count:]
        if sent_count is not None or operation is None:
            return True
        self.turn.operations.append(operation)
        self._machine.begin_operation(operation)
        return False

    def _record_disk_report(self, report: Report) -> None:
        if report.type == "disk_effect":
            self.turn.disk_effects[report.text] = None
        elif report.type == "outside_name":
            self.turn.has_changed_host = True
        elif report.type == "temporary":
            self.turn.temporary_files += tuple(path.decode(errors="replace") for path in report.paths)
        elif self._machine is None:
            return
        elif report.type == "outside":
            self._machine.record_outside(report.file)
        elif report.type == "synced":
            self._machine.complete_sync(report.number, report.result)
        elif self.turn.operations:
            self._machine.finish_operation(self.turn.operations[-1])

    def _record_missing(self, report: Report) -> None:
        if not report.paths:
            feature = f"the system call {report.call or report.number}"
            if feature not in self.turn.missing:
                self.turn.missing[feature] = None
                self.turn.missing_calls += (feature,)
        elif OPTIONAL_HOST_FILE.fullmatch(path := report.paths[0].decode(errors="replace")):
            self.turn.optional_files[path] = None
        else:
            self.turn.missing[re.sub(r"(?<=/)\d+(?=/)", "PID", path)] = None


def _decode_report(line: bytes) -> Report | None:
    try:
        envelope = _decode_envelope(line)
    except UNDECODABLE:  # the engine reports malformed messages
        return None
    try:
        return _decode_body(envelope.body) if envelope.dest == "clock" else None
    except UNDECODABLE as error:
        raise InvalidReport(error) from None


def _name_thread(report: Report) -> str:
    """Include the order of creation, because most threads just inherit the program's name."""
    name = report.thread.decode(errors="replace")
    return f"thread {report.number + 1} ({name!r})" if report.number else f"main thread ({name!r})"


def _name_unsimulated(report: Report) -> str:
    if not report.paths:
        return report.feature
    return f"a writable file in {os.path.dirname(report.paths[0]).decode(errors='replace')} instead of {{data}}"


def _decode_operation(report: Report) -> FileOperation:
    return FileOperation(report.call, tuple(map(os.fsdecode, report.paths)), report.target)
