"""Parser for drill commands, typed at the console or read from a script:

    at 6 ack                             # seconds after the page
    at 20 pin history/w1                 # pin a log file as evidence
    at 25 diagnose expired_lock          # a root cause's id or letter, or a phrase that only one contains
    at 27 note w1 paused with the lock   # the summary of the post-mortem
    at 28 hint                           # each hint costs points
    at 30 mitigate fencing on            # live settings apply immediately, others from the next batch
    at 32 restart payd                   # affects only the running batch
    at 40 status                         # printed, but not recorded
    batch 9 resolve                      # when that batch starts

All errors in a script are reported together, each with its location, before the drill starts.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

import msgspec
from msgspec.structs import force_setattr

from cluster.commands.normalization import match_name
from cluster.commands.quantities import read_duration
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.types import SECOND
from scenarios.card.backends import server_names
from scenarios.card.model import IncidentSpec, parse_setting
from scenarios.card.view import KINDS
from scenarios.drill.plan import Choice

# As stored in saved drills, except `status`, which is never recorded.
VERBS = ("take", "status", "pin", "diagnose", "note", "hint", "set", "restart", "over")
# Alias -> stored verb.
_ALIASES = {
    "ack": "take",
    "acknowledge": "take",
    "mitigate": "set",
    "resolve": "over",
    "causes": "answers",
    "logs": "log",
    "grep": "find",
    "search": "find",
}
# Verb -> the word shown in help, messages and timelines.
_COMMAND_NAMES = {"take": "ack", "set": "mitigate", "over": "resolve", "answers": "causes"}
_LINE = re.compile(
    r"\s*(?:(?P<when>at|batch)\s+(?P<time>\S+)\s+)?(?P<verb>\S+)(?:\s+(?P<rest>.*?))?\s*\Z", re.IGNORECASE
)
_COMMENT = re.compile(r"(?:^|\s)#.*")
_PIN = re.compile(rf"(?:{'|'.join(KINDS)})/[a-z][a-z0-9]*\Z")


class DrillAction(msgspec.Struct, frozen=True):
    """A command of the trainee.

    Attributes:
        what: The argument: a log file, a root cause, "SETTING=VALUE", a process, a note, or the text of a hint.
        at_s: For scripts, the seconds after the first page at which to perform it.
        batch: For scripts, the batch at whose start to perform it instead; 0 for none.
    """

    verb: str
    what: str = ""
    at_s: float = 0.0
    batch: int = 0
    answer_id: str = ""  # of a diagnosis; `what` is its text

    def __post_init__(self) -> None:
        # Drills saved before answers had ids use the stored text as the id.
        if self.verb == "diagnose" and not self.answer_id:
            force_setattr(self, "answer_id", self.what)


class InvalidAction(UsageError):
    """An invalid command. `column` is the 1-based position of the error in its line."""

    def __init__(self, text: str, column: int) -> None:
        super().__init__(text)
        self.column = column


def stored_verb(word: str) -> str:
    """Map a typed command or alias to its stored verb: `ack` to `take`. Other words are only lowercased."""
    return _ALIASES.get(word.lower(), word.lower())


def command_name(word: str) -> str:
    """Map a verb or alias to the command that help shows: `take` and `acknowledge` to `ack`."""
    verb = stored_verb(word)
    return _COMMAND_NAMES.get(verb, verb)


def parse_drill_script(text: str, name: str, spec: IncidentSpec, choices: Sequence[Choice]) -> tuple[DrillAction, ...]:
    """Parse the script `name` and sort its actions by time. Raise `UsageError` with one line per invalid command."""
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
    verb = stored_verb(match["verb"])
    part = "verb"
    try:
        if verb not in VERBS:
            names = [*map(command_name, VERBS)]
            suggestion = did_you_mean(verb, [*VERBS, *names])
            raise UsageError(f"unknown action {match['verb']!r}{suggestion}; expected one of {', '.join(names)}")
        part = "time"
        at_s, batch = _parse_schedule((match["when"] or "").lower(), match["time"])
        part = "rest"
        if verb == "diagnose":
            choice = _select_choice(match["rest"] or "", choices, scripted=scripted)
            return DrillAction(verb, choice.text, at_s, batch, choice.id)
        return DrillAction(verb, _ARGUMENT_READERS[verb](match["rest"] or "", spec), at_s, batch)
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
        raise UsageError(f"expected a time in seconds after the page, not {text!r}")
    return after_us / SECOND


def _no_argument(rest: str, spec: IncidentSpec) -> str:
    if rest:
        raise UsageError(f"unexpected argument {rest!r}: this command takes none")
    return ""


def _parse_log_file(rest: str, spec: IncidentSpec) -> str:
    """Parse the name of a log file, with or without `.jsonl`."""
    file = rest.removesuffix(".jsonl")
    if not _PIN.match(file):
        raise UsageError(f"pin: expected a log file such as history/w1, not {rest!r}")
    return file


def _select_choice(rest: str, choices: Sequence[Choice], *, scripted: bool) -> Choice:
    """Select an answer by its letter, its id, or words that only one answer contains.

    A script may predate a rewording, so it is matched against former wordings first. For typed commands the current
    text comes first.
    """
    wanted = " ".join(rest.strip("\"'“”").lower().split())
    if len(wanted) == 1:
        letters = dict(zip("abcdefgh", choices, strict=False))
        if wanted not in letters:
            raise UsageError(f"diagnose: unknown option {wanted.upper()} (choose from A to {max(letters).upper()})")
        return letters[wanted]
    by_id = [choice for choice in choices if choice.id == wanted]
    by_text = [choice for choice in choices if wanted and wanted in choice.text.lower()]
    by_former_text = [
        choice for choice in choices if wanted and any(wanted in text.lower() for text in choice.formerly)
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
    """Parse `SETTING VALUE`. Errors reveal no more than the `settings` command, since the drill may be blind."""
    text, _, value = rest.replace("=", " ").partition(" ")
    adjustable = tuple(setting for setting in spec.toggle if not setting.staged)
    names = [setting.name for setting in adjustable]
    if (name := match_name(text, names)) is None:
        problem = f"unknown setting {text!r}{did_you_mean(text, names)}" if text else "expected a setting and a value"
        raise UsageError(f"{problem}; choose from {', '.join(names)}")
    return "=".join(parse_setting(msgspec.structs.replace(spec, toggle=adjustable), f"{name}={value.strip()}"))


def _parse_process(rest: str, spec: IncidentSpec) -> str:
    known = visible_processes(spec)
    if rest not in known:
        problem = f"unknown process {rest!r}{did_you_mean(rest, known)}" if rest else "expected a process"
        raise UsageError(f"{problem}; choose from {', '.join(known)}")
    return rest


def visible_processes(spec: IncidentSpec) -> tuple[str, ...]:
    """Return the processes and backend servers that an operator can see. Link proxies are excluded."""
    return (
        *(proc.name for proc in spec.proc),
        *(server for name, backend in spec.backend.items() for server in server_names(name, backend)),
    )


_ARGUMENT_READERS = {
    "take": _no_argument,
    "over": _no_argument,
    "hint": _no_argument,
    "pin": _parse_log_file,
    "note": _parse_note,
    "set": _parse_setting,
    "restart": _parse_process,
    "status": _no_argument,
}
