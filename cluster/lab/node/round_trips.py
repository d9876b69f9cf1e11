"""Round-trip times to peers, measured on protocol messages so that they include injected faults.

A sample is a Raft heartbeat and its response, or a gossip SYN and its ACK. At most one sample per peer and protocol is
pending. Samples are smoothed as in TCP (RFC 6298), with a weight of 1/8.
"""

from typing import Final

from cluster.core.gossip.messages import Ack, GossipMessage, Syn
from cluster.core.raft.messages import AppendEntries, AppendEntriesResponse, RaftMessage
from cluster.core.types import SECOND, Micros, NodeId

# After this long the response counts as lost, and a new sample may start.
SAMPLE_TIMEOUT_US: Final[Micros] = 5 * SECOND
_GOSSIP_SEQ: Final = -1  # the sequence number of every gossip sample; a Raft heartbeat carries its own


class RttEstimator:
    """Estimates round-trip times. `smoothed_rtt_us` maps each peer to its estimate."""

    def __init__(self) -> None:
        self.smoothed_rtt_us: dict[NodeId, Micros] = {}
        # (peer, is gossip) -> (sequence number, send time)
        self._pending_samples: dict[tuple[NodeId, bool], tuple[int, Micros]] = {}

    def record_sent(self, to: NodeId, message: RaftMessage | GossipMessage, now_us: Micros) -> None:
        """Start a sample for a heartbeat or SYN. Skip appends with entries, whose responses wait for the disk."""
        kind = type(message)
        if kind is AppendEntries and not message.entries:  # type: ignore[union-attr]
            self._begin_sample((to, False), message.seq, now_us)  # type: ignore[union-attr]
        elif kind is Syn:
            self._begin_sample((to, True), _GOSSIP_SEQ, now_us)

    def record_received(self, sender: NodeId, message: RaftMessage | GossipMessage, now_us: Micros) -> None:
        """Finish the pending sample that this response belongs to, if any."""
        if not self._pending_samples:
            return
        kind = type(message)
        if kind is AppendEntriesResponse:
            self._finish_sample((sender, False), message.seq, now_us)  # type: ignore[union-attr]
        elif kind is Ack:
            self._finish_sample((sender, True), _GOSSIP_SEQ, now_us)

    def _begin_sample(self, key: tuple[NodeId, bool], seq: int, now_us: Micros) -> None:
        if key not in self._pending_samples or now_us - self._pending_samples[key][1] > SAMPLE_TIMEOUT_US:
            self._pending_samples[key] = seq, now_us

    def _finish_sample(self, key: tuple[NodeId, bool], seq: int, now_us: Micros) -> None:
        sample = self._pending_samples.get(key)
        if sample is None or seq < sample[0]:
            return
        del self._pending_samples[key]
        if seq > sample[0]:
            return  # a response to a later heartbeat, so the sampled one was lost
        peer = key[0]
        rtt_us = now_us - sample[1]
        previous_us = self.smoothed_rtt_us.get(peer)
        self.smoothed_rtt_us[peer] = rtt_us if previous_us is None else previous_us + (rtt_us - previous_us) // 8
