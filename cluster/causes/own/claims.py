"""The content of the debugger's output for user-supplied nodes (`faultline own`), stored as data.

A `Claim` is one line of output. A line about a node's action has two parts: what happened (an `Input`), and the
resulting change of state (its `Effects`). For example:

    n1 sent append_entries to 2 nodes    (the input, a `RoleEvidence`)
    acts as leader of term 3             (the effects, a `Leadership`)

These nodes do not report their state. The router, which relays their messages, infers causes and roles from the
traffic.

A field's `name=` is its key in JSON output.
"""

from __future__ import annotations

import msgspec

from cluster.causes.claims import Claim, Effects, Input, MessageSummary
from cluster.core.types import NodeId

# ---- parts of a line -------------------------------------------------------------------------------------------------


class UserMessageSummary(MessageSummary, frozen=True, omit_defaults=True):
    """The summary of a message between user-supplied nodes.

    Attributes:
        body: The beginning of the message's body.
        is_manual: Whether an operator held, edited, duplicated or sent the message.
    """

    body: str = ""
    is_manual: bool = False


class SendCause(Input, frozen=True, tag="origin"):
    """The input of a line about a send: why `sender` sent `message_id`, as in "n1 sends m7 after receiving m5".

    Attributes:
        kind: The kind of cause, such as "timer", "request" (the message responds to a request) or "edit" (an operator
            changed its body). Except for "edit", the values are those of `MessageRecord.cause_kind`.
        cause_message_id: The message that caused this one, such as m5, or 0.
    """

    message_id: int = msgspec.field(name="message")
    sender: str
    kind: str
    cause_message_id: int = msgspec.field(name="cause")


class RoleEvidence(Input, frozen=True):
    """The input of a line about a role change: what the router saw, such as "sent append_entries to 2 nodes"."""

    evidence: str


class Leadership(Effects, frozen=True):
    """Whether a node acts as leader, and in which term. `term` is 0 if its messages have none."""

    is_leader: bool
    term: int


# ---- whole lines -----------------------------------------------------------------------------------------------------


class FaultDropped(Claim, frozen=True):
    """The fault that `command` injected has dropped `count` traced messages.

    `message_id` is the first of these messages. The inherited field `step` says when it was lost.
    """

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
