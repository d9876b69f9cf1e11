"""Records the trainee's shell commands in the drill's journal, from the records that `startup.sh` writes.

A statement at a client's prompt gets its own record if the client logs it at once. Input that a client saves only when
it exits is added to the client's record, and marked as undated.
"""

import errno
import re
import signal
from collections.abc import Callable, Sequence
from contextlib import suppress
from math import ceil
from pathlib import Path
from typing import NamedTuple

from msgspec import UNSET
from msgspec.structs import replace

from cluster.runtime.platform.processes import read_process
from cluster.server_file.passwords import mask_credentials, mask_shell_command
from cluster.text.escaping import escape_line
from cluster.text.phrases import shorten
from scenarios.drill.engine.journal import Journal
from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import DrillAction, Verb
from scenarios.drill.servers.shell.variables import mask_app_arguments

COMMAND_CHARS_MAX = 2_000
_EVENT_CHARS_MAX = 150
_RECORD = re.compile(r"(begin|end) ([0-9]{1,9}) +([0-9]{1,9})\*? *(.*)", re.DOTALL)
_END_OF_INPUT = re.compile(r"([0-9]{1,9}) ([0-9]{1,15})")
# Shell words that neither run another command nor redirect output.
_PLAIN_ARGUMENTS = r"""(?: (?>[^;&|<>()`'"\\\n]|\\.|'[^']*'|"(?:(?!\$\()[^"`\\]|\\.)*")*+)?"""
_PSQL_QUERY = re.compile(rb"^[/*]\*+ QUERY \*+/?\n(.*?)\n[/*]\*{20,}/?\n", re.DOTALL | re.MULTILINE)
_QUERY_BYTES_MAX = 64 * 1024
_LIBEDIT_HEADER = "_HiStOrY_V2_\n"
_DISK_ERRORS = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG, errno.EIO, errno.EROFS)
_LEAVING = ("exit", "logout", "quit", "\\q")


class _ClientLogs(NamedTuple):
    """What the clients in one shell have logged: all of redis-cli's history, and the unread part of psql's log."""

    history: bytes
    queries: bytes


class CommandLog:
    """Calls `on_end` whenever a command has ended, or a client has logged a statement."""

    def __init__(
        self, folder: Path, journal: Journal, on_end: Callable[[], None], passwords: Sequence[str] = ()
    ) -> None:
        self._passwords = passwords
        self._folder = folder
        self._journal = journal
        self._actor = journal.host_actor or UNSET
        self._on_end = on_end
        actions = "|".join((folder / "actions").read_text(encoding="utf-8").split())
        self._only_actions = re.compile(rf"(?:\s*(?:{actions}){_PLAIN_ARGUMENTS}(?:;|&&|\n|\Z))+")
        self._offset = 0
        self._query_offsets: dict[str, int] = {}  # by the shell's PID
        self._commands_with_queries: set[int] = set()
        self._histories: dict[Path, list[str]] = {}
        self._polled_s = journal.now_s()
        self._running: dict[str, int] = {}  # the index of each shell's command in the journal, by PID
        self._last_numbers: dict[str, str] = {}
        self._is_announcing = False
        self._has_write_error = False
        journal.listeners.append(self._show_event)

    def _show_event(self, text: str) -> None:
        """Let the shells print an event at their next prompt, since the trainee may not see the console."""
        is_own_action = any(
            text == record.description and record.actor == self._actor for record in self._journal.actions[-1:]
        )
        if not self._is_announcing and not is_own_action:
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

    def _mask(self, text: str) -> str:
        return mask_credentials(text, self._passwords)

    def begin(self, command: str, at_s: float) -> int | None:
        """Record that a command has started, and return its index in the journal; None if the console records it."""
        if self._only_actions.fullmatch(command.strip()):
            return None
        masked = mask_shell_command(mask_app_arguments(command), self._passwords)
        action = DrillAction(Verb.SHELL.value, _shorten(masked))
        self._journal.actions.append(ActionRecord(at_s, action, "still running", actor=self._actor))
        return len(self._journal.actions) - 1

    def end(self, index: int | None, exit_code: int, typed: str = "") -> None:
        """Complete a command's record. `typed` is the undated input at the command's own prompt."""
        if index is None:
            return
        record = self._journal.actions[index]
        result = f"exit {exit_code}"
        if typed:
            result += f"; input undated, within {ceil(self._journal.now_s() - record.at_s)} s of the client's start"
            record = replace(
                record,
                action=replace(record.action, argument=_shorten(f"{record.action.argument} ▸ {self._mask(typed)}")),
            )
        record = replace(record, result=result, exit_code=exit_code, ended_s=self._journal.now_s())
        self._journal.actions[index] = record
        self._announce_outside_shells(record.description)
        self._on_end()

    def poll(self) -> None:
        """Read the new records. A command's recorded period includes its true one, however late this is called."""
        since_s = self._polled_s
        now_s = self._journal.now_s()
        killed = [shell for shell in self._running if read_process(int(shell)) is None]
        for record in (*self._read_records(), *(f"end {shell} {128 + signal.SIGKILL}" for shell in killed)):
            if (found := _RECORD.fullmatch(record)) is None:
                continue
            kind, shell, number, rest = found.groups()
            if kind == "end" and shell in self._running:
                self._record_statements(shell, self._read_final_logs(shell, rest), since_s)
                ended = self._running.pop(shell)
                self.end(ended, int(number), self._read_undated_input(ended))
            elif kind == "begin" and self._last_numbers.get(shell) != number and rest.strip() not in _LEAVING:
                self._last_numbers[shell] = number  # bash reports a command twice
                if (index := self.begin(rest, since_s)) is not None:
                    self._running[shell] = index
        logs = {shell: self._read_logs(shell) for shell in self._running}
        if b"\0" in _read_from(self._folder / "commands", self._offset):
            return  # another command may have written to the logs just now, which the next poll will show
        self._polled_s = now_s
        for shell in self._running:
            self._record_statements(shell, logs[shell], since_s)

    def _read_logs(self, shell: str) -> _ClientLogs:
        history = _read_from(self._folder / f"{shell}.history", 0)
        queries = _read_from(self._folder / f"{shell}.queries", self._query_offsets.get(shell, 0))
        return _ClientLogs(history, queries)

    def _read_final_logs(self, shell: str, end_of_input: str) -> _ClientLogs:
        """Return the logs as they were when a command ended. `end_of_input` is the rest of its record."""
        logs = self._read_logs(shell)
        if (found := _END_OF_INPUT.fullmatch(end_of_input)) is None:  # the shell has exited, so no command follows
            return logs
        prompt, query_bytes = found.groups()
        history = _read_from(self._folder / f"{shell}.history.{prompt}", 0)
        unread_bytes = max(0, int(query_bytes) - self._query_offsets.get(shell, 0))
        return _ClientLogs(history, logs.queries[:unread_bytes])

    def _record_statements(self, shell: str, logs: _ClientLogs, since_s: float) -> None:
        index = self._running[shell]
        command = self._journal.actions[index].action.argument
        statements = self._take_new_lines(self._folder / f"{shell}.history", logs.history)
        for query in self._take_queries(shell, logs.queries):
            self._commands_with_queries.add(index)
            if _shorten(self._mask(query)) not in command:  # psql also logs the argument of -c
                statements.append(query.replace("\n", " "))
        if typed := _join_input(statements):
            action = DrillAction(Verb.SHELL.value, _shorten(f"{command} ▸ {self._mask(typed)}"))
            self._journal.add_action(
                ActionRecord(since_s, action, "entered", actor=self._actor, ended_s=self._journal.now_s())
            )
            self._on_end()

    def _take_queries(self, shell: str, data: bytes) -> list[str]:
        offset = self._query_offsets.get(shell, 0)
        queries = list(_PSQL_QUERY.finditer(data))
        # Skip the results, which psql logs too, but not a query that it is still writing.
        self._query_offsets[shell] = offset + max(queries[-1].end() if queries else 0, len(data) - _QUERY_BYTES_MAX)
        return [query[1].decode(errors="replace") for query in queries]

    def _read_records(self) -> list[str]:
        *records, _ = _read_from(self._folder / "commands", self._offset).split(b"\0")
        self._offset += sum(len(record) + 1 for record in records)
        return [record.decode(errors="replace") for record in records]

    def _read_undated_input(self, index: int) -> str:
        """Return what the clients in a command have added to their history files in the home directory."""
        command = self._journal.actions[index].action.argument
        added = []
        for path in sorted((self._folder / "home").glob(".*_history")):
            if path.name[1:].removesuffix("_history") in command.replace("-", ""):  # not another command's file
                added += self._take_new_lines(path, _read_from(path, 0))
        # libedit escapes spaces and backslashes, and psql stores a line break as \x01.
        added = [re.sub(r"\\040|\x01|\\\^A", " ", line).replace("\\134", "\\") for line in added]
        if index in self._commands_with_queries:  # psql's log lacks only the backslash commands
            added = [line for line in added if line.lstrip().startswith("\\")]
        return _join_input(added)

    def _take_new_lines(self, path: Path, data: bytes) -> list[str]:
        """Return the new lines of a history file, which now contains `data`."""
        *lines, _ = data.decode(errors="replace").removeprefix(_LIBEDIT_HEADER).split("\n")
        known = self._histories.get(path, [])
        if lines == known[: len(lines)]:  # it is unchanged, or the client is rewriting it
            return []
        while known != lines[: len(known)]:  # a full history drops its oldest lines
            known = known[1:]
        self._histories[path] = lines
        return lines[len(known) :]


def _join_input(lines: list[str]) -> str:
    return " ▸ ".join(line for line in map(str.strip, lines) if line not in _LEAVING)


def _read_from(path: Path, offset: int) -> bytes:
    try:
        with path.open("rb") as file:
            file.seek(offset)
            return file.read()
    except OSError:  # the trainee may delete any file
        return b""


def _shorten(text: str, chars_max: int = COMMAND_CHARS_MAX) -> str:
    line = escape_line(text.strip())
    return shorten(line, chars_max)
