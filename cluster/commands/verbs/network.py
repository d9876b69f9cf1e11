"""The commands that degrade links: latency, loss, bandwidth limits and the like."""

from typing import Self

import msgspec

from cluster.commands.command import BaseCommand, duration_suffix
from cluster.commands.dialect import LabKind
from cluster.commands.line_reader import (
    Line,
    invalid_quantity,
    parse_duration_word,
    take_links,
)
from cluster.commands.quantities import (
    format_data_rate,
    format_exact_duration,
    format_percent,
    list_rate_readings,
    parse_data_rate,
    parse_duration,
    parse_size,
)
from cluster.commands.roster import Pair, Roster, resolve
from cluster.commands.targets import Links, Selection, Targets, format_targets
from cluster.commands.verb import ANY_TARGET, BUILT_IN_ONLY, EVERY_LAB, Choice, FaultDisplay, Verb
from cluster.commands.verbs.links import (
    SELECTION_WORDS,
    format_suffix,
    links_between,
    links_touching,
    take_chance,
    take_selection,
    without_rest,
)
from cluster.commands.words import invalid_word
from cluster.core.types import Micros, NodeId

# More than loopback can carry, so a larger value is a typo.
_BYTES_PER_S_MAX = 10_000_000_000


class LinkCommand(BaseCommand, frozen=True, kw_only=True):
    """A fault that degrades links. Each field that `LinkFault` also has is copied to it."""

    links: Links
    for_us: Micros = 0

    def target_expressions(self) -> tuple[Targets, ...]:
        return (self.links.source, self.links.target)

    def resolved(self, roster: Roster) -> Self:
        links = self.links
        if not links.target:
            return msgspec.structs.replace(self, links=Links(resolve(links.source, roster)))
        named = (*resolve(without_rest(links.source), roster), *resolve(without_rest(links.target), roster))
        return msgspec.structs.replace(
            self, links=Links(resolve(links.source, roster, named), resolve(links.target, roster, named))
        )

    def affected_nodes(self, roster: Roster) -> tuple[NodeId, ...]:
        return tuple(dict.fromkeys((*self.links.source, *self.links.target)))

    def affected_links(self, roster: Roster) -> tuple[Pair, ...]:
        links = self.links
        if links.target:
            return links_between(links.source, links.target)
        return links_touching(links.source, roster.nodes)

    @property
    def links_text(self) -> str:
        """The links in command syntax, such as `n1 > n2`."""
        source = format_targets(self.links.source)
        return f"{source} > {format_targets(self.links.target)}" if self.links.target else source


class Latency(LinkCommand, frozen=True, kw_only=True):
    """Delays each message on the links by `delay_us`, plus or minus up to `jitter_us`."""

    delay_us: Micros
    jitter_us: Micros = 0
    selection: Selection | None = None

    def canonical(self) -> str:
        jitter = f" ±{format_exact_duration(self.jitter_us)}" if self.jitter_us else ""
        suffix = format_suffix(self.selection, self.for_us)
        return f"slow {self.links_text} {format_exact_duration(self.delay_us)}{jitter}{suffix}"


class RandomLinkFault(LinkCommand, frozen=True, kw_only=True):
    """Affects each message with probability `chance`, in the way that `verb` names, such as "loss"."""

    verb: str
    chance: float

    def canonical(self) -> str:
        return f"{self.verb} {self.links_text} {format_percent(self.chance)}{duration_suffix(self.for_us)}"

    @property
    def blocks_links(self) -> bool:
        return self.verb == "loss" and self.chance >= 1.0


class Throttle(LinkCommand, frozen=True, kw_only=True):
    """Limits the bandwidth of the links."""

    bytes_per_s: int
    selection: Selection | None = None

    def canonical(self) -> str:
        suffix = format_suffix(self.selection, self.for_us)
        return f"throttle {self.links_text} {format_data_rate(self.bytes_per_s)}{suffix}"


class Truncate(LinkCommand, frozen=True, kw_only=True):
    """Closes each TCP connection once it has delivered `bytes_max` on the links. A limit of 0 waits for data."""

    bytes_max: int
    selection: Selection | None = None

    def canonical(self) -> str:
        return f"truncate {self.links_text} {self.bytes_max}B{format_suffix(self.selection, self.for_us)}"


# ---- parsing ---------------------------------------------------------------------------------------------------------


def _parse_latency(line: Line) -> Latency:
    links = take_links(line)
    delay_us = parse_duration_word(line.take("a delay such as 80ms"), "a delay such as 80ms")
    jitter_us = 0
    if line.words and line.words[0].key not in SELECTION_WORDS:
        word = line.take("a jitter")
        bare = word.text.removeprefix("±").removeprefix("+-").removeprefix("+/-").lstrip()
        jitter = parse_duration(bare) if bare != word.text and bare[:1].isdigit() else None
        if jitter is None or jitter > delay_us:
            raise invalid_word(word, "a jitter such as ±20ms (no larger than the delay)")
        jitter_us = jitter
    return line.end_with(
        Latency(links=links, delay_us=delay_us, jitter_us=jitter_us, for_us=line.for_us, selection=take_selection(line))
    )


def _parse_random_link_fault(line: Line) -> RandomLinkFault:
    links = take_links(line)
    chance = take_chance(line)
    return line.end_with(RandomLinkFault(verb=line.verb.text, links=links, chance=chance, for_us=line.for_us))


def _parse_throttle(line: Line) -> Throttle:
    links = take_links(line)
    word = line.take("a rate such as 64kB/s")
    if readings := list_rate_readings(word.text):
        raise invalid_word(word, f"bytes or bits, as in {' or '.join(readings)}")
    rate = parse_data_rate(word.text)
    if not rate or rate > _BYTES_PER_S_MAX:
        raise invalid_quantity(
            word, "a rate such as 64kB/s (at most 10000MB/s)" if rate else "a rate such as 64kB/s", "kB/s", "kbit/s"
        )
    return line.end_with(Throttle(links=links, bytes_per_s=rate, for_us=line.for_us, selection=take_selection(line)))


def _parse_truncate(line: Line) -> Truncate:
    links = take_links(line)
    word = line.take("a size such as 100B")
    size_bytes = parse_size(word.text)
    if size_bytes is None or size_bytes > _BYTES_PER_S_MAX:
        raise invalid_quantity(word, "a size such as 100B (at most 10000MB)", "B", "kB")
    return line.end_with(
        Truncate(links=links, bytes_max=size_bytes, for_us=line.for_us, selection=take_selection(line))
    )


VERBS = (
    Verb(
        verb="slow",
        display_name="latency",
        aliases=("delay",),
        read=_parse_latency,
        group="network",
        lasts=True,
        words=(ANY_TARGET, *SELECTION_WORDS),
        usage="latency A>B 80ms [±20ms] · latency T 80ms",
        help="Delay messages from A to B, or all messages to and from T.",
        undo="remove the added latency",
        example="latency n1>n2 80ms ±20ms",
        labs=EVERY_LAB,
        random_in=EVERY_LAB,
        default_in=EVERY_LAB,
        message_effect="delay",
        ends_with_time=True,
        fault=FaultDisplay(
            "»",
            ">",
            "latency",
            label="~ latency",
            narration="writes wait for a majority to respond; "
            "the leader is stable while latency is below the election timeout",
            choices=(
                Choice("degrade", "d", "latency", "latency {T} 80ms ±20ms"),
                Choice("clients", "d", "latency", "latency client > {T} 500ms"),
            ),
        ),
    ),
    Verb(
        verb="loss",
        read=_parse_random_link_fault,
        usage="loss T 20% · loss A>B 20%",
        group="network",
        lasts=True,
        words=(ANY_TARGET,),
        help="Drop this percentage of messages. Between servers, it applies only to UDP.",
        undo="stop dropping messages",
        example="loss all 20%",
        labs=EVERY_LAB,
        random_in=EVERY_LAB,
        default_in=(LabKind.MESSAGE_NODES,),
        message_effect="drop",
        fault=FaultDisplay(
            "∴",
            ":",
            "packet loss",
            label="~ loss",
            narration="Raft retries until it gets a response, and gossip spreads through other peers",
            choices=(Choice("degrade", "l", "loss", "loss {T} 20%"),),
        ),
    ),
    Verb(
        verb="dup",
        aliases=("duplicate",),
        read=_parse_random_link_fault,
        usage="dup T 5% · dup A>B 5%",
        group="network",
        lasts=True,
        words=(ANY_TARGET,),
        help="Deliver this percentage of messages twice.",
        undo="stop duplicating messages",
        example="dup all 5%",
        labs=(LabKind.BUILT_IN, LabKind.MESSAGE_NODES),
        simulated_in=EVERY_LAB,
        random_in=EVERY_LAB,  # not by default: Maelstrom never duplicates, so most nodes are not written for it
        message_effect="copy",
        fault=FaultDisplay(
            "∷",
            ":",
            "duplication",
            narration="receivers must detect duplicates and apply each message only once",
            choices=(Choice("degrade", "u", "duplicate", "dup {T} 10%"),),
        ),
    ),
    Verb(
        verb="reorder",
        read=_parse_random_link_fault,
        usage="reorder T 10% · reorder A>B 10%",
        group="network",
        lasts=True,
        words=(ANY_TARGET,),
        help="Deliver this percentage of messages out of order.",
        undo="stop reordering messages",
        example="reorder followers 10%",
        labs=(LabKind.BUILT_IN, LabKind.MESSAGE_NODES),
        simulated_in=EVERY_LAB,
        random_in=EVERY_LAB,
        message_effect="reorder",
        fault=FaultDisplay(
            "↕",
            "%",
            "reordering",
            narration="receivers must ignore stale messages that arrive late",
            choices=(Choice("degrade", "o", "reorder", "reorder {T} 20%"),),
        ),
    ),
    Verb(
        verb="corrupt",
        read=_parse_random_link_fault,
        usage="corrupt T 5% · corrupt A>B 5%",
        group="network",
        lasts=True,
        words=(ANY_TARGET,),
        help="Alter one value in the body of this percentage of messages.",
        undo="stop corrupting messages",
        example="corrupt all 5%",
        labs=(LabKind.MESSAGE_NODES,),
        message_effect="alter",
        fault=FaultDisplay("≠", "#", "corruption", choices=(Choice("degrade", "c", "corrupt", "corrupt {T} 5%"),)),
    ),
    Verb(
        verb="throttle",
        read=_parse_throttle,
        usage="throttle A>B 64kB/s · throttle T 64kB/s",
        group="network",
        lasts=True,
        words=(ANY_TARGET, *SELECTION_WORDS),
        help="Limit the bandwidth between nodes.",
        undo="remove the bandwidth limit",
        example="throttle leader 64kB/s",
        labs=EVERY_LAB,
        random_in=BUILT_IN_ONLY,
        message_effect="delay",
        fault=FaultDisplay(
            "▾",
            "v",
            "bandwidth limit",
            narration="messages queue on the throttled link, so the follower on that link lags",
            choices=(
                Choice("degrade", "t", "throttle", "throttle {T} 64kB/s"),
                Choice("clients", "t", "throttle", "throttle {T} > client 64kB/s"),
            ),
        ),
    ),
    Verb(
        verb="truncate",
        read=_parse_truncate,
        group="network",
        lasts=True,
        usage="truncate A>B 100B [once|on 30%] · truncate T 100B",
        help="Close connections after this many bytes: all, one, or a percentage.",
        undo="stop closing connections",
        example="truncate leader>client 100B",
        words=(ANY_TARGET, *SELECTION_WORDS),
        labs=(LabKind.SERVERS,),
        fault=FaultDisplay(
            "¬", "]", "truncation", choices=(Choice("clients", "x", "truncate", "truncate {T} > client 0B"),)
        ),
    ),
)
