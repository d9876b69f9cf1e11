"""Parses the commands of a drill's trainee into actions, which the `console` module then performs.

Commands are typed at the on-call console, or read from a script that also says when to perform them:

    at 6 ack                             # 6 seconds after the page, acknowledge the page
    at 8 severity 2
    at 10 update Investigating           # post a status update
    at 15 answer about 10                # answer a stakeholder's question
    at 20 pin ledger/payd order-1003     # mark as evidence the last line of log ledger/payd that contains "order-1003"
    at 25 diagnose expired_lock          # choose one of the offered root causes
    at 26 detail w1                      # answer the incident's question, such as which node is affected
    at 27 note w1 paused with the lock   # write the summary of the post-mortem
    at 28 hint                           # get a hint, which costs points
    at 30 mitigate fencing on            # change a setting of the service
    at 31 rollback latest                # roll back the latest release, or one such as rel-48213
    at 32 restart payd                   # restart a process
    at 33 shell redis-cli info           # in a server drill, run a command
    at 40 status                         # print the state of the drill
    batch 9 resolve                      # declare the incident over when the ninth batch starts

Read-only commands such as `log` are handled by the `queries` module.
"""

import re
from collections.abc import Callable, Iterator, Sequence
from enum import StrEnum

import msgspec
from msgspec.structs import force_setattr

from cluster.commands.normalization import match_name
from cluster.commands.quantities import parse_duration
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.types import SECOND
from scenarios.drill.model.choices import FALSE_ALARM, Choice
from scenarios.drill.model.log_lines import LOG_FILE_PATTERN
from scenarios.drill.model.log_lines import LineId as LineId
from scenarios.drill.model.questions import parse_answer
from scenarios.spec.backends import server_names
from scenarios.spec.model import IncidentSpec
from scenarios.spec.settings import parse_setting


class Verb(StrEnum):
    """The kinds of action. Each value is the *stored verb*, the word that saved drills contain."""

    ACKNOWLEDGE = "take"
    STATUS = "status"  # never recorded
    PIN = "pin"
    DIAGNOSE = "diagnose"
    NOTE = "note"
    HINT = "hint"
    MITIGATE = "set"
    RESTART = "restart"
    RESOLVE = "over"
    UNPIN = "unpin"
    DETAIL = "detail"
    SEVERITY = "severity"
    UPDATE = "update"
    ANSWER = "answer"
    ROLLBACK = "rollback"  # recorded as the `MITIGATE` action that restores the setting
    SHELL = "shell"


VERBS = tuple(verb.value for verb in Verb)
# The verbs whose display name differs from the stored verb.
_DISPLAY_NAMES: dict[str, str] = {Verb.ACKNOWLEDGE: "ack", Verb.MITIGATE: "mitigate", Verb.RESOLVE: "resolve"}
# Typed command -> its stored verb, or a read-only command of `queries`.
_ALIASES = {
    "ack": Verb.ACKNOWLEDGE.value,
    "acknowledge": Verb.ACKNOWLEDGE.value,
    "mitigate": Verb.MITIGATE.value,
    "resolve": Verb.RESOLVE.value,
    "reply": Verb.ANSWER.value,
    "revert": Verb.ROLLBACK.value,
    "sev": Verb.SEVERITY.value,
    "answers": "causes",
    "logs": "log",
    "grep": "find",
    "search": "find",
}
_COMMAND_LINE = re.compile(
    r"\s*(?:(?P<when>at|batch)\s+(?P<time>\S+)\s+)?(?P<verb>\S+)(?:\s+(?P<rest>.*?))?\s*\Z", re.IGNORECASE
)
_COMMENT = re.compile(r"(?:^|\s)#.*")
_SEVERITY_ARGUMENT = re.compile(r"(?:sev[ -]?)?([123])", re.IGNORECASE)
_SEVERITY_COMMAND = re.compile(r"sev-?[0-9]+", re.IGNORECASE)
LATEST_RELEASE = "latest"
NO_SHELL = "shell: only a drill with --servers has a shell"
SERVER_FAMILY = "Real servers"  # the family in the spec of every server drill
TEXT_CHARS_MAX = 500  # of a detail or a status update


class DrillAction(msgspec.Struct, frozen=True):
    """A parsed command. Saved drills store `argument` as "what" and `root_cause_id` as "answer_id".

    Attributes:
        argument: Depends on the verb: a root cause's text, "SETTING=VALUE", a process, a severity or free text. For
            `pin`, it is a `LineId`, a log file, or "FILE PHRASE", which the console replaces with a `LineId`.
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


def format_script_line(action: DrillAction) -> str:
    """Return a scripted action as a line such as `at 30 mitigate fencing=on`."""
    schedule = f"batch {action.batch}" if action.batch else f"at {action.at_s:g}"
    return f"{schedule} {to_display_name(action.verb)} {action.root_cause_id or action.argument}".rstrip()


class InvalidAction(UsageError):
    """An invalid command. `column` is the 1-based position of the error in its line."""

    def __init__(self, text: str, column: int) -> None:
        super().__init__(text)
        self.column = column


def to_stored_verb(word: str) -> str:
    """Convert a typed command to its stored verb, such as `ACK` to "take". Other words are only lowercased."""
    if _SEVERITY_COMMAND.fullmatch(word):
        return Verb.SEVERITY.value
    return _ALIASES.get(word.lower(), word.lower())


def to_display_name(word: str) -> str:
    """Convert a command or a stored verb to the name that help and messages show, such as "take" to "ack"."""
    verb = to_stored_verb(word)
    return _DISPLAY_NAMES.get(verb, verb)


def is_available(command: str, spec: IncidentSpec) -> bool:
    """Return whether this kind of drill has a command. A server drill has a shell in place of settings and releases."""
    if spec.scenario.family == SERVER_FAMILY:
        return to_stored_verb(command) not in (Verb.MITIGATE, Verb.ROLLBACK, "settings")
    return to_stored_verb(command) != Verb.SHELL


def require_available(verb: str, spec: IncidentSpec) -> None:
    if is_available(verb, spec):
        return
    if verb == Verb.SHELL:
        raise UsageError(NO_SHELL)
    raise UsageError("in a server drill, settings and releases are in the shell; try `shell app help`")


def parse_drill_script(text: str, name: str, spec: IncidentSpec, choices: Sequence[Choice]) -> tuple[DrillAction, ...]:
    """Parse a script into actions sorted by `at_s`. Raise one `UsageError` that lists all invalid lines.

    `name` identifies the script in errors. `choices` are the root causes that the drill offers.
    """
    actions = list[DrillAction]()
    errors = list[str]()
    for number, line in enumerate(text.removeprefix("\ufeff").splitlines(), 1):
        match = _COMMAND_LINE.match(line)
        is_shell = match is not None and to_stored_verb(match["verb"]) == Verb.SHELL
        command = line if is_shell else _COMMENT.sub("", line)  # only the shell knows whether its # is quoted
        if command.strip():
            try:
                actions.append(parse_action(command, spec, choices, scripted=True))
            except InvalidAction as error:
                errors.append(f"{name}:{number}:{error.column}: {error}")
    if errors:
        raise UsageError("\n".join(errors))
    # Ties keep their file order. An action scheduled with `batch N` has an `at_s` of 0.
    return tuple(sorted(actions, key=lambda action: action.at_s))


def parse_action(line: str, spec: IncidentSpec, choices: Sequence[Choice], *, scripted: bool = False) -> DrillAction:
    """Parse one command, or raise `InvalidAction`. Set `scripted` if the line comes from a file."""
    match = _COMMAND_LINE.match(line)
    assert match is not None, "a line with a word in it matches"
    verb = to_stored_verb(match["verb"])
    part = "verb"
    try:
        if verb not in VERBS:
            names = [to_display_name(name) for name in VERBS if is_available(name, spec)]
            suggestion = did_you_mean(verb, [*VERBS, *names])
            raise UsageError(f"unknown action {match['verb']!r}{suggestion}; expected one of {', '.join(names)}")
        require_available(verb, spec)
        part = "time"
        at_s, batch = _parse_schedule((match["when"] or "").lower(), match["time"])
        part = "rest"
        if verb == Verb.DIAGNOSE:
            choice = _select_choice(match["rest"] or "", choices, spec, scripted=scripted)
            return DrillAction(verb, choice.text, at_s, batch, choice.id)
        rest = match["rest"] or ""
        if _SEVERITY_COMMAND.fullmatch(match["verb"]):  # `sev2` is both the command and its argument
            rest = f"{match['verb']} {rest}".strip()
        return DrillAction(verb, _ARGUMENT_PARSERS[verb](rest, spec), at_s, batch)
    except UsageError as error:
        raise InvalidAction(str(error), 1 + (match.start(part) if match[part] else match.end("verb"))) from None


def _parse_schedule(keyword: str, time: str | None) -> tuple[float, int]:
    """Parse `at TIME` or `batch NUMBER` into (seconds after the page, batch number); the unused one is 0."""
    if keyword != "batch":
        return _parse_seconds(time) if time else 0.0, 0
    if time is None or not time.isdecimal() or int(time) < 1:
        raise UsageError(f"expected a batch number, not {time!r}")
    return 0.0, int(time)


def _parse_seconds(text: str) -> float:
    """Parse a duration such as `30`, `30s` or `1m30s`."""
    after_us = parse_duration(f"{text}s" if text[-1:].isdigit() else text)
    if after_us is None or after_us < 0:
        raise UsageError(f"invalid time {text!r}: expected a delay after the page, such as 30s or 1m30s")
    return after_us / SECOND


def _parse_no_argument(argument: str, spec: IncidentSpec) -> str:
    if argument:
        raise UsageError(f"unexpected argument {argument!r}: this command takes no arguments")
    return ""


def _parse_pin(argument: str, spec: IncidentSpec) -> str:
    """Parse a `LineId`, or a log file (with or without `.jsonl`) and an optional phrase."""
    if line_id := LineId.parse(argument):
        return str(line_id)
    file, _, phrase = " ".join(argument.split()).partition(" ")
    file = file.removesuffix(".jsonl")
    if spec.scenario.family == SERVER_FAMILY and "/" not in file:  # LOG and the shell show only the name
        file = f"trace/{file.lower().removesuffix('.log')}"
    if not re.fullmatch(LOG_FILE_PATTERN, file):
        raise UsageError(
            f"expected a log file such as history/w1 and a phrase, or a line such as 4:history/w1:12, not {argument!r}"
        )
    phrase = phrase.strip('"“”')
    return f"{file} {phrase}".strip()


def _parse_severity(argument: str, spec: IncidentSpec) -> str:
    match = _SEVERITY_ARGUMENT.fullmatch(argument)
    if match is None:
        raise UsageError(f"severity: expected 1 (most severe), 2 or 3, not {argument!r}")
    return match[1]


def _parse_detail(argument: str, spec: IncidentSpec) -> str:
    return _parse_text(argument, "detail", "your answer, such as a node, a key or a release")


def _parse_update(argument: str, spec: IncidentSpec) -> str:
    return _parse_text(argument, "update", "the text of a status update")


def _parse_answer(argument: str, spec: IncidentSpec) -> str:
    text = _parse_text(argument, "answer", "your answer to the stakeholder's question")
    parse_answer(text)
    return text


def _parse_release(argument: str, spec: IncidentSpec) -> str:
    if argument.lower() == LATEST_RELEASE:
        return LATEST_RELEASE
    match = re.fullmatch(r"(?:release )?(?:rel-)?([0-9]{1,9})", argument.lower())  # allow(prose): a typed command
    if match is None:
        raise UsageError(f"rollback: expected a release such as rel-48213, or {LATEST_RELEASE}, not {argument!r}")
    return f"rel-{match[1]}"


def _parse_text(argument: str, command: str, expected: str) -> str:
    text = " ".join(argument.strip('"“”').split())
    if not text:
        raise UsageError(f"{command}: expected {expected}")
    if len(text) > TEXT_CHARS_MAX:
        raise UsageError(f"{command}: the text has {len(text):,} characters; shorten it to {TEXT_CHARS_MAX}")
    return text


def _parse_note(argument: str, spec: IncidentSpec) -> str:
    text = " ".join(argument.strip('"“”').split())
    if not text:
        raise UsageError("note: expected a one-sentence summary of the incident")
    return text


def _parse_setting(argument: str, spec: IncidentSpec) -> str:
    """Parse `SETTING VALUE`. Errors reveal no more about the incident than the `settings` command does."""
    text, _, value = argument.replace("=", " ").partition(" ")
    # Sorted, because a spec tends to list the fix first.
    adjustable = tuple(
        msgspec.structs.replace(setting, values=tuple(sorted(setting.values)))
        for setting in spec.settings
        if not setting.configures_failure
    )
    names = sorted(setting.name for setting in adjustable)
    if (name := match_name(text, names)) is None:
        problem = f"unknown setting {text!r}{did_you_mean(text, names)}" if text else "expected a setting and a value"
        raise UsageError(f"{problem}; choose from {', '.join(names)}")
    return "=".join(parse_setting(msgspec.structs.replace(spec, settings=adjustable), f"{name}={value.strip()}"))


def _parse_shell_command(argument: str, spec: IncidentSpec) -> str:
    if not argument:
        raise UsageError("shell: expected a command")
    return argument


def _parse_process(argument: str, spec: IncidentSpec) -> str:
    known = visible_processes(spec)
    if spec.scenario.family == SERVER_FAMILY:
        known += ("app",)
    if argument not in known:
        problem = f"unknown process {argument!r}{did_you_mean(argument, known)}" if argument else "expected a process"
        raise UsageError(f"{problem}; choose from {', '.join(known)}")
    return argument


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
    Verb.PIN: _parse_pin,
    Verb.UNPIN: _parse_pin,
    Verb.DETAIL: _parse_detail,
    Verb.SEVERITY: _parse_severity,
    Verb.UPDATE: _parse_update,
    Verb.ANSWER: _parse_answer,
    Verb.ROLLBACK: _parse_release,
    Verb.NOTE: _parse_note,
    Verb.MITIGATE: _parse_setting,
    Verb.RESTART: _parse_process,
    Verb.SHELL: _parse_shell_command,
    Verb.STATUS: _parse_no_argument,
}


def _select_choice(argument: str, choices: Sequence[Choice], spec: IncidentSpec, *, scripted: bool) -> Choice:
    """Select a root cause by its letter in the menu, its id, or a phrase that only one root cause contains.

    Set `scripted` if the command comes from a script. The menu varies by seed, so a script may also name a diagnosis of
    `spec` that this menu omits. Raise `UsageError` unless exactly one root cause matches.
    """
    phrase = " ".join(argument.strip("\"'“”").lower().split())
    if len(phrase) == 1:
        letters = dict(zip("abcdefgh", choices, strict=False))
        if phrase not in letters:
            raise UsageError(f"diagnose: unknown option {phrase.upper()} (choose from A to {max(letters).upper()})")
        return letters[phrase]
    by_text = _match_text(phrase, choices)
    by_former_text = [
        choice for choice in choices if phrase and any(phrase in text.lower() for text in choice.former_texts)
    ]
    searches = [_match_id(phrase, choices), by_text or by_former_text]
    if scripted:  # it may predate a rewording, but a phrase that fits one entry of today's menu means that entry
        known = [*map(Choice.from_diagnosis, spec.drill.diagnoses), FALSE_ALARM]
        searches = [
            _match_id(phrase, choices),
            _match_id(phrase, known),
            by_text,
            *_match_former_texts(phrase, choices),
            by_text or _match_text(phrase, known),
            *_match_former_texts(phrase, known),
        ]
    for matches in searches:
        if len(matches) == 1:
            return matches[0]
    count = len(by_text or by_former_text)
    found = f"matches {count} root causes" if count else "matches no root cause"
    if scripted and not count:  # the console shows no ids, and an id could hint at the answer
        found += did_you_mean(phrase, [choice.id for choice in choices])
    options = "; ".join(choice.text for choice in by_text or choices)
    raise UsageError(f"diagnose: {argument!r} {found} (choose from: {options})")


def _match_id(phrase: str, choices: Sequence[Choice]) -> list[Choice]:
    return [choice for choice in choices if phrase == choice.id]


def _match_text(phrase: str, choices: Sequence[Choice]) -> list[Choice]:
    return [choice for choice in choices if phrase and phrase in choice.text.lower()]


def _match_former_texts(phrase: str, choices: Sequence[Choice]) -> Iterator[list[Choice]]:
    """Search each earlier version of the root causes' texts for `phrase`, oldest first, and yield its matches."""
    # Search the versions separately: a script's phrase is unique only in the version that it was written for.
    for generation in range(max((len(choice.former_texts) for choice in choices), default=0)):
        # A choice with no former wording for this version is matched by its current text.
        wordings = [(*choice.former_texts[generation:], choice.text)[0] for choice in choices]
        yield [choice for choice, text in zip(choices, wordings, strict=True) if phrase and phrase in text.lower()]
