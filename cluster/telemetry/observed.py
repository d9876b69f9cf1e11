"""The types with which the debugger's trace describes user-supplied nodes, which emit no trace themselves.

The *router* is the process that carries the messages between those nodes, so it observes them from outside. For a
built-in node, a *turn* (`turns.Turn`) is one input together with the messages sent in response. The router sees a
delivery and the receiver's later output as separate events, so here each is a turn of its own. `MessageRecord.cause`
links the two.
"""

from __future__ import annotations

import re
from functools import lru_cache

import msgspec

from cluster.core.errors import UNDECODABLE
from cluster.telemetry.traffic import MessageRecord

_HEADER_FIELDS = ("type", "msg_id", "in_reply_to")
# Message IDs are small integers, so a search for a value would match them by accident.
_ID_FIELD = re.compile(r'"(?:msg_id|in_reply_to)"\s*:\s*-?\d+')
_NUMERIC_FIELD = re.compile(r'"([^"\\]+)"\s*:\s*(-?\d{1,18}|true|false)\s*[,}]')
_NUMBER = re.compile(r"-?\d+")
_BOOLEANS = {"true": 1, "false": 0}
_FIELD_LABELS_MAX = 6


class ObservedMessage(msgspec.Struct, frozen=True, gc=False):
    """A message as the router logged it.

    `is_routine` is true if messages of its type were frequent when it was sent, as heartbeats are.
    """

    record: MessageRecord
    is_routine: bool = False

    @property
    def body_without_ids(self) -> str:
        """The body's text without its message IDs. This text is identical for all copies of a broadcast."""
        return _ID_FIELD.sub("", self.record.body)

    def contains(self, term: str) -> bool:
        """Check whether the body contains `term`, ignoring case. A number must match as a whole."""
        if _NUMBER.fullmatch(term):
            return term in self.record.body and _compile_number_pattern(term).search(self.body_without_ids) is not None
        return term.lower() in self.record.body.lower()

    def numeric_fields(self) -> dict[str, int]:
        """Return the body's top-level integer and boolean fields.

        A truncated body cannot be parsed and is searched as text, so fields of nested objects are then included.
        """
        fields = self._decode()
        if fields is not None:
            return {name: int(value) for name, value in fields.items() if isinstance(value, int)}
        found = reversed(_NUMERIC_FIELD.findall(self.record.body))
        return {name: _BOOLEANS[value] if value in _BOOLEANS else int(value) for name, value in found}

    def field_labels(self) -> list[str]:
        """Return the first fields of the body as `name=JSON`, except for its type and IDs."""
        fields = [(name, value) for name, value in (self._decode() or {}).items() if name not in _HEADER_FIELDS]
        return [f"{name}={msgspec.json.encode(value).decode()}" for name, value in fields[:_FIELD_LABELS_MAX]]

    def _decode(self) -> dict[str, object] | None:
        try:
            body = msgspec.json.decode(self.record.body)
        except UNDECODABLE:
            return None
        return body if isinstance(body, dict) else None


@lru_cache(maxsize=16)
def _compile_number_pattern(digits: str) -> re.Pattern[str]:
    return re.compile(rf"(?<![\w.-]){digits}(?![\w.])")


class Delivered(msgspec.Struct, frozen=True, gc=False):
    """The router delivered a message. `sender` is a node, a service or `traffic.CLIENTS`.

    `is_notable` is true if an operator manipulated the message, or delivered it by stepping a frozen lab. Such a
    message is shown even if its type is routine. A service is a store that the router provides to the nodes, such as
    lin-kv.
    """

    sender: str
    message: ObservedMessage
    is_notable: bool = False


class Emitted(msgspec.Struct, frozen=True, gc=False):
    """The router saw a node send messages. This takes the place of the input in the turn that records them.

    `message` is the first of the messages, and `Turn.sent` has them all.
    `is_edit` is true if an operator changed the body of the message.
    """

    message: ObservedMessage
    is_edit: bool = False


class RoleInferred(msgspec.Struct, frozen=True, gc=False):
    """The router inferred from a node's messages that it leads, or no longer does. `evidence` is for display."""

    evidence: str


ObservedInput = Delivered | Emitted | RoleInferred
