"""A simulated client that periodically removes old data, so that the store does not grow without bound in a long run.

The workload's clients regularly move on to a fresh key generation. In each *round*, the housekeeper deletes the keys of
old generations and compacts the store's revision history. This keeps snapshots small and restarts fast.

Invariants:
- The housekeeper has its own random stream, so it does not affect a run that ends before its first round.
- A generation is deleted only when it has been out of use for a full round.
"""

from typing import TYPE_CHECKING

from cluster.core.kv.ops import Compact, DeleteRange, Operation, Reply, Scan
from cluster.core.policy import ClientPolicy
from cluster.core.types import MS, SECOND, Micros
from cluster.sim.workload.clients import Client
from cluster.sim.workload.hot_keys import generation_prefix

if TYPE_CHECKING:
    from cluster.sim.world import World

# The time between two rounds, enough for a few thousand writes. Most runs end before the first round.
HOUSEKEEPING_INTERVAL_US: Micros = 120 * SECOND
# How many generations are kept before the one that was current in the previous round. They must not be deleted yet,
# because the linearizability checker still tracks their keys.
GENERATIONS_KEPT = 8
_CLIENT_NUMBER = 999  # cannot clash with other clients' ids, which are a small number plus a multiple of 1,000
_BEFORE_ALL_KEYS = "\0"  # no key has this prefix, so a scan returns only the current revision
_THINK_US: Micros = 20 * MS


class Housekeeper(Client):
    """In each round, deletes old keys, reads the current revision, and compacts up to it."""

    def __init__(self, world: World) -> None:
        super().__init__(world, _CLIENT_NUMBER, _THINK_US)
        self._revision = 0  # the revision to compact at; 0 until it has been read
        self._generation = self._previous_generation = 0  # the key generations of the last two rounds
        self._removed_before = 0  # the keys of earlier generations have been deleted
        self.rounds = 0

    def _retry_policy(self) -> ClientPolicy:
        """Return the default retry policy. These operations are idempotent, so the store need not deduplicate them."""
        return self._world.policy.client

    def _choose_operation(self) -> Operation:
        if self._first_kept_generation > self._removed_before:
            return DeleteRange(generation_prefix(0), generation_prefix(self._first_kept_generation))
        return Compact(self._revision) if self._revision else Scan(_BEFORE_ALL_KEYS, 1)

    @property
    def _first_kept_generation(self) -> int:
        """The generation before which all keys may be deleted."""
        return self._previous_generation - GENERATIONS_KEPT

    def on_finished(self, operation: Operation, reply: Reply) -> None:
        """Schedule the next operation of this round, or the next round.

        A failed deletion or compaction is not retried, because a later round covers the same data.
        """
        if isinstance(operation, Compact):
            self._revision = 0
            self.rounds += reply.outcome == "ok"
            self._previous_generation, self._generation = self._generation, self._world.hot_keys.key_generation
            self._world.call_later(HOUSEKEEPING_INTERVAL_US, self.start_next_operation, None)
            return
        if isinstance(operation, DeleteRange):
            self._removed_before = self._first_kept_generation
        else:
            self._revision = reply.revision if reply.outcome == "ok" else 0
        super().on_finished(operation, reply)
