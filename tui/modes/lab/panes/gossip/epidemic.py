"""The expected spread of a rumor without faults, by the simple epidemic of Demers et al. 1987.

Each node contacts `fanout` random peers per round, on its own timer. A contact between a holder and another node
delivers the rumor, whichever of the two started it (push-pull). With zones, the trip from the origin is added.
"""

from functools import lru_cache
from itertools import accumulate
from statistics import harmonic_mean

from cluster.core.types import Micros, NodeId
from cluster.telemetry.queries.node_settings import find_policy
from cluster.telemetry.view import ClusterView


def expect_delays(view: ClusterView, at_us: Micros, origin: NodeId) -> tuple[Micros, ...]:
    """Return when 1, 2, 3 and so on nodes should have a rumor that starts at `at_us`, by the settings of that time."""
    assert view.lab is not None, "the lab has started"
    tuning = view.tuning_at(at_us)
    interval_us = view.lab.gossip_interval_us if tuning is None else tuning.interval_us
    if any(each.setting == "interval_us" for each in view.places.settings):
        interval_us = round(harmonic_mean([find_policy(view, node).gossip.interval_us for node in view.nodes]))
    delays_us = _compute_delays(len(view.nodes), (tuning or view.lab).fanout, interval_us)
    trips_us = sorted(view.zones.one_way_us(origin, node) for node in view.nodes)
    return tuple(delay_us + trip_us for delay_us, trip_us in zip(delays_us, trips_us, strict=False))


@lru_cache(maxsize=8)
def _compute_delays(node_count: int, fanout: int, interval_us: Micros) -> tuple[Micros, ...]:
    contacts_per_pair = 2 * min(1, max(1, fanout) / max(1, node_count - 1))  # in one round
    waits = (interval_us / (contacts_per_pair * held * (node_count - held)) for held in range(1, node_count))
    return tuple(map(round, accumulate(waits, initial=0.0)))
