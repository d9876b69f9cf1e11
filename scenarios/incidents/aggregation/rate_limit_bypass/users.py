"""Two API users: mallory sends just under the limit to each of five gateways, and carol sends light traffic.

Runs as the process `users`.

The traffic is the same with and without the incident's fix. Each user sends to all gateways concurrently, one pipeline
at a time per gateway.

Process args:
    shares: One dict per gateway. `gateway` is the gateway's name, and `mallory` and `carol` are request counts.
    percent: The percentage of those requests to send.
    lasts_ms: The time over which steady traffic is spread.
    carol: Whether carol's requests go to all gateways ("spread") or only to gw2 ("pinned").
    timing: When mallory sends her requests.
        - "steady": At a constant rate.
        - "at_the_edge": One request opens a rate-limit window. Half of the rest follow just before that window ends,
          and the other half just after.
    period_ms: The length of a rate-limit window.
    before_ms: With "at_the_edge", how long before the end of the window the first half is sent.
"""

import asyncio

from scenarios.kit.process import Process
from scenarios.kit.traffic import Traffic, split_into_pipelines

PINNED_GATEWAY = "gw2"
# Requests per pipeline. 27 divides mallory's 999 requests, so every pipeline is full. Five gateways together admit 135
# requests per round of pipelines, which does not divide the limit of 1,000. Gateways that sync only between pipelines
# therefore overshoot the limit, however often they sync.
PIPELINE_SIZE = 27
RequestsByGateway = dict[str, list[str]]  # gateway -> request IDs


async def main(process: Process) -> None:
    args = process.args
    users = UserTraffic(process, Traffic(process, [share["gateway"] for share in args["shares"]]))
    await process.wait_for_start()
    async with asyncio.TaskGroup() as senders:
        carol_requests = users.build_requests("carol")
        if args["carol"] == "pinned":
            carol_requests = _pin_to_one_gateway(carol_requests)
        senders.create_task(users.send_steadily("carol", carol_requests))
        send = users.send_across_boundary if args["timing"] == "at_the_edge" and args["shares"] else users.send_steadily
        senders.create_task(send("mallory", users.build_requests("mallory")))
    process.trace("users.done")


def _pin_to_one_gateway(requests_by_gateway: RequestsByGateway) -> RequestsByGateway:
    return {PINNED_GATEWAY: [request for requests in requests_by_gateway.values() for request in requests]}


class UserTraffic:
    """Builds the users' requests and sends them to the gateways."""

    def __init__(self, process: Process, traffic: Traffic) -> None:
        self._args = process.args
        self._traffic = traffic

    def build_requests(self, user: str) -> RequestsByGateway:
        """Return the IDs of the requests that a user sends to each gateway."""
        shares = {share["gateway"]: round(share[user] * self._args["percent"] / 100) for share in self._args["shares"]}
        return {
            gateway: [f"{user}-{gateway}-{number:03}" for number in range(1, count + 1)]
            for gateway, count in shares.items()
        }

    async def send_steadily(self, user: str, requests_by_gateway: RequestsByGateway) -> None:
        """Send the requests at a constant rate over `lasts_ms`."""
        await self._send(user, requests_by_gateway, self._args["lasts_ms"])

    async def send_across_boundary(self, user: str, requests_by_gateway: RequestsByGateway) -> None:
        """Send half of the requests just before a window boundary and half just after it."""
        clock = asyncio.get_running_loop().time
        first_gateway = next(iter(requests_by_gateway))
        window_start_s = clock()
        await self._traffic.send(first_gateway, user, [requests_by_gateway[first_gateway].pop(0)])
        window_end_s = clock() + self._args["period_ms"] / 1_000
        await asyncio.sleep(window_start_s + (self._args["period_ms"] - self._args["before_ms"]) / 1_000 - clock())
        await self._send(
            user, {gateway: requests[: len(requests) // 2] for gateway, requests in requests_by_gateway.items()}, 0.0
        )
        await asyncio.sleep(window_end_s - clock())
        await self._send(
            user, {gateway: requests[len(requests) // 2 :] for gateway, requests in requests_by_gateway.items()}, 0.0
        )

    async def _send(self, user: str, requests_by_gateway: RequestsByGateway, duration_ms: float) -> None:
        async with asyncio.TaskGroup() as senders:
            for gateway, requests in requests_by_gateway.items():
                senders.create_task(
                    self._traffic.send_steadily(
                        gateway, user, split_into_pipelines(requests, PIPELINE_SIZE), duration_ms
                    )
                )
