"""`faultline live --lines`: a line-based lab client for screen readers and braille displays.

The client accepts the same commands as the dashboard's command line. It *announces* the lab's events and state changes
by printing one sentence per line.

Invariants:
- Output is plain text, without color, cursor movement or overwriting.
- As in the dashboard, a command that would lose the quorum, destroy data or stop the lab needs confirmation.
"""

import asyncio
import os
import signal
import sys
from collections.abc import Callable, Sequence

from cluster.clock.monotonic import now_us
from cluster.commands.completion import verbs_of
from cluster.commands.words import ParseError
from cluster.core.errors import FaultlineError, UsageError
from cluster.lab.session.live import LiveSession
from cluster.reports.skips import RunWarning, Skips, list_file_warnings
from cluster.reports.zone_report import warn_of_initial_timeout
from cluster.scripts.results import ScriptTracker
from cluster.server_file.passwords import omit_ordinary
from cluster.telemetry.events import CommandDone
from cluster.telemetry.queries.roster import build_roster
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.view import ClusterView
from cluster.text.plaintext import mask_controls
from tui.cli.exits import ENVIRONMENT, GOOD, INTERRUPTED, UNKNOWN, USAGE
from tui.cli.input_lines import InputLines
from tui.cli.lab.announcer import Announcer, describe_command_results
from tui.cli.lab.summary import format_exit_summary
from tui.cli.launcher_name import with_launcher_name
from tui.cli.metrics_option import export_lab_metrics
from tui.cli.own import plain_text as own_plain_text
from tui.cli.script_player import Steps, derive_interactive_verdict, run_script_when_ready
from tui.cli.script_report import script_rows, verdict_row
from tui.cli.user_paths import config_file, state_home
from tui.modes.lab.command_validation import ValidatedCommand, validate_command
from tui.modes.lab.panes import plain_text
from tui.modes.lab.summary import describe_lab_stopped_by_quit
from tui.shell.config import load_config
from tui.shell.input.verbs import find_verb
from tui.shell.store import Store
from tui.state import UiState
from tui.terminal.suspend import SEND_BEFORE_SUSPEND_S, has_job_control

POLL_INTERVAL_S = 0.1
WELCOME = (
    "Type a command and press enter. Type 'help' to list the commands, or enter an empty line for the cluster status."
)
Queries = dict[str, tuple[Callable[[ClusterView], list[str]], str]]
# The *queries*, which the client answers without the lab: word -> (function that builds the output, help text).
QUERIES: Queries = {
    "": (plain_text.describe_status, "the cluster status. You can also type 'status'"),
    "why": (plain_text.describe_problems, "why there is no leader, why writes do not commit, and which followers lag"),
    "nodes": (plain_text.describe_nodes, "the state of every node. For a single node, type its name, such as 'n2'"),
    "faults": (plain_text.describe_faults, "the active faults and their IDs"),
    "phi": (
        plain_text.describe_phi_chart,
        "how long each failure detector would take to mark an unresponsive node as down. "
        "To select the nodes, type 'phi PEER' or 'phi PEER by OBSERVER'",
    ),
    "events": (plain_text.describe_events, "the most recent events"),
}
# User-supplied nodes emit no telemetry, so there is less to query.
USER_NODE_QUERIES: Queries = {
    "": (own_plain_text.describe_status, QUERIES[""][1]),
    "nodes": (own_plain_text.describe_nodes, QUERIES["nodes"][1]),
    "faults": QUERIES["faults"],
    "events": QUERIES["events"],
}


def run_line_client(spec: LabSpec, steps: Steps) -> int:
    """Start a lab with the line-based client, and return the exit code. `steps` are timed commands to run, if any."""

    async def open_and_run() -> int:
        return await _run_client(await LiveSession.open(spec), steps)

    return asyncio.run(open_and_run())


def attach_line_client(run_dir: str, *, observe: bool) -> int:
    """Attach the line-based client to a running lab. Return the exit code."""

    async def attach_and_run() -> int:
        return await _run_client(await LiveSession.attach(run_dir, observer=observe))

    return asyncio.run(attach_and_run())


def print_line(text: str) -> None:
    """Print one sanitized line and flush it."""
    print(mask_controls(with_launcher_name(text)), flush=True)


async def _run_client(session: LiveSession, steps: Steps = ()) -> int:
    """Run a `LineClient` on standard input until it exits, then print a summary and return the exit code."""
    home = state_home()
    at_once = load_config({}, os.environ, config_file(), home).of("quit") == "at-once"
    source = sys.stdin.fileno()
    ui = UiState(observer=session.observer, secrets=omit_ordinary(session.secrets))
    store = Store(session.initial, ui, client_name=session.name)
    export_lab_metrics(lambda: store.view)
    client = LineClient(session, store, steps, interactive=os.isatty(source), skip_quit_confirmation=at_once)
    lines = InputLines(source, client.handle_line, client.handle_eof, client.terminate)
    loop = asyncio.get_running_loop()
    handlers = {
        signal.SIGINT: client.handle_interrupt,
        signal.SIGTERM: client.terminate,
        signal.SIGHUP: client.terminate,
        signal.SIGTSTP: client.suspend,
    }
    for number, handler in handlers.items():
        if signal.getsignal(number) is not signal.SIG_IGN:
            loop.add_signal_handler(number, handler)
    if client.interactive:
        print_line(WELCOME)
    if warning := warn_of_initial_timeout(store.view):
        print_line(f"Warning: {warning}.")
    async with asyncio.TaskGroup() as tasks:
        coroutines = (
            client.receive_events(),
            client.announce_periodically(),
            client.submit_queued_commands(),
            run_script_when_ready(client.store, session, client.script),
        )
        others = [tasks.create_task(work) for work in coroutines]
        lines.start()
        await client.finished.wait()
        lines.stop()
        for task in others:
            task.cancel()
        await session.close()
    for label, text in script_rows(client.script.results.snapshot()):
        print_line(plain_text.spell_out_symbols(f"{label}: {text}"))
    view = client.store.view
    print_line(
        plain_text.spell_out_symbols(
            f"The lab {format_exit_summary(view)}." if view.lab is not None else "The lab did not start."
        )
    )
    if session.run_dir.exists():
        name = session.run_dir.name
        print_line(f"Lab {name} is still running. Run 'faultline attach {name}' to attach, or add --stop to stop it.")
    lines.raise_if_failed()
    code = client.exit_code()
    reason = derive_interactive_verdict(view, client.script).reason
    if code in (USAGE, UNKNOWN) and not reason:
        reason = "a command did not succeed"
    print_verdict(code, reason, Skips.from_view(view).list_warnings() + list_file_warnings(view))
    return code


def print_verdict(exit_code: int, reason: str, warnings: Sequence[RunWarning]) -> None:
    """Print the warnings, and then the verdict as the last line."""
    rows = [*(("warning", warning.text) for warning in warnings), verdict_row(exit_code, reason, len(warnings))]
    for label, text in rows:
        print_line(plain_text.spell_out_symbols(f"{label}: {text}"))


class LineClient:
    """A line-based client: sends the user's commands to a lab and prints its events as sentences.

    Attributes:
        finished: Set when the user quits or the lab stops.
        interactive: Whether the input is a terminal. Piped commands run without confirmation, and the client exits
            after the last response.
    """

    def __init__(
        self,
        session: LiveSession,
        store: Store,
        steps: Steps = (),
        *,
        interactive: bool = True,
        skip_quit_confirmation: bool = False,
    ) -> None:
        self._session = session
        self.store = store
        self.script = ScriptTracker(steps, session.name)
        self.finished = asyncio.Event()
        self.interactive = interactive
        self._skip_quit_confirmation = skip_quit_confirmation
        self._commands: asyncio.Queue[str] = asyncio.Queue()
        self._pending_count = 0  # commands awaiting a response
        self._input_ended = False  # piped input has reached EOF
        self._script_exit_code = GOOD
        self._announcer = Announcer(suggest_commands=interactive and not store.ui.observer)
        self._command_to_confirm: ValidatedCommand | None = None
        self._confirming_quit = False  # the previous line asked to quit and needs confirmation
        self._signalled = False
        self._connection_error = ""  # the error message, if the connection to the lab was lost

    def exit_code(self) -> int:
        """Return the exit code: the checkers' verdict, unless the client was interrupted or lost its connection."""
        if self._signalled:
            return INTERRUPTED
        if self._connection_error:
            return ENVIRONMENT
        if code := derive_interactive_verdict(self.store.view, self.script).code:
            return int(code)
        return GOOD if self.interactive else self._script_exit_code

    # ---- events from the lab ----------------------------------------------------------------------------------------

    async def receive_events(self) -> None:
        """Process and announce events until the lab stops or the connection is lost."""
        try:
            async for batch in self._session.events():
                self.store.apply_events(batch)
                for line in describe_command_results(batch, self._session.name):
                    print_line(line)
                self._print_announcements()
                for done in (
                    event
                    for event in batch
                    if isinstance(event, CommandDone) and event.client_name == self._session.name
                ):
                    self._record_response(ok=done.ok)
        except FaultlineError as error:
            self._connection_error = str(error)
            print_line(plain_text.spell_out_symbols(f"Lost the connection to the lab: {error}."))
        self.finished.set()

    async def announce_periodically(self) -> None:
        """Print due announcements on a timer.

        A new cluster state is announced only after it has lasted for a short time, and no event marks that moment.
        """
        while True:
            await asyncio.sleep(POLL_INTERVAL_S)
            self._print_announcements()

    def _print_announcements(self) -> None:
        for line in self._announcer.poll(self.store.view, now_us()):
            print_line(line)

    # ---- user input -------------------------------------------------------------------------------------------------

    def handle_line(self, line: str) -> None:
        """Handle one input line: a confirmation, a query or a lab command."""
        unconfirmed = self._command_to_confirm
        self._command_to_confirm = None
        was_confirming_quit = self._confirming_quit
        self._confirming_quit = False
        if unconfirmed is not None and line.lower() in (
            (unconfirmed.confirmation_text,) if unconfirmed.confirmation_text else ("y", "yes")
        ):
            self._enqueue(unconfirmed.text)
        elif unconfirmed is not None and line.lower() in ("", "n", "no"):
            print_line("Cancelled.")
        elif line in ("q", "quit", "exit"):
            self._confirming_quit = was_confirming_quit
            self.request_quit()
        elif line.split(" ")[0] in ("help", "h", "?"):
            for text in _format_help(line.partition(" ")[2].strip(), self.store.view):
                print_line(text)
        elif (line := "" if line == "status" else line) in (queries := _select_queries(self.store.view)):
            for text in queries[line][0](self.store.view):
                print_line(text)
            if not line:
                self._announcer.mark_announced(self.store.view)
        elif line.lower().split()[0] == "phi" and "phi" in queries:
            for text in plain_text.answer_phi_query(self.store.view, line.lower().split()[1:]):
                print_line(text)
        elif node := _find_node(self.store.view, line):
            describe = own_plain_text.describe_node if self.store.view.has_user_nodes else plain_text.describe_node
            print_line(plain_text.spell_out_symbols(describe(self.store.view, node)))
        else:
            self._validate_and_enqueue(line)

    def _validate_and_enqueue(self, text: str) -> None:
        try:
            if self.store.ui.observer:
                raise UsageError("this client is a read-only observer")
            command = validate_command(text, build_roster(self.store.view), self.store.view.dialect)
        except UsageError as error:
            verb = find_verb(text, self.store.view.dialect)
            more = (
                f" Type 'help {verb.name}' for usage."
                if verb is not None and not self.store.ui.observer
                else " Type 'help' to list commands."
            )
            # A column number is useless when spoken.
            problem = error.problem if isinstance(error, ParseError) else str(error)
            print_line(f"Error: {plain_text.with_full_stop(self.store.ui.hide_secrets(problem))}{more}")
            self._script_exit_code = USAGE
            return
        if not command.consequence or not self.interactive:
            self._enqueue(command.text)
            return
        self._command_to_confirm = command
        print_line(plain_text.spell_out_symbols(command.consequence))
        print_line(f"Type '{command.confirmation_text or 'yes'}' to confirm, or enter an empty line to cancel.")

    def _enqueue(self, text: str) -> None:
        self._pending_count += 1
        self._commands.put_nowait(text)

    async def submit_queued_commands(self) -> None:
        while True:
            text = await self._commands.get()
            try:
                await self._session.submit(text)
            except FaultlineError as error:
                print_line(f"Rejected: {error}")
                self._record_response(ok=False)

    def _record_response(self, *, ok: bool) -> None:
        self._pending_count -= 1
        self._script_exit_code = self._script_exit_code if ok else UNKNOWN
        self._exit_if_script_done()

    # ---- quitting ---------------------------------------------------------------------------------------------------

    def handle_eof(self) -> None:
        """Handle EOF: quit if interactive, or else exit once all responses have arrived."""
        if self.interactive:
            self.request_quit()
        else:
            self._input_ended = True
            self._exit_if_script_done()

    def _exit_if_script_done(self) -> None:
        if self._input_ended and self._pending_count <= 0:
            self.finished.set()

    def request_quit(self) -> None:
        """Quit. If that would stop the lab, first ask the user to confirm by quitting again."""
        store = self.store
        stop_warning = describe_lab_stopped_by_quit(store.view, store.ui, store.client_name)
        if self._confirming_quit or self._skip_quit_confirmation or not stop_warning:
            self.finished.set()
            return
        self._confirming_quit = True
        print_line(
            plain_text.spell_out_symbols(
                f"{stop_warning} Type 'quit' again to confirm, or 'keep' to leave the lab running after you quit."
            )
        )

    def suspend(self) -> None:
        """Handle Ctrl-Z: suspend this client while the lab keeps running.

        When the client is resumed, it skips the missed events and loads the lab's current state.
        """
        if not has_job_control():
            print_line("Cannot suspend: there is no parent shell with job control.")
            return

        def stop() -> None:
            os.kill(os.getpid(), signal.SIGSTOP)
            self._session.resume_events(self.store.replace_cluster_view)

        self._session.pause_events()
        asyncio.get_running_loop().call_later(SEND_BEFORE_SUSPEND_S, stop)

    def handle_interrupt(self) -> None:
        """Handle Ctrl-C like `quit`, but exit with the interrupt code."""
        self.request_quit()
        self._signalled = self.finished.is_set()

    def terminate(self) -> None:
        """Exit at once, after a termination signal or the loss of the terminal."""
        self._signalled = True
        self.finished.set()


def _find_node(view: ClusterView, name: str) -> str:
    """Return the ID of the node or server with this name, or ""."""
    return next((node for node in view.nodes if name in (node, view.name_of(node))), "")


def _select_queries(view: ClusterView) -> Queries:
    return USER_NODE_QUERIES if view.has_user_nodes else QUERIES


def _format_help(topic: str, view: ClusterView) -> list[str]:
    """Return the help for one command, or the overview if `topic` is empty."""
    if not topic:
        queries = _select_queries(view)
        query_help = [f"{word or 'An empty line'}: shows {description}." for word, (_, description) in queries.items()]
        verbs = ", ".join(dict.fromkeys(verb.name for verb in verbs_of(view.dialect)))
        return [
            *query_help,
            f"Commands: {verbs}.",
            "For help on a command, type 'help COMMAND', for example 'help partition'.",
            "Type 'quit' to exit.",
        ]
    verb = find_verb(topic, view.dialect)
    if verb is None:
        return [f"Unknown command '{topic}'. Type 'help' to list commands."]
    named = [
        f", with a {name}"
        for symbol, name in (("|", "vertical bar"), (">", "greater-than sign"))
        if symbol in verb.example
    ]
    return [verb.help, f"For example: {verb.example}{''.join(named)}"]
