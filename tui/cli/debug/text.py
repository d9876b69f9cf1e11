"""Runs debugger commands without the full-screen UI, from `--do`, standard input or an interactive prompt.

Invariants:
- Commands run in order and print to standard output. If a command fails, the error goes to standard error and the
  remaining commands are skipped. Only the interactive prompt continues after an error.
- Each line from a pipe is executed on arrival, so the writer can choose the next command from the output.
"""

import json
import os
import shutil
import stat
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Protocol

import msgspec

from cluster.core.errors import UsageError
from cluster.debugger.debug_commands import command_name
from cluster.debugger.debuggable_run import ReportedViolation
from cluster.debugger.debugger import CommandResult, NotReached
from cluster.text.input_files import build_size_error, decompress, read_text
from cluster.text.input_limits import SCRIPT_BYTES_MAX
from cluster.text.plaintext import TextDecodeError, decode_text, is_streamable
from tui.cli.debug.console import PdbConsole
from tui.cli.exits import ENVIRONMENT, GOOD, UNKNOWN, USAGE, VIOLATION, print_error
from tui.cli.help_wrapping import rewrap_help
from tui.cli.launcher_name import with_launcher_name
lazy from tui.cli.debug.sweep_progress import Progress
lazy from tui.modes.debugger.questions.worker import QuestionWorker  # imports the simulator

if TYPE_CHECKING:
    from cluster.sim.questions.answer import Answer
    from cluster.sim.questions.question import Question


class RunSummary(Protocol):
    """The part of a debugged run that `run_and_report` needs: the number of steps so far, and its violation, if any."""

    @property
    def steps_available(self) -> int: ...
    @property
    def violation(self) -> ReportedViolation | None: ...
    @property
    def violation_step(self) -> int: ...


class CommandDebugger(Protocol):
    """The interface shared by the simulated, recorded and live debuggers."""

    @property
    def run(self) -> RunSummary: ...
    @property
    def step(self) -> int: ...
    def execute(self, text: str) -> CommandResult:
        """Execute one debugger command and return its output. Raise `UsageError` if the command fails."""

    def run_final_checks(self) -> None:
        """Run the checks that apply after the last command, so that `run.violation` is final."""


def run_and_report(
    debugger: CommandDebugger,
    do_values: Sequence[str],
    source: str,
    help_text: str,
    *,
    as_json: bool,
    divergence_warning: str = "",
    extra_json: Callable[[], Mapping[str, object]] = dict,
) -> int:
    """Run the commands given with `--do`, print their output and return the exit code.

    Args:
        do_values: The `--do` values: commands, or "-" for standard input.
        source: The seed or file being debugged, for the JSON report.
        help_text: The text that the interactive prompt prints for `help`.
        divergence_warning: A warning that the replay of a saved run differs from the original, or "". It is printed
            last, and makes the exit code 3 (unknown) unless a command fails.
        extra_json: Returns more fields for the JSON report. It is called after the final checks.
    """
    # The debugger and pdb take turns reading these lines.
    stdin_lines = read_stdin_lines()
    is_multi_command = "-" in do_values and _is_stdin_pipe()
    if not is_multi_command:
        file_lines = [*stdin_lines] if "-" in do_values else []
        stdin_lines = chain(file_lines, stdin_lines)
        is_multi_command = len(file_lines) + sum(value != "-" for value in do_values) > 1
    commands = chain.from_iterable(stdin_lines if value == "-" else [value] for value in do_values)
    if hasattr(debugger, "console"):
        debugger.console = PdbConsole(stdin_lines, uses_stderr=as_json)
    if hasattr(debugger, "answer_question"):
        debugger.answer_question = _answer_with_progress
    results, failure, code = run_commands(
        debugger, commands, echo_commands=is_multi_command and not as_json, silent=as_json
    )
    if "-" in do_values and sys.stdin.isatty():
        prompt_results, failure, code = (
            run_prompt(debugger, help_text, silent=as_json) if not failure else ([], failure, code)
        )
        results += prompt_results
    debugger.run_final_checks()
    run = debugger.run
    violation = run.violation
    if as_json:
        violations = (
            []
            if violation is None
            else [{"monitor": violation.check_name, "evidence": violation.evidence, "at_step": run.violation_step}]
        )
        report = {"source": source, "steps": run.steps_available, "violations": violations, "answers": results}
        print(json.dumps({**report, **extra_json()}, ensure_ascii=False))
    if failure:
        print_error(failure, code)
    if divergence_warning:  # it often explains the failure
        print_error(divergence_warning, UNKNOWN)
    if failure or divergence_warning:
        return code if failure else UNKNOWN
    return GOOD if violation is None else VIOLATION


def _answer_with_progress(question: Question) -> Answer:
    progress = Progress(seed_count=0)
    worker = QuestionWorker()
    worker.on_progress = lambda done, total: progress.show_line(f"what if: rerun {done + 1} of {total}")
    try:
        return worker.answer(question)
    finally:
        progress.end()


# (JSON result of each command, error message or "", exit code)
CommandResults = tuple[list[dict[str, object]], str, int]


def run_commands(
    debugger: CommandDebugger, lines: Iterable[str], *, echo_commands: bool, silent: bool
) -> CommandResults:
    """Run commands until one fails. Return their JSON results, the error message (or "") and the exit code.

    With `echo_commands`, each command is printed before its output. With `silent`, nothing is printed.
    """
    results: list[dict[str, object]] = []
    for line in lines:
        echo = [f"> {line}"] if echo_commands else []
        if echo and command_name(line) == "pdb":  # it prints while it runs
            print(echo.pop(), flush=True)
        try:
            answer = debugger.execute(line)
        except (UsageError, OSError) as error:
            message = str(error) if isinstance(error, UsageError) else f"{error.filename}: {error.strerror}"
            results.append({"line": line, "ok": False, "step": debugger.step, "text": message})
            return results, f"{line}: {message}", _exit_code_for_error(error)
        results.append({"line": line, "ok": True, **_answer_to_json(answer)})
        if not silent:
            output = [with_launcher_name(output_line) for output_line in answer.text]
            if not line.startswith("export"):  # exported data must not be wrapped
                output = [_fit_to_terminal(output_line) for output_line in output]
            print("\n".join([*echo, *output]), flush=True)
    return results, "", GOOD


def _exit_code_for_error(error: UsageError | OSError) -> int:
    if isinstance(error, OSError):
        return ENVIRONMENT
    return UNKNOWN if isinstance(error, NotReached) else USAGE


def _fit_to_terminal(text: str) -> str:
    """Wrap text to the terminal width. Leave it unchanged if standard output is not a terminal."""
    return rewrap_help(text, shutil.get_terminal_size().columns) if sys.stdout.isatty() else text


def run_prompt(debugger: CommandDebugger, help_text: str, *, silent: bool) -> CommandResults:
    """Read and run commands interactively until EOF or `quit`."""
    results: list[dict[str, object]] = []
    failure = ""
    code = GOOD
    while (line := _read_prompt_line()) not in ("quit", "exit", "q"):
        if line in ("help", "?"):
            print(_fit_to_terminal(help_text), "Type quit or press Ctrl+D to exit.", sep="\n")
        elif line:
            more, failure, code = run_commands(debugger, [line], echo_commands=False, silent=silent)
            results += more
            if failure:
                print_error(failure, code)
    return results, "", GOOD


def _read_prompt_line() -> str:
    try:
        return input("> ").strip()
    except EOFError:
        print()
        return "quit"


def _answer_to_json(answer: CommandResult) -> dict[str, object]:
    """Convert a command's output to a JSON object, with its lines joined in `text`."""
    data = msgspec.to_builtins(answer)
    assert isinstance(data, dict), "an answer is a record"
    return {**data, "text": "\n".join(answer.text)}


def read_stdin_lines() -> Iterator[str]:
    """Yield the commands on standard input, unless it is a terminal."""
    if not sys.stdin.isatty():
        yield from _stream_commands() if _is_stdin_pipe() else _parse_commands(read_text("-", SCRIPT_BYTES_MAX))


def _parse_commands(text: str) -> list[str]:
    return [line for line in map(str.strip, text.splitlines()) if line and not line.startswith("#")]


def _is_stdin_pipe() -> bool:
    """Return whether standard input is a pipe or a socket."""
    try:
        mode = os.fstat(sys.stdin.fileno()).st_mode
    except OSError, ValueError:  # closed, or not backed by a descriptor
        return False
    return stat.S_ISFIFO(mode) or stat.S_ISSOCK(mode)


def _stream_commands() -> Iterator[str]:
    """Yield commands from standard input as they arrive. Raise `UsageError` for invalid or oversized input.

    Input that cannot be decoded line by line (gzip, UTF-16) is read to its end first.
    """
    stdin = sys.stdin.buffer
    first = stdin.readline(SCRIPT_BYTES_MAX)
    if not is_streamable(first):
        yield from _parse_commands(
            decode_text(decompress(first + stdin.read(SCRIPT_BYTES_MAX), "standard input", SCRIPT_BYTES_MAX))
        )
        return
    bytes_read = 0
    for number, line in enumerate(chain([first], iter(partial(stdin.readline, SCRIPT_BYTES_MAX), b"")), 1):
        bytes_read += len(line)
        if bytes_read > SCRIPT_BYTES_MAX:
            raise build_size_error("standard input", SCRIPT_BYTES_MAX)
        try:
            yield from _parse_commands(decode_text(line))
        except TextDecodeError as error:
            raise TextDecodeError(number, error.reason) from None
