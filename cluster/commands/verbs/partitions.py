"""The commands that block links: partitions, isolation, and reset or refused connections."""

from typing import Self

import msgspec

from cluster.commands.command import BaseCommand, NodeCommand, duration_suffix
from cluster.commands.dialect import LabKind
from cluster.commands.line_reader import (
    Line,
    starts_with_target,
    take_targets,
)
from cluster.commands.roster import Pair, Roster, resolve
from cluster.commands.targets import CLIENT, Selection, Targets, find_zone_name, format_targets
from cluster.commands.verb import ANY_TARGET, EVERY_LAB, Choice, FaultDisplay, Verb
from cluster.commands.verbs.links import (
    SELECTION_WORDS,
    format_suffix,
    links_between,
    links_touching,
    take_selection,
    without_rest,
)
from cluster.commands.words import ParseError, invalid_word
from cluster.core.errors import UsageError
from cluster.core.types import Micros, NodeId

PARTITION_SHAPES = ("ring", "bridge")
_SIDES_MAX = 16


class Partition(BaseCommand, frozen=True, kw_only=True):
    """A network partition that blocks messages between groups of nodes (`sides`).

    With `one_way` there are two sides, and only messages from the first to the second are lost.

    In a side, the word `rest` stands for all nodes that are not listed. Without `rest`, unlisted nodes can reach every
    side.
    """

    sides: tuple[Targets, ...]
    one_way: bool = False
    for_us: Micros = 0
    selection: Selection | None = None

    def canonical(self) -> str:
        separator = " > " if self.one_way else " | "
        return f"cut {separator.join(map(format_targets, self.sides))}{format_suffix(self.selection, self.for_us)}"

    def target_expressions(self) -> tuple[Targets, ...]:
        return self.sides

    def resolved(self, roster: Roster) -> Self:
        """Return a copy in which words such as `leader` and `rest` are replaced by node IDs."""
        named: list[NodeId] = []
        for side in self.sides:
            named += resolve(without_rest(side), roster)
        sides = tuple(resolve(side, roster, named) for side in self.sides)
        everyone = [node for side in sides for node in side]
        for node in everyone:
            if everyone.count(node) > 1:
                raise UsageError(f"{node} is on more than one side of the partition")
        return msgspec.structs.replace(self, sides=sides)

    def affected_nodes(self, roster: Roster) -> tuple[NodeId, ...]:
        return tuple(node for side in self.sides for node in side)

    def affected_links(self, roster: Roster) -> tuple[Pair, ...]:
        if self.one_way:
            return links_between(self.sides[0], self.sides[1])
        return tuple(
            pair
            for side in self.sides
            for other in self.sides
            if side is not other
            for pair in links_between(side, other)
        )

    @property
    def blocks_links(self) -> bool:
        return self.selection is None


class Reject(Partition, frozen=True, kw_only=True):
    """A partition that resets open and new TCP connections, instead of stalling them.

    It is available only in a lab that runs external servers, such as etcd.
    """

    def canonical(self) -> str:
        return f"reject {' | '.join(map(format_targets, self.sides))}{format_suffix(self.selection, self.for_us)}"


class Blackhole(Partition, frozen=True, kw_only=True):
    """A partition between servers that drops packets, so that TCP keepalive and retransmission timeouts fire."""

    def canonical(self) -> str:
        return f"blackhole {' | '.join(map(format_targets, self.sides))}{duration_suffix(self.for_us)}"


class ShapedPartition(BaseCommand, frozen=True, kw_only=True):
    """A partition with a predefined topology.

    In a `ring`, each voter reaches only its nearest neighbors, so each voter sees a different majority. In a `bridge`,
    the voters are split into two halves, except for one voter that reaches both halves.
    """

    shape: str
    for_us: Micros = 0

    def canonical(self) -> str:
        return f"cut {self.shape}{duration_suffix(self.for_us)}"

    def resolved(self, roster: Roster) -> Self:
        blocked_links_of_shape(self.shape, roster.nodes)
        return self

    def affected_nodes(self, roster: Roster) -> tuple[NodeId, ...]:
        return roster.nodes

    def affected_links(self, roster: Roster) -> tuple[Pair, ...]:
        return blocked_links_of_shape(
            self.shape, roster.voters, tuple(node for node in roster.nodes if node not in roster.voters)
        )

    @property
    def blocks_links(self) -> bool:
        return True


class Isolate(NodeCommand, frozen=True, kw_only=True):
    """Partitions each target from all other nodes, including the other targets."""

    for_us: Micros = 0

    def canonical(self) -> str:
        return f"isolate {self.targets_text}{duration_suffix(self.for_us)}"

    def resolved(self, roster: Roster) -> Isolate | Partition:  # type: ignore[override]
        """Return a `Partition` if a target is a zone, because the nodes of a zone still reach each other."""
        nodes = resolve(self.targets, roster)
        sides = [resolve((target,), roster) for target in self.targets if find_zone_name(target)]
        if not sides:
            return msgspec.structs.replace(self, targets=nodes)
        in_zones = {node for side in sides for node in side}
        sides += [(node,) for node in nodes if node not in in_zones]
        if others := tuple(node for node in roster.nodes if node not in nodes):
            sides.append(others)
        if len(sides) > _SIDES_MAX:
            raise UsageError(f"too many sides in the partition: {len(sides)} (maximum {_SIDES_MAX})")
        return Partition(sides=tuple(sides), for_us=self.for_us)

    def affected_links(self, roster: Roster) -> tuple[Pair, ...]:
        return links_touching(self.targets, roster.nodes)

    @property
    def blocks_links(self) -> bool:
        return True


class Refuse(NodeCommand, frozen=True, kw_only=True):
    """Closes the targets' proxy ports and resets the connections to them. The servers keep running."""

    for_us: Micros = 0

    def canonical(self) -> str:
        return f"refuse {self.targets_text}{duration_suffix(self.for_us)}"

    def affected_links(self, roster: Roster) -> tuple[Pair, ...]:
        return links_between((*roster.nodes, CLIENT), self.targets)

    @property
    def blocks_links(self) -> bool:
        return True


def blocked_links_of_shape(
    shape: str, voters: tuple[NodeId, ...], non_voters: tuple[NodeId, ...] = ()
) -> tuple[Pair, ...]:
    """Return the links that a ring or bridge partition blocks (Jepsen's "majorities ring" and "bridge").

    The shape is formed from the voters, since only they count for quorum. Each non-voter is assigned to a voter and
    reaches the same nodes as that voter. In a bridge, the voter that reaches both halves is assigned no non-voters.
    """
    count = len(voters)
    middle = count // 2
    if shape == "bridge":
        if count < 3:
            raise UsageError(f"a bridge partition needs at least 3 voters; the cluster has {count}")
        blocked = {(i, j) for i in range(count) for j in range(count) if i < middle < j or j < middle < i}
        hosts = [i for i in range(count) if i != middle]
    else:
        reach = (middle + 1) // 2  # neighbors on each side that form a majority with the voter itself
        if 2 * reach + 1 >= count:
            raise UsageError(f"a ring partition needs at least 4 voters; the cluster has {count}")
        blocked = {(i, j) for i in range(count) for j in range(count) if min((i - j) % count, (j - i) % count) > reach}
        hosts = list(range(count))
    positions = [*enumerate(voters), *((hosts[k % len(hosts)], node) for k, node in enumerate(non_voters))]
    return tuple((a, b) for i, a in positions for j, b in positions if (i, j) in blocked)


# ---- parsing ---------------------------------------------------------------------------------------------------------


def _parse_partition(line: Line) -> Partition | ShapedPartition:
    if len(line.words) == 1 and line.words[0].key in PARTITION_SHAPES:
        return ShapedPartition(shape=line.words[0].key, for_us=line.for_us)
    if line.words and line.words[0].text not in ("|", ">") and not starts_with_target(line, line.words[0]):
        raise invalid_word(
            line.words[0],
            f"{line.dialect.target_noun_in_list}, 'ring' or 'bridge'",
            (*line.dialect.suggested_targets, *PARTITION_SHAPES),
        )
    sides, separator = _take_sides(line, ("|", ">"), "'|' (two sides) or '>' (one way), as in 'partition n1 | n2'")
    selection = take_selection(line)
    return line.end_with(Partition(sides=sides, one_way=separator == ">", for_us=line.for_us, selection=selection))


def _parse_reject(line: Line) -> Reject:
    sides, _ = _take_sides(line, ("|",), "'|' (a reset affects both directions)")
    return line.end_with(Reject(sides=sides, for_us=line.for_us, selection=take_selection(line)))


def _parse_refuse(line: Line) -> Refuse:
    targets = take_targets(line)
    if CLIENT in targets:
        raise UsageError("'refuse' closes a port to every caller: name only the server or its port, not 'client'")
    _reject_selection(line, "reject")
    return line.end_with(Refuse(targets=targets, for_us=line.for_us))


def _parse_blackhole(line: Line) -> Blackhole:
    sides, _ = _take_sides(line, ("|",), "'|' (for one direction, use 'partition A > B')")
    _reject_selection(line, "partition")
    return line.end_with(Blackhole(sides=sides, for_us=line.for_us))


def _reject_selection(line: Line, alternative: str) -> None:
    if line.words and line.words[0].key in SELECTION_WORDS:
        raise ParseError(
            line.words[0].column,
            f"'{line.verb.text}' cannot select connections; use '{alternative}', as in '{alternative} A | B once'",
        )


def _take_sides(line: Line, separators: tuple[str, ...], expected: str) -> tuple[tuple[Targets, ...], str]:
    """Consume the sides of a partition. Return them, and which of `separators` divides them."""
    sides = [take_targets(line)]
    separator = line.take(expected)
    if separator.text not in separators:
        raise invalid_word(separator, expected)
    sides.append(take_targets(line))
    while line.words and separator.text == "|" and line.words[0].key not in SELECTION_WORDS:
        next_separator = line.take("'|'")
        if next_separator.text != "|":
            raise invalid_word(next_separator, "'|' or the end of the line")
        sides.append(take_targets(line))
    if len(sides) > _SIDES_MAX:
        raise UsageError(f"too many sides in the partition: {len(sides)} (maximum {_SIDES_MAX})")
    return tuple(sides), separator.text


def _parse_isolate(line: Line) -> Isolate:
    return line.end_with(Isolate(targets=take_targets(line), for_us=line.for_us))


VERBS = (
    Verb(
        verb="cut",
        display_name="partition",
        aliases=("split",),
        read=_parse_partition,
        group="network",
        lasts=True,
        usage="partition A B | C D · partition A > B · partition ring|bridge",
        help="Split the network into sides, or drop only the messages from A to B.",
        undo="restore connectivity",
        example="partition leader | rest",
        words=(ANY_TARGET, *PARTITION_SHAPES, "|", ">", *SELECTION_WORDS),
        labs=EVERY_LAB,
        random_in=EVERY_LAB,
        default_in=EVERY_LAB,
        fault=FaultDisplay(
            "╳",
            "/",
            "partition",
            label="╳ partition",
            choices=(
                Choice("clients", "p", "partition", "partition client | {T}"),
                Choice("clients", "o", "no replies", "partition {T} > client"),
            ),
        ),
    ),
    Verb(
        verb="isolate",
        read=_parse_isolate,
        usage="isolate T",
        group="network",
        lasts=True,
        words=(ANY_TARGET,),
        help="Partition each target from all other nodes.",
        undo="restore connectivity",
        example="isolate leader for 5s",
        labs=EVERY_LAB,
        fault=FaultDisplay("╳", "/", "isolation", label="╳ isolated"),
    ),
    Verb(
        verb="reject",
        read=_parse_reject,
        group="network",
        lasts=True,
        usage="reject A B | C D [once|on 30%]",
        help="Reset open and new connections between the sides: all, one, or a percentage.",
        undo="accept connections again",
        example="reject leader | rest",
        words=(ANY_TARGET, "|", *SELECTION_WORDS),
        labs=(LabKind.SERVERS,),
        fault=FaultDisplay(
            "╳", "/", "connection reset", choices=(Choice("clients", "r", "reject", "reject client | {T}"),)
        ),
    ),
    Verb(
        verb="refuse",
        read=_parse_refuse,
        group="network",
        lasts=True,
        usage="refuse T",
        help="Close the proxy ports of T: refuse new connections, and reset open ones.",
        undo="accept connections again",
        example="refuse leader for 5s",
        words=(ANY_TARGET,),
        labs=(LabKind.SERVERS,),
        fault=FaultDisplay("╳", "/", "closed port", choices=(Choice("clients", "f", "refuse", "refuse {T}"),)),
    ),
    Verb(
        verb="blackhole",
        read=_parse_blackhole,
        group="network",
        lasts=True,
        usage="blackhole A B | C D",
        help="Drop all packets between the sides, so that TCP keepalive fails. Linux only.",
        undo="restore connectivity",
        example="blackhole client | leader",
        words=(ANY_TARGET, "|"),
        labs=(LabKind.SERVERS,),
        fault=FaultDisplay(
            "╳", "/", "blackhole", choices=(Choice("clients", "b", "blackhole", "blackhole client | {T}"),)
        ),
    ),
)
