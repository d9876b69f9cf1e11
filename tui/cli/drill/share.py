"""`faultline drill --share`: hosts an on-call drill for a team, prints the join URLs and reads the host's commands.

The host's interface is plain text on standard error, so that the links can be copied, and so that it works the same
without a terminal.

Invariant: nothing printed before the drill ends identifies the incident, because the host may be a responder.
"""

import asyncio
import os
import re
import signal
import sys
import traceback
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from cluster.commands.words import did_you_mean
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.text.escaping import escape_controls
from scenarios.drill.engine.driver import Servers
from scenarios.drill.model.actions import NO_SHELL
from scenarios.drill.model.team import Member, Role, Team
from tui.cli.dashboard import THREAD_SWITCH_INTERVAL_S
from tui.cli.drill.output import is_background_job, stdout_on_terminal
from tui.cli.idle_gc import collect_when_idle
from tui.cli.input_lines import InputLines
from tui.cli.launcher_name import with_launcher_name
from tui.modes.drill.run import DrillOptions
from tui.shell.painting.theming import load_styles
from tui.web.drill.panes import ROLE_NAMES
from tui.web.drill.serving import serve_team_drill
from tui.web.drill.shared import SharedDrill
from tui.web.drill.site import OBSERVERS_LABEL, DrillSite
from tui.web.drill.view import OBSERVER
from tui.web.settings import ShareSettings

DEFAULT_RESPONDERS: Final = ("Commander", "Responder")
INSTRUCTOR_NAME: Final = "Instructor"
# If the host's input is closed, no `quit` can arrive. The server then stops by itself, once the drill has ended and no
# browser has been connected for this long.
UNATTENDED_STOP_DELAY_S: Final = 300.0
HOST_HELP: Final = """\
Commands:
  start         start the drill (the commander or instructor can also start it)
  who           list the connected participants
  links         print the links again
  add NAME      add a responder
  revoke NAME   disconnect a participant and disable the link
  renew NAME    replace a link with a new one
  resume        resume a drill that the instructor has paused
  end           end the drill now, and show the debrief to everyone
  quit          stop sharing"""
OPERATOR_HELP: Final = """\
You are the operator. Everyone sees your commands, so type no real passwords.
  !             open a shell (in a second terminal: faultline drill --shell)
  ! COMMAND     run one command, and also show everyone its output"""
_STDIN_DESCRIPTOR: Final = 0
_SHELL_LINE: Final = re.compile(r"(?:!|shell(?!\S))\s*(?P<command>.*)", re.IGNORECASE)


def build_team(responders: tuple[str, ...]) -> Team:
    """Build a team from the values of `--responders`. Raise `UsageError` for an invalid name."""
    names = [name for value in responders for name in value.split(",") if name.strip()]
    if responders and not names:
        raise UsageError("--responders: expected names separated by commas, such as Ann,Bob")
    team = Team()
    try:
        for name in names or DEFAULT_RESPONDERS:
            _reject_reserved_name(name)
            team.add(name, Role.RESPONDER if team.members else Role.COMMANDER)
    except UsageError as error:
        raise UsageError(f"--responders: {error}") from None
    team.add(INSTRUCTOR_NAME, Role.INSTRUCTOR)
    return team


def _reject_reserved_name(name: str) -> None:
    if name.strip().casefold() in (INSTRUCTOR_NAME.casefold(), OBSERVER.name, OBSERVERS_LABEL):
        raise UsageError(f"{name.strip()!r} is a reserved name; choose a different name")


class HostPrompt:
    """Executes the host's commands and reports joins and the drill's progress through `write`.

    Attributes:
        stopped: Set when the server should stop.
        shell_requested: Set from the operator's request for a shell until that shell has ended.
    """

    def __init__(self, shared: SharedDrill, site: DrillSite, write: Callable[[str], None]) -> None:
        self._shared = shared
        self._site = site
        self._write_now = write
        self._held_messages: list[str] = []
        self._help = f"{HOST_HELP}\n\n{with_launcher_name(OPERATOR_HELP)}" if shared.view.has_operator else HOST_HELP
        self.shell_requested = asyncio.Event()
        self._progress = ""
        self._is_quit_pending = False
        self._is_unattended = False
        self._linger_timer: asyncio.TimerHandle | None = None
        self.stopped = asyncio.Event()
        site.on_presence = self._report_presence
        shared.listeners.append(self._on_change)

    def _write(self, text: str) -> None:
        if self.shell_requested.is_set():  # the message would garble an editor or a half-typed command
            self._held_messages.append(text)
        else:
            self._write_now(text)

    def print_introduction(self) -> None:
        self._write("Send each person their own link. Anyone who has a link can join in that role.\n")
        self._print_links()
        if self._shared.view.has_operator:  # the full help would scroll the links off a small terminal
            self._write(f"\n{with_launcher_name(OPERATOR_HELP)}\n\nType `start` to begin, or `help` for more.\n")
        else:
            self._write(f"\n{HOST_HELP}\n")

    def execute(self, line: str) -> None:
        """Execute a command, and print its result or error."""
        word, _, name = " ".join(line.split()).partition(" ")
        command = word.lower()
        plain = {
            "start": self._shared.start,
            "who": self._print_presence,
            "links": self._print_links,
            "resume": self._shared.resume,
            "end": self._shared.end_early,
            "help": lambda: self._write(self._help),
            "quit": self.request_quit,
        }
        with_name = {"add": self._add_responder, "revoke": self._revoke_link, "renew": self._renew_link}
        if command != "quit":
            self._is_quit_pending = False
        try:
            if shell := _SHELL_LINE.fullmatch(line.strip()):
                self._use_shell(shell["command"])
            elif command in with_name and name:
                with_name[command](name)
            elif command in with_name:
                raise UsageError(f"{command}: missing NAME")
            elif command in plain and name:
                raise UsageError(f"{command}: unexpected argument {name!r}")
            elif command in plain:
                plain[command]()
            elif command:
                suggestion = did_you_mean(command, [*plain, *with_name])
                raise UsageError(f"unknown command {word!r}{suggestion}; type `help` for a list")
        except UsageError as error:
            self._write(str(error))

    def request_quit(self) -> None:
        """Stop the server. If the drill is still running, warn instead, and stop only if the request is repeated."""
        if self._shared.has_started and self._shared.view.in_progress and not self._is_quit_pending:
            self._is_quit_pending = True
            self._write(
                "The drill is still running. Type `end` to show everyone the debrief, or quit again to stop now."
            )
        else:
            self.stopped.set()

    def continue_unattended(self) -> None:
        """Handle the end of the host's input, after which no `quit` command can arrive.

        The server will stop once the drill has ended and no browser has been connected for `UNATTENDED_STOP_DELAY_S`.
        """
        self._is_unattended = True
        self._on_change()

    # ---- the operator's shell ---------------------------------------------------------------------------------------

    def _require_servers(self) -> Servers:
        if (servers := self._shared.run.session.servers) is None:
            raise UsageError(NO_SHELL)
        if not self._shared.has_started:
            raise UsageError("the drill has not started yet; type `start`")
        return servers

    def _use_shell(self, command: str) -> None:
        servers = self._require_servers()
        if command:
            servers.submit_command(command)
        elif os.isatty(_STDIN_DESCRIPTOR):
            self.shell_requested.set()
        else:
            raise UsageError(with_launcher_name("a shell needs a terminal; run `faultline drill --shell` in one"))

    async def serve_shells(self, commands: InputLines) -> None:
        """Give the terminal to a shell whenever the operator requests one, until cancelled."""
        while await self.shell_requested.wait():
            commands.stop()
            try:
                with stdout_on_terminal():  # standard output may be a file, with --json
                    await self._require_servers().open_shell()
                self._write("The shell has closed. Type `help` for the host's commands.")
            except (UsageError, OSError) as error:
                self._write(f"shell: {error}")
            self.shell_requested.clear()
            while self._held_messages:
                self._write(self._held_messages.pop(0))
            commands.start()

    def _report_drill_event(self, text: str) -> None:
        if not self.shell_requested.is_set():  # the shell prints the events itself
            self._write(text)

    # ---- links ------------------------------------------------------------------------------------------------------

    def _find_member(self, name: str) -> Member:
        if name.casefold() in (OBSERVER.name, OBSERVERS_LABEL):
            return OBSERVER
        if (member := self._shared.team.find(name)) is None:
            labels = ", ".join(link.label for link in self._site.links.values())
            raise UsageError(f"there is no link for {name!r} (choose from {labels})")
        return member

    def _add_responder(self, name: str) -> None:
        _reject_reserved_name(name)
        self._print_link(self._site.add_responder(name))

    def _revoke_link(self, name: str) -> None:
        member = self._find_member(name)
        self._site.revoke(member)
        self._write(f"Link revoked. Type `renew {self._site.links[member].label}` to create a new one.")

    def _renew_link(self, name: str) -> None:
        member = self._find_member(name)
        self._site.links[member].renew()
        self._print_link(member)

    def _describe_member(self, member: Member) -> str:
        if member == OBSERVER:
            return "Observers (read-only, one link for all)"
        if member.role == Role.INSTRUCTOR:
            return f"{member.name} (sees the answer)"
        return f"{member.name} ({ROLE_NAMES[member.role]})"

    def _list_members(self) -> list[Member]:
        return sorted(self._site.links, key=lambda member: list(Role).index(member.role))

    def _print_link(self, member: Member) -> None:
        self._write(f"{self._describe_member(member)}\n  {self._site.links[member].url or 'revoked'}")

    def _print_links(self) -> None:
        for member in self._list_members():
            self._print_link(member)

    def _print_presence(self) -> None:
        for member in self._list_members():
            tabs = self._shared.count_connections(member)
            state = f"{tabs} connected" if member == OBSERVER else "connected" if tabs else "not connected"
            self._write(f"{self._describe_member(member)}: {state if self._site.links[member].token else 'revoked'}")

    # ---- events -----------------------------------------------------------------------------------------------------

    def _report_presence(self, member: Member, is_connected: bool) -> None:
        if member == OBSERVER or self.stopped.is_set():
            return
        responders = [each for each in self._shared.team.members if each.is_responder]
        connected = sum(self._shared.count_connections(each) > 0 for each in responders)
        event = "joined" if is_connected else "left"
        text = f"{member.name} {event} ({connected} of {len(responders)} responders connected)."
        is_ready = connected == len(responders) and not self._shared.has_started
        self._write(f"{text} Type `start` to begin." if is_ready else text)

    def _on_change(self) -> None:
        if self.stopped.is_set():
            return
        session = self._shared.run.session
        if session.has_operator and self._report_drill_event not in session.listeners:
            session.listeners.append(self._report_drill_event)
        progress = self._describe_progress()
        if progress != self._progress:
            self._progress = progress
            self._write(progress)
        if self._linger_timer is not None:
            self._linger_timer.cancel()
        is_idle = not any(map(self._shared.count_connections, self._site.links))
        if self._is_unattended and is_idle and not self._shared.view.in_progress:
            self._linger_timer = asyncio.get_running_loop().call_later(UNATTENDED_STOP_DELAY_S, self.stopped.set)

    def _describe_progress(self) -> str:
        view = self._shared.view
        if not self._shared.has_started:
            return ""
        if view.in_progress and view.has_operator and not view.is_paused:
            return "The drill is running. Type ! for a shell." if view.batches else ""
        if view.in_progress:
            return "The instructor has paused the drill." if view.is_paused else "The drill is running."
        ending = "Type `quit` to stop sharing."
        if self._is_unattended:
            ending = f"Sharing stops {UNATTENDED_STOP_DELAY_S / 60:g} minutes after the last tab is closed."
        if view.debrief is None:
            return f"The drill ended early: {self._shared.run.view.failure}\n{ending}"
        return f"The drill has ended, and the team can download the post-mortem.\n{ending}"


def host_team_drill(options: DrillOptions, team: Team, settings: ShareSettings) -> bool:
    """Host a team drill until the host quits. Return True if a signal cut the drill short.

    Raise `EnvironmentFailed` if the drill itself failed.
    """
    return asyncio.run(_serve_drill(options, team, settings))


async def _serve_drill(options: DrillOptions, team: Team, settings: ShareSettings) -> bool:
    loop = asyncio.get_running_loop()
    styles = load_styles(options.theme)
    shared = SharedDrill(options, team)
    errors: list[Exception] = []

    def report_error(error: Exception) -> None:
        errors.append(error)
        _print_to_host(
            f"faultline: internal error ({type(error).__name__}); details will be printed when sharing stops"
        )

    sys.setswitchinterval(THREAD_SWITCH_INTERVAL_S)  # a search in a thread must not delay the other consoles
    async with serve_team_drill(shared, settings, styles, report_error) as site:
        collect_when_idle(loop, lambda: site.activity_token)
        prompt = HostPrompt(shared, site, _print_to_host)
        signalled = _stop_on_signals(prompt)
        prompt.print_introduction()
        commands = InputLines(_STDIN_DESCRIPTOR, prompt.execute, prompt.continue_unattended, prompt.continue_unattended)
        can_read = sys.stdin is not None and not is_background_job()
        if can_read:
            commands.start()
        else:
            prompt.continue_unattended()
        async with asyncio.TaskGroup() as tasks:
            shells = tasks.create_task(prompt.serve_shells(commands))
            await prompt.stopped.wait()
            shells.cancel()
        if can_read:
            commands.stop()
        final_view = shared.run.view
        was_running = shared.has_started and final_view.in_progress
    is_interrupted = bool(signalled) and final_view.in_progress
    await shared.run.close(keep_checkpoint=is_interrupted)
    for text in (*site.errors, *("".join(traceback.format_exception(error)) for error in errors[:1])):
        _print_to_host(text)
    if final_view.failure:
        raise EnvironmentFailed(final_view.failure)
    if was_running and is_interrupted and shared.run.is_resumable:
        _print_to_host(
            with_launcher_name(
                "You can resume the drill within ten minutes (the links will change): faultline drill --join --share"
            )
        )
    elif final_view.debrief is not None and options.history_dir is not None:
        _print_to_host(with_launcher_name("Post-mortem: faultline drills --postmortem"))
        _print_to_host(with_launcher_name("Timeline: faultline drills --timeline"))
    commands.raise_if_failed()  # only now, because the team could finish the drill without the host
    return is_interrupted


def _stop_on_signals(prompt: HostPrompt) -> list[signal.Signals]:
    """Stop the server on a termination signal. Return the list that collects the signals."""
    received: list[signal.Signals] = []

    def handle(signum: signal.Signals) -> None:
        if signum == signal.SIGINT and sys.stdin is not None and sys.stdin.isatty():
            prompt.request_quit()  # ctrl+c is easy to press while copying a link
        else:
            prompt.stopped.set()
        if prompt.stopped.is_set():
            received.append(signum)

    for signum in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(signum) is not signal.SIG_IGN:
            asyncio.get_running_loop().add_signal_handler(signum, handle, signum)
    return received


def _print_to_host(text: str) -> None:
    with suppress(OSError):  # the terminal or the pipe has closed, which must not end the team's drill
        print("\n".join(map(escape_controls, text.split("\n"))), file=sys.stderr)
