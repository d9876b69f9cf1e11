"""Client commands: `put` and `get` write and read one key, and `workload` sets the rate of the background load."""

from cluster.commands.command import BaseCommand
from cluster.commands.line_reader import Line
from cluster.commands.quantities import parse_ops_rate
from cluster.commands.verb import BUILT_IN_ONLY, DANGER_NONE, EVERY_LAB, Verb
from cluster.commands.words import ParseError, Word, incomplete_command, invalid_word
from cluster.core.errors import UsageError
from cluster.core.kv.ops import READ_MODES
from cluster.core.types import KEY_BYTES_MAX, VALUE_BYTES_MAX

_OPS_PER_S_MAX = 100_000


class Put(BaseCommand, frozen=True):
    key: str
    value: str

    def canonical(self) -> str:
        return f"put {self.key} {self.value}"


class Get(BaseCommand, frozen=True):
    key: str
    mode: str = "linearizable"  # "linearizable", "lease" or "serializable" (see `cluster.core.kv.ops.Get`)

    def canonical(self) -> str:
        return f"get {self.key}" + ("" if self.mode == "linearizable" else f" {self.mode}")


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
    if not value:
        raise incomplete_command(line.text, "a value")
    if len(value.encode()) > VALUE_BYTES_MAX:
        raise UsageError(f"value too long (maximum {VALUE_BYTES_MAX} bytes)")
    return Put(key, value)


def _take_key(line: Line) -> str:
    word = line.take("a key")
    if len(word.text.encode()) > KEY_BYTES_MAX:
        raise ParseError(word.column, f"key too long (maximum {KEY_BYTES_MAX} bytes)")
    return word.text


def _parse_get(line: Line) -> Get:
    key = _take_key(line)
    if not line.words:
        return Get(key)
    word = line.take("a mode")
    if word.key not in READ_MODES:
        raise invalid_word(word, "'linearizable', 'lease' or 'serializable'", READ_MODES)
    return line.end_with(Get(key, word.key))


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
        usage="put K V",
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
        usage="get K [linearizable|lease|serializable]",
        group="data",
        danger=DANGER_NONE,
        words=READ_MODES,
        help="Read a key through a client.",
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
