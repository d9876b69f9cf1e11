"""Oracle: check each booking across the ledgers of the payment service (payd), the airline and the hotel.

A booking is a paid flight followed by a hotel room. If the hotel rejects the booking, the compensator (the process
`comp`) must refund the payment and cancel the ticket. The process `coord` is the saga orchestrator.

Violations:
- A customer whom the hotel rejected has no room but is still charged.
- A customer is refunded but keeps a ticket.
- A customer has a room without a paid flight.
- A charge, refund, ticket or room is duplicated.
- A seat or room is assigned to two bookings at once.
- A room number exceeds the hotel's capacity.
- A ledger has a booking that is not in the workload.

Coverage (a run is conclusive only if it exercised the failure by meeting these conditions):
- Every booking was requested.
- The hotel rejected exactly the bookings beyond its capacity.
- All rejections occurred while the compensator was down.
- The orchestrator crashed between a rejection and its compensation.
- All sagas finished, or had `GRACE_S` to finish after the last fault.
- With `handler_crash=once` and `compensation=on`, the compensator crashed between a refund and the cancellation.

To pass, the hotel must also have responded to every booking.
"""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field

from scenarios.records import Line, OracleResult, Records, RunParams, Violation

ROOM_COUNT = 18
GRACE_S = 5.0  # time allowed for sagas to finish after the last fault


@dataclass
class BookingRecords:
    """One booking's records from the three ledgers."""

    charges: list[Line] = field(default_factory=list)
    refunds: list[Line] = field(default_factory=list)
    tickets: list[Line] = field(default_factory=list)
    cancellations: list[Line] = field(default_factory=list)
    rooms: list[Line] = field(default_factory=list)
    rejections: list[Line] = field(default_factory=list)


# (ledger, record kind) -> the field of `BookingRecords` that collects such records
_ATTRIBUTE_BY_RECORD_KIND = {
    ("payd", "charged"): "charges",
    ("payd", "refunded"): "refunds",
    ("flight", "booked"): "tickets",
    ("flight", "cancelled"): "cancellations",
    ("hotel", "booked"): "rooms",
    ("hotel", "refused"): "rejections",
}


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that every booking was either completed or fully compensated."""
    expected = [booking["id"] for booking in records.generated_input()["workload"]]
    bookings = _group_by_booking(records)
    rejections = [line for recorded in bookings.values() for line in recorded.rejections]
    rejected = {booking for booking, recorded in bookings.items() if recorded.rejections}
    settled = bool(records.trace("agent", "agent.settled"))
    handled = {booking for booking, recorded in bookings.items() if recorded.rooms or recorded.rejections}
    coverage = {
        "every booking was requested": bool(expected) and set(expected) == _requested_bookings(records),
        "the hotel rejected exactly the bookings beyond its capacity": bool(rejected)
        and len(rejected) == len(handled) - ROOM_COUNT,
        "the hotel rejected bookings only while the compensation service was down": bool(rejections)
        and _all_while_down(records, "comp", rejections),
        "the orchestrator crashed between a rejected booking and its compensation": _crashed_before_compensation(
            records, bookings
        ),
        "all sagas finished, or had 5 s to finish after the last fault": settled
        or _seconds_after_last_fault(records) >= GRACE_S * params.scale,
    }
    if params.settings["handler_crash"] == "once" and params.settings["compensation"] == "on":
        last_event = records.last_event_before_kill("comp", 1)
        coverage["the compensation service crashed between the refund and the ticket cancellation"] = (
            last_event is not None and last_event["event"] == "comp.refunded_not_cancelled"
        )
    metrics: dict[str, int | float] = {
        "bookings": len(expected),
        "refusals": len(rejected),
        "refunds": sum(len(recorded.refunds) for recorded in bookings.values()),
        "tries": len(records.trace("coord", "saga.compensating")),
    }
    finished = {"the hotel responded to every booking": set(expected) <= handled}
    return OracleResult(
        (*_find_booking_violations(expected, bookings), *_find_double_assignments(records)),
        coverage,
        metrics,
        finished=finished,
    )


def _group_by_booking(records: Records) -> dict[str, BookingRecords]:
    bookings: dict[str, BookingRecords] = {}
    for ledger, id_field in (("payd", "order"), ("flight", "booking"), ("hotel", "booking")):
        for line in records.ledger(ledger):
            recorded = bookings.setdefault(line[id_field], BookingRecords())
            if (ledger, line["kind"]) in _ATTRIBUTE_BY_RECORD_KIND:
                getattr(recorded, _ATTRIBUTE_BY_RECORD_KIND[ledger, line["kind"]]).append(line)
    return bookings


def _find_booking_violations(requested_ids: list[str], bookings: dict[str, BookingRecords]) -> Iterator[Violation]:
    """Yield each booking's violations. A paid flight is not a violation while the hotel has yet to respond."""
    for booking, recorded in bookings.items():
        if booking not in requested_ids:
            yield Violation(
                "strange_booking",
                tuple(line.where for line in _all_records(recorded)),
                f"{booking}: recorded in a ledger, but never requested",
                subjects=(booking,),
            )
            continue
        net_charges = len(recorded.charges) - len(recorded.refunds)
        valid_tickets = len(recorded.tickets) - len(recorded.cancellations)
        if net_charges > 0 and recorded.rejections and not recorded.rooms:
            yield _build_violation(
                "charged_without_room",
                booking,
                recorded,
                f"{booking}: flight charged, but no room booked ({_describe_refunds(recorded)})",
            )
        if recorded.refunds and valid_tickets > 0:
            yield _build_violation(
                "refunded_with_ticket", booking, recorded, f"{booking}: refunded, but the ticket is still valid"
            )
        for rule, action, lines in (
            ("refunded_twice", "refunded", recorded.refunds),
            ("charged_twice", "charged", recorded.charges),
            ("two_tickets", "ticket issued", recorded.tickets),
            ("two_rooms", "room booked", recorded.rooms),
        ):
            if len(lines) > 1:
                yield _build_violation(rule, booking, recorded, f"{booking}: {action} {len(lines)} times")
        if recorded.rooms and (net_charges < 1 or valid_tickets < 1):
            yield _build_violation(
                "room_without_flight", booking, recorded, f"{booking}: room booked without a paid flight"
            )


def _find_double_assignments(records: Records) -> Iterator[Violation]:
    """Yield a violation for each seat or room that two bookings hold at once, and for each nonexistent room.

    A seat or room may be reassigned after its booking is cancelled.
    """
    for service, place_kind in (("flight", "seat"), ("hotel", "room")):
        holders: dict[int, Line] = {}
        for line in records.ledger(service):
            if line["kind"] == "cancelled":
                for place in line["places"]:
                    holders.pop(place, None)
            elif line["kind"] == "booked":
                holder = holders.setdefault(line["place"], line)
                if holder is not line:
                    text = f"{place_kind} {line['place']}: assigned to both {holder['booking']} and {line['booking']}"
                    yield Violation(f"{place_kind}_shared", (holder.where, line.where), text, subjects=())
                if place_kind == "room" and line["place"] > ROOM_COUNT:
                    yield Violation(
                        "no_such_room",
                        (line.where,),
                        f"{line['booking']}: assigned room {line['place']}, but the hotel has only {ROOM_COUNT}",
                        subjects=(line["booking"],),
                    )


def _build_violation(rule: str, booking_id: str, booking_records: BookingRecords, text: str) -> Violation:
    return Violation(rule, tuple(line.where for line in _all_records(booking_records)), text, subjects=(booking_id,))


def _describe_refunds(booking_records: BookingRecords) -> str:
    return (
        "no refund"
        if not booking_records.refunds
        else f"charges: {len(booking_records.charges)}, refunds: {len(booking_records.refunds)}"
    )


def _all_records(booking_records: BookingRecords) -> list[Line]:
    return [
        *booking_records.charges,
        *booking_records.tickets,
        *booking_records.rooms,
        *booking_records.rejections,
        *booking_records.refunds,
        *booking_records.cancellations,
    ]


# Coverage


def _requested_bookings(records: Records) -> set[str]:
    return {line["value"]["id"] for line in records.history("agent") if line["type"] == "ok" and line["f"] == "request"}


def _all_while_down(records: Records, process: str, lines: list[Line]) -> bool:
    """Return whether every record in `lines` was written between the first kill of `process` and its restart."""
    kills_ns = records.exit_times_ns(process, killed=True)
    starts_ns = records.start_times_ns(process)
    return bool(kills_ns) and len(starts_ns) > 1 and all(kills_ns[0] < line["mono_ns"] < starts_ns[1] for line in lines)


def _crashed_before_compensation(records: Records, bookings: dict[str, BookingRecords]) -> bool:
    """Return whether `coord` crashed while the last rejected booking that it had seen was not yet refunded."""
    kills_ns = records.exit_times_ns("coord", killed=True)
    rejections_seen = [
        line
        for line in records.trace("coord", "saga.after_fail_before_compensate")
        if kills_ns and line["mono_ns"] < kills_ns[0]
    ]
    if not rejections_seen:
        return False
    recorded = bookings.get(rejections_seen[-1]["booking"], BookingRecords())
    kinds_before_crash = Counter(line["kind"] for line in _all_records(recorded) if line["mono_ns"] < kills_ns[0])
    return kinds_before_crash["refused"] > 0 and kinds_before_crash["refunded"] == 0


def _seconds_after_last_fault(records: Records) -> float:
    """Return how long the sagas had to finish: the seconds from the end of the last fault to the next process exit."""
    healed_ns = [line["mono_ns"] for line in records.fault_log() if line.get("phase") == "ended"]
    exits_ns = [
        line["mono_ns"]
        for line in records.supervisor_log()
        if healed_ns and line["event"] == "exited" and line["mono_ns"] > healed_ns[-1]
    ]
    return (min(exits_ns) - healed_ns[-1]) / 1e9 if exits_ns else 0.0
