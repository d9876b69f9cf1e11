"""`faultline live --lines`: a seat without a screen, for screen readers and braille: a sentence a line, and commands as after `:`.

Law 1: no byte but text and line ends goes out: no colour, no cursor, nothing that is written over.
Law 2: what asks first in the dashboard asks here: whatever costs the majority, data or the lab.
"""

from __future__ import annotations

import asyncio
import os
import signal
import sys
from collections.abc import Callable

from cluster.clock.monotonic import now_us
from cluster.commands import VERBS, verb_at
from cluster.commands.words import ParseError
from cluster.core.errors import FaultlineError, UsageError
from cluster.session.live import LiveSession
from cluster.telemetry.control import LabSpec
from cluster.telemetry.events import CommandDone
from cluster.telemetry.roster import roster_of
from cluster.telemetry.script.results import ScriptTracker
from cluster.telemetry.view import ClusterView
from cluster.text.plaintext import seen
from tui.cli.announcer import Announcer, answers
from tui.cli.exits import ENVIRONMENT, GOOD, INTERRUPTED, UNKNOWN, USAGE
from tui.cli.input_lines import InputLines
from tui.cli.places import config_file, state_home
from tui.cli.script_player import Steps, derive_interactive_verdict, play_once_ready
from tui.cli.script_report import script_rows
from tui.cli.summary import farewell
from tui.cli.typed_commands import as_typed
from tui.modes.lab.controller import CheckedCommand, weighed
from tui.modes.lab.panes import plain_text
from tui.modes.lab.summary import quit_sentence
from tui.shell.config import merged_config
from tui.shell.store import Store
from tui.state import UiState
from tui.terminal.suspend import SEND_BEFORE_SUSPEND_S, shell_waits

LOOK_S = 0.1
WELCOME = (
    "Type a command and press enter. Type help to list the commands, or enter an empty line for the cluster status."
)
QUESTIONS: dict[str, tuple[Callable[[ClusterView], list[str]], str]] = {
    "": (plain_text.standing, "the cluster status. You can also type status"),
    "why": (plain_text.reasons, "why there is no leader, why writes do not commit, and which followers lag"),
    "nodes": (plain_text.nodes, "the state of every node. For a single node, type its name, such as n2"),
    "faults": (plain_text.faults, "the active faults and their numbers"),
    "events": (plain_text.happened, "the most recent events"),
}


def run_lines(spec: LabSpec, steps: Steps) -> int:
    """Start a lab and listen to it."""

    async def opened() -> int:
        return await _listen_at_seat(await LiveSession.open(spec), steps)

    return asyncio.run(opened())


def attach_lines(run_dir: str, *, observe: bool) -> int:
    """Another seat at a running lab."""

    async def attached() -> int:
        return await _listen_at_seat(await LiveSession.attach(run_dir, observer=observe))

    return asyncio.run(attached())


def say(text: str) -> None:
    """One line, out at once."""
    print(seen(as_typed(text)), flush=True)


async def _listen_at_seat(session: LiveSession, steps: Steps = ()) -> int:
    home = state_home()
    at_once = merged_config({}, os.environ, config_file(), home).of("leave") == "at-once"
    source = sys.stdin.fileno()
    store = Store(session.initial, UiState(observer=session.observer), seat=session.name)
    seat = Seat(session, store, steps, asks=os.isatty(source), leaves_at_once=at_once)
    lines = InputLines(source, seat.given, seat.no_more_lines, seat.ended)
    loop = asyncio.get_running_loop()
    heard = {
        signal.SIGINT: seat.interrupted,
        signal.SIGTERM: seat.ended,
        signal.SIGHUP: seat.ended,
        signal.SIGTSTP: seat.to_the_shell,
    }
    for number, hear in heard.items():
        if signal.getsignal(number) is not signal.SIG_IGN:
            loop.add_signal_handler(number, hear)
    if seat.asks:
        say(WELCOME)
    async with asyncio.TaskGroup() as tasks:
        works = (seat.hear(), seat.announce(), seat.submit(), play_once_ready(seat.store, session, seat.script))
        others = [tasks.create_task(work) for work in works]
        lines.start()
        await seat.left.wait()
        lines.stop()
        for task in others:
            task.cancel()
        await session.close()
    for label, text in script_rows(line.document() for line in seat.script.results.snapshot()):
        say(plain_text.plain(f"{label}: {text}"))
    say(plain_text.plain(f"The lab {farewell(seat.store.view)}."))
    if session.run_dir.exists():
        say(
            f"Lab {session.run_dir.name} is still running. Run faultline attach {session.run_dir.name} to attach, or add --stop to stop it."
        )
    return seat.code()


class Seat:
    """One person's lines to a lab, and its sentences back. `left` is set when the person goes, or the lab is over.

    `asks`: somebody is there to be asked; what comes from a pipe is done as it stands, and ends with its last answer.
    """

    def __init__(
        self, session: LiveSession, store: Store, steps: Steps = (), *, asks: bool = True, leaves_at_once: bool = False
    ) -> None:
        self._session = session
        self.store = store
        self.script = ScriptTracker(steps, session.name)
        self.left = asyncio.Event()
        self.asks = asks
        self._leaves_at_once = leaves_at_once
        self._commands: asyncio.Queue[str] = asyncio.Queue()
        self._unanswered_count = 0  # commands that have no answer yet
        self._read_whole = False  # a script from a pipe, of which a line may have failed
        self._failed = GOOD
        self._announcer = Announcer(advises=asks and not store.ui.observer)
        self._command_to_confirm: CheckedCommand | None = None  # a command that waits for a yes
        self._leaving = False  # the question whether to leave was the last word
        self._signalled = False
        self._lost = ""

    def code(self) -> int:
        """As of a headless run: what the judges say, where nobody broke it off."""
        if self._signalled:
            return INTERRUPTED
        if self._lost:
            return ENVIRONMENT
        if code := derive_interactive_verdict(self.store.view, self.script).code:
            return int(code)
        return GOOD if self.asks else self._failed

    # ---- from the lab -----------------------------------------------------------------------------------------------

    async def hear(self) -> None:
        """Until the lab is over."""
        try:
            async for batch in self._session.events():
                self.store.feed(batch)
                for line in answers(batch, self._session.name):
                    say(line)
                self._tell_news()
                for done in (
                    event for event in batch if isinstance(event, CommandDone) and event.seat == self._session.name
                ):
                    self._count_answer(ok=done.ok)
        except FaultlineError as error:
            self._lost = str(error)
            say(plain_text.plain(f"Lost the connection to the lab: {error}."))
        self.left.set()

    async def announce(self) -> None:
        """What has settled is said though nothing new comes."""
        while True:
            await asyncio.sleep(LOOK_S)
            self._tell_news()

    def _tell_news(self) -> None:
        for line in self._announcer.news(self.store.view, now_us()):
            say(line)

    # ---- from the person --------------------------------------------------------------------------------------------

    def given(self, line: str) -> None:
        """A whole line."""
        asked = self._command_to_confirm
        self._command_to_confirm = None
        leaving = self._leaving
        self._leaving = False
        if asked is not None and line.lower() in ((asked.typed,) if asked.typed else ("y", "yes")):
            self._give(asked.text)
        elif asked is not None and line.lower() in ("", "n", "no"):
            say("Cancelled.")
        elif line in ("q", "quit", "exit"):
            self._leaving = leaving
            self.leave()
        elif line.split(" ")[0] in ("help", "h", "?"):
            for said in _help(line.partition(" ")[2].strip()):
                say(said)
        elif (line := "" if line == "status" else line) in QUESTIONS:
            for said in QUESTIONS[line][0](self.store.view):
                say(said)
            if not line:
                self._announcer.told(self.store.view)
        elif line in self.store.view.nodes:
            say(plain_text.plain(plain_text.node(self.store.view, line)))
        else:
            self._check_and_give(line)

    def _check_and_give(self, text: str) -> None:
        try:
            if self.store.ui.observer:
                raise UsageError("this client is a read-only observer")
            command = weighed(text, roster_of(self.store.view))
        except UsageError as error:
            verb = verb_at(text)
            more = (
                f" Type help {verb.name} for usage."
                if verb is not None and not self.store.ui.observer
                else " Type help to list commands."
            )
            problem = (
                error.problem if isinstance(error, ParseError) else str(error)
            )  # a column number is useless when spoken
            say(f"Error: {plain_text.ended(problem)}{more}")
            self._failed = USAGE
            return
        if not command.sentence or not self.asks:
            self._give(command.text)
            return
        self._command_to_confirm = command
        say(plain_text.plain(command.sentence))
        say(f"Type {command.typed or 'yes'} to confirm, or enter an empty line to cancel.")

    def _give(self, text: str) -> None:
        self._unanswered_count += 1
        self._commands.put_nowait(text)

    async def submit(self) -> None:
        """What was given, in its order."""
        while True:
            text = await self._commands.get()
            try:
                await self._session.submit(text)
            except FaultlineError as error:
                say(f"Rejected: {error}")
                self._count_answer(ok=False)

    def _count_answer(self, *, ok: bool) -> None:
        self._unanswered_count -= 1
        self._failed = self._failed if ok else UNKNOWN
        self._end_of_script()

    # ---- leaving ----------------------------------------------------------------------------------------------------

    def no_more_lines(self) -> None:
        """ctrl+d, or the end of a script, which waits for its answers."""
        if self.asks:
            self.leave()
        else:
            self._read_whole = True
            self._end_of_script()

    def _end_of_script(self) -> None:
        if self._read_whole and self._unanswered_count <= 0:
            self.left.set()

    def leave(self) -> None:
        """At once where nothing ends with it; else the second time."""
        store = self.store
        ends = quit_sentence(store.view, store.ui, store.seat)
        if self._leaving or self._leaves_at_once or not ends:
            self.left.set()
            return
        self._leaving = True
        say(
            plain_text.plain(
                f"{ends} Type quit again to confirm, or type keep to leave the lab running after you quit."
            )
        )

    def to_the_shell(self) -> None:
        """ctrl+z: the lab goes on, and costs nobody who does not listen; after `fg` comes what is true by then."""
        if not shell_waits():
            say("Cannot suspend: there is no parent shell with job control.")
            return

        def stop() -> None:
            os.kill(os.getpid(), signal.SIGSTOP)
            self._session.come_back(self.store.jump)

        self._session.rest()
        asyncio.get_running_loop().call_later(SEND_BEFORE_SUSPEND_S, stop)

    def interrupted(self) -> None:
        """ctrl+c."""
        self.leave()
        self._signalled = self.left.is_set()

    def ended(self) -> None:
        """Asked to end from outside, or nobody is there any more."""
        self._signalled = True
        self.left.set()


def _help(about: str) -> list[str]:
    """All words, or one command."""
    if not about:
        asking = [f"{word or 'An empty line'}: shows {what}." for word, (_, what) in QUESTIONS.items()]
        verbs = ", ".join(verb.name for verb in VERBS)
        return [
            *asking,
            f"Commands: {verbs}.",
            "For help on a command, type help and its name, such as help partition.",
            "Type quit to exit.",
        ]
    verb = verb_at(about)
    if verb is None:
        return [f"Unknown command {about}. Type help to list commands."]
    named = [
        f", with a {name}" for sign, name in (("|", "vertical bar"), (">", "greater-than sign")) if sign in verb.example
    ]
    return [verb.help, f"For example: {verb.example}{''.join(named)}"]
