"""Unit tests of the saga-no-compensation oracle on synthetic records."""

from pathlib import Path
from typing import Any

import msgspec
import pytest

from scenarios.catalog import load_incident
from scenarios.verdict.verdicts import Outcome, compute_verdict
from tests.scenarios.run_dirs import write_ledger, write_lines

pytestmark = pytest.mark.exhaustive

BOOKINGS = [f"booking-{i:02}" for i in range(1, 21)]  # eighteen rooms and two refusals
WITH_ROOM, WITHOUT_ROOM = BOOKINGS[:18], BOOKINGS[18:]
Lines = list[tuple[str, str, str]]  # ledger, kind, booking

BROKEN: Lines = [
    *[("payd", "charged", booking) for booking in BOOKINGS],
    *[("flight", "booked", booking) for booking in BOOKINGS],
    *[("hotel", "booked", booking) for booking in WITH_ROOM],
    *[("hotel", "refused", booking) for booking in WITHOUT_ROOM],
]
COMPENSATED: Lines = [
    *BROKEN,
    *[("payd", "refunded", booking) for booking in WITHOUT_ROOM],
    *[("flight", "cancelled", booking) for booking in WITHOUT_ROOM],
]


def saga_run(
    root: Path,
    lines: Lines,
    *,
    requested: list[str] = BOOKINGS,
    comp: tuple[int, int] = (100, 900),
    coord: int = 500,
    end_s: float = 6.0,
    seen_rejection: str = WITHOUT_ROOM[0],
    settled: bool = False,
    toggles: dict[str, str] | None = None,
    refunds_at: int = 1_000,
    places: dict[str, int] | None = None,
) -> Path:
    """Build a run with room rejections at 400.

    comp is down from `comp[0]` to `comp[1]`, coord crashes at `coord`, and the run ends `end_s` later.
    """
    root.mkdir(parents=True, exist_ok=True)
    settings = {"handler_crash": "none", "compensation": "off"} | (toggles or {})
    params = {"slug": "saga-no-compensation", "variant": "broken", "toggles": settings, "seed": 1, "scale": 1.0}
    (root / "params.json").write_bytes(msgspec.json.encode(params))
    (root / "truth.json").write_bytes(
        msgspec.json.encode({"workload": [{"id": booking, "cents": 1} for booking in BOOKINGS]})
    )
    write_lines(
        root / "history" / "agent.jsonl",
        [{"type": "ok", "f": "request", "value": {"id": booking}} for booking in requested],
    )
    end = comp[1] + round(end_s * 1e9)
    events = [
        ("comp", 0, "started", None),
        ("comp", comp[0], "exited", -9),
        ("coord", coord, "exited", -9),
        ("comp", comp[1], "started", None),
        ("agent", end, "exited", 0),
    ]
    write_lines(
        root / "supervisor.jsonl",
        [{"process": p, "mono_ns": at, "event": event, "status": status} for p, at, event, status in events],
    )
    write_lines(root / "faults.jsonl", [{"phase": "ended", "mono_ns": comp[1], "on": "trace:agent.requested@agent"}])
    write_lines(
        root / "trace" / "coord.jsonl",
        [{"event": "saga.after_fail_before_compensate", "mono_ns": 450, "booking": seen_rejection}],
    )
    write_lines(root / "trace" / "agent.jsonl", [{"event": "agent.settled", "mono_ns": 2_000}] if settled else [])
    for ledger, name in (("payd", "order"), ("flight", "booking"), ("hotel", "booking")):
        at = {"refunded": refunds_at, "cancelled": refunds_at}
        ledger_lines = [
            {"kind": kind, name: booking, "mono_ns": at.get(kind, 400)}
            for where, kind, booking in lines
            if where == ledger
        ]
        for line in ledger_lines:  # each booking gets its own place unless the test overrides it
            place = (places or {}).get(line[name], BOOKINGS.index(line[name]) + 1) if line[name] in BOOKINGS else 99
            line |= {"place": place, "places": [place]}
        write_ledger(root / "ledger" / f"{ledger}.jsonl", ledger_lines)
    return root


def judged(run_dir: Path) -> Outcome:
    return compute_verdict(load_incident("saga-no-compensation"), run_dir, 1.0)


def test_rejection_without_a_refund_is_a_violation(tmp_path: Path) -> None:
    outcome = judged(saga_run(tmp_path, BROKEN))
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"charged_without_room": 2})
    assert outcome.violations.evidence[0].records == (
        "ledger/payd.jsonl:19",
        "ledger/flight.jsonl:19",
        "ledger/hotel.jsonl:19",
    )


def test_compensated_sagas_pass(tmp_path: Path) -> None:
    outcome = judged(saga_run(tmp_path, COMPENSATED))
    assert (outcome.verdict, outcome.violations.count, outcome.metrics["refunds"]) == ("PASS", 0, 2)


@pytest.mark.parametrize(
    ("lines", "rules"),
    [
        ([*COMPENSATED, ("payd", "refunded", WITHOUT_ROOM[0])], {"refunded_twice": 1}),
        (COMPENSATED[:-1], {"refunded_with_ticket": 1}),
        ([line for line in COMPENSATED if line[:2] != ("payd", "refunded")], {"charged_without_room": 2}),
        ([*COMPENSATED, ("payd", "charged", WITH_ROOM[0])], {"charged_twice": 1}),
        ([*COMPENSATED, ("payd", "charged", WITHOUT_ROOM[0])], {"charged_without_room": 1, "charged_twice": 1}),
        ([*COMPENSATED, ("payd", "refunded", WITH_ROOM[0])], {"refunded_with_ticket": 1, "room_without_flight": 1}),
        ([line for line in COMPENSATED if line != ("flight", "booked", WITH_ROOM[0])], {"room_without_flight": 1}),
        ([*COMPENSATED, ("payd", "charged", "booking-99")], {"strange_booking": 1}),
        # Requested twice, applied once.
        (
            [*COMPENSATED, ("payd", "replayed", WITHOUT_ROOM[0]), ("flight", "repeated", WITHOUT_ROOM[0])],
            {},
        ),
        ([*COMPENSATED, ("hotel", "booked", WITH_ROOM[0])], {"two_rooms": 1, "room_shared": 1}),
        ([*COMPENSATED, ("flight", "booked", WITH_ROOM[0])], {"two_tickets": 1, "seat_shared": 1}),
        (list(reversed(COMPENSATED)), {}),
    ],
)
def test_a_changed_ledger_is_a_changed_verdict(tmp_path: Path, lines: Lines, rules: dict[str, int]) -> None:
    outcome = judged(saga_run(tmp_path, lines))
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL" if rules else "PASS", rules)


@pytest.mark.parametrize(
    "changed",
    [
        {"requested": BOOKINGS[:-1]},
        {"lines": [line for line in BROKEN if line != ("hotel", "booked", WITH_ROOM[0])]},
        {
            "lines": [
                *(line for line in BROKEN if line != ("hotel", "booked", WITH_ROOM[0])),
                ("hotel", "refused", WITH_ROOM[0]),
            ]
        },
        {"comp": (410, 900)},  # comp was running during the rejections
        {"comp": (100, 390)},
        {"seen_rejection": WITH_ROOM[0]},  # coord saw no rejection
        {"coord": 440},
        {"lines": COMPENSATED, "refunds_at": 300},  # compensated before coord crashed
        {"end_s": 4.0},
        {"toggles": {"handler_crash": "once", "compensation": "on"}},  # the second crash did not happen
    ],
)
def test_run_with_unmet_coverage_is_vacuous(tmp_path: Path, changed: dict[str, Any]) -> None:
    lines = changed.pop("lines", BROKEN)
    assert judged(saga_run(tmp_path, lines, **changed)).verdict == "VACUOUS"


def test_booking_not_yet_handled_by_the_hotel_is_inconclusive(tmp_path: Path) -> None:
    for name, unhandled in (
        ("requested", []),
        ("charged", [("payd", "charged", WITHOUT_ROOM[1]), ("flight", "booked", WITHOUT_ROOM[1])]),
    ):
        outcome = judged(
            saga_run(tmp_path / name, [*(line for line in COMPENSATED if line[2] != WITHOUT_ROOM[1]), *unhandled])
        )
        assert (outcome.verdict, outcome.violations.count) == ("VACUOUS", 0)
        assert outcome.labelled_coverage()["the hotel responded to every booking"] is False


def test_room_or_seat_is_exclusive_until_cancelled(tmp_path: Path) -> None:
    rooms = judged(saga_run(tmp_path / "two", COMPENSATED, places={WITH_ROOM[0]: 2}))  # the second traveller's
    assert rooms.violations.by_rule == {"room_shared": 1, "seat_shared": 1}
    assert rooms.violations.evidence[0].text == "seat 2: assigned to both booking-01 and booking-02"
    beyond = judged(saga_run(tmp_path / "beyond", COMPENSATED, places={WITH_ROOM[0]: 19 + 10}))
    assert beyond.violations.by_rule == {"no_such_room": 1}
    again = [
        *(line for line in COMPENSATED if line != ("flight", "booked", WITH_ROOM[0])),
        ("flight", "booked", WITH_ROOM[0]),
    ]
    root = saga_run(tmp_path / "free", again)
    ledger = (root / "ledger" / "flight.jsonl").read_bytes()
    assert ledger.splitlines()[-1].count(WITH_ROOM[0].encode()) == 1  # the last line is the late one
    lines = [{"kind": kind, "booking": booking, "mono_ns": 400} for where, kind, booking in again if where == "flight"]
    for line in lines:
        seat = BOOKINGS.index(WITHOUT_ROOM[0] if line["booking"] == WITH_ROOM[0] else line["booking"]) + 1
        line |= {"place": seat, "places": [seat]}
    write_ledger(root / "ledger" / "flight.jsonl", lines)
    assert judged(root).violations.count == 0


def test_settled_run_needs_no_grace_period(tmp_path: Path) -> None:
    assert judged(saga_run(tmp_path, COMPENSATED, end_s=0.5, settled=True)).verdict == "PASS"
