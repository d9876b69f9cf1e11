"""Runs debugger commands without the full-screen UI, from `--do`, standard input or an interactive prompt.

Invariants:
- Commands run in order and print to standard output. The first failure is reported on standard error and ends the run,
  except at the interactive prompt.
- Each line from a pipe is executed on arrival, so the writer can choose the next command from the output.
"""

from __future__ import annotations

import json
import os
import shutil
import stat
import sys
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from itertools import chain
from typing import Protocol

import msgspec

from cluster.causes.debugger import Answer, NotReached, ViolationEvidence
from cluster.causes.export import Export
from cluster.causes.trace import RunTrace
from cluster.core.errors import UsageError
from cluster.text.input_files import decompress, read_text, too_large
from cluster.text.input_limits import SCRIPT_BYTES_MAX
from cluster.text.plaintext import TextDecodeError, decode_text, is_streamable
from tui.cli.exits import ENVIRONMENT, GOOD, UNKNOWN, USAGE, VIOLATION, print_error
from tui.cli.help_wrapping import rewrap_help
from tui.cli.launcher_name import with_launcher_name


class RunSummary(Protocol):
    """The part of a run that the report needs: its known length and its violation, if any."""

    @property
    def steps_available(self) -> int: ...
    @property
    def violation(self) -> ViolationEvidence | None: ...
    @property
    def violation_step(self) -> int: ...


class CommandDebugger(Protocol):
    """The interface shared by the simulated, recorded and live debuggers."""

    @property
    def run(self) -> RunSummary: ...
    @property
    def step(self) -> int: ...
    def answer(self, text: str) -> Answer: ...
    def run_final_checks(self) -> None: ...


def render_svg(story: RunTrace, first: int, last: int) -> Export:
    """Export steps `first` to `last` as SVG. The renderer is imported on demand."""
    from tui.modes.debugger.svg_export import export_svg

    return export_svg(story, first, last)


def run_and_report(
    debugger: CommandDebugger, asked: Sequence[str], source: str, help: str, *, as_json: bool, other: str = ""
) -> int:
    """Run the commands in `asked` and return the exit code. `other` warns that the run is not the recorded one."""
    commands: Iterable[str] = chain.from_iterable(map(expand_commands, asked))
    several = "-" in asked and _is_pipe()
    if not several:
        commands = known = [*commands]
        several = len(known) > 1
    results, failure, code = run_commands(debugger, commands, echoes=several and not as_json, silent=as_json)
    if "-" in asked and sys.stdin.isatty():
        typed, failure, code = run_prompt(debugger, help, silent=as_json) if not failure else ([], failure, code)
        results += typed
    debugger.run_final_checks()
    run = debugger.run
    found = run.violation
    if as_json:
        violations = (
            []
            if found is None
            else [{"monitor": found.light, "evidence": found.evidence, "at_step": run.violation_step}]
        )
        print(
            json.dumps(
                {"source": source, "steps": run.steps_available, "violations": violations, "answers": results},
                ensure_ascii=False,
            )
        )
    if failure:
        return print_error(failure, code)
    if other:
        return print_error(other, UNKNOWN)
    return GOOD if found is None else VIOLATION


CommandResults = tuple[list[dict[str, object]], str, int]


def run_commands(debugger: CommandDebugger, lines: Iterable[str], *, echoes: bool, silent: bool) -> CommandResults:
    """Run commands until one fails. Return their JSON results, the error message (or "") and the exit code."""
    results: list[dict[str, object]] = []
    for line in lines:
        try:
            answer = debugger.answer(line)
        except (UsageError, OSError) as error:
            message = str(error) if isinstance(error, UsageError) else f"{error.filename}: {error.strerror}"
            results.append({"line": line, "ok": False, "step": debugger.step, "text": message})
            return results, f"{line}: {message}", _exit_code(error)
        results.append({"line": line, "ok": True, **_as_data(answer)})
        if not silent:
            output = [with_launcher_name(one) for one in answer.text]
            if not line.startswith("export"):  # exported data must not be wrapped
                output = [_fit_to_terminal(one) for one in output]
            print("\n".join([*([f"> {line}"] if echoes else []), *output]), flush=True)
    return results, "", GOOD


def _exit_code(error: UsageError | OSError) -> int:
    if isinstance(error, OSError):
        return ENVIRONMENT
    return UNKNOWN if isinstance(error, NotReached) else USAGE


def _fit_to_terminal(text: str) -> str:
    """Wrap text to the terminal width. Leave it unchanged if standard output is not a terminal."""
    return rewrap_help(text, shutil.get_terminal_size().columns) if sys.stdout.isatty() else text


def run_prompt(debugger: CommandDebugger, help: str, *, silent: bool) -> CommandResults:
    """Read and run commands interactively until EOF or `quit`."""
    results: list[dict[str, object]] = []
    failure = ""
    code = GOOD
    while (line := _prompt()) not in ("quit", "exit", "q"):
        if line in ("help", "?"):
            print(_fit_to_terminal(help), "Type quit or press Ctrl+D to exit.", sep="\n")
        elif line:
            more, failure, code = run_commands(debugger, [line], echoes=False, silent=silent)
            results += more
            if failure:
                print_error(failure, code)
    return results, "", GOOD


def _prompt() -> str:
    try:
        return input("> ").strip()
    except EOFError:
        print()
        return "quit"


def _as_data(answer: Answer) -> dict[str, object]:
    data = msgspec.to_builtins(answer)
    assert isinstance(data, dict), "an answer is a record"
    return {**data, "text": "\n".join(answer.text)}


def expand_commands(asked: str) -> Iterable[str]:
    """Expand one `--do` value into commands. "-" reads standard input, unless that is a terminal."""
    if asked != "-":
        return [asked]
    if sys.stdin.isatty():
        return []
    return _stream_commands() if _is_pipe() else _parse_commands(read_text("-", SCRIPT_BYTES_MAX))


def _parse_commands(text: str) -> list[str]:
    return [line for line in map(str.strip, text.splitlines()) if line and not line.startswith("#")]


def _is_pipe() -> bool:
    """Return whether standard input is a pipe or a socket."""
    try:
        mode = os.fstat(sys.stdin.fileno()).st_mode
    except (OSError, ValueError):  # closed, or not backed by a descriptor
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
    known = 0
    for number, line in enumerate(chain([first], iter(partial(stdin.readline, SCRIPT_BYTES_MAX), b"")), 1):
        known += len(line)
        if known > SCRIPT_BYTES_MAX:
            raise too_large("standard input", SCRIPT_BYTES_MAX)
        try:
            yield from _parse_commands(decode_text(line))
        except TextDecodeError as error:
            raise TextDecodeError(number, error.reason) from None
