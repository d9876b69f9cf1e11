"""The command-line entry point. Each command is a module of a subpackage and is imported on first use.

Invariants:
- Standard output carries only the requested result (with `--json`, exactly one document). Everything else goes to
  standard error.
- Exit codes: 0 success, 1 violation, 2 usage error or malformed input, 3 inconclusive (the verdict is "vacuous" or
  "unknown"), 4 environment failure.
- An error is reported in one line. An unexpected exception is an internal error and exits with code 4.
- A failed write to standard error does not change the exit code. A failed write to standard output is reported,
  together with the original exit code, and exits with code 4.
"""

import atexit
import codecs
import importlib
import io
import json
import os
import sys
import warnings
from itertools import takewhile
from typing import ClassVar

import click
from click.shell_completion import CompletionItem

from cluster import __version__
from cluster.core.errors import EnvironmentFailed, FaultlineError, UsageError, innermost_error
from cluster.processes.limits import describe_limit_error
from cluster.runtime.garbage_collection import imports_without_gc
from cluster.runtime.manual import locate_page
from cluster.runtime.platform.system import IS_WINDOWS  # allow(platform): only to report that Windows is not supported
from cluster.runtime.standard_streams import install_lossy_stderr, install_lossy_stdout
from scenarios.packs.registry import REGISTRY
from tui.cli.exits import ENVIRONMENT, GOOD, INTERRUPTED, USAGE, print_error, report_internal_error
from tui.cli.handover import HANDOVER
from tui.cli.help_wrapping import HelpContext
from tui.cli.launcher_name import with_launcher_name
from tui.cli.user_paths import pack_directories
lazy from cluster.commands.words import did_you_mean
lazy from tui.cli.own.examples import SERVER_NAMES

EXAMPLES = """\b
Examples:
  faultline live                     start five nodes and the dashboard
  faultline drill                    train on-call
  faultline talk raft                give a talk, or learn Raft
  faultline pair stale-lock-holder   compare an incident with its fix
  faultline debug 4 --calm           step through an election
  faultline sim ./node.py            test your own nodes
  faultline examples lab             copy all examples into lab/
  faultline app lab/shop.toml        try every fault at every request
  faultline own db=127.0.0.1:5432    test your application and its server
  faultline live --lines             plain-text output for screen readers
  echo 'at 3 crash leader' | faultline live --headless --script -

\b
For a command's options: faultline drill --help, or faultline help drill
To run the tests in a checkout: ./faultline test [--exhaustive] [ARGS]
"""

# `--help` must fit in 24 rows. It describes these commands, and says how many others `--help-all` has.
_MAIN_SECTIONS = {
    "Learn and train": ("live", "menu", "drill", "demo", "talk"),
    "Test and debug": ("examples", "app", "own", "sim", "debug", "check"),
}
_FIRST_STEP = "First step: run `faultline`, which starts five nodes. Then press ? for help."
_MANUAL = f"Manual: {locate_page('docs/README.md')}"

# The command list in `--help-all`: heading -> command -> summary.
HELP_SECTIONS = {
    "Live cluster": {
        "live": "Start a Raft cluster, and break it from a dashboard.",
        "menu": "Choose a drill, talk, incident, server or past result.",
        "own": "Inject faults into your nodes or servers, in real time.",
        "examples": "List or copy example nodes, servers, an app and drills.",
        "attach": "Attach to a running cluster, send it commands, or stop it.",
        "recover": "Rebuild a cluster from one surviving node's data.",
    },
    "Incidents and demos": {
        "incidents": "List the incidents and their latest verdicts.",
        "show": "Describe an incident: report, settings, faults and lesson.",
        "run": "Run an incident on real processes and check the results.",
        "pair": "Run an incident without and with its fix, and compare.",
        "demo": "Present well-known incidents, first broken and then fixed.",
        "talk": "Present a talk on Raft, gossip or failure detection.",
    },
    "On-call drills": {
        "drill": "Practice on-call response to an incident and get a score.",
        "drills": "List your past drills and what is due, or compare scores.",
    },
    "Simulation and debugging": {
        "sim": "Search for bugs in a simulation of Raft, or of your system.",
        "app": "Try every fault at every request of your application.",
        "debug": "Step through a run, trace causes, and branch from any step.",
    },
    "Recordings and histories": {
        "replay": "Replay a recording or a repro, with pause, step and seek.",
        "export": "Export a recording as events, a client history or a script.",
        "check": "Check a client history or a Raft test log for violations.",
    },
    "Setup and tools": {
        "doctor": "Check this machine for missing requirements.",
        "config": "Print the dashboard settings and their sources.",
        "completion": "Print the shell completion script.",
        "compile": "Compile the simulator, to make long sweeps faster.",
    },
    "For incident authors and maintainers": {
        "new": "Create a small working incident with a drill.",
        "validate": "Check an incident's files, or run a server drill's causes.",
        "matrix": "Test an incident's mitigations one at a time.",
        "meta": "Run variations of an incident and check their verdicts.",
        "verify": "Verify a finished incident run against its records.",
        "bench": "Run benchmarks.",
        "screenshots": "Regenerate the screenshots.",
    },
}

# Subpackage -> its commands. Each command is a module with the command's name.
_PACKAGES = {
    "lab": ("live", "attach", "recover", "replay", "export"),
    "menu": ("menu",),
    "own": ("own", "examples"),
    "incident": ("incidents", "show", "run", "pair", "demo", "talk", "matrix", "meta", "verify", "new", "validate"),
    "app": ("app",),
    "drill": ("drill", "drills"),
    "debug": ("sim", "debug", "check"),
    "setup": ("doctor", "config", "completion", "compile", "bench", "screenshots"),
}
COMMAND_MODULES = {name: f"tui.cli.{package}.{name}" for package, names in _PACKAGES.items() for name in names}

_TYPOGRAPHIC_DASHES = "\N{HYPHEN}\N{NON-BREAKING HYPHEN}\N{EN DASH}\N{EM DASH}\N{MINUS SIGN}"
_EXPECTED_ERRORS = (FaultlineError, OSError, KeyboardInterrupt, click.ClickException, click.Abort)


class LazyCommandGroup(click.Group):
    """A group that imports a command's module on demand, so that `--help` does not import Textual."""

    context_class = HelpContext
    HELP: ClassVar[dict[str, str]] = {
        name: summary for section in HELP_SECTIONS.values() for name, summary in section.items()
    }

    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(self.HELP)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        if cmd_name not in self.HELP:
            return None
        with imports_without_gc():
            command = importlib.import_module(COMMAND_MODULES[cmd_name]).command
        assert isinstance(command, click.Command)
        command.epilog = with_launcher_name(command.epilog or "")
        command.context_class = HelpContext
        return command

    def shell_complete(self, ctx: click.Context, incomplete: str) -> list[CompletionItem]:
        """Complete a command's name without importing every command."""
        names = [CompletionItem(name, help=text) for name, text in self.HELP.items() if name.startswith(incomplete)]
        return names + click.Command.shell_complete(self, ctx, incomplete)

    def format_help(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        self.format_usage(ctx, formatter)
        formatter.write_paragraph()
        with formatter.indentation():
            formatter.write_text(self.get_short_help_str(limit=formatter.width))
        # Unlike `write_text`, `write` leaves a line whole if it fits the terminal.
        formatter.write(f"  {with_launcher_name(_FIRST_STEP)}\n")
        shown = [name for names in _MAIN_SECTIONS.values() for name in names]
        width = max(map(len, shown))
        for heading, names in _MAIN_SECTIONS.items():
            with formatter.section(heading):
                formatter.write_dl([(name.ljust(width), self.HELP[name]) for name in names])
        hidden_count = len(self.HELP) - len(shown)
        more_help = (
            "A command's options and examples: faultline help COMMAND\n"
            f"{hidden_count} more commands, for incidents, recordings and setup: faultline --help-all"
        )
        formatter.write(f"\n{with_launcher_name(more_help)}\n{_MANUAL}\n")

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        self.epilog = with_launcher_name(EXAMPLES) + _MANUAL
        super().format_epilog(ctx, formatter)

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        width = max(map(len, self.HELP))
        for heading, commands in HELP_SECTIONS.items():
            with formatter.section(heading):
                formatter.write_dl([(name.ljust(width), summary) for name, summary in commands.items()])

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        if args and args[0] == "test" and not ctx.resilient_parsing:
            raise UsageError("the tests require a source checkout: clone the repository and run ./faultline test there")
        if args and args[0] not in self.HELP and not ctx.resilient_parsing:
            raise UsageError(f"unknown command {args[0]!r}{_suggest_command(args[0])}")
        return super().resolve_command(ctx, args)

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Read `faultline help sim` as `faultline sim --help`, and `faultline -n 7` as `faultline live -n 7`."""
        if args[:2] == ["help", "test"]:  # the launcher's command, which only the full help describes
            args = ["--help-all"]
        elif args[:1] == ["help"]:
            # The main help describes `help`. An option could take `--help` as its value.
            names = takewhile(lambda word: word not in ("help", "test") and not word.startswith("-"), args[1:])
            args = [*names, "--help"]
        if not args and ctx.resilient_parsing:
            return super().parse_args(ctx, args)  # the shell is completing the command name
        if not args or (args[0].startswith("-") and args[0] not in ("--help", "-h", "--help-all", "--version")):
            args = ["live", *args]
        return super().parse_args(ctx, args)


def _suggest_command(word: str) -> str:
    if word in ("server", "servers", *SERVER_NAMES):
        return f": to run real servers, use `faultline own` with a server file or one of {', '.join(SERVER_NAMES)}"
    return f"{did_you_mean(word, LazyCommandGroup.HELP)} (see faultline --help)"


def _print_full_help(ctx: click.Context, _option: click.Parameter, is_requested: bool) -> None:
    if is_requested and not ctx.resilient_parsing:
        formatter = ctx.make_formatter()
        click.Command.format_help(ctx.command, ctx, formatter)
        print(formatter.getvalue(), end="")
        ctx.exit()


@click.group(
    cls=LazyCommandGroup, options_metavar="[--version]", context_settings={"help_option_names": ["-h", "--help"]}
)
@click.version_option(__version__, prog_name="faultline")
@click.option("--help-all", is_flag=True, expose_value=False, callback=_print_full_help, help="Show every command.")
@click.help_option("-h", "--help", help="Show the main commands.")
def faultline() -> None:
    """A terminal chaos lab for distributed systems.

    Run Raft, gossip and phi accrual failure detection on real processes, inject faults, and watch them react.
    """


def main() -> None:
    """Set up the standard streams, run the command line and exit the process."""
    _reopen_closed_streams()
    if isinstance(sys.stdin, io.TextIOWrapper):
        sys.stdin.reconfigure(errors="replace")  # a byte in another encoding must not end a prompt
    install_lossy_stderr()
    # Characters that the output encoding lacks (LANG=C, undecodable file names) are written as JSON escapes, which also
    # keeps JSON output valid.
    codecs.register_error("faultline", _escape_as_json)
    output = install_lossy_stdout(errors="faultline")
    atexit.register(HANDOVER.start_next)  # before the command registers its own cleanup, which then runs first
    code = run(sys.argv[1:])
    _hide_interrupts_at_exit()
    try:
        sys.stdout.flush()
    except OSError as error:  # the reader closed the pipe; redirect so that the error is not repeated at exit
        code = print_error(f"standard output: {error.strerror}", ENVIRONMENT)
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
    if output.write_error:
        otherwise = "" if code == ENVIRONMENT else f" (the exit code would have been {code})"
        code = print_error(f"standard output: {output.write_error}{otherwise}", ENVIRONMENT)
    HANDOVER.prepare(sys.argv[1:], code)
    sys.exit(code)


def _hide_interrupts_at_exit() -> None:
    """Python prints a traceback if Ctrl-C arrives while it waits for threads or runs exit hooks."""
    previous_hook = sys.unraisablehook

    def report(unraisable: sys.UnraisableHookArgs) -> None:
        if unraisable.exc_type is not KeyboardInterrupt:
            previous_hook(unraisable)

    sys.unraisablehook = report


def _reopen_closed_streams() -> None:
    """Open /dev/null on closed standard descriptors, so that a socket cannot reuse one and receive our output."""
    for number, name, mode in ((0, "stdin", "r"), (1, "stdout", "w"), (2, "stderr", "w")):
        if getattr(sys, name) is None:
            os.dup2(os.open(os.devnull, os.O_RDWR), number)
            setattr(sys, name, open(number, mode, encoding="utf-8", closefd=False))


def _escape_as_json(error: UnicodeError) -> tuple[str, int]:
    """Replace the characters that the output encoding lacks with JSON escapes. This is a codec error handler."""
    assert isinstance(error, UnicodeEncodeError), "this handler is only for encoding"
    return json.dumps(error.object[error.start : error.end])[1:-1], error.end


def run(arguments: list[str]) -> int:
    """Run one command line and return the exit code.

    No exception escapes, because the interpreter would exit with 1, which means "violation".
    """
    try:
        return _run_command(arguments)
    except BaseException as error:  # noqa: BLE001 - includes a stray CancelledError; it is reported
        return report_internal_error(error)


def _run_command(arguments: list[str]) -> int:
    """Run one command line, and turn each expected failure into its message and exit code."""
    if IS_WINDOWS:
        return print_error("native Windows is not supported: use WSL 2", ENVIRONMENT)
    REGISTRY.reset(pack_directories)
    try:
        _reject_typographic_dashes(arguments)
        result = _invoke(arguments)
    except click.ClickException as error:
        message = error.format_message().replace("\n\t", " ")  # click puts each choice on its own line
        return print_error(f"{message} (try {_help_command(error)})", USAGE)
    except click.Abort, KeyboardInterrupt:
        return INTERRUPTED
    except UsageError as error:
        return print_error(str(error), USAGE)
    except EnvironmentFailed as error:
        return print_error(str(error), ENVIRONMENT)
    except SystemExit as error:
        # Click exits with 0 after shell completion, and with 1 on a broken pipe. Here 1 would mean a violation.
        return ENVIRONMENT if error.code else GOOD
    except OSError as error:
        message = ": ".join(filter(None, (str(error.filename or ""), error.strerror))) or str(error)
        _silence_cleanup_warnings()
        return print_error(describe_limit_error(error) or message, ENVIRONMENT)
    except RuntimeError as error:
        if not describe_limit_error(error):
            raise
        return print_error(describe_limit_error(error), ENVIRONMENT)
    except FaultlineError as error:
        return print_error(str(error), ENVIRONMENT)
    except UnicodeEncodeError as error:  # an undecodable file name cannot be written to a JSON document
        return print_error(f"{error.object!a} is not valid UTF-8", USAGE)
    return result if isinstance(result, int) else 0


def _help_command(error: click.ClickException) -> str:
    """Return the command line that shows the help for the command in which a usage error occurred."""
    context = error.ctx if isinstance(error, click.UsageError) else None
    names: list[str] = []
    while context is not None and context.parent is not None:
        names.insert(0, context.info_name or "")
        context = context.parent
    return " ".join(["faultline", *names, "--help"])


def _silence_cleanup_warnings() -> None:
    """Suppress warnings from objects that an OS error left half-initialized, such as an event loop."""
    sys.unraisablehook = lambda _: None
    warnings.simplefilter("ignore")


def _reject_typographic_dashes(arguments: list[str]) -> None:
    """Reject options whose `--` a word processor replaced with a dash.

    Click takes them for arguments. `sim node.py —json` would pass `—json` to the node, and run without the option.
    """
    for argument in arguments:
        name = argument.lstrip(f"{_TYPOGRAPHIC_DASHES}-")
        if argument.startswith(tuple(_TYPOGRAPHIC_DASHES)) and name[:1].isalpha() and not os.path.exists(argument):
            dashes = "--" if len(name.partition("=")[0]) > 1 else "-"
            raise UsageError(f"{argument!r} starts with a typographic dash: use {dashes}{name}")


def _invoke(arguments: list[str]) -> object:
    """Invoke the command. If it raises a group of expected errors only, raise the first of them instead."""
    try:
        return faultline.main(arguments, prog_name="faultline", standalone_mode=False)
    except BaseExceptionGroup as group:
        expected, defects = group.split(
            lambda error: isinstance(error, _EXPECTED_ERRORS) or bool(describe_limit_error(error))
        )
        if expected is None or defects is not None:
            raise defects or group from None
        raise innermost_error(expected) from None
