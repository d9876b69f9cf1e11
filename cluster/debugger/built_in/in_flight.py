"""`InFlightMessages`: matches a message that one node received with the message that another node sent.

Messages have no ids on the wire, so they are matched by sender, receiver and content. Identical messages are matched in
the order of sending: nothing else distinguishes them, and nothing depends on the choice.
"""

from collections import deque

from cluster.core.gossip.messages import GossipMessage
from cluster.core.raft.messages import RaftMessage
from cluster.core.types import NodeId
from cluster.telemetry.tracing.turns import SentMessage

WireMessage = RaftMessage | GossipMessage


class InFlightMessages:
    """The messages that were sent, but are not yet known to be received or lost."""

    def __init__(self) -> None:
        # receiver -> (sender, content) -> the identical messages, oldest first
        self._inbound: dict[NodeId, dict[tuple[NodeId, object], deque[SentMessage]]] = {}

    def add(self, sent: SentMessage) -> None:
        self._inbound.setdefault(sent.receiver, {}).setdefault((sent.sender, sent.message), deque()).append(sent)

    def find(self, sender: NodeId, receiver: NodeId, message: WireMessage) -> SentMessage | None:
        """Return the oldest message with this sender, receiver and content."""
        copies = self._inbound.get(receiver, {}).get((sender, message))
        return copies[0] if copies else None

    def pop(self, sender: NodeId, receiver: NodeId, message: WireMessage) -> SentMessage | None:
        """Remove and return the oldest message with this sender, receiver and content."""
        inbound = self._inbound.get(receiver, {})
        copies = inbound.get((sender, message))
        if not copies:
            return None
        sent = copies.popleft()
        if not copies:
            del inbound[sender, message]
        return sent

    def pop_all_to(self, receiver: NodeId) -> list[SentMessage]:
        return [sent for copies in self._inbound.pop(receiver, {}).values() for sent in copies]

    def forget_up_to(self, step: int) -> None:
        """Remove the messages that were sent up to `step` of the trace."""
        for inbound in self._inbound.values():
            for key, copies in list(inbound.items()):
                while copies and copies[0].step <= step:
                    copies.popleft()
                if not copies:
                    del inbound[key]
