"""The commands that exist only in a lab of user-supplied nodes: `finish`, and those that intercept single messages.

A lab of built-in nodes never imports this module, so these commands are not part of `model.Command`. Each command's
`canonical` method formats it as a line that the user could type.
"""

import re
from itertools import takewhile
from typing import Self

import msgspec
from msgspec.structs import replace

from cluster.commands.command import BaseCommand
from cluster.commands.dialect import Dialect, LabKind
from cluster.commands.line_reader import Line, parse_duration_word, parse_target_list
from cluster.commands.quantities import format_exact_duration
from cluster.commands.roster import Roster, resolve
from cluster.commands.state_conditions import StateCondition, has_comparison, parse_state_condition
from cluster.commands.targets import CLIENT_NAME_PATTERN, Targets, format_targets, is_client_name
from cluster.commands.verb import (
    ANY_TARGET,
    DANGER_NONE,
    Verb,
)
from cluster.commands.words import ParseError, Word, incomplete_command, invalid_word
from cluster.core.errors import UNDECODABLE
from cluster.core.types import Micros

ANY_TYPE = "*"
ANY_CLIENT = "clients"

_MESSAGE_ID = re.compile(r"m([1-9][0-9]{0,11})\Z", re.IGNORECASE)

_COUNT = re.compile(r"[1-9][0-9]{0,5}\Z")

_MESSAGE_ID_EXPECTED = "a message ID such as m1207"

_RULE_KEYWORDS = ("from", "to", "times")


class Finish(BaseCommand, frozen=True):
    """Heals all faults, stops the workload, and runs the final reads and checks."""

    def canonical(self) -> str:
        return "finish"


class MessageRule(BaseCommand, frozen=True):
    """Matches messages by the body's type, the sender and the receiver. Empty `senders` or `receivers` match any node.

    Besides nodes and roles, they can name a client (`c10`) or `ANY_CLIENT`.

    The rule ends after `times` matches, or never if that is 0.
    """

    type: str = ANY_TYPE
    senders: Targets = ()
    receivers: Targets = ()
    times: int = 0

    def target_expressions(self) -> tuple[Targets, ...]:
        return (self.senders, self.receivers)

    def resolved(self, roster: Roster) -> Self:
        return replace(
            self, senders=_resolve_ends(self.senders, roster), receivers=_resolve_ends(self.receivers, roster)
        )

    @property
    def pattern_text(self) -> str:
        words = [self.type]
        if self.senders:
            words += ["from", format_targets(self.senders)]
        if self.receivers:
            words += ["to", format_targets(self.receivers)]
        if self.times:
            words += ["times", str(self.times)]
        return " ".join(words)


def _resolve_ends(targets: Targets, roster: Roster) -> Targets:
    """Resolve the nodes and roles in `targets`. Clients come and go, so any client name is accepted."""
    clients = tuple(name for name in targets if name == ANY_CLIENT or is_client_name(name))
    return (*resolve(tuple(name for name in targets if name not in clients), roster), *clients)


class Hold(MessageRule, frozen=True):
    """Holds matching messages while the lab keeps running. Later messages on the same link queue behind them."""

    def canonical(self) -> str:
        return f"hold {self.pattern_text}"


class Break(MessageRule, frozen=True):
    """Freezes the lab before a matching message is delivered, or after a node's reported state meets `condition`.

    With a condition, `receivers` are the nodes to watch. A single word, such as `vote`, is parsed as a message type.
    """

    condition: StateCondition | None = None

    def canonical(self) -> str:
        if self.condition is None:
            return f"break on {self.pattern_text}"
        nodes = f" of {format_targets(self.receivers)}" if self.receivers else ""
        return f"break on {self.condition.text}{nodes}" + (f" times {self.times}" if self.times else "")


class ClearRules(BaseCommand, frozen=True):
    """Removes all `hold` rules or all `break` rules. `kind` is "hold" or "break"."""

    kind: str

    def canonical(self) -> str:
        return f"{self.kind} off"


class MessageCommand(BaseCommand, frozen=True):
    """A command for one undelivered message.

    `message` is the message's ID. 0 selects the message at which a `Break` rule froze the lab. If there is no such
    message, 0 selects the oldest message that a `Hold` rule is holding.
    """

    message: int = 0

    def _format(self, verb: str, *arguments: str) -> str:
        return " ".join([verb, *([f"m{self.message}"] if self.message else []), *arguments])


class Deliver(MessageCommand, frozen=True):
    everything: bool = False  # `deliver all`: deliver every held message

    def canonical(self) -> str:
        return "deliver all" if self.everything else self._format("deliver")


class Drop(MessageCommand, frozen=True):
    def canonical(self) -> str:
        return self._format("drop")


class Duplicate(MessageCommand, frozen=True):
    def canonical(self) -> str:
        return self._format("dup")


class Delay(MessageCommand, frozen=True):
    delay_us: Micros = 0

    def canonical(self) -> str:
        return self._format("delay", format_exact_duration(self.delay_us))


class Edit(MessageCommand, frozen=True):
    """Sets the body's `field` to `value`, which is JSON text."""

    field: str = ""
    value: str = ""

    def canonical(self) -> str:
        return self._format("edit", f"{self.field}={self.value}")


class Send(BaseCommand, frozen=True):
    """Sends `body`, the text of a JSON object, to a node."""

    target: Targets
    body: str

    def canonical(self) -> str:
        return f"send {format_targets(self.target)} {self.body}"

    def target_expressions(self) -> tuple[Targets, ...]:
        return (self.target,)

    def resolved(self, roster: Roster) -> Self:
        return replace(self, target=resolve(self.target, roster))


class Step(BaseCommand, frozen=True):
    """Delivers the next message in a frozen lab. Only the receiving node runs, until it has processed the message."""

    def canonical(self) -> str:
        return "step"


Interception = Hold | Break | ClearRules | Deliver | Drop | Duplicate | Delay | Edit | Send


def is_message_id(word: Word) -> bool:
    return _MESSAGE_ID.match(word.text) is not None


def _take_message_id(line: Line) -> int:
    """Consume a message ID if one follows. Return 0 otherwise."""
    return int(line.words.pop(0).text[1:]) if line.words and is_message_id(line.words[0]) else 0


def _take_message_id_at_end(line: Line) -> int:
    number = _take_message_id(line)
    if line.words and not number:
        raise invalid_word(line.words[0], _MESSAGE_ID_EXPECTED)
    line.expect_end()
    return number


def _parse_rule(line: Line, rule: Hold | Break) -> Hold | Break | ClearRules:
    if not line.words:
        raise incomplete_command(line.text, f"a message type, '{ANY_TYPE}' or 'off'")
    if line.words[0].key == "off":
        line.words.pop(0)
        return line.end_with(ClearRules(line.verb.text))
    if line.words[0].key not in _RULE_KEYWORDS:
        rule = replace(rule, type=line.words.pop(0).text)
    line.dialect = _with_clients(line.dialect)
    while line.words:
        word = line.words.pop(0)
        if word.key == "from":
            rule = replace(rule, senders=parse_target_list(line, line.take(line.dialect.target_noun)))
        elif word.key == "to":
            rule = replace(rule, receivers=parse_target_list(line, line.take(line.dialect.target_noun)))
        elif word.key == "times":
            rule = replace(rule, times=_parse_count(line.take("a number of messages")))
        else:
            raise invalid_word(word, "'from', 'to' or 'times'", _RULE_KEYWORDS)
    return rule


def _with_clients(dialect: Dialect) -> Dialect:
    return replace(
        dialect,
        target_pattern=re.compile(rf"(?:{CLIENT_NAME_PATTERN}|{ANY_CLIENT})\Z|{dialect.target_pattern.pattern}"),
        target_noun_with_examples=f"a client (c1, {ANY_CLIENT}), {dialect.target_noun_with_examples}",
        suggested_targets=(*dialect.suggested_targets, ANY_CLIENT),
    )


def _parse_count(word: Word) -> int:
    if not _COUNT.match(word.text):
        raise invalid_word(word, "a number of messages from 1 to 999999")
    return int(word.text)


def _parse_break(line: Line) -> Hold | Break | ClearRules:
    if line.words and line.words[0].key == "on":
        line.words.pop(0)
    words = list(takewhile(lambda word: word.key not in (*_RULE_KEYWORDS, "of"), line.words))
    rest = line.words[len(words) :]
    text = line.text[words[0].column - 1 : rest[0].column - 1 if rest else None].strip() if words else ""
    is_condition = len(words) > 1 or has_comparison(text) or (words and rest and rest[0].key == "of")
    if not is_condition or words[0].key in ("off", ANY_TYPE) or any(word.key in ("from", "to") for word in rest):
        return _parse_rule(line, Break())
    rule = Break(condition=parse_state_condition(Word(text, words[0].column)))
    line.words = rest
    while line.words:
        word = line.words.pop(0)
        if word.key == "of":
            rule = replace(rule, receivers=parse_target_list(line, line.take(line.dialect.target_noun)))
        elif word.key == "times":
            rule = replace(rule, times=_parse_count(line.take("a number of matches")))
        else:
            raise invalid_word(word, "'of' or 'times'", ("of", "times"))
    return rule


def _parse_deliver(line: Line) -> Deliver:
    if line.words and line.words[0].key == "all":
        line.words.pop(0)
        return line.end_with(Deliver(everything=True))
    return Deliver(_take_message_id_at_end(line))


def _parse_delay(line: Line) -> Delay:
    number = _take_message_id(line)
    expected = "a delay such as 500ms"
    return line.end_with(Delay(number, parse_duration_word(line.take(expected), expected)))


def _parse_edit(line: Line) -> Edit:
    number = _take_message_id(line)
    if not line.words:
        raise incomplete_command(line.text, "FIELD=JSON, such as term=7")
    field, equals, value = line.remainder().partition("=")
    if not equals or len(field.split()) != 1:
        raise invalid_word(line.words[0], "FIELD=JSON, such as term=7")
    _decode_json(value, line.words[0].column + len(field) + 1)
    return Edit(number, field.strip(), value.strip())


def _parse_send(line: Line) -> Send:
    target = parse_target_list(line, line.take(line.dialect.target_noun))
    expected = 'a JSON object such as {"type": "read"}'
    if not line.words:
        raise incomplete_command(line.text, expected)
    if not isinstance(_decode_json(line.remainder(), line.words[0].column), dict):
        raise invalid_word(line.words[0], expected)
    return Send(target, line.remainder())


def _decode_json(text: str, column: int) -> object:
    try:
        return msgspec.json.decode(text)
    except UNDECODABLE as error:
        raise ParseError(column, f"invalid JSON {text.strip()[:60]!r}: strings need double quotes") from error


def _declare_verb(verb: str, usage: str, help: str, example: str, **options: object) -> Verb:
    declared = Verb(verb=verb, usage=usage, help=help, example=example, group="messages", danger=DANGER_NONE)
    return replace(declared, **{"labs": (LabKind.MESSAGE_NODES,), **options})


# Where a verb takes a message ID, the ID is optional (see `MessageCommand`).
USER_NODE_VERBS = (
    _declare_verb(
        "hold",
        "hold TYPE|* [from T] [to T] [times N] · hold off",
        "Hold matching messages. The lab keeps running.",
        "hold request_vote from n1 times 2",
        read=lambda line: _parse_rule(line, Hold()),
        words=("from", "to", "times", "off", ANY_TARGET),
    ),
    _declare_verb(
        "break",
        "break on TYPE|* [from T] [to T] [times N] · break on FIELD VALUE [of T] · break off",
        "Freeze the lab before a matching message is delivered, or when a node reports a matching state.",
        "break on append_entries to n2",
        read=_parse_break,
        words=("on", "from", "to", "of", "times", "off", ANY_TARGET),
    ),
    _declare_verb(
        "deliver",
        "deliver [ID|all]",
        "Deliver a held or delayed message now.",
        "deliver m1207",
        read=_parse_deliver,
        words=("all",),
    ),
    _declare_verb(
        "drop",
        "drop [ID]",
        "Drop a held or delayed message.",
        "drop m1207",
        read=lambda line: Drop(_take_message_id_at_end(line)),
    ),
    _declare_verb(
        "delay",
        "delay [ID] DURATION",
        "Deliver a held or delayed message after DURATION.",
        "delay m1207 500ms",
        read=_parse_delay,
        aliases=("late",),
    ),
    _declare_verb(
        "edit",
        "edit [ID] FIELD=JSON",
        "Edit a field in the body of a held message.",
        "edit m1207 term=7",
        read=_parse_edit,
    ),
    _declare_verb(
        "send", "send T JSON", "Send a message body to a node.", 'send n1 {"type": "read"}', read=_parse_send
    ),
    _declare_verb(
        "step",
        "step",
        "While frozen, deliver the next message and resume only its receiver.",
        "step",
        read=lambda line: line.end_with(Step()),
    ),
    _declare_verb(
        "finish",
        "finish",
        "Heal all faults, stop the workload and run the final checks.",
        "finish",
        read=lambda line: line.end_with(Finish()),
        group="lab",
        labs=(LabKind.MESSAGE_NODES, LabKind.SERVERS),
    ),
)

# This verb is not in `USER_NODE_VERBS`, because `dup` is also the name of a network fault. The parser selects this verb
# if the only argument is a message ID, or if there is no argument.
DUPLICATE_MESSAGE_VERB = _declare_verb(
    "dup",
    "dup [ID]",
    "Deliver a copy of a recent or held message.",
    "dup m1207",
    read=lambda line: Duplicate(_take_message_id_at_end(line)),
)
