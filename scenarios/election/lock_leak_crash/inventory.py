"""The inventory service: it lists unsold units and keeps a ledger of holds, sales, releases and rejections.

Runs as the process `inventory` in the lock-leak-crash incident, in which a crashed checkout worker leaves its stock
reservations locked.

A hold is a worker's reservation of one unit, stored as a Redis key (see `holds.py`). This process is the same in both
variants. It records every sale that is requested; only the holds prevent selling a unit twice.

A record is durable before the response is sent, and a worker reports the end of its hold before deleting the key. Each
hold's interval in the ledger therefore starts after the key was set and ends before the worker deletes it.

Process args: `skus` (the number of products), `units` (the units per product).
"""

from __future__ import annotations

from typing import Any

from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, serve

ALREADY_SOLD = 409  # the unit is already sold
END_REASONS = ("released", "lost", "reaped")


async def main(process: Process) -> None:
    inventory = Inventory(
        round(process.args["skus"]), round(process.args["units"]), Ledger.open(process.ledger_path, process.tasks)
    )
    methods = {name: getattr(inventory, name) for name in ("stock", "held", "sell", "end", "refuse")}
    await serve(process.socket_path(process.name), methods, process.tasks)
    await process.serve_forever()


class Inventory:
    """The inventory's RPC handlers for workers."""

    def __init__(self, skus: int, units: int, ledger: Ledger) -> None:
        self._unsold = {
            f"sku{sku}": [f"sku{sku}.u{unit}" for unit in range(1, units + 1)] for sku in range(1, skus + 1)
        }
        self._ledger = ledger

    async def stock(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Return a product's unsold units, including those that are held."""
        return OK, {"units": self._unsold[args["sku"]]}

    async def held(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Record a new hold. Respond with 409 if the unit was sold in the meantime."""
        if args["unit"] not in self._unsold[_sku(args["unit"])]:
            return ALREADY_SOLD, {}
        return await self._record("held", args)

    async def sell(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Record a sale, even if the unit was already sold."""
        unsold = self._unsold[_sku(args["unit"])]
        if args["unit"] in unsold:
            unsold.remove(args["unit"])
        return await self._record("sold", args)

    async def end(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Record that a hold ended without a sale. `how` is one of `END_REASONS`."""
        assert args["how"] in END_REASONS
        return await self._record(args["how"], args)

    async def refuse(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Record that a purchase was rejected because no unit could be held."""
        await self._ledger.append(
            "refused", sku=args["sku"], purchase=args["purchase"], left=len(self._unsold[args["sku"]])
        )
        return OK, {}

    async def _record(self, kind: str, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        await self._ledger.append(kind, unit=args["unit"], owner=args["owner"], purchase=args.get("purchase", ""))
        return OK, {}


def _sku(unit: str) -> str:
    return unit.partition(".")[0]
