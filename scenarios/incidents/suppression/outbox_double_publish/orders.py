"""The order service: it stores each order and its outbox event in one transaction.

Runs as the process `orders`. The incident's fix does not change this service.

Placing an order is idempotent. The service records which event belongs to which order in its ledger.
"""

from typing import Any

from scenarios.incidents.suppression.outbox_double_publish.outbox import Outbox
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, serve

DATABASE_FILE = "orders.sqlite"


async def main(process: Process) -> None:
    outbox = Outbox(process.work_dir / DATABASE_FILE)
    ledger = await outbox.open_ledger(process)

    async def place(args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        event = f"{process.rng.getrandbits(64):016x}"
        entry = outbox.place(args["order"], args["body"], event)
        if entry.row:
            await entry.append_to(ledger)
        return OK, {"event": entry.line["event"]}

    await serve(process.socket_path(process.name), {"place": place}, process.tasks)
    await process.serve_forever()
