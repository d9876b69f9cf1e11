"""The debugger's commands and their parser: `to role leader`, `why m906`, `drop m906`, `crash n3 for 1s`.

Any line that is not a debugger command is parsed as a *lab command*: one that operators also use on a live cluster,
such as `crash n3`. A syntax error raises `UsageError` with the column and what was expected there.
"""

import re
from collections.abc import Callable
from typing import Final

import msgspec

from cluster.commands import Command, find_leading_verb, model, parse
from cluster.commands.dialect import Dialect
from cluster.commands.grammar import UnknownVerb
from cluster.commands.places import PlacesCommand
from cluster.commands.quantities import is_unit, parse_duration
from cluster.commands.words import Word, did_you_mean, incomplete_command, invalid_word
from cluster.commands.zones import Zones
from cluster.core.errors import UsageError
from cluster.core.types import SECOND, Micros
from cluster.debugger.claims import Lack
from cluster.debugger.protocol_set import ProtocolSet
from cluster.debugger.search.pattern_parser import NUMBER_PATTERN, WordReader, read_pattern, read_targets, split_line
from cluster.debugger.search.patterns import Pattern, Targets

EXPORT_FORMATS: Final = ("shiviz", "chrome", "mermaid", "svg", "html")
ALIASES: Final = {
    "go": "continue",
    "future": "branch",
    "futures": "branches",
    "late": "delay",
    "next": "step",
    "goto": "to",
    "diff": "compare",
    "search": "find",
    "inspect": "pdb",
    "gdb": "pdb",
}
# With fewer than five reruns of each side, chance could explain even the clearest difference.
QUESTION_SEEDS_MIN: Final = 5
QUESTION_SEEDS_MAX: Final = 50
_FAULT_DURATION_MAX_US: Final = 60 * SECOND  # in a question, whose branch must fit in the debugger's memory
_QuestionCommand = model.SetSetting | model.Tune | PlacesCommand | model.Transfer | model.Fault
_SEEDS_CLAUSE = re.compile(r"\sseeds\s+([0-9]{1,9})\s*\Z", re.IGNORECASE)
_MESSAGE_ID = re.compile(r"m([1-9][0-9]{0,11})\Z", re.IGNORECASE)


class RunPosition(msgspec.Struct, frozen=True):
    """A position in a run.

    Attributes:
        kind: "step", "message", "time", "begin", "end", "violation" or "pattern".
        number: The step number, the message id or the time in microseconds, depending on `kind`.
    """

    kind: str
    number: int = 0
    pattern: Pattern | None = None


class GoTo(msgspec.Struct, frozen=True):
    """Go to a position in the run (the `to` command)."""

    position: RunPosition


class MoveBySteps(msgspec.Struct, frozen=True):
    """Move forward by `steps`, or back if it is negative."""

    steps: int


class Find(msgspec.Struct, frozen=True):
    """List the matches of a pattern after the current step."""

    pattern: Pattern


class Why(msgspec.Struct, frozen=True):
    """Explain a message, a pattern, a violation, an outage or a step. With no field set, explain the current step."""

    message_id: int = 0
    pattern: Pattern | None = None
    violation: bool = False
    step: int | None = None
    lacks: Lack | None = None


class WhySlow(msgspec.Struct, frozen=True):
    """Split the latency of the median write from `zone`, or by default from the slowest zone."""

    zone: str = ""


class Show(msgspec.Struct, frozen=True):
    """Show the state of `nodes`, or of all nodes if `nodes` is empty.

    `part` selects what to show: a single field such as "term", a listing such as "log", or "" for a one-line status.
    """

    nodes: Targets
    part: str = ""


class ShowMessage(msgspec.Struct, frozen=True):
    """Show a message's outcome and its whole content."""

    message_id: int


class ListRequests(msgspec.Struct, frozen=True):
    """List an application's requests: those with the ID `word`, "all" of them, or by default those of its failure."""

    word: str = ""


class Experiment(msgspec.Struct, frozen=True):
    """Repeat the experiment for one of the causes in a program's repro. They are numbered from 1."""

    number: int


class OpenPdb(msgspec.Struct, frozen=True):
    """Rerun the user's program, and open a source debugger in the node that handles the current step."""


class Drop(msgspec.Struct, frozen=True):
    """Drop a message. A `message_id` of 0 means the next message to be delivered."""

    message_id: int


class DropFault(msgspec.Struct, frozen=True):
    """Rerun without the fault that has this ID. In a question, 0 means the current fault."""

    fault_id: int


class ResizeFault(msgspec.Struct, frozen=True):
    """Rerun with another duration for the fault that has this ID. In a question, 0 means the current fault."""

    fault_id: int
    duration_us: Micros


class DelayMessage(msgspec.Struct, frozen=True):
    """Delay a message. A `message_id` of 0 means the next message to be delivered."""

    message_id: int
    delay_us: Micros


class LabCommand(msgspec.Struct, frozen=True):
    """Execute a lab command at the current step."""

    command: Command


Change = Drop | DelayMessage | DropFault | ResizeFault | LabCommand


class WhatIf(msgspec.Struct, frozen=True):
    """Compare reruns with and without `change`, or list the usual questions if it is None.

    `seeds` is the number of reruns of each side. If it is 0, the length of the reruns decides.
    """

    change: Change | None = None
    seeds: int = 0


class Continue(msgspec.Struct, frozen=True):
    """Run for `duration_us`.

    If `duration_us` is 0, a simulated or recorded run continues to its end. A live cluster continues until it hits a
    breakpoint or the command times out.
    """

    duration_us: Micros = 0


class Break(msgspec.Struct, frozen=True):
    """Set a breakpoint on `pattern` in a live cluster.

    If `pattern` is None, list the breakpoints instead. If `remove_all` is set, remove all breakpoints.
    """

    pattern: Pattern | None = None
    remove_all: bool = False


class Branches(msgspec.Struct, frozen=True):
    """Switch to the branch `name`, or list the branches if it is empty."""

    name: str = ""


class Undo(msgspec.Struct, frozen=True):
    """Return to the step at which the current branch forked. In a live cluster, end the newest fault."""


class Compare(msgspec.Struct, frozen=True):
    """Compare the current branch with the branch `name`, or with its parent if `name` is empty."""

    name: str = ""


class Save(msgspec.Struct, frozen=True):
    """Save the current branch as a repro file, from which the simulator can repeat the run."""

    file: str


class Blame(msgspec.Struct, frozen=True):
    """Find the step at which an injected bug causes the run's invariant violation."""


class ExportSteps(msgspec.Struct, frozen=True):
    """Export steps `first_step` to `last_step`. A `last_step` of 0 means the end of the run."""

    format: str
    file: str
    first_step: int = 0
    last_step: int = 0


DebuggerCommand = (
    GoTo
    | MoveBySteps
    | Continue
    | Break
    | Find
    | Why
    | WhySlow
    | Show
    | ShowMessage
    | ListRequests
    | Experiment
    | OpenPdb
    | Drop
    | DropFault
    | DelayMessage
    | LabCommand
    | Branches
    | Undo
    | Compare
    | WhatIf
    | Save
    | Blame
    | ExportSteps
)


def parse_command(text: str, protocols: ProtocolSet) -> DebuggerCommand:
    """Parse one line of debugger input. Raise `UsageError` for an unknown command or invalid arguments."""
    words = split_line(text, protocols)
    if not words:
        raise incomplete_command(text, "a command such as 'why'")
    parser = _PARSERS.get(command_name(text))
    if parser is None and (NUMBER_PATTERN.match(words[0].text) or _MESSAGE_ID.match(words[0].text)):
        return GoTo(read_position(WordReader(text, words), protocols))
    if parser is None:
        return _parse_lab_command(text, words[0], protocols.dialect)
    line = WordReader(text, words[1:])
    command = parser(line, protocols)
    line.expect_end()
    return command


def command_name(text: str) -> str:
    """Return the first word of a command, with aliases resolved.

    `delay` followed by a node or a role is the lab's `latency` command, which delays a link instead of one message.
    """
    first, second, *_ = *text.lower().split(), "", ""
    if first == "delay" and second and not (_MESSAGE_ID.match(second) or second[0].isdigit()):
        return "latency"
    return ALIASES.get(first, first)


def parse_pattern_line(text: str, protocols: ProtocolSet) -> Pattern:
    """Parse a line that contains only a pattern. Raise `UsageError` if it is invalid or more words follow."""
    line = WordReader(text, split_line(text, protocols))
    pattern = read_pattern(line, protocols)
    line.expect_end()
    return pattern


def _parse_lab_command(text: str, first_word: Word, dialect: Dialect) -> LabCommand:
    """Parse a line as a lab command. If the verb is unknown, suggest a debugger or lab command."""
    try:
        return LabCommand(parse(text, dialect))
    except UnknownVerb as error:
        hint = (
            f" (did you mean {_SUGGESTIONS[first_word.key]!r}?)"
            if first_word.key in _SUGGESTIONS
            else did_you_mean(first_word.text, _PARSERS)
        )
        suggestion = hint or error.suggestion  # the latter names a lab command
        raise UsageError(f"column {first_word.column}: unknown command {first_word.text!r}{suggestion}") from None


# Commands of other debuggers, with the equivalent to suggest.
_SUGGESTIONS: Final = {
    "n": "step",
    "s": "step",
    "jump": "to",
    "run": "continue",
    "c": "continue",
    "where": "show",
    "print": "show",
    "state": "show",
    "grep": "find",
    "log": "show n1 log",
    "progress": "show leader progress",
    "help": "faultline debug --help",
}


# ---- positions -------------------------------------------------------------------------------------------------------


def read_position(line: WordReader, protocols: ProtocolSet) -> RunPosition:
    """Parse a position: `877`, `m906`, `1.188s`, `begin`, `end`, `violation`, or a pattern."""
    if line.next_word in ("begin", "end", "violation"):
        return RunPosition(line.take("").key)
    line.accept("step")
    if NUMBER_PATTERN.match(line.next_word) and not is_unit(line.word_after_next):
        return RunPosition("step", int(line.take("").text))
    if message_id := _MESSAGE_ID.match(line.next_word):
        line.take("")
        return RunPosition("message", int(message_id[1]))
    if line.next_word[:1].isdigit():
        word = line.take("")
        unit = line.take("").text if line.next_word and is_unit(line.next_word) else ""  # `20 s`
        at_us = parse_duration(word.text + unit)
        if at_us is None:
            raise invalid_word(word, "a step such as 877, or a time such as 1.188s")
        return RunPosition("time", at_us)
    if not line.next_word:
        raise incomplete_command(line.text, "a step, a message such as m906, a time or a pattern")
    return RunPosition("pattern", pattern=read_pattern(line, protocols))


# ---- one function per verb -------------------------------------------------------------------------------------------


def _read_step_count(line: WordReader) -> int:
    if not line.next_word:
        return 1
    word = line.take("")
    if not NUMBER_PATTERN.match(word.text):
        raise invalid_word(word, "a number of steps")
    return int(word.text)


def _read_continue(line: WordReader) -> Continue:
    if not line.next_word:
        return Continue()
    word = line.take("")
    for_us = parse_duration(word.text)
    if not for_us or for_us < 0:
        raise invalid_word(word, "a duration such as 5s")
    return Continue(for_us)


def _read_break(line: WordReader, protocols: ProtocolSet) -> Break:
    if not line.next_word or line.accept("off"):
        return Break(remove_all=line.text.strip().lower().endswith("off"))
    if not line.accept("on"):
        raise invalid_word(line.take(""), "'on' or 'off'", ("on", "off"))
    return Break(read_pattern(line, protocols))


def _read_why(line: WordReader, protocols: ProtocolSet) -> Why | WhySlow:
    if not line.next_word:
        return Why()
    if not protocols.has_user_nodes and line.accept("slow"):
        return _read_why_slow(line, protocols.dialect.zones)
    if line.accept("violation"):
        return Why(violation=True)
    if line.next_word == "no" and not protocols.has_user_nodes:
        line.take("")
        word = line.take("'leader' or 'writes'")
        if word.key not in tuple(Lack):
            raise invalid_word(word, "'leader' or 'writes'", tuple(map(str, Lack)))
        return Why(lacks=Lack(word.key))
    if line.remaining_words in (["no", lack] for lack in Lack):
        raise UsageError("only the built-in nodes report enough to explain an outage; try 'why violation'")
    if message_id := _MESSAGE_ID.match(line.next_word):
        line.take("")
        return Why(message_id=int(message_id[1]))
    if line.accept("step") or NUMBER_PATTERN.match(line.next_word):
        word = line.take("a step such as 877")
        if not NUMBER_PATTERN.match(word.text):
            raise invalid_word(word, "a step such as 877")
        return Why(step=int(word.text))
    return Why(pattern=read_pattern(line, protocols))


def _read_why_slow(line: WordReader, zones: Zones) -> WhySlow:
    if not line.next_word:
        return WhySlow()
    if not line.accept("from"):
        raise invalid_word(line.take(""), "'from' and a zone")
    zone = line.take("a zone").key
    zones.require(zone)
    return WhySlow(zone)


def _read_show(line: WordReader, protocols: ProtocolSet) -> Show | ShowMessage:
    if _MESSAGE_ID.match(line.next_word):
        return ShowMessage(_read_message_id(line))
    all_nodes = line.accept("all") or line.next_word in ("", *protocols.explainer_by_listing)
    nodes = () if all_nodes else read_targets(line)
    if not line.next_word:
        return Show(nodes)
    word = line.take("")
    if word.key not in (*protocols.explainer_by_listing, *protocols.state_fields):
        fields = f"({', '.join(protocols.state_fields)})" if protocols.has_user_nodes else "such as term"
        raise invalid_word(
            word,
            f"{', '.join(protocols.explainer_by_listing)} or a field {fields}",
            (*protocols.explainer_by_listing, *protocols.state_fields),
        )
    return Show(nodes, word.key)


def _read_message_id(line: WordReader) -> int:
    word = line.take("a message such as m906")
    message_id = _MESSAGE_ID.match(word.text)
    if message_id is None:
        raise invalid_word(word, "a message such as m906")
    return int(message_id[1])


def _read_drop(line: WordReader) -> Drop | DropFault:
    if line.accept("fault"):
        return DropFault(_read_fault_id(line))
    return Drop(_read_message_id(line) if line.next_word else 0)


def _read_fault_id(line: WordReader) -> int:
    word = line.take("the number of a fault")
    if not NUMBER_PATTERN.match(number := word.text.removeprefix("#")):
        raise invalid_word(word, "the number of a fault")
    return int(number)


def _read_what_if(line: WordReader, protocols: ProtocolSet) -> WhatIf:
    if not line.accept("if"):
        raise invalid_word(line.take("'if'"), "'if'")
    indent = " " * (line.column - 1)  # keeps the columns in error messages right
    text = indent + line.take_rest()
    seeds = 0
    if clause := _SEEDS_CLAUSE.search(text):
        seeds = int(clause[1])
        text = text[: clause.start()]
        if not QUESTION_SEEDS_MIN <= seeds <= QUESTION_SEEDS_MAX:
            raise UsageError(f"a question needs {QUESTION_SEEDS_MIN} to {QUESTION_SEEDS_MAX} seeds, not {seeds}")
    if not text.strip():
        return WhatIf()
    return WhatIf(_parse_change(text, protocols), seeds)


def _parse_change(text: str, protocols: ProtocolSet) -> Change:
    line = WordReader(text, split_line(text, protocols))
    expected = "a change, such as 'drop fault', 'fault lasts 100ms', 'set pre_vote off' or 'crash leader'"
    if line.remaining_words == ["drop", "fault"]:
        return DropFault(0)
    if line.accept("fault"):
        return _read_resize(line)
    if command_name(text) in ("drop", "delay") or (command_name(text) not in _PARSERS and find_leading_verb(text)):
        change = parse_command(text, protocols)
        match change:
            case LabCommand(model.Tune(changes=())):
                pass
            case Drop() | DropFault() | DelayMessage():
                return change
            case LabCommand(command) if isinstance(command, _QuestionCommand):
                return change
    raise invalid_word(line.take(expected), expected)


def _read_resize(line: WordReader) -> ResizeFault:
    fault_id = 0 if line.next_word == "lasts" else _read_fault_id(line)
    if not line.accept("lasts"):
        raise invalid_word(line.take("'lasts'"), "'lasts'")
    expected = f"a duration of up to {_FAULT_DURATION_MAX_US // SECOND}s, such as 100ms"
    word = line.take(expected)
    duration_us = parse_duration(word.text + line.take_rest())  # `100 ms`
    if duration_us is None or not 0 < duration_us <= _FAULT_DURATION_MAX_US:
        raise invalid_word(word, expected)
    return ResizeFault(fault_id, duration_us)


def _read_delay(line: WordReader) -> DelayMessage:
    number = _read_message_id(line) if line.next_word.startswith("m") else 0
    word = line.take("a duration such as 80ms")
    by_us = parse_duration(word.text)
    if by_us is None or by_us <= 0:
        raise invalid_word(word, "a duration such as 80ms")
    return DelayMessage(number, by_us)


def _read_experiment(line: WordReader, protocols: ProtocolSet) -> Experiment:
    if not protocols.has_user_nodes:
        raise UsageError("experiment needs a repro of your own program; for the built-in nodes, use 'blame'")
    word = line.take("the number of a cause")
    if not NUMBER_PATTERN.match(word.text):
        raise invalid_word(word, "the number of a cause")
    return Experiment(int(word.text))


def _read_pdb(_line: WordReader, protocols: ProtocolSet) -> OpenPdb:
    if not protocols.has_user_nodes:
        raise UsageError("pdb needs a repro of your own program: faultline debug REPRO PROGRAM")
    return OpenPdb()


def _read_export(line: WordReader) -> ExportSteps:
    word = line.take(f"a format ({', '.join(EXPORT_FORMATS)})")
    if word.key not in EXPORT_FORMATS:
        raise invalid_word(word, f"a format ({', '.join(EXPORT_FORMATS)})", EXPORT_FORMATS)
    file = line.take("a file name").text
    first = _read_step_count(line) if line.accept("from") else 0
    return ExportSteps(word.key, file, first, _read_step_count(line) if line.accept("to") else 0)


_PARSERS: Final[dict[str, Callable[[WordReader, ProtocolSet], DebuggerCommand]]] = {
    "to": lambda line, protocols: GoTo(read_position(line, protocols)),
    "step": lambda line, protocols: MoveBySteps(_read_step_count(line)),
    "back": lambda line, protocols: MoveBySteps(-_read_step_count(line)),
    "continue": lambda line, protocols: _read_continue(line),
    "break": _read_break,
    "find": lambda line, protocols: Find(read_pattern(line, protocols)),
    "why": _read_why,
    "show": _read_show,
    "requests": lambda line, protocols: ListRequests(line.take_rest()),
    "drop": lambda line, protocols: _read_drop(line),
    "what": _read_what_if,
    "delay": lambda line, protocols: _read_delay(line),
    "branches": lambda line, protocols: Branches(),
    "branch": lambda line, protocols: Branches(line.take("").text if line.next_word else ""),
    "undo": lambda line, protocols: Undo(),
    "compare": lambda line, protocols: Compare(line.take("").text if line.next_word else ""),
    "save": lambda line, protocols: Save(line.take_rest() or line.take("a file name").text),
    "blame": lambda line, protocols: Blame(),
    "experiment": _read_experiment,
    "pdb": _read_pdb,
    "export": lambda line, protocols: _read_export(line),
}
