"""Keeps a replica of the stock counter in each shop. A shop sells from its own replica and syncs it afterwards.

The counter is a CRDT (conflict-free replicated data type), so a shop can change it without contacting its peer, the
other shop. There are two kinds (see `counters.py`):

- A PN-counter (broken variant) only counts additions and sales. With one unit left, both shops can sell that unit.
- A bounded counter (fixed variant) divides the stock into rights.

Process args:
    exchange_ms: The interval between syncs.

Settings:
    saves: When the counter is persisted: with every sale ("each_sale"), or only with a sync ("each_exchange").

Settings for a PN-counter:
    local_check: "on" stops sales when the local replica shows no stock.
    tells: What a sync sends: the whole counter ("state"), or the number of new sales ("news").

Settings for a bounded counter:
    rights_transfer: "on" lets a shop that has run out of rights request more from its peer.
    reclaim: With "when_silent", a shop takes over its peer's rights if a request for rights gets no response.
"""

import asyncio
from typing import Any

import msgspec

from scenarios.incidents.convergence.pn_counter_oversell.counters import BoundedCounter, PnCounter
from scenarios.incidents.convergence.pn_counter_oversell.shop_database import ShopDatabase
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, Handler, OutcomeUnknown, RequestNotSent, RpcClient


class Replica[CounterT: (PnCounter, BoundedCounter)]:
    """One shop's replica of the stock counter. `initial_counter` is used only if the database has no saved state."""

    def __init__(self, process: Process, database: ShopDatabase, initial_counter: CounterT) -> None:
        self.name = process.name
        self.sync_count = 0
        self._process = process
        self._database = database
        self._peer = RpcClient(process.socket_path(process.args["peer"]))
        self._saved_state = database.load_counter()
        self.counter: CounterT = (
            initial_counter
            if self._saved_state is None
            else msgspec.json.decode(self._saved_state, type=type(initial_counter))
        )
        if self._saved_state is not None:
            process.trace("stock.restored", stock=self.counter.value)

    @property
    def peer_handlers(self) -> dict[str, Handler]:
        """The RPC handlers for the peer shop."""
        return {"merge": self.merge_peer_state}

    async def sync_forever(self) -> None:
        """Sync with the peer periodically. A failed attempt is recorded in the trace and otherwise ignored."""
        while True:
            try:
                await self._sync_once()
                self.sync_count += 1
            except OutcomeUnknown, RequestNotSent:
                # The next sync retries, although this one may have been delivered. Merging a whole counter twice is
                # harmless, but adding the same sales twice (`tells=news`) is not.
                self._process.trace("sync.failed", peer=self._process.args["peer"])
            await asyncio.sleep(self._process.args["exchange_ms"] / 1_000)

    async def merge_peer_state(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Merge the peer's state and respond with the result."""
        self._merge_state(args["state"])
        return OK, self._encode_state()

    async def _sync_once(self) -> None:
        self._merge_state((await self._call_peer("merge", **self._encode_state())).body["state"])

    async def _call_peer(self, method: str, **args: Any) -> Any:
        """Call the peer shop. Raise `OutcomeUnknown` or `RequestNotSent` if it does not respond."""
        return await self._peer.call(method, self._process.args["patience_ms"], **args)

    def _encode_state(self) -> dict[str, Any]:
        return {"state": msgspec.to_builtins(self.counter)}

    def _merge_state(self, state: Any) -> None:
        stock_before = self.counter.value
        self._update_and_save(self.counter.merge(msgspec.convert(state, type(self.counter))))
        if self.counter.value != stock_before:
            self._process.trace("stock.merged", before=stock_before, stock=self.counter.value)

    def _update_and_save(self, counter: CounterT) -> None:
        self.counter = counter
        state = msgspec.json.encode(counter)
        if state != self._saved_state:
            self._database.save_counter(state)
            self._saved_state = state

    def _record_sale(self, order: str, decremented_counter: CounterT) -> None:
        """Replace the counter with its state after a sale. With `saves=each_sale`, persist it with the order."""
        self.counter = decremented_counter
        self._process.trace("stock.sold", order=order, stock=decremented_counter.value)
        if self._process.setting("saves") == "each_sale":
            # Persist before the customer gets a response, so that a crash cannot restore sold units.
            self._saved_state = msgspec.json.encode(decremented_counter)
            self._database.confirm_order(order, self._saved_state)


class PnCounterReplica(Replica[PnCounter]):
    """A replica backed by a PN-counter. Only the shop's local view of the stock limits its sales."""

    _acked_sales = 0  # local sales that the peer has acknowledged

    async def sell(self, order: str) -> bool:
        if self._process.setting("local_check") == "on" and self.counter.value <= 0:
            return False
        self._record_sale(order, self.counter.decrement(self.name))
        return True

    async def read_stock(self) -> dict[str, Any]:
        return {"stock": self.counter.value, "may_sell": max(0, self.counter.value), "exchanges": self.sync_count}

    @property
    def peer_handlers(self) -> dict[str, Handler]:
        return {**super().peer_handlers, "add_up": self.add_sales}

    async def add_sales(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Subtract the new sales that the peer reports (`tells=news`). A repeated report subtracts them again."""
        self._update_and_save(self.counter.decrement(args["shop"], args["sold"]))
        return OK, {}

    async def _sync_once(self) -> None:
        if self._process.setting("tells") == "state":
            await super()._sync_once()
            return
        sold = self.counter.decrements.get(self.name, 0) - self._acked_sales
        await self._call_peer("add_up", shop=self.name, sold=sold)
        self._acked_sales += sold


class BoundedCounterReplica(Replica[BoundedCounter]):
    """A replica backed by a bounded counter (escrow). The shop sells only units that it has rights to."""

    async def sell(self, order: str) -> bool:
        if self.counter.available_rights(self.name) == 0 and self._process.setting("rights_transfer") == "on":
            await self._request_rights()
        decremented = self.counter.decrement(self.name)
        if decremented is not None:
            self._record_sale(order, decremented)
        return decremented is not None

    async def read_stock(self) -> dict[str, Any]:
        return {
            "stock": self.counter.value,
            "may_sell": self.counter.available_rights(self.name),
            "exchanges": self.sync_count,
        }

    @property
    def peer_handlers(self) -> dict[str, Handler]:
        return {**super().peer_handlers, "lend": self.grant_rights}

    async def _request_rights(self) -> None:
        """Request more rights from the peer."""
        try:
            self._merge_state((await self._call_peer("lend", to=self.name)).body["state"])
        except OutcomeUnknown, RequestNotSent:  # if the transfer did happen, the next sync delivers it
            if self._process.setting("reclaim") == "when_silent":
                self._take_over_rights(self._process.args["peer"])

    def _take_over_rights(self, peer: str) -> None:
        """Take over the peer's last known rights. This is unsafe: the peer may be running and spending them."""
        units = self.counter.available_rights(peer)
        updated = self.counter.transfer_rights(peer, self.name, units)
        assert updated is not None
        if units:
            self._process.trace("quota.reclaimed", peer=peer, units=units)
        self._update_and_save(updated)

    async def grant_rights(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Transfer half of the local rights, rounded up, to the peer. The transfer is persisted before the response."""
        updated = self.counter.transfer_rights(
            self.name, args["to"], (self.counter.available_rights(self.name) + 1) // 2
        )
        assert updated is not None
        self._update_and_save(updated)
        return OK, self._encode_state()
