"""Chooses the faults that the `--nemesis` option injects automatically, and formats each as a lab command."""

from __future__ import annotations

import itertools
import math
from collections.abc import Sequence

from cluster.core.types import NodeId, Rng

NEMESIS_KINDS = ("partition", "pause", "kill")
# A partition isolates one node together with a set of its peers. If there are more possible sets than this, `Nemesis`
# picks one at random instead of using each in turn.
_ENUMERATED_PEER_SETS_MAX = 1_000


class Nemesis:
    """Cycles through the given kinds of faults.

    A partition puts the leader in a minority. A bug may depend on which peers are on the leader's side, so successive
    partitions use every possible set of peers. If there is no leader, partitions target each node in turn. Pauses and
    kills always target each node in turn.
    """

    def __init__(self, kinds: Sequence[str], nodes: Sequence[NodeId], rng: Rng) -> None:
        self._kinds = itertools.cycle(kinds)
        self._nodes = list(nodes)
        self._rng = rng
        order = rng.sample(self._nodes, len(nodes))
        self._rotations = {kind: itertools.cycle(order) for kind in kinds}
        self._peer_count = max(0, (len(nodes) - 1) // 2 - 1)
        self._unused_peers: dict[NodeId, list[tuple[NodeId, ...]]] = {}

    def next_fault(self, leader: NodeId | None) -> str:
        """Return the command that injects the next fault."""
        kind = next(self._kinds)
        if kind != "partition":
            return f"{'crash' if kind == 'kill' else 'pause'} {next(self._rotations[kind])}"
        node = leader or next(self._rotations[kind])
        return f"partition {','.join((node, *self._choose_peers(node)))} | rest"

    def _choose_peers(self, node: NodeId) -> Sequence[NodeId]:
        others = [other for other in self._nodes if other != node]
        if math.comb(len(others), self._peer_count) > _ENUMERATED_PEER_SETS_MAX:
            return self._rng.sample(others, self._peer_count)
        unused = self._unused_peers.get(node) or list(itertools.combinations(others, self._peer_count))
        self._unused_peers[node] = unused
        return unused.pop(self._rng.randrange(len(unused)))
