"""A measure of how far data centres are apart: now and then a few keys are compared with a far replica, by digest.

Law 1: it mends nothing: it only says that there is something to mend, which no error rate does.
"""

from __future__ import annotations

from cluster.core.ringstore.messages import Sample, Sampled
from cluster.core.ringstore.node_state import NodeState
from cluster.core.types import MS, Micros, NodeId

EVERY_US: Micros = 500 * MS
SHARE = 100  # one key in so many, and one at least


class Sampling:
    def __init__(self, state: NodeState) -> None:
        self._state = state
        self._unanswered_samples: dict[int, tuple[str, NodeId]] = {}

    def begin(self) -> None:
        """Once, at the node's start."""
        self._state.call_later(EVERY_US, self._sample_periodically)

    def _sample_periodically(self) -> None:
        self.sample_keys()
        self._state.call_later(EVERY_US, self._sample_periodically)

    def sample_keys(self) -> None:
        """Also when a node is heard again that was taken for dead."""
        state = self._state
        keys = state.rows.keys()
        if not state.policy.inconsistency_metric or not keys:
            return
        for key in state.dice.sample(keys, max(1, len(keys) // SHARE)):
            far = [
                node
                for node in state.placement.of(key).natural
                if state.placement.dc_of(node) != state.own_dc and state.alive(node)
            ]
            if far:
                id = state.next_id()
                node = far[state.dice.randrange(len(far))]
                self._unanswered_samples[id] = key, node
                state.send(node, Sample(id, key, state.rows.digest(key)))
                state.call_later(EVERY_US, self._forget_sample, id)

    def answer(self, sender: NodeId, sample: Sample) -> None:
        """As the far replica."""
        self._state.send(sender, Sampled(sample.id, self._state.rows.digest(sample.key) == sample.digest))

    def heard(self, sampled: Sampled) -> None:
        key, node = self._unanswered_samples.pop(sampled.id, ("", ""))
        if node and not sampled.same:
            self._state.trace("mismatch", key=key, other=node)

    def _forget_sample(self, id: int) -> None:
        self._unanswered_samples.pop(id, None)
