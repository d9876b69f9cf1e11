"""Tracks how much of a Raft leader's log one follower has, and limits how much the leader sends to it.

As in etcd, the follower is in one of three states:
- PROBE: the leader does not know where the two logs match. It sends one message with entries, and then only heartbeats
  until the follower responds. After a rejection, it probes an earlier index.
- REPLICATE: the logs match. The leader sends new entries without waiting, up to `inflight_max` unacknowledged messages.
- SNAPSHOT: the entries that the follower needs have been compacted, so the leader sends a snapshot instead.
"""

from collections import deque
from typing import NamedTuple

from cluster.core.raft.in_flight import SnapshotStream
from cluster.core.raft.messages import Snapshot
from cluster.core.types import Micros, NodeId

PROBE = "probe"
REPLICATE = "replicate"
SNAPSHOT = "snapshot"


class Progress:
    """The leader's view of one follower.

    Attributes:
        match_index: The index up to which the follower has reported its log as matching and durable.
        next_index: The next index to send. It is always greater than `match_index`.
        acked_seq: The sequence number of the latest heartbeat that the follower responded to.
        acked_us: The time of the follower's latest response.
        stream: The snapshot transfer, in the SNAPSHOT state.
    """

    __slots__ = (
        "_in_flight",
        "_inflight_max",
        "_probed",
        "acked_seq",
        "acked_us",
        "match_index",
        "next_index",
        "state",
        "stream",
    )

    def __init__(self, next_index: int, inflight_max: int, now: Micros) -> None:
        self.state = PROBE
        self.stream: SnapshotStream | None = None
        self.next_index = next_index
        self.match_index = 0
        self.acked_seq = 0
        self.acked_us = now
        self._inflight_max = inflight_max
        self._in_flight: deque[int] = deque()  # the last index of each unacknowledged message
        self._probed = False

    def record_response(self, seq: int, now: Micros) -> None:
        """Record a response to heartbeat `seq`. Even a rejection shows that the follower recognizes this leader."""
        if seq > self.acked_seq:
            self.acked_seq = seq
        self.acked_us = now

    def may_send(self) -> bool:
        """Return whether flow control allows another message with entries."""
        if self.stream is not None:
            return False
        return not self._probed if self.state == PROBE else len(self._in_flight) < self._inflight_max

    def record_sent(self, last_index: int) -> None:
        """Record that entries up to `last_index` were sent."""
        assert self.match_index < self.next_index, "acknowledged entries are not sent again"
        if self.state == PROBE:
            self._probed = True
        else:
            self._in_flight.append(last_index)
            self.next_index = last_index + 1

    def start_snapshot(self, snapshot: Snapshot) -> SnapshotStream:
        """Enter the SNAPSHOT state and start a transfer of `snapshot`."""
        self.state = SNAPSHOT
        self.stream = SnapshotStream(snapshot)
        self._probed = False
        self._in_flight.clear()
        return self.stream

    def record_accepted(self, match_index: int) -> bool:
        """Record that the follower's log is durable up to `match_index`. Return whether the match index advanced."""
        in_flight = self._in_flight
        while in_flight and in_flight[0] <= match_index:
            in_flight.popleft()
        if self.stream is not None and match_index >= self.stream.snapshot.index:
            self.stream = None
        if self.stream is None:
            self.state = REPLICATE
            self._probed = False
        if match_index <= self.match_index:
            return False
        self.match_index = match_index
        if self.next_index <= match_index:
            self.next_index = match_index + 1
        return True

    def record_rejected(self, prev_index: int, next_probe_index: int, seq: int) -> bool:
        """Record that the follower rejected the AppendEntries with this `prev_index`.

        Return True if the leader should probe again, at about `next_probe_index`. Return False if the rejection is
        outdated and was ignored.
        """
        if self.stream is not None:
            return False
        if prev_index <= self.match_index:
            if seq <= self.acked_seq:
                return False
            # The follower lost entries that it had acknowledged, so its disk was wiped. Lowering the index is safe.
            self.match_index = max(0, min(prev_index, next_probe_index) - 1)
        elif self.state == PROBE and prev_index != self.next_index - 1:
            return False
        # Never go past the rejected index, so that each rejection moves the probe closer to where the logs match.
        self.next_index = max(self.match_index + 1, min(next_probe_index, prev_index))
        self.state = PROBE
        self._probed = False
        self._in_flight.clear()
        return True


class FollowerProgress(NamedTuple):
    """A leader's view of one follower, for telemetry. `state` is "probe", "replicate" or "snapshot"."""

    node: NodeId
    next_index: int
    match_index: int
    state: str
    since_last_response_us: Micros
