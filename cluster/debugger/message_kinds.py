"""`MessageKind`: declares a protocol's message type to the debugger, and how prominently it is displayed."""

from enum import Enum, auto

import msgspec


class Prominence(Enum):
    """How much of a message the debugger displays. Each level hides more than the one before it.

    The sequence diagram always draws a message that changes something important at its receiver, such as its role.
    """

    DRAWN = auto()  # drawn in the sequence diagram
    COLLAPSED = auto()  # collapsed into a summary row of the diagram
    COUNTED = auto()  # also reduced to a count in a Mermaid export
    BACKGROUND = auto()  # also omitted from other exports and from lists of sent messages


class MessageKind(msgspec.Struct, frozen=True):
    """A kind of message, such as Raft's `VoteResponse`.

    Attributes:
        alias: Another name by which the user can search for these messages.
        is_response: Whether the message is a response. In the diagram, similar responses to one node share a row.
            Other messages share a row if they were sent as one broadcast.
        awaited_by: The role that waits for this message, such as "candidate", or "". If the receiver has another role,
            the message is late, and the diagram may collapse it.
    """

    name: str
    prominence: Prominence = Prominence.DRAWN
    alias: str = ""
    is_response: bool = False
    awaited_by: str = ""
