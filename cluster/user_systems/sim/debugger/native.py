"""Reruns a native program, and opens gdb in one of its nodes.

gdb attaches just before the step, with breakpoints on the lines that seem to belong to its message. If none of them
runs, a second rerun stops at the first of the user's code that does.
"""

import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

import msgspec

from cluster.core.errors import UsageError
from cluster.core.types import MS, Micros, NodeId
from cluster.text.plaintext import mask_controls
from cluster.user_systems.sim.debugger.source import RerunEnded, SourceDebugger
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.run.outcome import Output, ProgramOutcome
from cluster.user_systems.sim.runtimes.children import list_tree
from cluster.user_systems.sim.runtimes.native import places
from cluster.user_systems.sim.runtimes.native.gdb import Gdb, list_images, quote
from cluster.user_systems.sim.runtimes.native.settings import is_program_code
from cluster.user_systems.sim.setup import ProgramSetup

_NO_SOURCES: Final = "gdb needs a compiled program with its source files: build it with -g, or without --release"
# A message can wait for the program's next poll. Any later, the handler probably runs for another message.
_SEARCH_US: Final[Micros] = 250 * MS
_BREAKPOINTS_MAX: Final = 500  # gdb needs up to 50 ms for each
_RESPONSE_S: Final = 0.2  # a command that takes longer may be waiting for the node's next turn


class PlaceNotReached(Exception):
    """Ends a rerun in which none of the chosen lines ran in time."""


class NativeDebugger(SourceDebugger):
    """A `SourceDebugger` that follows one process, from the step until that process ends."""

    _gdb: Gdb | None = None
    _pid = 0  # of the node's first process
    _now_us: Micros = 0
    _earlier_messages = 0  # of the same type, in the same turn
    _last_command = ""

    @property
    def _search_us(self) -> Micros:
        return 0 if self._stop.is_sent else _SEARCH_US

    def _debug(self, launcher: Launcher, setup: ProgramSetup, expected: Sequence[Output]) -> str:
        stop = self._stop
        if not stop.node:
            raise UsageError("gdb opens in one node: go to a step at which that node receives a message")
        finders: list[Callable[[str], set[int]]] = [places.find_blocks]
        if stop.message is not None:
            find = places.find_senders if stop.is_sent else places.find_handlers
            finders.insert(0, partial(find, message_type=stop.message.type))
        for finder in finders:
            self._find_lines = finder
            with suppress(PlaceNotReached):
                outcome = self._rerun(launcher, setup, expected)
                if self.has_stopped:
                    return self._describe_ending(outcome)
        raise UsageError(f"{stop.node} enters none of your functions or branches at this step: go to an earlier one")

    def _rerun(self, launcher: Launcher, setup: ProgramSetup, expected: Sequence[Output]) -> ProgramOutcome:
        outputs: list[Output] = []
        self._check_so_far = partial(self._check_rerun, outputs, expected)
        self._pid = 0
        return run_program(launcher, setup, outputs=outputs)

    def begin_turn(self, node: NodeId, now_us: Micros, pid: int, lines: Sequence[bytes]) -> None:
        stop = self._stop
        self._now_us = now_us
        if not self.has_stopped and now_us > stop.at_us + self._search_us:
            self._check_so_far()
            raise PlaceNotReached
        if not self._pid and node == stop.node and now_us >= stop.at_us:
            self._check_so_far()
            self._pid = pid
            self._attach(lines)
        self.is_inspected = pid == self._pid

    def _count_earlier_messages(self, lines: Sequence[bytes]) -> int:
        message = self._stop.message
        if message is None or self._find_lines is places.find_blocks:
            return 0
        envelopes = map(msgspec.json.decode, lines)
        ids = [each.get("id") for each in envelopes if each["body"].get("type") == message.type]
        return ids.index(message.id) if message.id in ids else 0

    def _attach(self, inbox: Sequence[bytes]) -> None:
        self._earlier_messages = self._count_earlier_messages(inbox)
        pids = (process.pid for process in list_tree(self._pid))  # the first can be a wrapper's shell
        pid = next((pid for pid in pids if is_program_code(next(iter(list_images(pid)), ""))), 0)
        if not pid:
            raise UsageError(_NO_SOURCES)
        self._gdb = gdb = Gdb()
        gdb.attach(pid)
        sources = {path: Path(path).read_text(encoding="utf-8", errors="replace") for path in gdb.list_sources()}
        if not sources:
            raise UsageError(_NO_SOURCES)
        lines = [(path, line) for path, source in sources.items() for line in sorted(self._find_lines(source))]
        for path, line in lines[:_BREAKPOINTS_MAX]:
            gdb.run(f"break {quote(path)}:{line}")
        gdb.send("continue")

    def attend(self) -> None:
        assert self._gdb is not None, "the node is inspected"
        text = self._gdb.receive(0)
        while text is not None:
            self._handle_prompt(self._gdb, text)
            text = self._gdb.receive(_RESPONSE_S)

    def _handle_prompt(self, gdb: Gdb, text: str) -> None:
        if self.has_stopped:
            self._converse(gdb, text)
        else:
            self._arrive(gdb)

    def _arrive(self, gdb: Gdb) -> None:
        """Handle a stop at one of the chosen lines."""
        gdb.run("delete")
        frame = gdb.run("frame")
        if not frame.startswith("#0"):  # the process has exited
            raise PlaceNotReached
        if self._earlier_messages:
            self._earlier_messages -= 1
            gdb.run("break")
            gdb.send("continue")
            return
        if self._stop.message is not None and self._find_lines is places.find_blocks:
            frame = f"No code that names {self._stop.message.type} ran, so this is the step's first block.\n{frame}"
        self._converse(gdb, frame)

    def _show(self, text: str) -> None:
        self._show_heading(self._stop.node, self._now_us)
        for line in text.splitlines():
            self._console.show(mask_controls(line.expandtabs()))

    def _converse(self, gdb: Gdb, text: str) -> None:
        self._show(text)
        # Without a terminal, gdb does not repeat a command for an empty line.
        self._last_command = command = self._read_command(gdb.prompt) or self._last_command
        if command in ("q", "quit", "exit", "k", "kill"):
            raise RerunEnded
        is_restart = re.match(r"(r|run|start)( |$)", command)
        self._send(gdb, r"echo The node is already running: use continue.\n" if is_restart else command)

    def _send(self, gdb: Gdb, command: str) -> None:
        gdb.send(command)

    def _read_command(self, prompt: str) -> str:
        while True:
            try:
                return self._console.read(prompt).strip()
            except KeyboardInterrupt as interrupt:  # as in gdb, Ctrl-C only clears the line
                if interrupt.args:
                    raise

    def release(self, pid: int) -> None:
        if pid == self._pid and self._gdb is not None:
            self._gdb.close()
            self._gdb = None
            self.is_inspected = False
