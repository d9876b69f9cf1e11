"""Reruns the user's program, and opens pdb or Node.js's inspector in one of its nodes.

A first rerun, the *search*, traces the node and finds the *place*: the number of the best line at which to stop,
counted from the start of the turn. The second rerun stops there. Only hindsight can tell a dispatcher from a handler.

Invariants:
- A node never gets the terminal. Its pdb sends reports, and waits for a line in response.
- Virtual time stands still at a prompt, because the simulator is waiting for that node's turn to end.
"""

import sys
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, suppress
from typing import Final, Protocol
from urllib.parse import urlsplit

import msgspec

from cluster.core.errors import UNDECODABLE, UsageError
from cluster.core.types import Micros, NodeId
from cluster.debugger.answers.descriptions import format_seconds
from cluster.failure_story.diagnosis import HANG
from cluster.text.plaintext import mask_controls
from cluster.user_systems.sim.debugger.stops import Stop
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.run.outcome import Output, ProgramOutcome
from cluster.user_systems.sim.runtimes.turns import Report, Turn
from cluster.user_systems.sim.setup import ProgramSetup

UNAVAILABLE: Final = "pdb is not available for this program: only Python, Node.js and native nodes can be stopped"
_PDB_HELP: Final = "Use next, step, break, p or where. continue runs to a breakpoint; quit returns."
_FIELDS_MAX: Final = 16
_FIELD_CHARS_MAX: Final = 60  # the request must fit into the environment


class Console(Protocol):
    """The user's terminal, or a script."""

    def open(self) -> AbstractContextManager[None]:
        """Take over the terminal. Meanwhile, Ctrl-C raises `KeyboardInterrupt`, and an exit signal adds its number."""

    def show(self, line: str) -> None: ...

    def read(self, prompt: str) -> str:
        """Return the next line. Raise `EOFError` if there is none."""


class SoughtMessage(msgspec.Struct):
    """What identifies a message among a program's variables. `fields` are the short scalar fields of its body."""

    id: int = 0
    src: str = ""  # if it is received
    is_sent: bool = False
    fields: dict[str, object] = {}


class RerunEnded(Exception):
    """Abandons a rerun."""


class SourceDebugger:
    """Stops the program at `stop`, and at its own breakpoints from then on.

    Args:
        locate: Returns the step of a node at a time, for the heading of a later stop.
    """

    def __init__(self, stop: Stop, console: Console, locate: Callable[[NodeId, Micros], Stop] | None = None) -> None:
        self._stop = stop
        self._console = console
        self._locate = locate or (lambda node, at_us: Stop(0, node, at_us))
        self._name_servers: Callable[[str], str] = str
        self._is_searching = False
        self._search_until_us = sys.maxsize
        self._place = 0
        self._is_step_shown = False
        self._shown: tuple[NodeId, Micros] | None = None
        self.is_inspected = False

    @property
    def has_stopped(self) -> bool:
        return self._shown is not None

    def run(self, launcher: Launcher, setup: ProgramSetup, expected: Sequence[Output] = ()) -> str:
        """Debug one run, and return how that ended. `expected` is the output of the run that has the step.

        Raise `UsageError` if the node cannot be stopped there.
        """
        if launcher.runtime.debugger == "inspector" and not self._stop.node:
            raise UsageError("the inspector opens in one node: go to a step at which that node receives a message")
        launcher = launcher._replace(debugger=self)
        with suppress(RerunEnded, KeyboardInterrupt, EOFError), self._console.open():
            return self._debug(launcher, setup, expected)
        return "the rerun was stopped"

    def _debug(self, launcher: Launcher, setup: ProgramSetup, expected: Sequence[Output]) -> str:
        if self._stop.node:
            self._search(launcher, setup, expected)
        return self._describe_ending(run_program(launcher, setup))

    def _describe_ending(self, outcome: ProgramOutcome) -> str:
        if outcome.undecided is not None and outcome.undecided.code == HANG:
            return f"the rerun ended {outcome.undecided.evidence}"
        return f"the rerun ended without reaching {'another' if self.has_stopped else 'a'} breakpoint"

    def _search(self, launcher: Launcher, setup: ProgramSetup, expected: Sequence[Output]) -> None:
        def watch(now_us: Micros, _node: NodeId, _turn: Turn) -> None:
            if now_us > self._search_until_us:
                raise RerunEnded

        outputs: list[Output] = []
        self._is_searching = True
        with suppress(RerunEnded):
            run_program(launcher, setup, outputs=outputs, watch=watch)
        self._is_searching = False
        self._check_rerun(outputs, expected)
        if not self._place and launcher.runtime.is_guess:
            raise UsageError(UNAVAILABLE)
        if not self._place:
            raise UsageError(f"{self._stop.node} runs none of your code from this step on: go to an earlier step")

    def _check_rerun(self, outputs: Sequence[Output], expected: Sequence[Output]) -> None:
        actual, original = ([line for line in each if line.at_us < self._stop.at_us] for each in (outputs, expected))
        if actual != original:
            raise UsageError("the rerun differs before this step: the program was edited, or is not deterministic")

    def build_request(self, node: NodeId, started_us: Micros) -> str:
        stop = self._stop
        is_target = node == stop.node and started_us <= stop.at_us
        message = _identify_message(stop)
        request = {
            "from_us": sys.maxsize if self._is_searching and not is_target else stop.at_us,
            "search": message if self._is_searching and is_target else None,
            "place": self._place if is_target and not self._is_searching else 0,
            "received": 0 if stop.is_sent else message.id,
        }
        return msgspec.json.encode(request).decode()

    def respond(self, node: NodeId, now_us: Micros, report: Report) -> str:
        if report.call == "place":
            self._place = report.number
            self._search_until_us = report.wake
            return ""
        self._show_heading(node, now_us, has_prompt=report.call != "inspector")
        *lines, last_line = (mask_controls(line.expandtabs()) for line in report.text.split("\n"))
        for line in lines:
            self._console.show(line)
        if report.call == "quit":
            raise RerunEnded
        if report.call == "inspector":
            self.is_inspected = True
            self._console.show(f"Attach with 'node inspect {urlsplit(last_line).netloc}', or to {last_line}")
            self._console.show("Waiting until the debugger detaches or the run ends. Ctrl+C stops the rerun.")
        return self._console.read(last_line) if report.call == "prompt" else ""

    def begin_turn(self, node: NodeId, now_us: Micros, pid: int, lines: Sequence[bytes]) -> None:
        pass  # like the next two, it is needed only by a debugger outside the node

    def attend(self) -> None:
        pass

    def record_log(self, node: NodeId, lines: Sequence[str]) -> None:
        pass

    def release(self, pid: int) -> None:
        pass

    def _show_heading(self, node: NodeId, now_us: Micros, *, has_prompt: bool = True) -> None:
        if self._shown == (node, now_us):
            return
        # The handler can run a little after the delivery.
        is_requested = node == self._stop.node and not self._is_step_shown
        self._is_step_shown |= is_requested
        stop = self._stop if is_requested else self._locate(node, now_us)
        self._console.show(mask_controls(self._name_servers(_describe(stop, now_us))))
        if not self.has_stopped and has_prompt:
            self._console.show(_PDB_HELP)
        self._shown = (node, now_us)


def _describe(stop: Stop, now_us: Micros) -> str:
    when = f"step {stop.step}, {format_seconds(stop.at_us)}" if stop.step else format_seconds(stop.at_us)
    delay = f" (now {format_seconds(now_us)})" if now_us != stop.at_us else ""
    if (message := stop.message) is None:
        return f"{when}: in {stop.node}{delay}"
    if stop.is_sent:
        return f"{when}: {stop.node} sends {message.type} m{message.id} to {message.dest}{delay}"
    return f"{when}: {stop.node} handles {message.type} m{message.id} from {message.sender}{delay}"


def _identify_message(stop: Stop) -> SoughtMessage:
    if (message := stop.message) is None:
        return SoughtMessage()
    try:
        body = msgspec.json.decode(message.body, type=dict[str, object])
    except UNDECODABLE:  # the body is truncated
        body = {"type": message.type}
    scalars = [item for item in body.items() if isinstance(item[1], int | str) and len(ascii(item)) <= _FIELD_CHARS_MAX]
    return SoughtMessage(message.id, message.sender, stop.is_sent, dict(scalars[:_FIELDS_MAX]))
