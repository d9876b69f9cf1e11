"""An in-process `Kv` on the real state machine, with one member, no log and no network.

The next `lost_answers` writes take effect but raise `OutcomeUnknown`.
"""

from cluster.core.errors import OutcomeUnknown
from cluster.core.kv import span
from cluster.core.kv.ops import (
    Command,
    Compare,
    Delete,
    KeyValue,
    Put,
    Range,
    Reply,
    Txn,
    TxnResponse,
    TxnStep,
    encode_command,
)
from cluster.core.kv.store import COMMAND, Store
from scenarios.backends.etcd.interface import Deleted, Page, PutResult, TxnResult


class MemoryKv:
    def __init__(self) -> None:
        self._store = Store()
        self.lost_answers = 0

    async def get(self, key: str) -> KeyValue | None:
        return self._store.find(key)

    async def range(self, first: str, end: str | None, limit: int = 1_000) -> tuple[KeyValue, ...]:
        body = self._store.read_page(Range(first, end, limit), 1_000_000).body
        assert isinstance(body, Page)
        return body.items

    async def prefix(self, prefix: str, limit: int = 1_000) -> tuple[KeyValue, ...]:
        return await self.range(*span.of_prefix(prefix), limit)

    async def put(self, key: str, value: str, lease: int = 0) -> int:
        return self._write(Put(key, value, lease)).revision

    async def delete(self, key: str) -> bool:
        there = self._store.find(key) is not None
        self._write(Delete(key))
        return there

    async def txn(
        self, compares: tuple[Compare, ...], then: tuple[TxnStep, ...], otherwise: tuple[TxnStep, ...] = ()
    ) -> TxnResult:
        body = self._write(Txn(compares, then, otherwise)).body
        assert isinstance(body, TxnResponse)
        return TxnResult(body.succeeded, tuple(_step(reply) for reply in body.replies))

    async def grant(self, ttl_ms: float) -> int:
        raise NotImplementedError

    async def keep_alive(self, lease: int) -> bool:
        raise NotImplementedError

    async def revoke(self, lease: int) -> bool:
        raise NotImplementedError

    async def close(self) -> None: ...

    def _write(self, command: Command) -> Reply:
        reply = self._store.apply(self._store.applied + 1, 1, COMMAND, encode_command(command))
        assert reply.outcome == "ok", reply.error
        if self.lost_answers:
            self.lost_answers -= 1
            raise OutcomeUnknown("the answer was lost")
        return reply


def _step(reply: Reply) -> PutResult | Deleted | Page:
    return reply.body if isinstance(reply.body, Deleted | Page) else PutResult(reply.revision)
