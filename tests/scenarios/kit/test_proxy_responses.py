"""A fault selects responses by a request field, up to its hit count per value, while it is active."""

import pytest

from cluster.core.errors import ProtocolError
from scenarios.kit.proxy_responses import InFlightCalls, ResponseFaults
from scenarios.kit.rpc import IN_FLIGHT_MAX, Request, Response
from scenarios.spec.link_rules import ResponseFault

DROPS = ResponseFault(0, "payment", ("p-1", "p-2"), hits=1)
HOLDS = ResponseFault(1, "payment", ("p-1",), hits=2, method="charge", hold_ms=5.0)


def caught(response_faults: ResponseFaults, *calls: tuple[str, str]) -> list[int | None]:
    """Make each call on its own connection, and return the fault step that matched each response."""
    found = []
    for number, (method, payment) in enumerate(calls):
        in_flight = InFlightCalls(response_faults)
        in_flight.track(Request(number, method, {"payment": payment}))
        by = in_flight.pop_claim(Response(number, 200, {}))
        found.append(None if by is None else by.fault.fault_index)
    return found


def test_hits_are_counted_per_value_across_connections() -> None:
    response_faults = ResponseFaults()
    response_faults.set_faults((DROPS,))
    assert caught(response_faults, ("charge", "p-1"), ("charge", "p-1"), ("charge", "p-2"), ("charge", "p-3")) == [
        0,
        None,
        0,
        None,
    ]


def test_steps_apply_in_order_and_can_filter_by_method() -> None:
    response_faults = ResponseFaults()
    response_faults.set_faults((DROPS, HOLDS))
    assert caught(response_faults, *[("charge", "p-1")] * 4) == [0, 1, 1, None]
    response_faults = ResponseFaults()
    response_faults.set_faults((HOLDS,))
    assert caught(response_faults, ("status", "p-1"), ("charge", "p-1")) == [None, 1]


def test_hit_goes_to_the_first_call_not_the_first_response() -> None:
    response_faults = ResponseFaults()
    response_faults.set_faults((DROPS,))
    in_flight = InFlightCalls(response_faults)
    for number in (1, 2):
        in_flight.track(Request(number, "charge", {"payment": "p-1"}))
    assert in_flight.pop_claim(Response(2, 200, {})) is None
    by = in_flight.pop_claim(Response(1, 200, {}))
    assert by is not None
    assert by.value == "p-1"
    assert in_flight.pop_claim(Response(1, 200, {})) is None


def test_finished_step_lets_responses_pass() -> None:
    response_faults = ResponseFaults()
    response_faults.set_faults((DROPS,))
    in_flight = InFlightCalls(response_faults)
    in_flight.track(Request(1, "charge", {"payment": "p-1"}))
    response_faults.set_faults(())
    assert in_flight.pop_claim(Response(1, 200, {})) is None


def test_numeric_fields_are_compared_as_text() -> None:
    response_faults = ResponseFaults()
    response_faults.set_faults((ResponseFault(0, "order", ("7",), hits=1),))
    in_flight = InFlightCalls(response_faults)
    in_flight.track(Request(1, "charge", {"order": 7}))
    assert in_flight.pop_claim(Response(1, 200, {})) is not None


def test_open_calls_are_bounded() -> None:
    response_faults = ResponseFaults()
    response_faults.set_faults((ResponseFault(0, "payment", ("p-1",), hits=IN_FLIGHT_MAX + 1),))
    in_flight = InFlightCalls(response_faults)
    for number in range(IN_FLIGHT_MAX):
        in_flight.track(Request(number, "charge", {"payment": "p-1"}))
    with pytest.raises(ProtocolError):
        in_flight.track(Request(IN_FLIGHT_MAX, "charge", {"payment": "p-1"}))
