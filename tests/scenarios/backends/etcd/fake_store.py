"""A fake consensus store with the operations that a lock uses."""

from dataclasses import dataclass, field

from cluster.core.errors import OutcomeUnknown
from scenarios.backends.etcd.interface import Compare, KeyValue, Put, PutResult, TxnResult, TxnStep


@dataclass
class FakeStore:
    """The responses to the calls in `lose` are lost. `done` says whether those calls took effect."""

    keys: dict[str, KeyValue] = field(default_factory=dict)
    leases: set[int] = field(default_factory=set)
    revision: int = 0
    granted: int = 0
    lose: set[str] = field(default_factory=set)
    done: bool = True

    def _lost(self, call: str) -> None:
        if call in self.lose:
            raise OutcomeUnknown(f"{call}: no answer")

    async def get(self, key: str) -> KeyValue | None:
        return self.keys.get(key)

    async def grant(self, ttl_ms: float) -> int:
        self.granted += 1
        self.leases.add(self.granted)
        self._lost("grant")
        return self.granted

    async def txn(
        self, compares: tuple[Compare, ...], then: tuple[TxnStep, ...], otherwise: tuple[TxnStep, ...] = ()
    ) -> TxnResult:
        ((compare,), (put,)) = compares, then
        assert compare == Compare(compare.key, "create", "=", 0)
        assert isinstance(put, Put)
        if "txn" in self.lose and not self.done:
            self._lost("txn")
        if put.key in self.keys:
            return TxnResult(False, ())
        assert put.lease in self.leases
        self.revision += 1
        self.keys[put.key] = KeyValue(put.key, put.value, self.revision, self.revision, 1, put.lease)
        self._lost("txn")
        return TxnResult(True, (PutResult(self.revision),))

    async def keep_alive(self, lease: int) -> bool:
        return lease in self.leases

    async def revoke(self, lease: int) -> bool:
        there = lease in self.leases
        self.leases.discard(lease)
        self.keys = {key: held for key, held in self.keys.items() if held.lease != lease}
        return there
