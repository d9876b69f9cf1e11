"""The data in the debugger's `why` answers for user-supplied nodes (`faultline own`).

A `Claim` is one line of an answer, such as "fault #1 (partition n0) dropped 3 messages, starting with m4". The other
types are fields of the generic claim `InputHandled`, which says that an `Input` had certain `Effects` at a node.

These nodes do not report their state. The router, which relays their messages, infers causes and roles from the
traffic. The text of a claim says if a cause is only inferred.
"""

from __future__ import annotations

import msgspec

from cluster.causes.claims import Claim, Effects, Input, MessageSummary
from cluster.core.types import NodeId


class UserMessageSummary(MessageSummary, frozen=True, omit_defaults=True):
    """The summary of a message between user-supplied nodes.

    Attributes:
        body: The beginning of the message's body.
        is_manual: Whether an operator held, edited, duplicated or sent the message.
    """

    body: str = ""
    is_manual: bool = False


class SendCause(Input, frozen=True, tag="origin"):
    """Why `sender` sent the message `message_id`, such as "n1 sends m7 after receiving m5".

    The router sees a send as a separate event, so its inferred cause takes the place of the node's input.

    Attributes:
        kind: "edit" if an operator changed the message's body. Otherwise the router's `MessageRecord.cause_kind`,
            such as "timer", or "request" if the cause is a request to which the message responds.
        cause_message_id: The message that caused this one, such as m5, or 0.
    """

    message_id: int = msgspec.field(name="message")
    sender: str
    kind: str
    cause_message_id: int = msgspec.field(name="cause")


class RoleEvidence(Input, frozen=True):
    """The observation from which the router inferred a new role, such as "sent append_entries to 2 nodes"."""

    evidence: str


class Leadership(Effects, frozen=True):
    """Whether a node acts as leader, and in which term. `term` is 0 if its messages have none."""

    is_leader: bool
    term: int


class FaultDropped(Claim, frozen=True):
    """A fault, injected by `command`, dropped `count` traced messages. The first, `message_id`, was lost at `step`."""

    fault_id: int = msgspec.field(name="fault")
    command: str
    count: int
    message_id: int = msgspec.field(name="message")

    @property
    def selected_message_id(self) -> int:
        return self.message_id


class NodeObserved(Claim, frozen=True):
    """The state of a node's process, such as "up". `leadership` is set if the node acts as leader."""

    node: NodeId
    process_state: str = msgspec.field(name="process")
    leadership: Leadership | None
