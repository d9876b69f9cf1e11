"""Fits the updates that a peer needs into one gossip message, as in the Scuttlebutt protocol.

If the message is too small for all deltas, the peer's most outdated copies are updated first, and the rest wait for a
later round. Space for heartbeats is reserved before keys are added, so large keys cannot starve failure detection.
"""

from cluster.core.gossip.messages import Delta, Digest, KeyValue
from cluster.core.gossip.state import EndpointState

NODE_ID_BYTES_MAX = 16
# Upper bounds on encoded sizes: a node name, integers of nine bytes, and framing.
DELTA_HEAD_BYTES_MAX = NODE_ID_BYTES_MAX + 64  # a delta without its keys
KEY_FRAME_BYTES_MAX = 24  # one key of a delta, without the bytes of its name and value

# A candidate for a delta: (the local copy, the digest of the peer's copy). The digest is None if the peer needs it all.
Offer = tuple[EndpointState, Digest | None]


def pack_deltas(offers: list[Offer], mtu_bytes: int) -> tuple[Delta, ...]:
    """Build at most one delta per offer. Leave out the offers and keys that do not fit in `mtu_bytes`."""
    budget = mtu_bytes
    deltas_max = max(1, budget // DELTA_HEAD_BYTES_MAX)
    if len(offers) > deltas_max or any(
        digest is None or digest.max_version < endpoint.max_version for endpoint, digest in offers
    ):
        offers = sorted(offers, key=_offer_priority)[:deltas_max]
    budget -= len(offers) * DELTA_HEAD_BYTES_MAX
    deltas: list[Delta] = []
    has_sent_key = False  # at least one key is always sent, so that a small MTU cannot stop progress
    for endpoint, peer_digest in offers:
        start = 0 if peer_digest is None else endpoint.start_version_for(peer_digest)
        if start >= endpoint.max_version:
            deltas.append(endpoint.heartbeat_delta())
            continue
        keys, cost = _keys_within_budget(endpoint.newer_than(start), budget, has_sent_key)
        budget = budget - cost
        has_sent_key = has_sent_key or bool(keys)
        truncated = bool(endpoint.keys) and (keys[-1].version if keys else start) < _last_version(endpoint)
        deltas.append(
            Delta(
                endpoint.node,
                endpoint.generation,
                endpoint.heartbeat,
                endpoint.gc_version,
                keys,
                start,
                endpoint.max_version,
                truncated,
            )
        )
    return tuple(deltas)


def _offer_priority(offer: Offer) -> tuple[bool, int, int]:
    """Return a sort key that puts first the offers for which the peer's copy is missing or furthest behind."""
    endpoint, digest = offer
    if digest is None:
        return (False, -endpoint.max_version, -endpoint.heartbeat)
    return (True, digest.max_version - endpoint.max_version, digest.heartbeat - endpoint.heartbeat)


def _last_version(endpoint: EndpointState) -> int:
    """Return the version of the most recently written key in a copy."""
    return next(reversed(endpoint.keys.values())).version


def _keys_within_budget(entries: list[KeyValue], budget: int, has_sent_key: bool) -> tuple[tuple[KeyValue, ...], int]:
    """Return the longest prefix of `entries` that fits in `budget` bytes, and its size.

    If the message has no key yet (`has_sent_key` is False), the first entry is included regardless of its size.
    """
    cost = 0
    for count, entry in enumerate(entries):
        size = len(entry.key.encode()) + len(entry.value.encode()) + KEY_FRAME_BYTES_MAX
        if cost + size > budget and (has_sent_key or count):
            return tuple(entries[:count]), cost
        cost += size
    return tuple(entries), cost
