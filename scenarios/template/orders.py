"""The order service: creates an order for each request."""

from typing import Any

from scenarios.kit import rpc
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process


async def main(process: Process) -> None:
    # The ledger records side effects. The oracle reads it after the run.
    ledger = Ledger.open(process.ledger_path, process.tasks)
    order_by_key: dict[str, str] = {}

    async def create_order(request: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        # The [[fault]] table in incident.toml pauses the process at this line.
        await process.failpoint("order.before_create")

        # A live setting can change at any time, so read it for each request.
        if process.setting("idempotency_keys") == "on" and request["key"] in order_by_key:
            process.trace("order.deduplicated", cart=request["cart"])
            return rpc.OK, {"order": order_by_key[request["key"]]}

        order = f"order-{ledger.count + 1}"
        order_by_key[request["key"]] = order
        await ledger.append(
            "created",
            order=order,
            cart=request["cart"],
            customer=request["customer"],
            caller=request["caller"],  # a drill shows `caller` and `request` as the request ID
            request=request["request"],
        )
        return rpc.OK, {"order": order}

    await rpc.serve(process.socket_path(process.name), {"create_order": create_order}, process.tasks)
    await process.serve_forever()
