"""The data types with which the debugger's `why` command explains the behavior of user-supplied nodes.

A `why` answer consists of *claims*, each of which is one checkable statement about a step of the run. This module
extends the base types in `cluster.causes.claims`. Those describe a run as *turns*: in each, a node handles one `Input`
and produces `Effects`.

User-supplied nodes do not report their state. Their claims are based on the log of the *router*, the process that
relays the nodes' messages and infers the cause of each one. A claim's display text says if a cause is only inferred.
"""

from __future__ import annotations

from cluster.causes.claims import Claim, Effects, Input, MessageSummary
from cluster.core.types import NodeId


class RawSummary(MessageSummary, frozen=True, omit_defaults=True):
    """The summary of a message between user-supplied nodes.

    Attributes:
        body: The beginning of the message's body.
        is_manual: Whether an operator held, edited, duplicated or sent the message.
    """

    body: str = ""
    is_manual: bool = False


class Origin(Input, frozen=True):
    """The reason why `sender` sent a message.

    For user-supplied nodes, sending a message counts as a turn of its own. This reason is the input of that turn.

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
    """The input of a turn in which a node's role changed: the observation from which the router inferred the role."""

    evidence: str


class Leadership(Effects, frozen=True):
    """The effect of a role change: the node began or ceased to act as leader. `term` is 0 if its messages have none."""

    is_leader: bool
    term: int


class FaultDropped(Claim, frozen=True):
    """The claim that a fault dropped messages.

    Attributes:
        fault, command: The fault's id, and the command that injected it.
        count: The number of traced messages that it dropped.
        message: The id of the first of them. The claim's `step` is the step at which that message was lost.
    """

    fault: int
    command: str
    count: int
    message: int

    @property
    def selected_message(self) -> int:
        return self.message


class NodeObserved(Claim, frozen=True):
    """The claim that a node's process is in the state `process`. `leadership` is set if the node acts as leader."""

    node: NodeId
    process: str
    leadership: Leadership | None
