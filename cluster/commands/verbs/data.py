"""Client commands: `put` and `get` write and read one key, and `workload` sets the rate of the background load."""

from typing import Self

from msgspec.structs import replace

from cluster.commands.command import BaseCommand
from cluster.commands.dialect import LabKind
from cluster.commands.line_reader import Line, parse_target_list, parse_zone
from cluster.commands.quantities import parse_ops_rate
from cluster.commands.roster import Roster, resolve_one
from cluster.commands.targets import ZONE_PREFIX, format_zone
from cluster.commands.verb import BUILT_IN_ONLY, DANGER_NONE, EVERY_LAB, Verb
from cluster.commands.words import ParseError, Word, incomplete_command, invalid_word
from cluster.core.errors import UsageError
from cluster.core.kv.ops import READ_MODES
from cluster.core.types import KEY_BYTES_MAX, VALUE_BYTES_MAX

_OPS_PER_S_MAX = 100_000


class Put(BaseCommand, frozen=True):
    key: str
    value: str
    zone: str = ""  # of the client; "" for the first zone with clients

    def canonical(self) -> str:
        return f"put {self.key} {self.value}{_format_origin(self.zone)}"

    def resolved(self, roster: Roster) -> Self:
        if self.zone:
            roster.zones.require(self.zone)
        return self


class Get(BaseCommand, frozen=True):
    """Reads a key. With `node`, the client asks only that node, and is in its zone unless `zone` says otherwise."""

    key: str
    mode: str = "linearizable"  # "linearizable", "lease" or "serializable" (see `cluster.core.kv.ops.Get`)
    node: str = ""
    zone: str = ""

    def canonical(self) -> str:
        text = f"get {self.key}"
        if self.mode != "linearizable":
            text += f" {self.mode}"
        if self.node:
            text += f" at {self.node}"
        return text + _format_origin(self.zone)

    def resolved(self, roster: Roster) -> Self:
        if self.zone:
            roster.zones.require(self.zone)
        return replace(self, node=resolve_one(self.node, roster)) if self.node else self


def _format_origin(zone: str) -> str:
    return f" from {format_zone(zone)}" if zone else ""


class Workload(BaseCommand, frozen=True):
    """Sets the clients' total operations per second. A `rate` of 0 stops them; None is `workload on`.

    `workload on` restores the last nonzero rate, or uses a default if there has been none.
    """

    rate: int | None

    def canonical(self) -> str:
        if self.rate is None:
            return "workload on"
        return f"workload {self.rate or 'off'}"


def _parse_put(line: Line) -> Put:
    key = _take_key(line)
    value = line.remainder()
    zone = ""
    if _ends_with_origin(line):
        zone = parse_zone(line, line.words[-1])
        value = line.text[line.words[0].column - 1 : line.words[-2].column - 1].strip()
    if not value:
        raise incomplete_command(line.text, "a value")
    if len(value.encode()) > VALUE_BYTES_MAX:
        raise UsageError(f"value too long (maximum {VALUE_BYTES_MAX} bytes)")
    return Put(key, value, zone)


def _ends_with_origin(line: Line) -> bool:
    """Return whether a `put` ends with `from ZONE`. In a lab without zones, such words are part of the value."""
    if len(line.words) < 2 or line.words[-2].key != "from" or line.dialect.has_user_nodes:
        return False
    return bool(line.dialect.zones) or line.words[-1].key.startswith(ZONE_PREFIX)


def _take_key(line: Line) -> str:
    word = line.take("a key")
    if len(word.text.encode()) > KEY_BYTES_MAX:
        raise ParseError(word.column, f"key too long (maximum {KEY_BYTES_MAX} bytes)")
    return word.text


def _parse_get(line: Line) -> Get:
    key = _take_key(line)
    given: dict[str, str] = {}
    while line.words:
        word = line.words[0]
        field = {"at": "node", "from": "zone"}.get(word.key, "mode")
        if field in given:
            break
        line.words.pop(0)
        if field == "mode" and word.key not in READ_MODES:
            raise invalid_word(word, "'linearizable', 'lease' or 'serializable'", READ_MODES)
        if field != "mode" and line.dialect.has_user_nodes:
            raise ParseError(word.column, f"'get … {word.key}' is supported only {LabKind.BUILT_IN.value}")
        if field == "node":
            given[field] = _take_one_target(line)
        elif field == "zone":
            given[field] = parse_zone(line, line.take("a zone"))
        else:
            given[field] = word.key
    return line.end_with(Get(key, **given))


def _take_one_target(line: Line) -> str:
    word = line.take("a node")
    targets = parse_target_list(line, word)
    if len(targets) > 1:
        raise invalid_word(word, "one node")
    return targets[0]


def _parse_workload(line: Line) -> Workload:
    word = line.take("'on', 'off' or a rate in operations per second")
    if word.key in ("on", "off"):
        return line.end_with(Workload(None if word.key == "on" else 0))
    if line.words and line.words[0].key in ("ops", "ops/s", "/s", "operations/s"):
        word = Word(f"{word.text} {line.words.pop(0).text}", word.column)
    rate = parse_ops_rate(word.text)
    if rate is None or rate > _OPS_PER_S_MAX or rate != int(rate):
        raise invalid_word(
            word, f"'on', 'off' or a rate of at most {_OPS_PER_S_MAX} operations per second", ("on", "off")
        )
    return line.end_with(Workload(int(rate)))


VERBS = (
    Verb(
        verb="put",
        aliases=("write",),
        read=_parse_put,
        usage="put K V [from ZONE]",
        group="data",
        danger=DANGER_NONE,
        help="Write a key through a client.",
        example="put color blue",
        labs=EVERY_LAB,
    ),
    Verb(
        verb="get",
        aliases=("read",),
        read=_parse_get,
        usage="get K [linearizable|lease|serializable] [at T] [from ZONE]",
        group="data",
        danger=DANGER_NONE,
        words=READ_MODES,
        help="Read a key through a client. With 'at', ask only that node.",
        example="get color",
        labs=EVERY_LAB,
    ),
    Verb(
        verb="workload",
        read=_parse_workload,
        usage="workload on|off|RATE",
        group="data",
        danger=DANGER_NONE,
        words=("on", "off"),
        help="Start or stop the clients, or set their total rate in operations per second.",
        example="workload 40",
        labs=EVERY_LAB,
        simulated_in=BUILT_IN_ONLY,
    ),
)
