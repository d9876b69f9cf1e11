"""Selects the RPC responses that a proxy drops or delays, by matching requests and tracking their IDs. Does no I/O.

Invariants:
- The request is always forwarded and takes effect, whatever happens to its response.
- A matching request uses up one of the fault's hits, in arrival order. The hit is reported only when the response
  arrives, so a request that gets no response uses a hit without reporting it.
- Each connection tracks at most `IN_FLIGHT_MAX` requests, the limit that servers enforce.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

import msgspec

from cluster.core.errors import ProtocolError
from scenarios.card.links import ResponseFault
from scenarios.kit.calls import IN_FLIGHT_MAX, Answer, Call


class ClaimedResponse(msgspec.Struct, frozen=True):
    """A response selected by `fault`. `value` is the request's value for the field that the fault matches on."""

    fault: ResponseFault
    value: str


class ResponseFaults:
    """The active response faults and their hit counts, shared by all connections of a proxy."""

    def __init__(self) -> None:
        self._faults: tuple[ResponseFault, ...] = ()
        self._used: Counter[tuple[int, str]] = Counter()

    def set_faults(self, faults: Iterable[ResponseFault]) -> None:
        self._faults = tuple(faults)

    def claim(self, call: Call) -> ClaimedResponse | None:
        """Use one hit of the first fault that matches `call` and has hits left. Return None if there is none."""
        for fault in self._faults:
            value = str(call.args.get(fault.field)) if fault.field else ""
            wanted = value in fault.values and fault.method in ("", call.method)
            if wanted and self._used[fault.step, value] < fault.hits:
                self._used[fault.step, value] += 1
                return ClaimedResponse(fault, value)
        return None

    def is_active(self, caught: ClaimedResponse) -> bool:
        """Return whether the fault that claimed a response is still active."""
        return caught.fault in self._faults


class InFlightCalls:
    """The in-flight requests on one connection whose responses a fault has claimed."""

    def __init__(self, answer_faults: ResponseFaults) -> None:
        self._answer_faults = answer_faults
        self._claimed_answers: dict[int, ClaimedResponse] = {}

    def track(self, call: Call) -> None:
        """Track a forwarded request if a fault claims it. Raise `ProtocolError` beyond `IN_FLIGHT_MAX` claims."""
        caught = self._answer_faults.claim(call)
        if caught is not None:
            if len(self._claimed_answers) == IN_FLIGHT_MAX:
                raise ProtocolError(f"too many calls in flight (limit {IN_FLIGHT_MAX})")
            self._claimed_answers[call.id] = caught

    def pop_claim(self, answer: Answer) -> ClaimedResponse | None:
        """Remove and return the active claim on a response, or None if it should be forwarded normally."""
        caught = self._claimed_answers.pop(answer.id, None)
        return caught if caught is not None and self._answer_faults.is_active(caught) else None
