"""Selects the RPC responses that a proxy drops or delays, by matching requests and tracking their IDs. Does no I/O.

A `ResponseFault` describes which requests to affect. When a request matches, the fault claims its response: the proxy
notes the request's ID, and later drops or delays the response with that ID.

Invariants:
- The request is always forwarded and takes effect, whatever happens to its response.
- A fault claims at most `ResponseFault.hits` responses, in the order of their requests. A claim counts towards that
  limit even if the response never arrives. The proxy reports a dropped or delayed response only once it has arrived.
- Each connection tracks at most `IN_FLIGHT_MAX` requests, the limit that servers enforce.
"""

from collections import Counter
from collections.abc import Iterable

import msgspec

from cluster.core.errors import ProtocolError
from scenarios.kit.rpc import IN_FLIGHT_MAX, Request, Response
from scenarios.spec.link_rules import ResponseFault


class ClaimedResponse(msgspec.Struct, frozen=True):
    """A response selected by `fault`. `value` is the request's value for the field that the fault matches on."""

    fault: ResponseFault
    value: str


class ResponseFaults:
    """The active response faults and their claim counts, shared by all connections of a proxy."""

    def __init__(self) -> None:
        self._faults: tuple[ResponseFault, ...] = ()
        self._used: Counter[tuple[int, str]] = Counter()

    def set_faults(self, faults: Iterable[ResponseFault]) -> None:
        self._faults = tuple(faults)

    def claim(self, request: Request) -> ClaimedResponse | None:
        """Claim the request's response for the first matching fault that is below its limit, or return None."""
        for fault in self._faults:
            value = str(request.args.get(fault.field)) if fault.field else ""
            matches = value in fault.values and fault.method in ("", request.method)
            if matches and self._used[fault.fault_index, value] < fault.hits:
                self._used[fault.fault_index, value] += 1
                return ClaimedResponse(fault, value)
        return None

    def is_active(self, claim: ClaimedResponse) -> bool:
        """Return whether the fault that claimed a response is still active."""
        return claim.fault in self._faults


class InFlightCalls:
    """The in-flight requests on one connection whose responses a fault has claimed."""

    def __init__(self, response_faults: ResponseFaults) -> None:
        self._response_faults = response_faults
        self._claims: dict[int, ClaimedResponse] = {}

    def track(self, request: Request) -> None:
        """Track a request if a fault claims its response. Raise `ProtocolError` beyond `IN_FLIGHT_MAX` claims."""
        claim = self._response_faults.claim(request)
        if claim is not None:
            if len(self._claims) == IN_FLIGHT_MAX:
                raise ProtocolError(f"too many calls in flight (limit {IN_FLIGHT_MAX})")
            self._claims[request.id] = claim

    def pop_claim(self, response: Response) -> ClaimedResponse | None:
        """Remove and return the active claim on a response, or None if it should be forwarded normally."""
        claim = self._claims.pop(response.id, None)
        return claim if claim is not None and self._response_faults.is_active(claim) else None
