"""Two API users: mallory sends just under the limit to each of five gateways, and carol sends light traffic.

Runs as the process `users` in the rate-limit-bypass incident, in which five API gateways each enforce a rate limit
separately.

The traffic is the same in both variants. Each user sends to all gateways concurrently, one pipeline (a batch of
requests) at a time per gateway.

Process args:
    shares: The workload: the number of requests that `mallory` and `carol` send to each `gateway`.
    percent: The percentage of the workload to send.
    lasts_ms: The time over which steady traffic is spread.
    carol: "spread" over all gateways, or "pinned" to gw2.
    timing: "steady", or "at_the_edge". In the latter, mallory opens a window of `period_ms` with one request, sends
        half of the rest `before_ms` before the window ends, and the other half after it ends.
"""

from __future__ import annotations

import asyncio

from scenarios.kit.process import Process
from scenarios.kit.traffic import Traffic, split_into_pipelines

PINNED_GATEWAY = "gw2"
# 27 divides 999, so every pipeline is full, but no multiple of 5 * 27 equals the limit. A gateway that syncs only
# between pipelines therefore admits too many requests, however often it syncs.
PIPELINE_SIZE = 27
RequestsByGateway = dict[str, list[str]]  # gateway -> request IDs


async def main(process: Process) -> None:
    args = process.args
    users = Users(process, Traffic(process, [share["gateway"] for share in args["shares"]]))
    await process.wait_for_start()
    async with asyncio.TaskGroup() as senders:
        carol_requests = users.requests_by_gateway("carol")
        if args["carol"] == "pinned":
            carol_requests = _pin_to_one_gateway(carol_requests)
        senders.create_task(users.send_steadily("carol", carol_requests))
        send = users.send_across_boundary if args["timing"] == "at_the_edge" and args["shares"] else users.send_steadily
        senders.create_task(send("mallory", users.requests_by_gateway("mallory")))
    process.trace("users.done")


def _pin_to_one_gateway(by_gateway: RequestsByGateway) -> RequestsByGateway:
    return {PINNED_GATEWAY: [request for requests in by_gateway.values() for request in requests]}


class Users:
    """Builds the users' requests and sends them to the gateways."""

    def __init__(self, process: Process, traffic: Traffic) -> None:
        self._args = process.args
        self._traffic = traffic

    def requests_by_gateway(self, user: str) -> RequestsByGateway:
        """Return the IDs of the requests that a user sends to each gateway."""
        shares = {share["gateway"]: round(share[user] * self._args["percent"] / 100) for share in self._args["shares"]}
        return {
            gateway: [f"{user}-{gateway}-{number:03}" for number in range(1, count + 1)]
            for gateway, count in shares.items()
        }

    async def send_steadily(self, user: str, by_gateway: RequestsByGateway) -> None:
        """Send the requests at a constant rate over `lasts_ms`."""
        await self._send(user, by_gateway, self._args["lasts_ms"])

    async def send_across_boundary(self, user: str, by_gateway: RequestsByGateway) -> None:
        """Send half of the requests just before a window boundary and half just after it."""
        clock = asyncio.get_running_loop().time
        first_gateway = next(iter(by_gateway))
        window_start_s = clock()
        await self._traffic.send(first_gateway, user, [by_gateway[first_gateway].pop(0)])
        window_end_s = clock() + self._args["period_ms"] / 1_000
        await asyncio.sleep(window_start_s + (self._args["period_ms"] - self._args["before_ms"]) / 1_000 - clock())
        await self._send(
            user, {gateway: requests[: len(requests) // 2] for gateway, requests in by_gateway.items()}, 0.0
        )
        await asyncio.sleep(window_end_s - clock())
        await self._send(
            user, {gateway: requests[len(requests) // 2 :] for gateway, requests in by_gateway.items()}, 0.0
        )

    async def _send(self, user: str, by_gateway: RequestsByGateway, duration_ms: float) -> None:
        async with asyncio.TaskGroup() as senders:
            for gateway, requests in by_gateway.items():
                senders.create_task(
                    self._traffic.send_steadily(
                        gateway, user, split_into_pipelines(requests, PIPELINE_SIZE), duration_ms
                    )
                )
