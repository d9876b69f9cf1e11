"""Who is the seed, as a registry says: an entry in a consensus store that lives no longer than the node it names.

Law 1: there is one at a time. All nodes want to be it, those that serve and those that start; whoever finds no entry makes it.
Law 2: an entry is of one life of a node: what is left of this node's last one names nobody.
Law 3: a registry that does not answer says nothing, and what it said last holds.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from cluster.backends.etcd.lock import KvLock
from cluster.backends.etcd.open_client import open_urls
from cluster.backends.etcd.port import Refused
from cluster.backends.ringstore.protocol import Registry
from cluster.core.errors import EnvironmentFailed, Undecided
from cluster.core.types import Dice, NodeId

_SEED = "seed"
_LOOKS_PER_ENTRY_LIFE = 8  # in the life of an entry


async def follow_seed_registry(
    registry: Registry, node: NodeId, life: int, dice: Dice, named: Callable[[NodeId], None]
) -> None:
    """For as long as the node lives. `named` hears of each other seed."""
    me = f"{node}.{life}"
    known = ""
    lock = None
    while True:
        try:
            lock = lock or KvLock(
                await open_urls(registry.urls, me, dice, timeout_ms=registry.entry_ms), registry.prefix
            )
            entry = await _renew_or_read_entry(lock, me, registry.entry_ms)
        except (Refused, Undecided, EnvironmentFailed):
            entry = known
        seed = entry.partition(".")[0]
        if entry not in ("", known) and (seed != node or entry == me):
            known = entry
            named(seed)
        await asyncio.sleep(registry.entry_ms / _LOOKS_PER_ENTRY_LIFE / 1_000)


async def _renew_or_read_entry(lock: KvLock, me: str, entry_ms: int) -> str:
    """Law 1. "" if it has gone just now."""
    if await lock.extend(_SEED, me, entry_ms) or await lock.acquire(_SEED, me, entry_ms) is not None:
        return me
    return await lock.holder(_SEED) or ""
