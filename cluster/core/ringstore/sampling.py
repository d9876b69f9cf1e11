"""Measures inconsistency between data centres by periodically comparing sampled keys with a remote replica.

Mismatches are reported but not repaired. Diverged replicas cause no request errors, so they would otherwise go
unnoticed.
"""

from cluster.core.ringstore.messages import DigestCheck, DigestCheckResponse
from cluster.core.ringstore.node_state import NodeState
from cluster.core.types import MS, Micros, NodeId

SAMPLE_INTERVAL_US: Micros = 500 * MS
SAMPLE_ONE_KEY_IN = 100  # each round samples 1% of the keys, and at least one


class InconsistencySampler:
    """Sends the digests of sampled rows to remote replicas, which compare them with their own.

    A node sends digests only if its setting `inconsistency_metric` is on. It always responds to other nodes' digests.
    """

    def __init__(self, state: NodeState) -> None:
        self._state = state
        self._pending_samples: dict[int, tuple[str, NodeId]] = {}

    def start(self) -> None:
        """Start the sampling timer. Call once, at startup."""
        self._state.call_later(SAMPLE_INTERVAL_US, self._sample_periodically)

    def _sample_periodically(self) -> None:
        self.sample_keys()
        self._state.call_later(SAMPLE_INTERVAL_US, self._sample_periodically)

    def sample_keys(self) -> None:
        """Send the digests of random rows to remote replicas. Also called when a suspected node is marked up."""
        state = self._state
        keys = state.rows.keys()
        if not state.policy.inconsistency_metric or not keys:
            return
        for key in state.rng.sample(keys, max(1, len(keys) // SAMPLE_ONE_KEY_IN)):
            remote = [
                node
                for node in state.placement.of(key).natural
                if state.placement.dc_of(node) != state.own_dc and state.alive(node)
            ]
            if remote:
                request_id = state.next_id()
                node = remote[state.rng.randrange(len(remote))]
                self._pending_samples[request_id] = key, node
                state.send(node, DigestCheck(request_id, key, state.rows.digest(key)))
                state.call_later(SAMPLE_INTERVAL_US, self._forget_sample, request_id)

    def on_request(self, sender: NodeId, check: DigestCheck) -> None:
        """Reply whether the digest of the local row equals `check.digest`."""
        self._state.send(sender, DigestCheckResponse(check.id, self._state.rows.digest(check.key) == check.digest))

    def on_response(self, response: DigestCheckResponse) -> None:
        key, node = self._pending_samples.pop(response.id, ("", ""))
        if node and not response.is_match:
            self._state.trace("mismatch", key=key, other=node)

    def _forget_sample(self, request_id: int) -> None:
        self._pending_samples.pop(request_id, None)
