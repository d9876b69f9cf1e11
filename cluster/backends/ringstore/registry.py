"""Seed discovery for the ring store. The *seed* is the node that a starting node contacts to join the ring.

The *registry* is a key-value store with one *entry*: a key that names the seed, and that expires unless the seed renews
it. The entry is implemented as a `KvLock`. An *incarnation* is one start of a node's process.

Invariants:
- There is one seed at a time. Every node, serving or starting, tries to create the entry if it is missing.
- The entry names one incarnation of a node. A node ignores an entry that names one of its own earlier incarnations.
- While the registry is unreachable, the last known entry stays in effect.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from cluster.backends.etcd.interface import Refused
from cluster.backends.etcd.lock import KvLock
from cluster.backends.etcd.open_client import open_urls
from cluster.backends.ringstore.protocol import SeedRegistry
from cluster.core.errors import EnvironmentFailed, OutcomeUnknown
from cluster.core.types import NodeId, Rng

_SEED_LOCK_NAME = "seed"
_POLLS_PER_TTL = 8


async def follow_seed_registry(
    registry: SeedRegistry, node: NodeId, start_count: int, rng: Rng, on_seed: Callable[[NodeId], None]
) -> None:
    """Keep trying to register `node` as the seed, until cancelled.

    Whenever the registry's entry changes, call `on_seed` with the node that it names. `start_count` is the number of
    times that `node` has started, which identifies its incarnation.
    """
    incarnation = f"{node}.{start_count}"
    last_entry = ""
    lock = None
    while True:
        try:
            lock = lock or KvLock(
                await open_urls(registry.urls, incarnation, rng, timeout_ms=registry.ttl_ms), registry.prefix
            )
            entry = await _renew_or_read_entry(lock, incarnation, registry.ttl_ms)
        except (Refused, OutcomeUnknown, EnvironmentFailed):
            entry = last_entry
        seed = entry.partition(".")[0]
        if entry not in ("", last_entry) and (seed != node or entry == incarnation):
            last_entry = entry
            on_seed(seed)
        await asyncio.sleep(registry.ttl_ms / _POLLS_PER_TTL / 1_000)


async def _renew_or_read_entry(lock: KvLock, incarnation: str, ttl_ms: int) -> str:
    """Renew the entry if it names `incarnation`, or create it if it is missing.

    Return the incarnation that the entry names afterwards, or "" if there is no entry.
    """
    if (
        await lock.extend(_SEED_LOCK_NAME, incarnation, ttl_ms)
        or await lock.acquire(_SEED_LOCK_NAME, incarnation, ttl_ms) is not None
    ):
        return incarnation
    return await lock.holder(_SEED_LOCK_NAME) or ""
