"""Round-trip times to peers, measured on protocol messages so that they include injected faults.

A sample is a Raft heartbeat and its response, or a gossip SYN and its ACK. At most one heartbeat per peer is being
sampled. An ACK names no SYN, so its datagram echoes the time of one, as in TCP (RFC 7323). Samples are smoothed as in
TCP too (RFC 6298), with a weight of 1/8.
"""

from typing import Final

from cluster.core.raft.messages import AppendEntries, AppendEntriesResponse, RaftMessage
from cluster.core.types import SECOND, Micros, NodeId

# After this long the response counts as lost, and a new sample may start.
SAMPLE_TIMEOUT_US: Final[Micros] = 5 * SECOND


class RttEstimator:
    """Estimates round-trip times. `smoothed_rtt_us` maps each peer to its estimate."""

    def __init__(self) -> None:
        self.smoothed_rtt_us: dict[NodeId, Micros] = {}
        self._pending_samples: dict[NodeId, tuple[int, Micros]] = {}  # a heartbeat's sequence number and send time

    def record_sent(self, to: NodeId, message: RaftMessage, now_us: Micros) -> None:
        """Start a sample for a heartbeat. Skip appends with entries, whose responses wait for the disk."""
        if type(message) is not AppendEntries or message.entries:
            return
        if to not in self._pending_samples or now_us - self._pending_samples[to][1] > SAMPLE_TIMEOUT_US:
            self._pending_samples[to] = message.seq, now_us

    def record_received(self, sender: NodeId, message: RaftMessage, now_us: Micros) -> None:
        """Finish the pending sample that this response belongs to, if any."""
        if type(message) is not AppendEntriesResponse or sender not in self._pending_samples:
            return
        seq, sent_us = self._pending_samples[sender]
        if message.seq < seq:
            return
        del self._pending_samples[sender]
        if message.seq == seq:  # after a response to a later heartbeat, the sampled one is lost
            self.add_sample(sender, now_us - sent_us)

    def add_sample(self, peer: NodeId, rtt_us: Micros) -> None:
        previous_us = self.smoothed_rtt_us.get(peer)
        self.smoothed_rtt_us[peer] = rtt_us if previous_us is None else previous_us + (rtt_us - previous_us) // 8
