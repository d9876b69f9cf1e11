"""The messages of user-supplied nodes, and an operator's changes to them. The rules in `traffic` apply to them too."""

from typing import Final

import msgspec

from cluster.core.types import Micros

# The states of a message.
MESSAGE_IN_FLIGHT: Final = "in-flight"
MESSAGE_HELD: Final = "held"  # withheld by a `hold` command until an operator releases it
MESSAGE_DELIVERED: Final = "delivered"
MESSAGE_DROPPED: Final = "dropped"

# Limits on the size of an event, and on the number of items that are kept for display.
BODY_CHARS_MAX: Final = 512
SIMULATED_BODY_CHARS_MAX: Final = 64 * 1024
ALTERATION_CHARS_MAX: Final = 64
MESSAGES_MAX: Final = 2_000
HELD_MAX: Final = 500
INTERVENTIONS_MAX: Final = 200


class Alteration(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A change to one value of a message's body, after the node sent it.

    `path` locates the value, as in `entries[0].term`. `before` and `after` are JSON text, and `before` is "" if the
    field was added. Each is truncated to `ALTERATION_CHARS_MAX` characters.
    """

    path: str
    before: str
    after: str


class MessageRecord(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A message and its latest state. A later record with the same `id` replaces it.

    Attributes:
        id: The message's number, which commands write as `m1207`.
        sender: The node, client or Maelstrom service (such as lin-kv) that sent the message.
        src, dest: The addresses in the message. When a node forwards a request, `src` differs from `sender`.
        body: The start of the body's JSON text.
        size_bytes: The size of the whole message, which is one line of JSON.
        changed_us: When the message entered `state`.
        reason: Why it was dropped: "partition", "loss", "throttle", "down", "overflow" or "manual".
        fault: The ID of the fault that dropped or delayed it, or 0.
        cause: The ID of the message that caused it, or 0.
        cause_kind: What prompted the message.
            - "request": The request `cause`, to which this message responds.
            - "input": Presumably `cause`, the last message that the sender received.
            - "timer": Presumably a timer, because the sender had received no message recently.
            - "client": A client started an operation.
            - "duplicate": A fault copied `cause`.
            - "manual": An operator created it.
        is_manual: Whether an operator held, released, dropped, edited, duplicated or sent it.
        alteration: The latest change that is included in `body`, if any.
    """

    id: int
    sent_us: Micros
    sender: str
    src: str
    dest: str
    type: str
    body: str
    size_bytes: int
    state: str
    changed_us: Micros
    reason: str = ""
    fault: int = 0
    cause: int = 0
    cause_kind: str = ""
    is_manual: bool = False
    alteration: Alteration | None = None


class MessagesLogged(msgspec.Struct, frozen=True, array_like=True, tag="messages"):
    """New messages and state changes. `skipped` counts the messages above the rate limit, which have no record."""

    at_us: Micros
    records: tuple[MessageRecord, ...]
    skipped: int = 0


class MessagesManipulated(msgspec.Struct, frozen=True, array_like=True, tag="manual"):
    """An operator or script manipulated messages with the command `text`."""

    at_us: Micros
    text: str
    by: str


class InterceptionChanged(msgspec.Struct, frozen=True, array_like=True, tag="intercept"):
    """The rules that intercept messages have changed, or the lab has stopped at a message.

    Attributes:
        rules: The text of each active `hold` (withhold messages) and `break` (stop at a message) command. In an
            application, the text of each aimed fault that is waiting for its request.
        stopped_at: The ID of the message at which the lab is stopped, or 0.
        stopped_by: The change of state at which the lab is stopped, such as "n1 reported term = 4", or "".
    """

    at_us: Micros
    rules: tuple[str, ...] = ()
    stopped_at: int = 0
    stopped_by: str = ""
