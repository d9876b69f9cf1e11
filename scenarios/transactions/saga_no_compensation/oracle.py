"""Judges by the ledgers of payd, the airline and the hotel: who is charged though there is no room, refunded with a ticket, or has twice
what was asked for once (a charge, a refund, a ticket, a room); and the seat or room that two have.

It was a trial only if the hotel refused exactly those that it has no room for, all while the compensator was dead, and the other listener
died with a failure known and nothing undone.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field

from scenarios.records import Evidence, Judgement, Line, Params, Records

ROOMS = 18
GRACE_S = 5.0  # from the last fault to the end


@dataclass
class Booking:
    """One booking in three ledgers."""

    charged: list[Line] = field(default_factory=list)
    refunded: list[Line] = field(default_factory=list)
    ticketed: list[Line] = field(default_factory=list)
    cancelled: list[Line] = field(default_factory=list)
    roomed: list[Line] = field(default_factory=list)
    refused: list[Line] = field(default_factory=list)


_KINDS = {
    ("payd", "charged"): "charged",
    ("payd", "refunded"): "refunded",
    ("flight", "booked"): "ticketed",
    ("flight", "cancelled"): "cancelled",
    ("hotel", "booked"): "roomed",
    ("hotel", "refused"): "refused",
}


def judge(records: Records, params: Params) -> Judgement:
    wanted = [booking["id"] for booking in records.truth()["workload"]]
    bookings = _bookings(records)
    refusals = [line for found in bookings.values() for line in found.refused]
    refused = {booking for booking, found in bookings.items() if found.refused}
    settled = bool(records.trace("agent", "agent.settled"))
    answered = {booking for booking, found in bookings.items() if found.roomed or found.refused}
    coverage = {
        "every booking was requested": bool(wanted) and set(wanted) == _requested_bookings(records),
        "the hotel rejected exactly the bookings beyond its capacity": bool(refused)
        and len(refused) == len(answered) - ROOMS,
        "every rejection happened while the compensator was down": bool(refusals)
        and _all_during_death(records, "comp", refusals),
        "coord crashed between a rejection and its compensation": _died_between(records, bookings),
        "all sagas finished, or had 5 s to finish after the last fault": settled
        or _grace_s(records) >= GRACE_S * params.scale,
    }
    if params.toggles["handler_crash"] == "once" and params.toggles["compensation"] == "on":
        last = records.last_words("comp", 1)
        coverage["the compensator crashed between refund and cancellation"] = (
            last is not None and last["event"] == "comp.refunded_not_cancelled"
        )
    metrics: dict[str, int | float] = {
        "bookings": len(wanted),
        "refusals": len(refused),
        "refunds": sum(len(found.refunded) for found in bookings.values()),
        "tries": len(records.trace("coord", "saga.compensating")),
    }
    finished = {"the hotel responded to every booking": set(wanted) <= answered}
    return Judgement((*_violations(wanted, bookings), *_shared_places(records)), coverage, metrics, finished=finished)


def _bookings(records: Records) -> dict[str, Booking]:
    bookings: dict[str, Booking] = {}
    for ledger, name in (("payd", "order"), ("flight", "booking"), ("hotel", "booking")):
        for line in records.ledger(ledger):
            found = bookings.setdefault(line[name], Booking())
            if (ledger, line["kind"]) in _KINDS:
                getattr(found, _KINDS[ledger, line["kind"]]).append(line)
    return bookings


def _violations(wanted: list[str], bookings: dict[str, Booking]) -> Iterator[Evidence]:
    """Of a booking that the hotel has not heard of yet, nothing is wrong yet but what was done twice."""
    for booking, found in bookings.items():
        if booking not in wanted:
            yield Evidence(
                "strange_booking",
                tuple(line.where for line in _lines_of_booking(found)),
                f"{booking}: not in the workload",
                subjects=(booking,),
            )
            continue
        paid = len(found.charged) - len(found.refunded)
        tickets = len(found.ticketed) - len(found.cancelled)
        if paid > 0 and found.refused and not found.roomed:
            yield _evidence(
                "charged_without_room", booking, found, f"{booking}: charged for a flight, no room, {_refunds(found)}"
            )
        if found.refunded and tickets > 0:
            yield _evidence(
                "refunded_with_ticket", booking, found, f"{booking}: refunded, but the ticket is still valid"
            )
        for rule, what, lines in (
            ("refunded_twice", "refunded", found.refunded),
            ("charged_twice", "charged", found.charged),
            ("two_tickets", "ticket issued", found.ticketed),
            ("two_rooms", "room booked", found.roomed),
        ):
            if len(lines) > 1:
                yield _evidence(rule, booking, found, f"{booking}: {what} {len(lines)} times")
        if found.roomed and (paid < 1 or tickets < 1):
            yield _evidence("room_without_flight", booking, found, f"{booking}: room booked without a paid flight")


def _shared_places(records: Records) -> Iterator[Evidence]:
    """One seat or room that two have at a time, and a room that the hotel has not. What is cancelled may be given away again."""
    for service, thing in (("flight", "seat"), ("hotel", "room")):
        holders: dict[int, Line] = {}
        for line in records.ledger(service):
            if line["kind"] == "cancelled":
                for place in line["places"]:
                    holders.pop(place, None)
            elif line["kind"] == "booked":
                before = holders.setdefault(line["place"], line)
                if before is not line:
                    text = f"{thing} {line['place']}: assigned to both {before['booking']} and {line['booking']}"
                    yield Evidence(f"{thing}_shared", (before.where, line.where), text, subjects=())
                if thing == "room" and line["place"] > ROOMS:
                    yield Evidence(
                        "no_such_room",
                        (line.where,),
                        f"{line['booking']}: assigned room {line['place']}, but the hotel has only {ROOMS}",
                        subjects=(line["booking"],),
                    )


def _evidence(rule: str, booking: str, found: Booking, text: str) -> Evidence:
    return Evidence(rule, tuple(line.where for line in _lines_of_booking(found)), text, subjects=(booking,))


def _refunds(found: Booking) -> str:
    return "no refund" if not found.refunded else f"{len(found.charged)} charges and {len(found.refunded)} refunds"


def _lines_of_booking(found: Booking) -> list[Line]:
    return [*found.charged, *found.ticketed, *found.roomed, *found.refused, *found.refunded, *found.cancelled]


# ------------------------------------------------------------------------------------------------------------ coverage


def _requested_bookings(records: Records) -> set[str]:
    return {line["value"]["id"] for line in records.history("agent") if line["type"] == "ok" and line["f"] == "request"}


def _all_during_death(records: Records, process: str, lines: list[Line]) -> bool:
    """Between its first death and its second life. The ledger's time is of the line's writing, which is after the effect."""
    deaths = records.deaths(process, killed=True)
    births = records.births(process)
    return bool(deaths) and len(births) > 1 and all(deaths[0] < line["mono_ns"] < births[1] for line in lines)


def _died_between(records: Records, bookings: dict[str, Booking]) -> bool:
    """Of the failure that coord knew last: the hotel had refused before its death, and no refund was before it."""
    deaths = records.deaths("coord", killed=True)
    known = [
        line
        for line in records.trace("coord", "saga.after_fail_before_compensate")
        if deaths and line["mono_ns"] < deaths[0]
    ]
    if not known:
        return False
    found = bookings.get(known[-1]["booking"], Booking())
    before = Counter(line["kind"] for line in _lines_of_booking(found) if line["mono_ns"] < deaths[0])
    return before["refused"] > 0 and before["refunded"] == 0


def _grace_s(records: Records) -> float:
    """From the last time that a fault was undone to the first process that was told to leave."""
    undone = [line["mono_ns"] for line in records.faults() if line.get("phase") == "ended"]
    ends = [
        line["mono_ns"]
        for line in records.supervisor()
        if undone and line["event"] == "exited" and line["mono_ns"] > undone[-1]
    ]
    return (min(ends) - undone[-1]) / 1e9 if ends else 0.0
