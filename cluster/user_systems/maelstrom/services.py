"""Maelstrom's built-in services: three key-value stores with different guarantees, and a timestamp oracle.

As in Maelstrom, a missing field of a request is null. Many JSON encoders omit such fields.
"""

from typing import Any, Final, Protocol

from cluster.core.types import Rng
from cluster.user_systems.protocol.errors import ErrorCode, error_body
from cluster.user_systems.protocol.message import Body, canonical_json, quote_value

# A read from `SeqKv` sees one of this many most recent states, which bounds how stale it can be.
SEQ_KV_STATES: Final = 32

_ABSENT = sentinel("_ABSENT")
_CANNOT_CREATE: Final = error_body(
    ErrorCode.KEY_DOES_NOT_EXIST, "key does not exist, and lww-kv ignores create_if_not_exists"
)


class Service(Protocol):
    def handle(self, caller: str, request: Body) -> Body:
        """Apply a request and return the response body, without `in_reply_to`."""
        ...


def create_services(rng: Rng) -> dict[str, Service]:
    return {"lin-kv": LinKv(), "seq-kv": SeqKv(rng), "lww-kv": LwwKv(rng), "lin-tso": TimestampOracle()}


def is_rejection(response: Body) -> bool:
    """Return whether a response says that the service does not support the request."""
    return response.get("code") == ErrorCode.NOT_SUPPORTED or response is _CANNOT_CREATE


def _check_request(request: Body) -> Body | None:
    """Return the error response for a request that no key-value store accepts, or None."""
    if request["type"] in ("read", "write", "cas"):
        return None
    return error_body(ErrorCode.NOT_SUPPORTED, f"expected read, write or cas, got {quote_value(request['type'])}")


def _is_equal(first: Any, second: Any) -> bool:
    if first is _ABSENT or second is _ABSENT:
        return first is second
    return canonical_json(first) == canonical_json(second)


def _apply(request: Body, current: Any) -> tuple[Body, Any]:
    """Return the response to a request for a key with the value `current`, and the key's new value."""
    kind = request["type"]
    if kind == "write":
        return {"type": "write_ok"}, request.get("value")
    if current is _ABSENT:
        if kind == "cas" and request.get("create_if_not_exists"):
            return {"type": "cas_ok"}, request.get("to")
        return error_body(ErrorCode.KEY_DOES_NOT_EXIST, "key does not exist"), current
    if kind == "read":
        return {"type": "read_ok", "value": current}, current
    if _is_equal(current, request.get("from")):
        return {"type": "cas_ok"}, request.get("to")
    text = f"current value {quote_value(current)} is not {quote_value(request.get('from'))}"
    return error_body(ErrorCode.PRECONDITION_FAILED, text), current


class LinKv:
    """A linearizable store: each request takes effect on delivery."""

    def __init__(self) -> None:
        self._values: dict[str, Any] = {}

    def handle(self, caller: str, request: Body) -> Body:
        if rejection := _check_request(request):
            return rejection
        key = canonical_json(request.get("key"))
        response, value = _apply(request, self._values.get(key, _ABSENT))
        if value is not _ABSENT:
            self._values[key] = value
        return response


class SeqKv:
    """A sequentially consistent store.

    Each change creates a new state of the store. A request that changes nothing is served from a random state, which
    may be stale but is never older than the last state that its caller observed. Any other request applies to the
    newest state.
    """

    def __init__(self, rng: Rng) -> None:
        self._rng = rng
        self._newest = 0
        self._versions: dict[str, list[tuple[int, Any]]] = {}  # key -> (state number, value), oldest first
        self._observed: dict[str, int] = {}  # caller -> state number

    def handle(self, caller: str, request: Body) -> Body:
        if rejection := _check_request(request):
            return rejection
        key = canonical_json(request.get("key"))
        oldest = max(self._observed.get(caller, 0), self._newest - SEQ_KV_STATES + 1)
        state = oldest + self._rng.randrange(self._newest - oldest + 1)
        stale = self._value_in_state(state, key)
        response, value = _apply(request, stale)
        if _is_equal(value, stale):
            self._observed[caller] = state
            return response
        current = self._value_in_state(self._newest, key)
        response, value = _apply(request, current)
        if not _is_equal(value, current):
            self._newest += 1
            versions = self._versions.setdefault(key, [])
            versions.append((self._newest, value))
            del versions[:-SEQ_KV_STATES]
        self._observed[caller] = self._newest
        return response

    def _value_in_state(self, state_number: int, key: str) -> Any:
        return next((value for since, value in reversed(self._versions.get(key, ())) if since <= state_number), _ABSENT)


class _Replica:
    """One of the two replicas of `LwwKv`."""

    def __init__(self) -> None:
        self.clock = 0
        # key -> (timestamp, value). A timestamp is the Lamport clock and, to break ties, the writing replica's number.
        self.entries: dict[str, tuple[tuple[int, int], Any]] = {}
        self.unmerged: set[str] = set()

    def merge_into(self, other: _Replica) -> None:
        other.clock = max(other.clock, self.clock)
        for key in self.unmerged:
            if key not in other.entries or self.entries[key][0] > other.entries[key][0]:
                other.entries[key] = self.entries[key]
        self.unmerged.clear()


class LwwKv:
    """A last-write-wins store with two replicas. It loses acknowledged writes by design."""

    def __init__(self, rng: Rng) -> None:
        self._rng = rng
        self._replicas = (_Replica(), _Replica())

    def handle(self, caller: str, request: Body) -> Body:
        if rejection := _check_request(request):
            return rejection
        source = self._rng.randrange(2)
        self._replicas[source].merge_into(self._replicas[1 - source])
        number = self._rng.randrange(2)
        replica = self._replicas[number]
        key = canonical_json(request.get("key"))
        if request["type"] == "cas" and request.get("create_if_not_exists") and key not in replica.entries:
            return _CANNOT_CREATE
        response, value = _apply(request, replica.entries[key][1] if key in replica.entries else _ABSENT)
        if response["type"] in ("write_ok", "cas_ok"):
            replica.clock += 1
            replica.entries[key] = ((replica.clock, number), value)
            replica.unmerged.add(key)
        return response


class TimestampOracle:
    """Returns 0, 1, 2… in request order."""

    def __init__(self) -> None:
        self._next = 0

    def handle(self, caller: str, request: Body) -> Body:
        if request["type"] != "ts":
            return error_body(ErrorCode.NOT_SUPPORTED, f"expected ts, got {quote_value(request['type'])}")
        self._next += 1
        return {"type": "ts_ok", "ts": self._next - 1}
