"""The claims about user-supplied nodes. A claim is one checkable line of a `why` answer (see `cluster.causes.claims`).

These nodes do not report their state. The claims are based on the log of the *router*, the process that relays the
nodes' messages and infers the cause of each one. The text of a claim states whether a cause is inferred.
"""

from __future__ import annotations

from cluster.causes.claims import Claim, Effects, Input, MessageSummary
from cluster.core.types import NodeId


class RawSummary(MessageSummary, frozen=True, omit_defaults=True):
    """A message summary. `body` is the beginning of the message's body.

    `is_manual` is true if an operator held, edited, duplicated or sent the message.
    """

    body: str = ""
    is_manual: bool = False


class Origin(Input, frozen=True):
    """Why `sender` sent a message.

    The trace consists of turns, in each of which a node handles one input. For user-supplied nodes, sending a message
    is a separate turn, and an `Origin` serves as its input.

    Attributes:
        message: The id of the message that was sent.
        kind: The kind of cause. It is "edit" if an operator changed the message's body. Otherwise, it is the router's
            `MessageRecord.cause_kind`, such as "request" for a response to a request, or "timer".
        cause: The id of the message that caused this one, or 0.
    """

    message: int
    sender: str
    kind: str
    cause: int


class RoleEvidence(Input, frozen=True):
    """The observation from which the router inferred a node's role."""

    evidence: str


class Leadership(Effects, frozen=True):
    """A node began or ceased to act as leader. `term` is 0 if its messages have no terms."""

    is_leader: bool
    term: int


class FaultDropped(Claim, frozen=True):
    """A fault dropped `count` traced messages. The first of them, `message`, was lost at this step."""

    fault: int
    command: str
    count: int
    message: int

    @property
    def selected_message(self) -> int:
        return self.message


class NodeObserved(Claim, frozen=True):
    """The state of a node's process, and its leadership if it acts as leader."""

    node: NodeId
    process: str
    leadership: Leadership | None
