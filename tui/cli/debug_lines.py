"""Lines of the debugger without a screen: answered in order, or as somebody types them.

Law 1: lines are answered in order on standard output; the first that cannot be answered ends them, and is told on standard error.
       Somebody who types them is told as well, and goes on.
Law 2: each line of a pipe is answered when it comes: who writes into it may decide by the answer what to ask next.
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

from cluster.causes.export import Export
from cluster.causes.reader import Answer, Broken, NotReached
from cluster.causes.story import Story
from cluster.core.errors import UsageError
from cluster.text.input_files import decompress, read_text, too_large
from cluster.text.input_limits import SCRIPT_BYTES_MAX
from cluster.text.plaintext import NotText, is_read_by_line, text_of
from tui.cli.exits import ENVIRONMENT, GOOD, UNKNOWN, USAGE, VIOLATION, complain
from tui.cli.help_lines import folded
from tui.cli.typed_commands import as_typed


class Known(Protocol):
    """Of a run: how much of it is known, and whether a law is broken in it."""

    @property
    def played(self) -> int: ...
    @property
    def violation(self) -> Broken | None: ...
    @property
    def broken_at(self) -> int: ...


class Answering(Protocol):
    """A debugger, of whatever."""

    @property
    def run(self) -> Known: ...
    @property
    def step(self) -> int: ...
    def answer(self, text: str) -> Answer: ...
    def judge(self) -> None: ...


def drawn_svg(story: Story, first: int, last: int) -> Export:
    """The picture of a run. What draws it is loaded for that alone."""
    from tui.modes.debugger.svg_export import export_svg

    return export_svg(story, first, last)


def answered(
    debugger: Answering, asked: Sequence[str], source: str, help: str, *, as_json: bool, other: str = ""
) -> int:
    """All that was asked. `other`: why this is not the run that was recorded. Returns the exit code."""
    given: Iterable[str] = chain.from_iterable(map(lines_of, asked))
    several = "-" in asked and _is_pipe()
    if not several:
        given = known = [*given]
        several = len(known) > 1
    told, trouble, code = answers(debugger, given, echoes=several and not as_json, silent=as_json)
    if "-" in asked and sys.stdin.isatty():
        typed, trouble, code = talk(debugger, help, silent=as_json) if not trouble else ([], trouble, code)
        told += typed
    debugger.judge()
    run = debugger.run
    found = run.violation
    if as_json:
        broken = (
            [] if found is None else [{"monitor": found.light, "evidence": found.evidence, "at_step": run.broken_at}]
        )
        print(
            json.dumps(
                {"source": source, "steps": run.played, "violations": broken, "answers": told}, ensure_ascii=False
            )
        )
    if trouble:
        return complain(trouble, code)
    if other:
        return complain(other, UNKNOWN)
    return GOOD if found is None else VIOLATION


Answered = tuple[list[dict[str, object]], str, int]


def answers(debugger: Answering, lines: Iterable[str], *, echoes: bool, silent: bool) -> Answered:
    """Law 1. The answers as data, and what ended them, with its exit code."""
    told: list[dict[str, object]] = []
    for line in lines:
        try:
            answer = debugger.answer(line)
        except (UsageError, OSError) as error:
            said = str(error) if isinstance(error, UsageError) else f"{error.filename}: {error.strerror}"
            told.append({"line": line, "ok": False, "step": debugger.step, "text": said})
            code = ENVIRONMENT if isinstance(error, OSError) else UNKNOWN if isinstance(error, NotReached) else USAGE
            return told, f"{line}: {said}", code
        told.append({"line": line, "ok": True, **_as_data(answer)})
        if not silent:
            told_lines = [as_typed(one) for one in answer.text]
            if not line.startswith("export"):  # that may be a document
                told_lines = [_fitted(one) for one in told_lines]
            print("\n".join([*([f"> {line}"] if echoes else []), *told_lines]), flush=True)
    return told, "", GOOD


def _fitted(text: str) -> str:
    """What is too long for a terminal goes on below itself; in a file or a pipe lines stay whole."""
    return folded(text, shutil.get_terminal_size().columns) if sys.stdout.isatty() else text


def talk(debugger: Answering, help: str, *, silent: bool) -> Answered:
    """With somebody who types lines, until ctrl+d or `quit`."""
    told: list[dict[str, object]] = []
    trouble = ""
    code = GOOD
    while (line := _typed()) not in ("quit", "exit", "q"):
        if line in ("help", "?"):
            print(_fitted(help), "Type quit or press Ctrl+D to exit.", sep="\n")
        elif line:
            more, trouble, code = answers(debugger, [line], echoes=False, silent=silent)
            told += more
            if trouble:
                complain(trouble, code)
    return told, "", GOOD


def _typed() -> str:
    try:
        return input("> ").strip()
    except EOFError:
        print()
        return "quit"


def _as_data(answer: Answer) -> dict[str, object]:
    data = msgspec.to_builtins(answer)
    assert isinstance(data, dict), "an answer is a record"
    return {**data, "text": "\n".join(answer.text)}


def lines_of(asked: str) -> Iterable[str]:
    """One, or those of standard input, unless somebody is about to type them."""
    if asked != "-":
        return [asked]
    if sys.stdin.isatty():
        return []
    return _lines_as_they_come() if _is_pipe() else _asked_in(read_text("-", SCRIPT_BYTES_MAX))


def _asked_in(text: str) -> list[str]:
    return [line for line in map(str.strip, text.splitlines()) if line and not line.startswith("#")]


def _is_pipe() -> bool:
    """Whether somebody may be writing at the other end."""
    try:
        mode = os.fstat(sys.stdin.fileno()).st_mode
    except (OSError, ValueError):  # closed, or no file at all
        return False
    return stat.S_ISFIFO(mode) or stat.S_ISSOCK(mode)


def _lines_as_they_come() -> Iterator[str]:
    """Raises `UsageError`. What is not written line by line (gzip, UTF-16) is read to its end first."""
    stdin = sys.stdin.buffer
    first = stdin.readline(SCRIPT_BYTES_MAX)
    if not is_read_by_line(first):
        yield from _asked_in(
            text_of(decompress(first + stdin.read(SCRIPT_BYTES_MAX), "standard input", SCRIPT_BYTES_MAX))
        )
        return
    known = 0
    for number, line in enumerate(chain([first], iter(partial(stdin.readline, SCRIPT_BYTES_MAX), b"")), 1):
        known += len(line)
        if known > SCRIPT_BYTES_MAX:
            raise too_large("standard input", SCRIPT_BYTES_MAX)
        try:
            yield from _asked_in(text_of(line))
        except NotText as error:
            raise NotText(number, error.reason) from None
