"""The warehouse: twenty units on a shelf, and a ledger of which order got which.

Law 1: a unit goes to one order, whoever sold it. What was sold and is not there is written down as that.

Args: `units`.
"""

from __future__ import annotations

from typing import Any

from scenarios.kit.calls import OK, serve
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process


async def main(process: Process) -> None:
    warehouse = Warehouse(round(process.args["units"]), Ledger.open(process.ledger_path, process.tasks))
    await serve(process.socket_of(process.name), {"pack": warehouse.pack}, process.tasks)
    await process.for_ever()


class Warehouse:
    def __init__(self, units: int, ledger: Ledger) -> None:
        self._shelf = [f"unit-{number:02}" for number in range(1, units + 1)]
        self._orders: set[str] = set()
        self._ledger = ledger

    async def pack(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Once for each order, however often a shop hands it over."""
        order = args["order"]
        shop = args["shop"]
        if order not in self._orders:
            self._orders.add(order)
            if self._shelf:
                await self._ledger.append("packed", order=order, shop=shop, unit=self._shelf.pop(0))
            else:
                await self._ledger.append("missing", order=order, shop=shop)
        return OK, {}
