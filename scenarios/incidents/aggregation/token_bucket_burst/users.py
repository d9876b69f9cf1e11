"""Two payment API users: carol sends steadily, while mallory sends briefly, goes idle and then sends a burst.

Runs as the process `users`.

The traffic is the same in the incident's broken and fixed variants.

Process args:
    users: The workload. Each item has `user` (a name), `requests` (a count) and `burst` (how many of the requests are
        sent at once at the end).
    steady_ms: The duration of carol's traffic.
    warm_ms, idle_ms: The durations of mallory's initial traffic and of her idle period.
    sends_burst: False in a run without faults, in which mallory stops after her initial traffic.
"""

import asyncio

from scenarios.kit.process import Process
from scenarios.kit.traffic import Traffic, split_into_pipelines

GATEWAY_PROCESS = "gateway"
STEADY_PIPELINE_SIZE = 5  # requests per batch, outside the burst


async def main(process: Process) -> None:
    traffic = Traffic(process, [GATEWAY_PROCESS])
    await process.wait_for_start()
    async with asyncio.TaskGroup() as senders:
        for user in process.args["users"]:
            requests = [f"{user['user']}-{number:04}" for number in range(1, user["requests"] + 1)]
            if user["burst"]:
                senders.create_task(
                    _send_with_burst(
                        process, traffic, user["user"], requests[: -user["burst"]], requests[-user["burst"] :]
                    )
                )
            else:
                pipelines = split_into_pipelines(requests, STEADY_PIPELINE_SIZE)
                senders.create_task(
                    traffic.send_steadily(GATEWAY_PROCESS, user["user"], pipelines, process.args["steady_ms"])
                )


async def _send_with_burst(
    process: Process, traffic: Traffic, user: str, warmup_requests: list[str], burst_requests: list[str]
) -> None:
    """Send `warmup_requests` steadily, stay idle for `idle_ms`, and then send all of `burst_requests` at once."""
    await traffic.send_steadily(
        GATEWAY_PROCESS, user, split_into_pipelines(warmup_requests, STEADY_PIPELINE_SIZE), process.args["warm_ms"]
    )
    if not process.args.get("sends_burst", True):
        return
    await asyncio.sleep(process.args["idle_ms"] / 1_000)
    process.trace("users.burst", user=user)
    async with asyncio.TaskGroup() as senders:
        for pipeline in split_into_pipelines(burst_requests):
            senders.create_task(traffic.send(GATEWAY_PROCESS, user, pipeline))
