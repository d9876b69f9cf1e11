"""The checkout service: submits each cart to the order service, and retries after a timeout."""

import asyncio
from typing import Any

from scenarios.kit.process import Process
from scenarios.kit.rpc import OutcomeUnknown, RequestNotSent, RpcClient

ATTEMPTS_MAX = 10


async def main(process: Process) -> None:
    orders = await RpcClient.connect(process.socket_path("orders"))
    carts = iter(process.args["carts"])

    async def run_worker() -> None:
        for cart in carts:  # the workers share one iterator, so each cart is taken once
            await submit_cart(process, orders, cart)
            await asyncio.sleep(process.args["interval_ms"] / 1000)

    await process.wait_for_start()
    await asyncio.gather(*(run_worker() for _ in range(int(process.args["workers"]))))


async def submit_cart(process: Process, orders: RpcClient, cart: dict[str, Any]) -> None:
    process.trace("cart.submitted", **cart)
    for attempt in range(1, ATTEMPTS_MAX + 1):
        if attempt > 1:
            await asyncio.sleep(process.args["backoff_ms"] / 1000)
            process.trace("request.retry", cart=cart["cart"], attempt=attempt)

        # The history records each request, and then its outcome: ok, fail (no effect) or info (unknown).
        index = process.history.invoke("create_order", cart)
        try:
            response = await orders.call(
                "create_order",
                within_ms=process.args["timeout_ms"],
                key=cart["cart"],  # the idempotency key is the same for every attempt
                caller=process.name,
                request=index,
                **cart,
            )
        except OutcomeUnknown as error:
            process.history.info(index, "create_order", str(error))
        except RequestNotSent as error:
            process.history.fail(index, "create_order", {**cart, "error": str(error)})
        else:
            process.history.ok(index, "create_order", {**cart, **response.body})
            return
