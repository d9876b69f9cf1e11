"""Commands that exist only in incident runs: drop or delay responses, arm failpoints, and type into a text editor.

A *failpoint* is a named place in a process's code at which a fault can be triggered.
"""

import re
from typing import NamedTuple

from cluster.commands.command import BaseCommand
from cluster.commands.line_reader import Line, parse_duration_word, parse_target_list
from cluster.commands.normalization import match_name
from cluster.commands.quantities import format_exact_duration
from cluster.commands.verb import (
    ANY_TARGET,
    DANGER_MEMORY_LOSS,
    Verb,
)
from cluster.commands.words import ParseError, incomplete_command, invalid_word
from cluster.core.types import Micros
from cluster.text.phrases import join_words

HITS_MAX = 1_000  # the most calls that one response fault can affect
TEXT_CHARS_MAX = 200
# What `arm` can do to a process at a failpoint. "term" terminates the process with SIGTERM.
ACTIONS = ("pause", "crash", "term", "delay")
_ACTIONS_WITH_DURATION = ("pause", "delay")
_COUNT = re.compile(r"[1-9][0-9]{0,3}\Z")
_FIELD_FILTER = re.compile(r"([a-z][a-z_]*)=([^=]+)\Z")


class CallFilter(NamedTuple):
    """Selects the next `hits` calls. If `field` is set, selects `hits` calls for each of the `values`.

    For example, `2 payment=p-01,p-02` selects two requests whose `payment` field is p-01, and two with p-02.
    """

    hits: int = 1
    field: str = ""
    values: tuple[str, ...] = ()


class ResponseCommand(BaseCommand, frozen=True):
    """A fault on the responses to calls from `caller` to `callee`. The calls still take effect."""

    caller: str
    callee: str

    @property
    def link(self) -> str:
        return f"{self.caller} > {self.callee}"


class DropResponse(ResponseCommand, frozen=True):
    """Drops the responses. The last three fields are those of a `CallFilter`."""

    hits: int = 1
    field: str = ""
    values: tuple[str, ...] = ()

    def canonical(self) -> str:
        return f"drop-response {self.link}{_format_call_filter(self)}"

    def predicted_effect(self) -> str:
        return f"{self.callee} handles {_describe_calls(self)}, but no response arrives."


class HoldResponse(ResponseCommand, frozen=True):
    """Delays the responses by `hold_us`. The last three fields are those of a `CallFilter`."""

    hold_us: Micros
    hits: int = 1
    field: str = ""
    values: tuple[str, ...] = ()

    def canonical(self) -> str:
        return f"hold-response {self.link} {format_exact_duration(self.hold_us)}{_format_call_filter(self)}"

    def predicted_effect(self) -> str:
        delay = format_exact_duration(self.hold_us)
        return f"{self.callee} handles {_describe_calls(self)}, but responds {delay} late."


class ArmFailpoint(BaseCommand, frozen=True):
    """Makes a process "pause", "crash", "term" or "delay" when it next reaches a failpoint.

    `for_us` is how long the process is paused, down or delayed. With "crash" or "term", 0 leaves the process down.
    """

    failpoint: str
    process: str
    action: str
    for_us: Micros = 0

    def canonical(self) -> str:
        duration = f" {format_exact_duration(self.for_us)}" if self.for_us else ""
        return f"arm {self.failpoint}@{self.process} {self.action}{duration}"

    def predicted_effect(self) -> str:
        length = format_exact_duration(self.for_us) if self.for_us else ""
        return f"When {self.process} next reaches {self.failpoint}, it {_describe_action(self.action, length)}."


class TypeInEditor(BaseCommand, frozen=True):
    """Inserts text at the user's cursor in an editor process."""

    editor: str
    text: str

    def canonical(self) -> str:
        return f"type {self.editor} {self.text}"

    def predicted_effect(self) -> str:
        return f"{self.editor} inserts {self.text!r} as user input."


def _format_call_filter(command: DropResponse | HoldResponse) -> str:
    count = f" {command.hits}" if command.hits > 1 else ""
    return f"{count} {command.field}={','.join(command.values)}" if command.field else count


def _describe_calls(command: DropResponse | HoldResponse) -> str:
    calls = "the next call" if command.hits == 1 else f"the next {command.hits} calls"
    text = f"{calls} from {command.caller}"
    if not command.field:
        return text
    which = "for each of" if len(command.values) > 1 else "with"
    return f"{text} {which} {command.field}={','.join(command.values)}"


def _describe_action(action: str, duration_text: str) -> str:
    recovery = f" and restarts after {duration_text}" if duration_text else " and stays down"
    return {
        "pause": f"pauses there (SIGSTOP) for {duration_text}",
        "delay": f"is delayed there by {duration_text}; its other tasks keep running",
        "crash": f"crashes there (SIGKILL){recovery}",
        "term": f"is terminated there (SIGTERM){recovery}",
    }[action]


def _take_caller_and_callee(line: Line) -> tuple[str, str]:
    caller = _take_process(line)
    separator = line.take("'>' followed by the process being called")
    if separator.text != ">":
        raise invalid_word(separator, "'>' followed by the process being called")
    return caller, _take_process(line)


def _take_process(line: Line) -> str:
    word = line.take(line.dialect.target_noun)
    atoms = parse_target_list(line, word)
    if len(atoms) > 1:
        raise invalid_word(word, "one process on each side of '>'")
    return atoms[0]


def _parse_call_filter(line: Line) -> CallFilter:
    """Parse the optional call count and field filter at the end of a command, such as `2 payment=p-01,p-02`."""
    hits = 1
    if line.words and line.words[0].text.isdigit():
        word = line.words.pop(0)
        if not _COUNT.match(word.text) or int(word.text) > HITS_MAX:
            raise invalid_word(word, f"a number of calls from 1 to {HITS_MAX}")
        hits = int(word.text)
    if not line.words:
        return CallFilter(hits)
    word = line.words.pop(0)
    found = _FIELD_FILTER.match(word.text)
    values = tuple(value.strip() for value in found[2].split(",")) if found is not None else ()
    if found is None or not all(values):
        raise invalid_word(word, "a number of calls, or FIELD=VALUE such as payment=p-01")
    line.expect_end()
    return CallFilter(hits, found[1], values)


def _parse_drop_response(line: Line) -> DropResponse:
    caller, callee = _take_caller_and_callee(line)
    return DropResponse(caller, callee, *_parse_call_filter(line))


def _parse_hold_response(line: Line) -> HoldResponse:
    caller, callee = _take_caller_and_callee(line)
    expected = "a delay such as 800ms"
    hold_us = parse_duration_word(line.take(expected), expected)
    return HoldResponse(caller, callee, hold_us, *_parse_call_filter(line))


def _parse_arm(line: Line) -> ArmFailpoint:
    known = line.dialect.failpoints
    word = line.take("a failpoint of this incident")
    failpoint = match_name(word.text, known)
    if failpoint is None:
        raise invalid_word(word, f"a failpoint of this incident ({', '.join(known) or 'it has none'})", known)
    expected = join_words(ACTIONS, "or")
    action = line.take(expected)
    if action.key not in ACTIONS:
        raise invalid_word(action, expected, ACTIONS)
    for_us = 0
    if line.words:
        for_us = parse_duration_word(line.words.pop(0), "a duration such as 2s")
    elif action.key in _ACTIONS_WITH_DURATION:
        raise incomplete_command(line.text, "a duration such as 2s")
    line.expect_end()
    point, _, process = failpoint.partition("@")
    return ArmFailpoint(point, process, action.key, for_us)


def _parse_type(line: Line) -> TypeInEditor:
    known = line.dialect.editors
    word = line.take("an editor of this run")
    editor = match_name(word.text, known)
    if editor is None:
        raise invalid_word(word, f"an editor of this run ({', '.join(known) or 'it has none'})", known)
    if not line.words:
        raise incomplete_command(line.text, "the text to type")
    text = " ".join(line.remainder().split())
    if len(text) > TEXT_CHARS_MAX:
        raise ParseError(line.words[0].column, f"text too long: {len(text)} characters (maximum {TEXT_CHARS_MAX})")
    return TypeInEditor(editor, text)


VERBS = (
    Verb(
        verb="drop-response",
        read=_parse_drop_response,
        usage="drop-response A > B [N] [FIELD=V,V]",
        group="network",
        help="Drop the responses to the next N calls from A to B; the calls still take effect.",
        undo="stop dropping responses",
        example="drop-response checkout > payd 3",
        words=(ANY_TARGET, ">"),
    ),
    Verb(
        verb="hold-response",
        read=_parse_hold_response,
        usage="hold-response A > B 800ms [N] [FIELD=V,V]",
        group="network",
        help="Delay the responses to the next N calls from A to B.",
        undo="stop delaying responses",
        example="hold-response checkout > payd 800ms",
        words=(ANY_TARGET, ">"),
    ),
    Verb(
        verb="arm",
        read=_parse_arm,
        usage="arm FAILPOINT@P pause 2s | crash [8s] | term [8s] | delay 80ms",
        group="process",
        danger=DANGER_MEMORY_LOSS,
        help="Pause, crash, terminate or delay P when it next reaches the failpoint.",
        undo="resume or restart the process",
        example="arm pay.before_charge@w1 pause 2s",
        words=("FAILPOINT", *ACTIONS),
    ),
    Verb(
        verb="type",
        read=_parse_type,
        usage="type EDITOR TEXT",
        group="process",
        danger=DANGER_MEMORY_LOSS,
        help="Insert text at the cursor in one of the incident's editors.",
        undo="typed text cannot be undone",
        example="type alice hello there",
        words=("EDITOR",),
    ),
)
