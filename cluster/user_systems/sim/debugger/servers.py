"""Reruns a server file, and opens gdb or pdb in one of its servers.

A server has no handler with a known name. gdb therefore stops in the native runtime, inside the system call that makes
the step visible, such as the write of a log line. It then selects the innermost frame of the user's code.
In a Python server, it starts pdb instead. If pdb does not reach a prompt, another rerun opens gdb.
"""

# allow-file(prose): parses the output of gdb and pdb

import os
import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final

from cluster.check.states.lines import find_update, parse_update
from cluster.check.states.log import InvalidState
from cluster.core.errors import UsageError
from cluster.core.types import MS, Micros, NodeId
from cluster.debugger.user_systems.run import ObservedRun
from cluster.debugger.user_systems.servers import select_notes
from cluster.debugger.user_systems.states import find_state_change
from cluster.server_file.passwords import MASK
from cluster.text.plaintext import mask_controls
from cluster.user_systems.programs.options import PYTHON_NAME
from cluster.user_systems.sim.debugger.native import NativeDebugger, PlaceNotReached
from cluster.user_systems.sim.debugger.python_prompt import run_pdb
from cluster.user_systems.sim.debugger.source import Console, RerunEnded
from cluster.user_systems.sim.debugger.stops import Stop
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.run.outcome import Output
from cluster.user_systems.sim.runtimes.children import list_tree
from cluster.user_systems.sim.runtimes.native.gdb import Gdb, list_images
from cluster.user_systems.sim.runtimes.turns import Report
from cluster.user_systems.sim.setup import ProgramSetup

_WRITE: Final = "*write_output"  # at its first instruction, the arguments are still in their registers
_READ: Final = "*copy_message if (char) $r8 && $rcx"  # a socket copies some bytes into the program's buffer
_PDB_START_US: Final[Micros] = 250 * MS  # the scheduler can stall a thread while it imports pdb
_UNREAD_US: Final[Micros] = 250 * MS  # a packet waits in its socket while the server sleeps or syncs
_NO_PDB: Final = "pdb cannot stop in your Python code at this step, so this is gdb."
_FRAMES_SEARCHED: Final = 60
_FRAMES_SHOWN: Final = 8
_FRAME: Final = re.compile(r"(?m)^#(\d+) .*?(?: at (/.*):\d+)?$")
_STATE_FUNCTION: Final = re.compile(r"(?i)\bfaultline_?state(_with_log)?(<| \()")  # from the examples
# One step can hold many state lines. The first of these words in a violated check's name gives the field at fault.
_FIELD_BY_WORD: Final = {"commit": "commit", "vote": "voted_for", "term": "term", "election": "role"}
_STEPPING: Final = re.compile(r"(n|next|s|step|fin|finish|u|until|advance)( |$)")


class ServerDebugger(NativeDebugger):
    """Stops at a log line, at each state line of a step, at a packet, or at an exit."""

    _pdb: Iterator[None] | None = None
    _tries_pdb = False
    _has_pdb_failed = False  # in the process of this attempt

    def __init__(self, stop: Stop, console: Console, run: ObservedRun) -> None:
        super().__init__(stop, console)
        self._name_servers = run.trace.protocols.name_servers
        self._untried_processes = 1
        self._attempt = 0
        self._is_in_runtime = False
        turns = [turn for turn in run.trace.turns_of(stop.node, stop.step) if turn.at_us == stop.at_us]
        texts = [note.text for _, note in select_notes(turns, "log")]
        self._sought = stop.log_line and stop.log_line.partition(MASK)[0]
        self._repeats = sum(text.startswith(self._sought or "") for text in texts) if stop.log_line is not None else 1
        field = next((field for word, field in _FIELD_BY_WORD.items() if word in stop.check_name), "")
        changes = [change for change in map(find_state_change, turns) if change and field in change.changes]
        self._changed_field = field if changes and field in changes[0].before.fields else ""
        self._old_value: object = None  # as the program wrote it, which the trace does not keep

    @property
    def _search_us(self) -> Micros:
        # With several processes, a later read could be that of another packet, in the wrong process.
        awaits_read = self._list_places() == [_READ] and not (self._untried_processes or self._attempt)
        return (_UNREAD_US if awaits_read else 0) + (_PDB_START_US if self._pdb else 0)

    def _debug(self, launcher: Launcher, setup: ProgramSetup, expected: Sequence[Output]) -> str:
        # Any of the server's processes may run the step, and gdb follows only one.
        while self._untried_processes or self._has_pdb_failed:
            self._untried_processes = 0
            self._tries_pdb = False
            self._pdb = None
            with suppress(PlaceNotReached):
                outcome = self._rerun(launcher, setup, expected)
                if self.has_stopped:
                    return self._describe_ending(outcome)
            self._has_pdb_failed = self._tries_pdb
            if not self._has_pdb_failed:
                self._attempt += 1
        raise UsageError(f"gdb found no system call of {self._stop.node} for this step: try a nearby step")

    def respond(self, node: NodeId, now_us: Micros, report: Report) -> str:
        return ""  # the server has only waited for gdb to attach

    def record_log(self, node: NodeId, lines: Sequence[str]) -> None:
        if node == self._stop.node and not self._pid:
            for text in filter(None, map(find_update, lines)):
                with suppress(InvalidState):
                    self._old_value = parse_update(text).get(self._changed_field, self._old_value)

    def _attach(self, inbox: Sequence[bytes]) -> None:
        # The first process can be a wrapper's shell, so begin with the last.
        *untried, process = list_tree(self._pid)[: -self._attempt or None]
        self._untried_processes = len(untried)
        program = next(iter(list_images(process.pid)), "")
        self._is_python = bool(PYTHON_NAME.match(os.path.basename(program)))
        # At an exit, no Python code is left to run.
        self._tries_pdb = self._is_python and not self._has_pdb_failed and not self._stop.is_exit
        self._unfinished_lines = defaultdict[int, bytes](bytes)  # by stream
        self._match_count = 0
        self._gdb = gdb = Gdb()
        gdb.attach(process.pid)
        gdb.run("set filename-display absolute")
        self._sources = gdb.list_sources()
        gdb.run("set language c")  # the places are not valid Rust
        responses = "".join(gdb.run(f"break {place}") for place in self._list_places())
        gdb.run("set language auto")
        self._breakpoints = re.findall(r"Breakpoint (\d+) at", responses)
        gdb.send("continue")

    def _list_places(self) -> list[str]:
        if self._stop.is_exit:
            return ["runtime.fatalpanic", "deliver_fault", "end_process"]  # Go exits on another stack than it panics
        if (packet := self._stop.message) is None:
            return [_WRITE]
        if self._stop.is_sent:
            return [f"*send_payload if $r8 == {packet.size_bytes}"]
        if self._tries_pdb:
            return [_READ]
        return ["dispatch_call"]  # the first system call after the packet has woken the server

    def _handle_prompt(self, gdb: Gdb, text: str) -> None:
        if self._pdb is not None and re.search(r"(?mi)^(temporary )?breakpoint \d", text):
            next(self._pdb)
            gdb.send("continue")
            return
        if set(re.findall(r"(?m)^Breakpoint (\d+)[.,]", text)).isdisjoint(self._breakpoints):
            if not self.has_stopped:  # the process has exited
                raise PlaceNotReached
            self._converse(gdb, text)
            return
        is_write = self._list_places() == [_WRITE]
        is_over = self._now_us > self._stop.at_us
        lines = self._read_matches(gdb) if is_write and not is_over else []
        self._match_count += len(lines)
        has_arrived = not is_write or bool(lines and self._match_count >= self._repeats)
        if is_over or (has_arrived and (self._sought is not None or not is_write)):
            self._delete_breakpoints(gdb)
        if has_arrived and self._tries_pdb:
            self._start_pdb(gdb, lines)
        elif has_arrived:
            hint = ["continue first stops at any further state line of this step."] if self._breakpoints else []
            if self._is_python:
                hint.append(_NO_PDB)
            self._converse(gdb, "\n".join([*hint, *(f"writing: {line}" for line in lines), *self._select_frame(gdb)]))
        else:
            gdb.send("continue")

    def _start_pdb(self, gdb: Gdb, lines: Sequence[str]) -> None:
        self._introduction = "".join(f"writing: {line}\n" for line in lines)
        self._delete_breakpoints(gdb)
        self._sources = []  # so that the system call's frame is selected
        self._select_frame(gdb)
        self._pdb = run_pdb(gdb, self._converse_with_pdb, is_at_log_line=bool(lines))
        next(self._pdb)
        gdb.send("continue")

    def _converse_with_pdb(self, output: str) -> str:
        text, _, prompt = output.rpartition("\n")
        self._show(text if self.has_stopped else self._introduction + text)
        while re.match(r"(run|restart)( |$)", command := self._read_command(mask_controls(prompt))):
            self._show("The server is already running: use continue.")
        if command in ("q", "quit", "exit"):
            raise RerunEnded
        return command

    def _read_matches(self, gdb: Gdb) -> list[str]:
        """Return the sought lines that the current call of `write_output` completes."""
        stream, address, size = gdb.read_numbers("$rdi", "$rsi", "$rdx")
        written = self._unfinished_lines[stream] + gdb.read_memory(address, size)
        *ended, self._unfinished_lines[stream] = written.split(b"\n")
        lines = (line.decode(errors="replace") for line in ended)
        return [
            line
            for line in lines
            if (self._is_sought_state(line) if self._sought is None else line.startswith(self._sought))
        ]

    def _is_sought_state(self, line: str) -> bool:
        """Skip the state lines before the one that changes the field at fault."""
        try:
            update = parse_update(find_update(line) or "")
        except InvalidState:
            return False
        is_same = self._changed_field and update.get(self._changed_field, self._old_value) == self._old_value
        return self._match_count > 0 or not is_same

    def _select_frame(self, gdb: Gdb) -> list[str]:
        """Select the user's innermost frame, or without sources, the system call's. Describe it and its callers."""
        frames = list(_FRAME.finditer(gdb.run(f"backtrace {_FRAMES_SEARCHED}")))
        callers = (int(frame[1]) + 1 for frame in frames if "<signal handler called>" in frame[0])
        own = (int(frame[1]) for frame in frames if frame[2] in self._sources and not _STATE_FUNCTION.search(frame[0]))
        number = next(own, next(callers, 0))
        self._is_in_runtime = True
        return [gdb.run(f"frame {number}").rstrip(), *(frame[0] for frame in frames[number + 1 :][:_FRAMES_SHOWN])]

    def _send(self, gdb: Gdb, command: str) -> None:
        if self._is_in_runtime and _STEPPING.match(command):
            self._delete_breakpoints(gdb)
            if command in ("n", "next", "s", "step"):  # these ignore the selected frame, so first return to it
                command = "advance *$pc"
        self._is_in_runtime &= not _STEPPING.match(command) and command not in ("c", "cont", "continue")
        gdb.send(command)

    def _delete_breakpoints(self, gdb: Gdb) -> None:
        while self._breakpoints:
            gdb.run(f"delete {self._breakpoints.pop()}")
