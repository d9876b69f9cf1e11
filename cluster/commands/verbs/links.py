"""What the network faults share: the links that a command affects, and the selection of connections on them.

In every such command, `for_us` is the fault's duration. If it is 0, the fault lasts for
`cluster.commands.model.FAULT_DEFAULT_US`.

Invariant: a fault affects the clients of servers only if it names `client`, or a port without a second side.
`refuse` is the exception, because a port cannot be closed to some callers only.
"""

from itertools import product

from cluster.commands.command import duration_suffix
from cluster.commands.dialect import LabKind
from cluster.commands.line_reader import (
    Line,
    invalid_quantity,
)
from cluster.commands.quantities import (
    format_percent,
    parse_number,
    parse_percent,
)
from cluster.commands.roster import Pair
from cluster.commands.targets import CLIENT, Selection, Targets, is_port, without_port
from cluster.commands.words import ParseError, invalid_word
from cluster.core.types import Micros, NodeId

SELECTION_WORDS = ("once", "on")


def without_rest(targets: Targets) -> Targets:
    return tuple(atom for atom in targets if atom != "rest")


def links_between(sources: tuple[NodeId, ...], targets: tuple[NodeId, ...]) -> tuple[Pair, ...]:
    links: list[Pair] = []
    for source, target in product(sources, targets):
        if without_port(source) == without_port(target):
            continue
        if is_port(source) and is_port(target):  # a connection has a named port at one end only
            links += [(source, without_port(target)), (without_port(source), target)]
        else:
            links.append((source, target))
    return tuple(dict.fromkeys(links))


def links_touching(targets: tuple[NodeId, ...], nodes: tuple[NodeId, ...]) -> tuple[Pair, ...]:
    links = [(a, b) for a in nodes for b in nodes if a != b and (a in targets or b in targets)]
    endpoints = tuple(target for target in targets if target not in nodes)
    links += links_between(endpoints, (*nodes, CLIENT)) + links_between((*nodes, CLIENT), endpoints)
    return tuple(dict.fromkeys(links))


def format_suffix(selection: Selection | None, for_us: Micros) -> str:
    duration = duration_suffix(for_us)
    if selection is None:
        return duration
    return f" once{duration}" if selection.once else f" on {format_percent(selection.chance)}{duration}"


def take_selection(line: Line) -> Selection | None:
    """Consume `once` or `on 30%`, if either is next."""
    if not line.words or line.words[0].key not in SELECTION_WORDS:
        return None
    word = line.words.pop(0)
    if not line.dialect.is_servers:
        raise ParseError(
            word.column, f"{word.text!r} selects TCP connections, which works only {LabKind.SERVERS.value}"
        )
    return Selection(once=True) if word.key == "once" else Selection(chance=take_chance(line))


def take_chance(line: Line) -> float:
    word = line.take("a percentage such as 20%")
    chance = parse_percent(word.text)
    if chance is None or chance <= 0:
        fraction = parse_number(word.text)
        if fraction is not None and 0 < fraction < 1:
            raise invalid_word(word, f"a percentage such as 20% (write {format_percent(fraction)} or {word.text}%)")
        raise invalid_quantity(word, "a percentage between 0% and 100%, such as 20%", "%")
    return chance
