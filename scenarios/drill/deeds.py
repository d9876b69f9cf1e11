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

from cluster.commands.quantities import read_duration
from cluster.commands.spelling import named
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.types import SECOND
from scenarios.card.backends import server_names
from scenarios.card.model import Card, setting
from scenarios.card.view import KINDS
from scenarios.drill.plan import Choice

# As stored in saved drills, except `status`, which is never recorded.
VERBS = ("take", "status", "pin", "diagnose", "note", "hint", "set", "restart", "over")
# Accepted word -> the verb that it stands for.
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


class Deed(msgspec.Struct, frozen=True):
    """`verb` and what it is about: a file of records, an answer, "TOGGLE=VALUE"; of a hint that was given, its text.

    After the page, or with a batch (0: not).
    """

    verb: str
    what: str = ""
    at_s: float = 0.0
    batch: int = 0
    answer_id: str = ""  # of a diagnosis; `what` is its text

    def __post_init__(self) -> None:
        if (
            self.verb == "diagnose" and not self.answer_id
        ):  # saved before answers had ids: the stored text serves as the id
            force_setattr(self, "answer_id", self.what)


class WrongDeed(UsageError):
    """`column`: where in its line it is wrong, from 1."""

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


def read_deeds(text: str, name: str, card: Card, choices: Sequence[Choice]) -> tuple[Deed, ...]:
    """In the order of their times. Raises `UsageError`, one line for each that is wrong."""
    found = list[Deed]()
    wrong = list[str]()
    for number, line in enumerate(text.removeprefix("\ufeff").splitlines(), 1):
        said = _COMMENT.sub("", line)
        if said.strip():
            try:
                found.append(read_deed(said, card, choices, scripted=True))
            except WrongDeed as error:
                wrong.append(f"{name}:{number}:{error.column}: {error}")
    if wrong:
        raise UsageError("\n".join(wrong))
    return tuple(sorted(found, key=lambda deed: deed.at_s))


def read_deed(line: str, card: Card, choices: Sequence[Choice], *, scripted: bool = False) -> Deed:
    """Parse one line; without a time it is meant for now. `scripted`: the line comes from a file. Raises `WrongDeed`."""
    match = _LINE.match(line)
    assert match is not None, "a line with a word in it matches"
    verb = stored_verb(match["verb"])
    part = "verb"
    try:
        if verb not in VERBS:
            names = [*map(command_name, VERBS)]
            raise UsageError(
                f"unknown action {match['verb']!r}{did_you_mean(verb, [*VERBS, *names])}; expected one of {', '.join(names)}"
            )
        part = "time"
        at_s, batch = _when((match["when"] or "").lower(), match["time"])
        part = "rest"
        if verb == "diagnose":
            choice = _select_choice(match["rest"] or "", choices, scripted=scripted)
            return Deed(verb, choice.text, at_s, batch, choice.id)
        return Deed(verb, _ARGUMENT_READERS[verb](match["rest"] or "", card), at_s, batch)
    except UsageError as error:
        raise WrongDeed(str(error), 1 + (match.start(part) if match[part] else match.end("verb"))) from None


def _when(word: str, time: str | None) -> tuple[float, int]:
    """Seconds after the page, or the number of a batch."""
    if word != "batch":
        return _seconds(time) if time else 0.0, 0
    if time is None or not time.isdecimal() or int(time) < 1:
        raise UsageError(f"expected a batch number, not {time!r}")
    return 0.0, int(time)


def _seconds(text: str) -> float:
    """`30`, `30s`, `1m30s`."""
    after_us = read_duration(f"{text}s" if text[-1:].isdigit() else text)
    if after_us is None or after_us < 0:
        raise UsageError(f"expected a time in seconds after the page, not {text!r}")
    return after_us / SECOND


def _no_argument(rest: str, card: Card) -> str:
    if rest:
        raise UsageError(f"unexpected argument {rest!r}: this command takes none")
    return ""


def _pin(rest: str, card: Card) -> str:
    """A file of records, with or without its ending."""
    file = rest.removesuffix(".jsonl")
    if not _PIN.match(file):
        raise UsageError(f"pin: expected a log file such as history/w1, not {rest!r}")
    return file


def _select_choice(rest: str, choices: Sequence[Choice], *, scripted: bool) -> Choice:
    """Select an answer by its letter, its id, or words that only one answer contains.

    A script may predate a rewording, so it is matched against former wordings first. A person reads the current text, so that comes first.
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


def _sentence(rest: str, card: Card) -> str:
    said = " ".join(rest.strip('"“”').split())
    if not said:
        raise UsageError("note: expected a one-sentence summary of the incident")
    return said


def _set(rest: str, card: Card) -> str:
    """Nothing of the card is told here but what `settings` tells: it may be a drill whose incident nobody has named."""
    said, _, value = rest.replace("=", " ").partition(" ")
    levers = tuple(toggle for toggle in card.toggle if not toggle.staged)
    names = [toggle.name for toggle in levers]
    if (name := named(said, names)) is None:
        problem = f"unknown setting {said!r}{did_you_mean(said, names)}" if said else "expected a setting and a value"
        raise UsageError(f"{problem}; choose from {', '.join(names)}")
    return "=".join(setting(msgspec.structs.replace(card, toggle=levers), f"{name}={value.strip()}"))


def _process(rest: str, card: Card) -> str:
    known = processes_of(card)
    if rest not in known:
        problem = f"unknown process {rest!r}{did_you_mean(rest, known)}" if rest else "expected a process"
        raise UsageError(f"{problem}; choose from {', '.join(known)}")
    return rest


def processes_of(card: Card) -> tuple[str, ...]:
    """Those that an operator knows of, servers included; what stands between them to strike them is none."""
    return (
        *(proc.name for proc in card.proc),
        *(server for name, backend in card.backend.items() for server in server_names(name, backend)),
    )


_ARGUMENT_READERS = {
    "take": _no_argument,
    "over": _no_argument,
    "hint": _no_argument,
    "pin": _pin,
    "note": _sentence,
    "set": _set,
    "restart": _process,
    "status": _no_argument,
}
