"""The inventory service: it lists unsold units and keeps a ledger of holds, sales, releases and rejections.

Runs as the process `inventory`.

The inventory behaves the same in the incident's broken and fixed variants. It never rejects a sale, so only the holds
prevent a unit from being sold twice.

In the ledger, a hold starts after its Redis key was set, and ends before the worker deletes the key. To ensure this,
the worker reports the end of the hold first, and the inventory makes each record durable before it responds.

Process args: `skus` (the number of products), `units` (the units per product).
"""

from typing import Any

from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, Handler, serve

ALREADY_SOLD = 409  # the unit is already sold
# Why a hold ended without a sale:
# - "released": The worker released the hold on SIGTERM.
# - "lost": The worker found that it no longer owned the hold.
# - "reaped": Another worker released the hold, because its owner had stopped sending heartbeats.
HOLD_END_REASONS = ("released", "lost", "reaped")


async def main(process: Process) -> None:
    inventory = Inventory(
        round(process.args["skus"]), round(process.args["units"]), Ledger.open(process.ledger_path, process.tasks)
    )
    methods: dict[str, Handler] = {
        "stock": inventory.list_unsold_units,
        "held": inventory.record_hold,
        "sell": inventory.record_sale,
        "end": inventory.record_hold_end,
        "refuse": inventory.record_rejection,
    }
    await serve(process.socket_path(process.name), methods, process.tasks)
    await process.serve_forever()


class Inventory:
    """The inventory's RPC handlers for workers."""

    def __init__(self, product_count: int, units_per_product: int, ledger: Ledger) -> None:
        self._unsold = {
            f"sku{sku}": [f"sku{sku}.u{unit}" for unit in range(1, units_per_product + 1)]
            for sku in range(1, product_count + 1)
        }
        self._ledger = ledger

    async def list_unsold_units(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Return a product's unsold units, including those that are held."""
        return OK, {"units": self._unsold[args["sku"]]}

    async def record_hold(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Record a new hold. Respond with 409 if the unit was sold in the meantime."""
        if args["unit"] not in self._unsold[_product_of(args["unit"])]:
            return ALREADY_SOLD, {}
        return await self._append_to_ledger("held", args)

    async def record_sale(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Record a sale, even if the unit was already sold."""
        unsold = self._unsold[_product_of(args["unit"])]
        if args["unit"] in unsold:
            unsold.remove(args["unit"])
        return await self._append_to_ledger("sold", args)

    async def record_hold_end(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Record that a hold ended without a sale. `args["how"]` is one of `HOLD_END_REASONS`."""
        assert args["how"] in HOLD_END_REASONS
        return await self._append_to_ledger(args["how"], args)

    async def record_rejection(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Record that a purchase was rejected because no unit could be held."""
        await self._ledger.append(
            "refused", sku=args["sku"], purchase=args["purchase"], left=len(self._unsold[args["sku"]])
        )
        return OK, {}

    async def _append_to_ledger(self, kind: str, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        await self._ledger.append(kind, unit=args["unit"], owner=args["owner"], purchase=args.get("purchase", ""))
        return OK, {}


def _product_of(unit: str) -> str:
    """Return the product (SKU) of a unit: "sku3" for "sku3.u1"."""
    return unit.partition(".")[0]
