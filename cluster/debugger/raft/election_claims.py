"""The claims about Raft elections.

Each class's docstring starts with an example of its line. Every claim inherits the field `step`, the step of the run
that the line refers to. `selected_message_id` is the message that the debugger highlights for the line. A field's
`name=` is its key in the serialized claim.
"""

import msgspec

from cluster.core.raft.reasons import VoteReason
from cluster.core.types import Micros, NodeId
from cluster.debugger.claims import Claim, InputHandled, Losses, MessageSummary


class PeerSilent(Claim, frozen=True):
    """For example: "n1 receives nothing from n2 for the next 300 ms; 2 messages between them still in flight".

    The silence lasts from `step`, at which `node` received `message_id`, to `until_step`. `losses` and `in_flight_ids`
    are the Raft messages of that period, in both directions, that were lost or had not arrived yet.
    """

    node: NodeId
    peer: NodeId
    message_id: int = msgspec.field(name="message")
    until_step: int = msgspec.field(name="until")
    silent_us: Micros
    losses: tuple[Losses, ...]
    in_flight_ids: tuple[int, ...] = msgspec.field(name="pending")

    @property
    def selected_message_id(self) -> int:
        return self.message_id


class VoteReceived(Claim, frozen=True):
    """For example: "n1 receives VoteResponse from n2", for a granted vote.

    `duplicate_of` is the message id of an earlier vote from the same voter, if any.
    """

    message: MessageSummary
    duplicate_of: int | None

    @property
    def selected_message_id(self) -> int:
        return self.message.id


class VoteRejected(Claim, frozen=True):
    """For example: "n2 rejects n1's vote request for term 3". `pre` is set if the request was for a pre-vote.

    `message_id` identifies the request. `reason` is the voter's reason, or None if the trace does not record it.
    """

    node: NodeId
    candidate: NodeId
    term: int
    pre: bool
    message_id: int = msgspec.field(name="message")
    reason: VoteReason | None = msgspec.field(name="cause")

    @property
    def selected_message_id(self) -> int:
        return self.message_id


class TimerReset(Claim, frozen=True):
    """For example: "n2 resets its election timer (expires 180 ms later): n2 receives Heartbeat from n1".

    `reset_by` describes the input that reset the timer at `step`.
    """

    reset_by: InputHandled = msgspec.field(name="cause")
    expired_step: int
    waited_us: Micros

    @property
    def selected_message_id(self) -> int:
        return self.reset_by.selected_message_id


class RepeatedElectionTimeouts(Claim, frozen=True, tag="timer_expired_before"):
    """For example: "n2's election timer has already expired 3 times in a row without contact with a leader".

    The user asked about the timeout at `until_step`. It follows `count` earlier timeouts, the first at `step`.
    """

    node: NodeId
    count: int
    until_step: int = msgspec.field(name="until")
