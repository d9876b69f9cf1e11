"""Saves each program's stderr to its log file, and also reports the lines as events, up to a rate limit."""

import asyncio
import os
from collections import Counter, defaultdict
from collections.abc import Callable, Container, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from cluster.check.states.lines import LINE_BYTES_MAX
from cluster.clock.monotonic import now_us
from cluster.core.types import SECOND, Micros, NodeId
from cluster.server_file.passwords import MaskedStream, mask_passwords
from cluster.telemetry.event_types.traffic import STDERR_CHARS_MAX, StderrLine, StderrLogged
from cluster.text.input_files import starts_with
from cluster.text.output_files import PRIVATE_MODE, write_new_file
from cluster.text.output_marks import LOG_HEADER
from cluster.user_systems.protocol.control import ProblemKind
from cluster.user_systems.protocol.outbox import Outbox
from cluster.user_systems.router.pipes import count_reads, read_available

LOG_BYTES_MAX: Final = 32 * 1024 * 1024  # at this size, NAME.log is rotated to NAME.log.1
LINES_PER_S_MAX: Final = 1_000  # per node
_BATCH_LINES_MAX = 500


class StderrLog:
    """Writes each node's output to NAME.log, where NAME is the node's entry in `names` or else its ID.

    The lines of the processes in `unreported` are only saved. When a log first loses output, a warning goes
    to `outbox`. The files and events have the `passwords` masked, but `take_state_line` receives the real line.

    Attributes:
        take_state_line: Receives each line that may report a node's state. If it returns true, the line is only saved.
        on_line: Receives each reported line that is not blank.
    """

    def __init__(
        self,
        directory: Path,
        outbox: Outbox,
        names: Mapping[NodeId, str] | None = None,
        unreported: Container[str] = (),
        passwords: Sequence[str] = (),
    ) -> None:
        self._passwords = passwords
        self._streams = defaultdict[NodeId, MaskedStream](lambda: MaskedStream(passwords))
        self._outbox = outbox
        self._truncated: set[NodeId] = set()
        self._directory = directory
        self._names = names or {}
        self._unreported = unreported
        self._files: dict[NodeId, int] = {}
        self._partial: dict[NodeId, bytes] = {}
        self._lines: list[StderrLine] = []
        self._skipped = 0
        self._second = 0
        self._lines_this_second = Counter[NodeId]()
        self.take_state_line: Callable[[NodeId, bytes], bool] | None = None
        self.on_line: Callable[[NodeId, str], None] = lambda _node, _line: None
        self.last_lines: dict[NodeId, str] = {}  # each running process's last reported line that is not blank

    def append(self, node: NodeId, data: bytes, now_us: Micros) -> None:
        """Handle a node's output. Empty `data` marks the end of a process's output."""
        try:
            self._save(node, self._streams[node].feed(data))
        except OSError as error:  # a full disk must not end the run
            self._report_truncation(node, f"cannot write to {self._directory}: {error.strerror}")
        if node in self._unreported:
            return
        output = self._partial.pop(node, b"") + data
        *lines, partial = output.split(b"\n")
        take_state_line = self.take_state_line if b"faultline" in output.lower() else None
        if take_state_line is not None:  # not for the unfinished line of a process that was killed
            lines = [line for line in lines if not take_state_line(node, line)]
        if data:
            # Masks shorten a line, so that its event can reach far beyond the start.
            needs_whole_line = take_state_line is not None or bool(self._passwords)
            self._partial[node] = partial[: 2 * LINE_BYTES_MAX if needs_whole_line else 4 * STDERR_CHARS_MAX]
        elif partial:
            lines.append(partial)
        if now_us // SECOND != self._second:
            self._second = now_us // SECOND
            self._lines_this_second.clear()
        reported = lines[: LINES_PER_S_MAX - self._lines_this_second[node]]
        self._lines_this_second[node] += len(reported)
        self._skipped += len(lines) - len(reported)
        for line in reported:
            text = mask_passwords(line.decode(errors="replace"), self._passwords).rstrip()[:STDERR_CHARS_MAX]
            self._lines.append(StderrLine(now_us, node, text))
            if text:
                self.last_lines[node] = text
                self.on_line(node, text)
        if not data:
            self.last_lines.pop(node, None)

    def _save(self, node: NodeId, data: bytes) -> None:
        name = self._names.get(node, node)
        if node not in self._files:
            self._files[node] = os.open(self._directory / f"{name}.log", os.O_CREAT | os.O_WRONLY | os.O_APPEND, 0o600)
        descriptor = self._files[node]
        while data:  # on a full disk, only the write after a partial one fails
            data = data[os.write(descriptor, data) :]
        if os.lseek(descriptor, 0, os.SEEK_CUR) > LOG_BYTES_MAX:
            os.close(self._files.pop(node))
            rotated = self._directory / f"{name}.log.1"
            if rotated.exists():
                self._report_truncation(node, f"its start was discarded after {2 * LOG_BYTES_MAX >> 20} MiB")
            current = self._directory / f"{name}.log"
            current.replace(rotated)
            if starts_with(rotated, LOG_HEADER):  # by this mark, a later lab knows that it may append
                write_new_file(current, LOG_HEADER, PRIVATE_MODE)

    def _report_truncation(self, node: NodeId, cause: str) -> None:
        if node not in self._truncated:
            self._truncated.add(node)
            text = f"{self._names.get(node, node)}.log is incomplete: {cause}"
            self._outbox.report_problem("", f"log of {node}", text, ProblemKind.INCOMPLETE_FILE)

    def take(self, now_us: Micros) -> list[StderrLogged]:
        """Return the lines collected since the last call, as events."""
        events = [
            StderrLogged(now_us, tuple(self._lines[start : start + _BATCH_LINES_MAX]), 0 if start else self._skipped)
            for start in range(0, max(len(self._lines), bool(self._skipped)), _BATCH_LINES_MAX)
        ]
        self._lines = []
        self._skipped = 0
        return events


class OutputReader:
    """Passes the output from the processes' pipes to `log`."""

    def __init__(self, log: StderrLog) -> None:
        self._log = log
        self._open: dict[int, str] = {}  # pipe -> process
        self._all_closed = asyncio.Event()
        self._all_closed.set()

    def watch(self, process: str, pipe: int) -> None:
        """Read from `pipe` until its end, and then close it."""
        self._open[pipe] = process
        self._all_closed.clear()
        asyncio.get_running_loop().add_reader(pipe, self._read, pipe)

    def drain(self, process: str) -> None:
        """Read what an exited process has left in its pipe."""
        for pipe in [pipe for pipe, name in self._open.items() if name == process]:
            for _ in range(count_reads(pipe) + 1):  # one more finds the end
                self._read(pipe)

    async def wait_until_closed(self, timeout_s: float) -> None:
        with suppress(TimeoutError):
            await asyncio.wait_for(self._all_closed.wait(), timeout_s)

    def _read(self, pipe: int) -> None:
        data = read_available(pipe) if pipe in self._open else None
        if data is not None:
            self._log.append(self._open[pipe], data, now_us())
        if data == b"":
            asyncio.get_running_loop().remove_reader(pipe)
            os.close(pipe)
            del self._open[pipe]
            if not self._open:
                self._all_closed.set()
