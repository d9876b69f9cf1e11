"""The customers: they place the workload's orders with the order service, one at a time.

Runs as the process `shop`. This process is the same with and without the fix.

Process args: `orders` (each with an `id` and the order's payload fields).
"""

from scenarios.kit.process import Process
from scenarios.kit.rpc import RpcClient


async def main(process: Process) -> None:
    orders = await RpcClient.connect(process.socket_path("orders"))
    await process.wait_for_start()
    for order in process.args["orders"]:
        body = {name: value for name, value in order.items() if name != "id"}
        index = process.history.invoke("place", {"order": order["id"], **body})
        response = await orders.call("place", order=order["id"], body=body)
        process.history.ok(index, "place", {"order": order["id"], "event": response.body["event"]})
    process.trace("shop.all_placed")
