"""The shoppers: each purchase is sent to a checkout worker at its scheduled time, on its own connection.

Runs as the process `shopper`.

The traffic is the same whether the incident runs with its bug or with the fix.

Process args:
    purchases: The workload. Each item has `id`, `sku` (the product), `worker`, `at` (its start, in ticks) and
        `checkout` (its duration, in ticks).
    tick_ms: The length of a tick.
"""

import asyncio
from typing import Any

from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, OutcomeUnknown, RequestNotSent, RpcClient


async def main(process: Process) -> None:
    await process.wait_for_start()
    start_s = asyncio.get_running_loop().time()
    async with asyncio.TaskGroup() as shoppers:
        for purchase in process.args["purchases"]:
            shoppers.create_task(
                _send_purchase(process, purchase, start_s + purchase["at"] * process.args["tick_ms"] / 1_000)
            )
    process.trace("shopper.done")


async def _send_purchase(process: Process, purchase: dict[str, Any], due_s: float) -> None:
    await asyncio.sleep(due_s - asyncio.get_running_loop().time())
    value = {"purchase": purchase["id"], "sku": purchase["sku"], "worker": purchase["worker"]}
    index = process.history.invoke("purchase", value)
    worker = RpcClient(process.socket_path(purchase["worker"]))
    try:
        response = await worker.call(
            "purchase", purchase=purchase["id"], sku=purchase["sku"], checkout=purchase["checkout"]
        )
    except RequestNotSent as error:
        process.history.fail(index, "purchase", {**value, "error": str(error)})
        return
    except OutcomeUnknown as error:
        process.history.info(index, "purchase", str(error))
        return
    finally:
        worker.close()
    if response.status == OK:
        process.history.ok(index, "purchase", {**value, **response.body})
    else:
        process.history.fail(index, "purchase", {**value, "status": response.status})
