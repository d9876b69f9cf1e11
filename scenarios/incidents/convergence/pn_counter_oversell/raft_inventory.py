"""Stock as a single count in the Raft store, updated by compare-and-set (`inventory=cp`).

Invariants:
- The count and the order's receipt change in one transaction, so an order can be retried safely.
- Without a quorum, a shop can neither sell nor read the stock.
"""

from typing import Any

from scenarios.backends.etcd.interface import Compare, Kv, Put


class RaftInventory:
    """Inventory in the Raft store, under the run's key `prefix`.

    Methods raise `Refused` if a request definitely failed, and `OutcomeUnknown` if it may have taken effect.
    """

    def __init__(self, kv: Kv, prefix: str) -> None:
        self._kv = kv
        self._prefix = prefix
        self._stock_key = f"{prefix}stock"
        self._reads = 0

    async def initialize(self, units: int) -> None:
        """Initialize the stock, unless another shop already has."""
        await self._kv.txn((Compare(self._stock_key, "create", "=", 0),), (Put(self._stock_key, str(units)),))

    async def sell(self, order: str) -> bool:
        """Sell one unit. Return False if the stock is sold out."""
        receipt_key = f"{self._prefix}order/{order}"
        while await self._kv.get(receipt_key) is None:
            entry = await self._kv.get(self._stock_key)
            assert entry is not None
            remaining = int(entry.value) - 1
            if remaining < 0:
                return False
            unchanged = Compare(self._stock_key, "mod", "=", entry.mod_revision)
            await self._kv.txn((unchanged,), (Put(self._stock_key, str(remaining)), Put(receipt_key, "sold")))
        return True

    async def read_stock(self) -> dict[str, Any]:
        """Return the current stock, in the format of `shop.Inventory.read_stock`."""
        entry = await self._kv.get(self._stock_key)
        assert entry is not None
        # `exchanges` counts syncs between the shops. With a shared count, every read is current and counts as a sync.
        self._reads += 1
        return {"stock": int(entry.value), "may_sell": int(entry.value), "exchanges": self._reads}
