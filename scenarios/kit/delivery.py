"""The message type that a bus delivers to subscribers, and the JSON encoding of message bodies."""

from typing import Any

import msgspec


class Delivery(msgspec.Struct, frozen=True):
    """A message received by one subscriber.

    Attributes:
        id: The message ID that the bus assigned for this subscriber. Publishing the same body twice produces two
            different IDs.
        handle: Opaque data that the bus needs to acknowledge the message.
    """

    topic: str
    body: dict[str, Any]
    id: str
    handle: Any


def encode(body: dict[str, Any]) -> bytes:
    return msgspec.json.encode(body)


def decode(payload: bytes) -> dict[str, Any]:
    """Decode a message body. Raise `msgspec.DecodeError` if the payload is not a JSON object."""
    return msgspec.json.decode(payload, type=dict[str, Any])
