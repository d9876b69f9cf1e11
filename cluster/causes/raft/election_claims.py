"""x"""

from __future__ import annotations

from cluster.causes.claims import Claim, Handled, Losses, MessageSummary
from cluster.core.raft.reasons import VoteReason
from cluster.core.types import Micros, NodeId


class PeerSilent(Claim, frozen=True):
    """`node` received `message` from `peer`, then no further Raft message for `silent_us`, up to step `until`.

    `losses` are the messages between the two nodes, in both directions, that were lost. `pending` are the ids of the
    others that had not arrived by then.
    """

    node: NodeId
    peer: NodeId
    message: int
    until: int
    silent_us: Micros
    losses: tuple[Losses, ...]
    pending: tuple[int, ...]

    @property
    def selected_message(self) -> int:
        return self.message


class VoteReceived(Claim, frozen=True):
    """A candidate received a granted vote. `duplicate_of` is the id of an earlier vote from that voter, if any."""

    message: MessageSummary
    duplicate_of: int | None

    @property
    def selected_message(self) -> int:
        return self.message.id


class VoteRejected(Claim, frozen=True):
    """`node` rejected the vote request `message`. `cause` is the rule that applied, or None if it was not traced."""

    node: NodeId
    candidate: NodeId
    term: int
    pre: bool
    message: int
    cause: VoteReason | None

    @property
    def selected_message(self) -> int:
        return self.message


class TimerReset(Claim, frozen=True):
    """The input `cause` reset the election timer, which then ran for `waited_us` and expired at `expired_step`."""

    cause: Handled
    expired_step: int
    waited_us: Micros

    @property
    def selected_message(self) -> int:
        return self.cause.selected_message


class TimerExpiredBefore(Claim, frozen=True):
    """The election timer of `node` had already expired `count` times in a row before it expired at step `until`.

    This step is the earliest of those expiries.
    """

    node: NodeId
    count: int
    until: int
