"""Records the trainee's shell commands in the drill's journal, from the records that `startup.sh` writes."""

from __future__ import annotations

import errno
import re
import signal
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from msgspec.structs import replace

from cluster.runtime.platform.processes import read_process
from cluster.text.escaping import escape_line
from scenarios.drill.engine.action_records import ActionRecord
from scenarios.drill.engine.journal import Journal
from scenarios.drill.trainee.actions import DrillAction, Verb

COMMAND_CHARS_MAX = 2_000
_EVENT_CHARS_MAX = 150
_RECORD = re.compile(r"(begin|end) ([0-9]{1,9}) +([0-9]{1,9})\*? *(.*)", re.DOTALL)
_LIBEDIT_HEADER = "_HiStOrY_V2_\n"
_DISK_ERRORS = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG, errno.EIO, errno.EROFS)
_LEAVING = ("exit", "logout")


class CommandLog:
    """Calls `on_end` whenever a command has ended."""

    def __init__(self, folder: Path, journal: Journal, on_end: Callable[[], None]) -> None:
        self._folder = folder
        self._journal = journal
        self._on_end = on_end
        self._offset = 0
        self._histories: dict[Path, list[str]] = {}
        self._polled_s = journal.now_s()
        self._running: dict[str, int] = {}  # the index of each shell's command in the journal, by PID
        self._last_numbers: dict[str, str] = {}
        self._is_announcing = False
        self._has_write_error = False
        journal.listeners.append(self._show_event)

    def _show_event(self, text: str) -> None:
        """Let the shells print an event at their next prompt, since the trainee may not see the console."""
        if not self._is_announcing:
            try:
                with (self._folder / "events").open("a", encoding="utf-8") as file:
                    file.write(f"[drill] {_shorten(text, _EVENT_CHARS_MAX)}\n")
            except OSError as error:
                self.report_write_error(error)

    def report_write_error(self, error: OSError) -> None:
        """Warn the trainee, once, that the shell's files have lost output."""
        if self._has_write_error or error.errno not in _DISK_ERRORS:  # the trainee may delete or replace any file
            return
        self._has_write_error = True
        with suppress(OSError):
            (self._folder / "incomplete").touch()  # unlike an event, an empty file fits on a full disk
        self._announce_outside_shells(f"the shell's logs are incomplete: {self._folder}: {error.strerror}")

    def _announce_outside_shells(self, text: str) -> None:
        self._is_announcing = True
        self._journal.announce(text)
        self._is_announcing = False

    def begin(self, command: str, at_s: float) -> int:
        """Record that a command has started, and return its index in the journal."""
        action = DrillAction(Verb.SHELL.value, _shorten(command))
        self._journal.actions.append(ActionRecord(at_s, action, "still running"))
        return len(self._journal.actions) - 1

    def end(self, index: int, exit_code: int, typed: str = "") -> None:
        """Complete a command's record. `typed` is what the trainee entered at the command's own prompt."""
        record = self._journal.actions[index]
        if typed:
            record = replace(
                record, action=replace(record.action, argument=_shorten(f"{record.action.argument} ▸ {typed}"))
            )
        record = replace(record, result=f"exit {exit_code}", exit_code=exit_code, ended_s=self._journal.now_s())
        self._journal.actions[index] = record
        self._announce_outside_shells(record.description)
        self._on_end()

    def poll(self) -> None:
        """Read the new records. A command's recorded period includes its true one, however late this is called."""
        since_s, self._polled_s = self._polled_s, self._journal.now_s()
        killed = [shell for shell in self._running if read_process(int(shell)) is None]
        for record in (*self._read_records(), *(f"end {shell} {128 + signal.SIGKILL}" for shell in killed)):
            if (found := _RECORD.fullmatch(record)) is None:
                continue
            kind, shell, number, command = found.groups()
            if kind == "end" and shell in self._running:
                index = self._running.pop(shell)
                self.end(index, int(number), self._read_client_input(self._journal.actions[index].action.argument))
            elif kind == "begin" and self._last_numbers.get(shell) != number and command.strip() not in _LEAVING:
                self._last_numbers[shell] = number  # bash reports a command twice
                self._running[shell] = self.begin(command, since_s)

    def _read_records(self) -> list[str]:
        try:
            with (self._folder / "commands").open("rb") as file:
                file.seek(self._offset)
                *records, _ = file.read().split(b"\0")
        except OSError:  # the trainee has deleted it
            return []
        self._offset += sum(len(record) + 1 for record in records)
        return [record.decode(errors="replace") for record in records]

    def _read_client_input(self, command: str) -> str:
        """Return what the clients in a command, such as psql and redis-cli, have added to their history files."""
        added = []
        for path in sorted((self._folder / "home").glob(".*_history")):
            if path.name[1:].removesuffix("_history") not in command.replace("-", ""):
                continue  # another command may be writing to it
            with suppress(OSError):
                lines = path.read_text(encoding="utf-8", errors="replace").removeprefix(_LIBEDIT_HEADER).splitlines()
                known = self._histories.get(path, [])
                while known != lines[: len(known)]:  # a full history drops its oldest lines
                    known = known[1:]
                added += lines[len(known) :]
                self._histories[path] = lines
        # libedit escapes spaces, and psql stores a line break as \x01.
        return " ▸ ".join(re.sub(r"\\040|\x01", " ", line) for line in added)


def _shorten(text: str, chars_max: int = COMMAND_CHARS_MAX) -> str:
    line = escape_line(text.strip())
    return line if len(line) <= chars_max else f"{line[:chars_max]}…"
