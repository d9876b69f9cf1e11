"""Names the rows of a table, so that each is short, says what its requests do, and differs from the others."""

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.telemetry.event_types.requests import RequestRecord
from cluster.user_systems.app_cells.units import Unit
from cluster.user_systems.decoding.redis_access import find_access, is_keyless_write

_SHAPE_CHARS_MAX: Final = 30  # about what a row has room for at 80 columns
_SCRIPT_COMMANDS_MAX: Final = 2  # leaves room for the key
_SQL_KEYWORDS: Final = ("AND", "AS", "BY", "FROM", "IN", "IS", "NOT", "ON", "OR", "WHERE")  # they name nothing
_WORD: Final = re.compile(r"(?<![\w%])(?!\d+\b)(?:\w|%\w\w){2,}")  # as in `caf%C3%A9`
_SCRIPT_CALLS: Final = ("EVAL", "EVAL_RO", "EVALSHA", "EVALSHA_RO")
_SCRIPT_COMMANDS: Final = re.compile(r"<([\w,]+)>")
_SQL_PREAMBLES: Final = ("WITH", "BEGIN", "START", "SAVEPOINT")  # the verb comes later
# allow(prose): parses SQL
_SQL_WRITE: Final = re.compile(r"(?i)(?<!for )(?<!key )\b(?:insert|update|delete|merge)(?= )")


class Name(NamedTuple):
    """`tag` is the row's operation, or a word that tells it from the rows with the same `label`, or ""."""

    label: str
    tag: str


def name_rows(routes: Sequence[str], units: Sequence[Unit], requests: Iterable[RequestRecord]) -> list[Name]:
    """Name the row of each unit. `requests` are all those of the run, among which are the scripts' sources."""
    scripts = {each.script_hash: each.text for each in requests if each.script_hash}
    labels = []
    operations = []
    for unit in units:
        main = _choose_main(unit)
        shape = main.shape.replace(f" ({main.operation})", "") if main.operation else main.shape  # the tag has it
        labels.append(_name_unit(unit, _explain(replace(main, shape=shape), scripts)))
        operations.append(main.operation)
    words = _choose_words(list(zip(routes, labels, operations, strict=True)), units)
    names = []
    for label, operation, word in zip(labels, operations, words, strict=True):
        names.append(Name(label, ", ".join(filter(None, (operation, word)))))
    return names


def name_statement(request: RequestRecord) -> str:
    """Return the shape, or for a long one only its command and its table or key, as in `INSERT orders`."""
    if len(request.shape) <= _SHAPE_CHARS_MAX:
        return request.shape
    command, *rest = request.shape.split()
    return " ".join([command, request.subject] if request.subject else [command, *rest[:1]])


def _name_unit(unit: Unit, main_name: str) -> str:
    """Return a name such as `INSERT orders +2; COMMIT`, where 2 counts the other statements."""
    name = main_name
    if others := len(unit.shapes) - 1:
        name += f" +{others}"
    return f"{name}; {unit.ending}" if unit.ending else name


def _choose_main(unit: Unit) -> RequestRecord:
    """A `PUBLISH` after a write only announces it."""
    stored = [each for each in unit.statements if each.may_write and not is_keyless_write(each.shape)]
    return stored[-1] if stored else unit.main


def _explain(request: RequestRecord, scripts: Mapping[str, str]) -> str:
    """Name a statement by what it does, even if its first words do not say that."""
    arguments = request.shape.split()[1:]
    if request.command in _SCRIPT_CALLS and arguments:
        script, *key = arguments
        calls = "" if request.operation else _summarize_script(scripts.get(script, script))
        if calls or key or request.operation:  # otherwise there is only the hash
            return " ".join(filter(None, (request.command, calls, *key)))
    if request.command in _SQL_PREAMBLES and request.subject:
        if write := _SQL_WRITE.search(request.shape):
            return f"{write[0]} {request.subject}"
        if request.access != "write":
            return f"SELECT {request.subject}"
    return name_statement(request)


def _summarize_script(text: str) -> str:
    """Return `<get,del>`. Of a longer list, keep the first writes."""
    found = _SCRIPT_COMMANDS.search(text)
    if not found or found[1] == "script":  # its calls are unknown
        return ""
    commands = found[1].split(",")
    if len(commands) > _SCRIPT_COMMANDS_MAX:
        writes = [each for each in commands if find_access(each.upper()) != "read"]
        commands = [*(writes or commands)[:_SCRIPT_COMMANDS_MAX], "…"]
    return f"<{','.join(commands)}>"


def _choose_words(names: Sequence[tuple[str, ...]], units: Sequence[Unit]) -> list[str]:
    """Return, for each unit whose name another shares, a word that tells it apart, or else "".

    For two updates of one table, that word is usually a column.
    """
    namesakes = defaultdict[tuple[str, ...], list[int]](list)
    for index, name in enumerate(names):
        namesakes[name].append(index)
    words = [_WORD.findall(" ".join((unit.main.shape, *unit.shapes))) for unit in units]
    tags = [""] * len(names)
    for indexes in namesakes.values():
        if len(indexes) == 1:
            continue
        for number, index in enumerate(indexes, 1):
            others = {word for other in indexes if other != index for word in words[other]}
            own = [word for word in words[index] if word not in others]
            own = [word for word in own if word not in _SQL_KEYWORDS]
            tags[index] = own[0] if own else f"#{number}"
    return tags
