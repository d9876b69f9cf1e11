"""The commands of a lab with zones: `rtt` changes a distance, and `clients` moves the clients."""

from typing import Final, Self

from cluster.commands.command import BaseCommand
from cluster.commands.line_reader import Line, parse_zone
from cluster.commands.quantities import format_exact_duration, parse_duration, parse_number
from cluster.commands.roster import Roster
from cluster.commands.targets import format_zone
from cluster.commands.verb import ANY_ZONE, Verb
from cluster.commands.words import Word, incomplete_command, invalid_word
from cluster.commands.zones import RoundTrip
from cluster.core.errors import UsageError
from cluster.core.types import SECOND, Micros

# More than a geostationary satellite needs. A `put` gives up after four of these.
ROUND_TRIP_MAX_US: Final[Micros] = SECOND
# Each entry of the list gets a client, and each live client is a process.
CLIENT_ZONES_MAX: Final = 10


class SetRoundTrip(BaseCommand, frozen=True):
    round_trip: RoundTrip

    def canonical(self) -> str:
        trip = self.round_trip
        return f"rtt {format_zone(trip.first)} {format_zone(trip.second)} {format_exact_duration(trip.duration_us)}"

    def resolved(self, roster: Roster) -> Self:
        roster.zones.with_round_trip(self.round_trip)  # checks the names
        return self


class PlaceClients(BaseCommand, frozen=True):
    """Places the clients in `zones`, in turn."""

    zones: tuple[str, ...]

    def canonical(self) -> str:
        return f"clients in {','.join(map(format_zone, self.zones))}"

    def resolved(self, roster: Roster) -> Self:
        roster.zones.with_clients_in(self.zones)  # checks the names
        return self


def parse_round_trip(text: str) -> Micros:
    duration_us = 0 if parse_number(text) == 0 else parse_duration(text)
    if duration_us is None or not 0 <= duration_us <= ROUND_TRIP_MAX_US:
        limit = format_exact_duration(ROUND_TRIP_MAX_US)
        raise UsageError(f"invalid round trip {text[:40]!r}: expected a duration from 0ms to {limit}, such as 80ms")
    return duration_us


def _parse_rtt(line: Line) -> SetRoundTrip:
    first = parse_zone(line, line.take("two zones and their round trip, as in 'rtt us eu 80ms'"))
    second = parse_zone(line, line.take("a second zone"))
    duration_us = parse_round_trip(line.take("a round trip such as 80ms").text)
    return line.end_with(SetRoundTrip(RoundTrip(first, second, duration_us)))


def _parse_clients(line: Line) -> PlaceClients:
    keyword = line.take("'in' and zones, as in 'clients in eu,us'")
    if keyword.key != "in":
        raise invalid_word(keyword, "'in' and zones, as in 'clients in eu,us'")
    if not line.words:
        raise incomplete_command(line.text, "a zone")
    zones = []
    for word in line.words:
        zones += [parse_zone(line, Word(piece.strip(), word.column)) for piece in word.text.split(",")]
    if len(zones) > CLIENT_ZONES_MAX:
        raise UsageError(f"too many zones for the clients: {len(zones)} (maximum {CLIENT_ZONES_MAX})")
    return PlaceClients(tuple(zones))


VERBS = (
    Verb(
        verb="rtt",
        read=_parse_rtt,
        usage="rtt ZONE ZONE 80ms",
        group="protocol",
        words=(ANY_ZONE,),
        help="Change the round trip between two zones. Needs --zones.",
        undo="restore the previous round trip",
        example="rtt us eu 200ms",
    ),
    Verb(
        verb="clients",
        read=_parse_clients,
        usage="clients in ZONE,…",
        group="data",
        words=("in", ANY_ZONE),
        help="Move the clients to these zones. A zone that is listed twice gets twice as many. Needs --zones.",
        undo="move the clients back",
        example="clients in eu,us",
    ),
)
