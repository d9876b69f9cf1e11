"""The expected spread of a rumor by push-pull gossip, in which a node contacts `fanout` peers per round.

The curve is the mean-field form of the simple epidemic in Demers et al. 1987. Nodes gossip on independent timers, so a
measured round is a time bucket of one gossip interval.
"""

from __future__ import annotations

from functools import lru_cache

ROUNDS_MAX = 64
# The expected number of uninformed nodes never reaches 0, so the curve ends when that number falls to this value.
UNINFORMED_CUTOFF = 0.5


@lru_cache(maxsize=64)
def expected_spread(node_count: int, fanout: int) -> tuple[float, ...]:
    """Return the expected number of informed nodes after round 0, 1, 2 and so on, until nearly all are informed.

    A node stays uninformed if none of the `fanout` peers it contacts is informed (pull), and no informed node contacts
    it (push).
    """
    curve = [1.0]
    others = max(1, node_count - 1)
    contact_probability = min(1.0, fanout / others)
    while curve[-1] < node_count - UNINFORMED_CUTOFF and len(curve) < ROUNDS_MAX:
        informed = curve[-1]
        miss_probability = max(0.0, 1 - informed / others) ** fanout * (1 - contact_probability) ** informed
        curve.append(informed + (node_count - informed) * (1 - miss_probability))
    return tuple(curve)
