"""The warehouse: it assigns each physical unit to at most one order. The incident's fix does not change it.

Runs as the process `warehouse`.

The warehouse's ledger file records each order as "packed" with its unit, or as "missing" if the stock has run out.

Process args: `units` (the initial stock).
"""

from typing import Any

from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, serve


async def main(process: Process) -> None:
    warehouse = Warehouse(round(process.args["units"]), Ledger.open(process.ledger_path, process.tasks))
    await serve(process.socket_path(process.name), {"pack": warehouse.pack}, process.tasks)
    await process.serve_forever()


class Warehouse:
    """The warehouse's RPC handler and its remaining units."""

    def __init__(self, unit_count: int, ledger: Ledger) -> None:
        self._available_units = [f"unit-{number:02}" for number in range(1, unit_count + 1)]
        self._orders: set[str] = set()
        self._ledger = ledger

    async def pack(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Assign a unit to an order. Repeated requests for the same order are ignored."""
        order = args["order"]
        shop = args["shop"]
        if order not in self._orders:
            self._orders.add(order)
            if self._available_units:
                await self._ledger.append("packed", order=order, shop=shop, unit=self._available_units.pop(0))
            else:
                await self._ledger.append("missing", order=order, shop=shop)
        return OK, {}
