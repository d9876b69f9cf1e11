"""The expected spread of a rumor without faults, by the simple epidemic of Demers et al. 1987.

Each node contacts `fanout` random peers per round, on its own timer. A contact between a holder and another node
delivers the rumor, whichever of the two started it (push-pull).
"""

from functools import lru_cache
from itertools import accumulate

from cluster.core.types import Micros
from cluster.telemetry.view import ClusterView


def expect_delays(view: ClusterView, at_us: Micros) -> tuple[Micros, ...]:
    """Return when 1, 2, 3 and so on nodes should have a rumor that starts at `at_us`, by the settings of that time."""
    assert view.lab is not None, "the lab has started"
    tuning = view.tuning_at(at_us)
    interval_us = view.lab.gossip_interval_us if tuning is None else tuning.interval_us
    return _compute_delays(len(view.nodes), (tuning or view.lab).fanout, interval_us)


@lru_cache(maxsize=8)
def _compute_delays(node_count: int, fanout: int, interval_us: Micros) -> tuple[Micros, ...]:
    contacts_per_pair = 2 * min(1, max(1, fanout) / max(1, node_count - 1))  # in one round
    waits = (interval_us / (contacts_per_pair * held * (node_count - held)) for held in range(1, node_count))
    return tuple(map(round, accumulate(waits, initial=0.0)))
