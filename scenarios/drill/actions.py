"""Parses the trainee's commands, which are typed at the on-call console or read from a drill script:

    at 6 ack                             # seconds after the page
    at 20 pin history/w1                 # pin a log file as evidence
    at 25 diagnose expired_lock          # a root cause's id or letter, or a phrase unique to its text
    at 27 note w1 paused with the lock   # the summary of the post-mortem
    at 28 hint                           # each hint costs points
    at 30 mitigate fencing on            # change a setting of the service
    at 32 restart payd                   # restart a process
    at 40 status                         # printed, but not recorded
    batch 9 resolve                      # when the ninth batch (run of the service's workload) starts

`console` performs the parsed actions, and `queries` handles read-only commands such as `log`. All errors in a script
are reported together, each with its location, before the drill starts.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from enum import StrEnum

import msgspec
from msgspec.structs import force_setattr

from cluster.commands.normalization import match_name
from cluster.commands.quantities import read_duration
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.types import SECOND
from scenarios.drill.plan import Choice
from scenarios.spec.backends import server_names
from scenarios.spec.model import IncidentSpec, parse_setting
from scenarios.spec.view import KIND_FIELD_BY_FOLDER


class Verb(StrEnum):
    """The kinds of action. Each value is the word that saved drills store, and can also be typed as a command."""

    ACKNOWLEDGE = "take"
    STATUS = "status"  # never recorded
    PIN = "pin"
    DIAGNOSE = "diagnose"
    NOTE = "note"
    HINT = "hint"
    MITIGATE = "set"
    RESTART = "restart"
    RESOLVE = "over"


VERBS = tuple(verb.value for verb in Verb)
# The commands that help, messages and timelines show in place of the stored word.
_COMMAND_NAMES: dict[str, str] = {Verb.ACKNOWLEDGE: "ack", Verb.MITIGATE: "mitigate", Verb.RESOLVE: "resolve"}
# Maps each alternative spelling to its `Verb`, or to a read-only command of `queries`.
_ALIASES = {
    "ack": Verb.ACKNOWLEDGE.value,
    "acknowledge": Verb.ACKNOWLEDGE.value,
    "mitigate": Verb.MITIGATE.value,
    "resolve": Verb.RESOLVE.value,
    "answers": "causes",
    "logs": "log",
    "grep": "find",
    "search": "find",
}
_LINE = re.compile(
    r"\s*(?:(?P<when>at|batch)\s+(?P<time>\S+)\s+)?(?P<verb>\S+)(?:\s+(?P<rest>.*?))?\s*\Z", re.IGNORECASE
)
_COMMENT = re.compile(r"(?:^|\s)#.*")
_PIN = re.compile(rf"(?:{'|'.join(KIND_FIELD_BY_FOLDER)})/[a-z][a-z0-9]*\Z")


class DrillAction(msgspec.Struct, frozen=True):
    """A command of the trainee.

    Attributes:
        verb: The value of a `Verb`.
        argument: A log file, the text of a root cause, "SETTING=VALUE", a process, a note, or the text of a hint.
        at_s: In a script, the seconds after the first page at which to perform the action.
        batch: In a script, the batch at whose start to perform the action instead; 0 for none.
        root_cause_id: For a diagnosis, the id of the chosen root cause.
    """

    verb: str
    argument: str = msgspec.field(default="", name="what")
    at_s: float = 0.0
    batch: int = 0
    root_cause_id: str = msgspec.field(default="", name="answer_id")

    def __post_init__(self) -> None:
        # Drills saved before root causes had ids use the stored text as the id.
        if self.verb == Verb.DIAGNOSE and not self.root_cause_id:
            force_setattr(self, "root_cause_id", self.argument)


class InvalidAction(UsageError):
    """An invalid command. `column` is the 1-based position of the error in its line."""

    def __init__(self, text: str, column: int) -> None:
        super().__init__(text)
        self.column = column


def resolve_alias(word: str) -> str:
    """Lowercase a typed command, and replace an alias with what it stands for, such as `ack` with its `Verb`."""
    return _ALIASES.get(word.lower(), word.lower())


def command_name(word: str) -> str:
    """Return the spelling of a command that help and messages use, given its `Verb` or any alias."""
    verb = resolve_alias(word)
    return _COMMAND_NAMES.get(verb, verb)


def parse_drill_script(text: str, name: str, spec: IncidentSpec, choices: Sequence[Choice]) -> tuple[DrillAction, ...]:
    """Parse the script `name`. Raise `UsageError` with one line per invalid command.

    The actions are sorted by `at_s`. It is 0 for `batch N` actions, so they stay at the front, in file order.
    """
    actions = list[DrillAction]()
    errors = list[str]()
    for number, line in enumerate(text.removeprefix("\ufeff").splitlines(), 1):
        command = _COMMENT.sub("", line)
        if command.strip():
            try:
                actions.append(parse_action(command, spec, choices, scripted=True))
            except InvalidAction as error:
                errors.append(f"{name}:{number}:{error.column}: {error}")
    if errors:
        raise UsageError("\n".join(errors))
    return tuple(sorted(actions, key=lambda action: action.at_s))


def parse_action(line: str, spec: IncidentSpec, choices: Sequence[Choice], *, scripted: bool = False) -> DrillAction:
    """Parse one command, or raise `InvalidAction`. Set `scripted` if the line comes from a file."""
    match = _LINE.match(line)
    assert match is not None, "a line with a word in it matches"
    verb = resolve_alias(match["verb"])
    part = "verb"
    try:
        if verb not in VERBS:
            names = [*map(command_name, VERBS)]
            suggestion = did_you_mean(verb, [*VERBS, *names])
            raise UsageError(f"unknown action {match['verb']!r}{suggestion}; expected one of {', '.join(names)}")
        part = "time"
        at_s, batch = _parse_schedule((match["when"] or "").lower(), match["time"])
        part = "rest"
        if verb == Verb.DIAGNOSE:
            choice = _select_choice(match["rest"] or "", choices, scripted=scripted)
            return DrillAction(verb, choice.text, at_s, batch, choice.id)
        return DrillAction(verb, _ARGUMENT_PARSERS[verb](match["rest"] or "", spec), at_s, batch)
    except UsageError as error:
        raise InvalidAction(str(error), 1 + (match.start(part) if match[part] else match.end("verb"))) from None


def _parse_schedule(word: str, time: str | None) -> tuple[float, int]:
    """Parse `at TIME` or `batch NUMBER` into (seconds after the page, batch number); the unused one is 0."""
    if word != "batch":
        return _parse_seconds(time) if time else 0.0, 0
    if time is None or not time.isdecimal() or int(time) < 1:
        raise UsageError(f"expected a batch number, not {time!r}")
    return 0.0, int(time)


def _parse_seconds(text: str) -> float:
    """Parse a duration such as `30`, `30s` or `1m30s`."""
    after_us = read_duration(f"{text}s" if text[-1:].isdigit() else text)
    if after_us is None or after_us < 0:
        raise UsageError(f"invalid time {text!r}: expected a delay after the page, such as 30s or 1m30s")
    return after_us / SECOND


def _parse_no_argument(rest: str, spec: IncidentSpec) -> str:
    if rest:
        raise UsageError(f"unexpected argument {rest!r}: this command takes no arguments")
    return ""


def _parse_log_file(rest: str, spec: IncidentSpec) -> str:
    """Parse the name of a log file, with or without `.jsonl`."""
    file = rest.removesuffix(".jsonl")
    if not _PIN.match(file):
        raise UsageError(f"pin: expected a log file such as history/w1, not {rest!r}")
    return file


def _select_choice(rest: str, choices: Sequence[Choice], *, scripted: bool) -> Choice:
    """Select a root cause by its letter, its id, or a phrase that only one root cause contains.

    A script may have been written before a root cause was reworded, so its phrase is matched against the former
    wordings first. A typed phrase is matched against the current wordings first.
    """
    phrase = " ".join(rest.strip("\"'“”").lower().split())
    if len(phrase) == 1:
        letters = dict(zip("abcdefgh", choices, strict=False))
        if phrase not in letters:
            raise UsageError(f"diagnose: unknown option {phrase.upper()} (choose from A to {max(letters).upper()})")
        return letters[phrase]
    by_id = [choice for choice in choices if choice.id == phrase]
    by_text = [choice for choice in choices if phrase and phrase in choice.text.lower()]
    by_former_text = [
        choice for choice in choices if phrase and any(phrase in text.lower() for text in choice.formerly)
    ]
    for matches in (by_id, by_former_text, by_text) if scripted else (by_id, by_text or by_former_text):
        if len(matches) == 1:
            return matches[0]
    count = len(by_text or by_former_text)
    found = f"matches {count} root causes" if count else "matches no root cause"
    options = "; ".join(choice.text for choice in choices)
    raise UsageError(f"diagnose: {rest!r} {found} (choose from: {options})")


def _parse_note(rest: str, spec: IncidentSpec) -> str:
    text = " ".join(rest.strip('"“”').split())
    if not text:
        raise UsageError("note: expected a one-sentence summary of the incident")
    return text


def _parse_setting(rest: str, spec: IncidentSpec) -> str:
    """Parse `SETTING VALUE`. Errors reveal no more about the incident than the `settings` command does."""
    text, _, value = rest.replace("=", " ").partition(" ")
    adjustable = tuple(setting for setting in spec.settings if not setting.configures_failure)
    names = [setting.name for setting in adjustable]
    if (name := match_name(text, names)) is None:
        problem = f"unknown setting {text!r}{did_you_mean(text, names)}" if text else "expected a setting and a value"
        raise UsageError(f"{problem}; choose from {', '.join(names)}")
    return "=".join(parse_setting(msgspec.structs.replace(spec, settings=adjustable), f"{name}={value.strip()}"))


def _parse_process(rest: str, spec: IncidentSpec) -> str:
    known = visible_processes(spec)
    if rest not in known:
        problem = f"unknown process {rest!r}{did_you_mean(rest, known)}" if rest else "expected a process"
        raise UsageError(f"{problem}; choose from {', '.join(known)}")
    return rest


def visible_processes(spec: IncidentSpec) -> tuple[str, ...]:
    """Return the processes and backend servers that an operator can see. Link proxies are excluded."""
    return (
        *(proc.name for proc in spec.processes),
        *(server for name, backend in spec.backends.items() for server in server_names(name, backend)),
    )


_ARGUMENT_PARSERS: dict[str, Callable[[str, IncidentSpec], str]] = {
    Verb.ACKNOWLEDGE: _parse_no_argument,
    Verb.RESOLVE: _parse_no_argument,
    Verb.HINT: _parse_no_argument,
    Verb.PIN: _parse_log_file,
    Verb.NOTE: _parse_note,
    Verb.MITIGATE: _parse_setting,
    Verb.RESTART: _parse_process,
    Verb.STATUS: _parse_no_argument,
}
