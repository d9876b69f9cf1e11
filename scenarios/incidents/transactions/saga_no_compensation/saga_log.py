"""The orchestrator's saga log: one key per saga in a replicated key-value store, one transaction per step.

The incident's fix adds the orchestrator, which uses this log to resume sagas after a crash.

Invariants:
- A saga's state is written only if the store still holds the preceding version. If two orchestrators advance the same
  saga, one of them therefore gets `SagaConflict` and stops.
- A write with an unknown outcome is retried or read back before the saga continues.
"""

import asyncio

import msgspec

from cluster.core.errors import FaultlineError, OutcomeUnknown
from scenarios.backends.etcd.interface import Compare, Kv, Put, Refused
from scenarios.incidents.transactions.saga_no_compensation.saga import FINAL_PHASES, Saga

_RETRY_S = 0.05


class SagaConflict(FaultlineError):
    """Another orchestrator has already advanced this saga."""


class SagaLog:
    """Saga states under `prefix`, which separates runs on a shared store.

    The store counts a key's versions from 1 and `Saga.version` counts from 0, so a saga with version 0 is stored in a
    key with version 1.
    """

    def __init__(self, kv: Kv, prefix: str) -> None:
        self._kv = kv
        self._prefix = f"{prefix}saga/"

    async def begin(self, saga: Saga) -> bool:
        """Log a new saga and return True. Return False if it exists, so a duplicate request starts nothing."""
        assert saga.version == 0
        try:
            await self.write(saga)
        except SagaConflict:
            return False
        return True

    async def write(self, saga: Saga) -> None:
        """Write the saga's next state, retrying until it is durable.

        Raise `SagaConflict` if another orchestrator has advanced the saga first.
        """
        key = self._prefix + saga.id
        text = msgspec.json.encode(saga).decode()
        version_matches = Compare(key, "version", "=", saga.version)
        had_unknown_outcome = False
        while True:
            try:
                if (await self._kv.txn((version_matches,), (Put(key, text),))).succeeded:
                    return
                stored = await self._kv.get(key)
                if had_unknown_outcome and stored is not None and stored.value == text:
                    return  # an earlier attempt succeeded, but its response was lost
                raise SagaConflict(f"saga {saga.id} was updated by another writer (expected version {saga.version})")
            except Refused:
                pass  # the write had no effect, so retry
            except OutcomeUnknown:
                had_unknown_outcome = True
            await asyncio.sleep(_RETRY_S)

    async def unfinished(self) -> list[Saga]:
        """Return the sagas to resume after a restart."""
        while True:
            try:
                stored = await self._kv.prefix(self._prefix)
            except Refused:
                await asyncio.sleep(_RETRY_S)
            else:
                sagas = (msgspec.json.decode(item.value, type=Saga) for item in stored)
                return [saga for saga in sagas if saga.phase not in FINAL_PHASES]
