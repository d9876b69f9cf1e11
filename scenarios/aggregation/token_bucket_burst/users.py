"""Two users of a payment API: carol pays steadily all the time, mallory for a while, then not at all, and then all at once.

Args: `users` (the workload: `user`, `requests`, and how many of them are a `burst` at the end), `steady_ms` (carol's time), `warm_ms` and
`idle_ms` (mallory's).
"""

from __future__ import annotations

import asyncio

from scenarios.kit.process import Process
from scenarios.kit.traffic import Traffic, pipelines

GATEWAY = "gateway"
STEADY_PIPELINE = 5


async def main(process: Process) -> None:
    traffic = Traffic(process, [GATEWAY])
    await process.go()
    async with asyncio.TaskGroup() as paying:
        for user in process.args["users"]:
            requests = [f"{user['user']}-{number:04}" for number in range(1, user["requests"] + 1)]
            if user["burst"]:
                paying.create_task(
                    _burst(process, traffic, user["user"], requests[: -user["burst"]], requests[-user["burst"] :])
                )
            else:
                steady = pipelines(requests, STEADY_PIPELINE)
                paying.create_task(traffic.send_steadily(GATEWAY, user["user"], steady, process.args["steady_ms"]))


async def _burst(process: Process, traffic: Traffic, user: str, first: list[str], then: list[str]) -> None:
    await traffic.send_steadily(GATEWAY, user, pipelines(first, STEADY_PIPELINE), process.args["warm_ms"])
    await asyncio.sleep(process.args["idle_ms"] / 1_000)
    process.trace("users.burst", user=user)
    async with asyncio.TaskGroup() as sending:
        for part in pipelines(then):
            sending.create_task(traffic.send(GATEWAY, user, part))
