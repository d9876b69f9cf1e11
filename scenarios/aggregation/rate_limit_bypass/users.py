"""Two users of one API: mallory asks each of the five gateways for almost as much as one user may have, carol for a little.

Law 1: whoever asks a gateway sends it one pipeline after the other, at a steady pace, and asks all gateways at once.

Args: `shares` (the workload: `gateway`, and how many requests `mallory` and `carol` send it), `percent` (how much of it all is sent),
`lasts_ms`, `carol` (spread, or pinned to `gw2`), `timing`; when it is at_the_edge, mallory opens a window, and sends half of the rest
`before_ms` before its end, which is `period_ms` after its beginning, and half after it.
"""

from __future__ import annotations

import asyncio

from scenarios.kit.process import Process
from scenarios.kit.traffic import Traffic, pipelines

PINNED_TO = "gw2"
# Of 999 requests no pipeline is left half full, and five times any number of them is not the limit: a gateway that learns of the others'
# counts between two pipelines, however quickly, lets one through that is too many.
PIPELINE = 27
Dealt = dict[str, list[str]]  # gateway -> requests


async def main(process: Process) -> None:
    args = process.args
    users = Users(process, Traffic(process, [share["gateway"] for share in args["shares"]]))
    await process.go()
    async with asyncio.TaskGroup() as asking:
        asking.create_task(
            users.steadily(
                "carol", _pinned(users.dealt("carol")) if args["carol"] == "pinned" else users.dealt("carol")
            )
        )
        mallory = users.around_the_edge if args["timing"] == "at_the_edge" and args["shares"] else users.steadily
        asking.create_task(mallory("mallory", users.dealt("mallory")))
    process.trace("users.done")


def _pinned(dealt: Dealt) -> Dealt:
    return {PINNED_TO: [request for requests in dealt.values() for request in requests]}


class Users:
    def __init__(self, process: Process, traffic: Traffic) -> None:
        self._args = process.args
        self._traffic = traffic

    def dealt(self, user: str) -> Dealt:
        shares = {share["gateway"]: round(share[user] * self._args["percent"] / 100) for share in self._args["shares"]}
        return {
            gateway: [f"{user}-{gateway}-{number:03}" for number in range(1, count + 1)]
            for gateway, count in shares.items()
        }

    async def steadily(self, user: str, dealt: Dealt) -> None:
        """Over the whole time."""
        await self._send(user, dealt, self._args["lasts_ms"])

    async def around_the_edge(self, user: str, dealt: Dealt) -> None:
        """As somebody does who knows when a window ends."""
        clock = asyncio.get_running_loop().time
        opens = next(iter(dealt))
        opened_s = clock()
        await self._traffic.send(opens, user, [dealt[opens].pop(0)])
        ended_s = clock() + self._args["period_ms"] / 1_000
        await asyncio.sleep(opened_s + (self._args["period_ms"] - self._args["before_ms"]) / 1_000 - clock())
        await self._send(user, {gateway: requests[: len(requests) // 2] for gateway, requests in dealt.items()}, 0.0)
        await asyncio.sleep(ended_s - clock())
        await self._send(user, {gateway: requests[len(requests) // 2 :] for gateway, requests in dealt.items()}, 0.0)

    async def _send(self, user: str, dealt: Dealt, lasts_ms: float) -> None:
        async with asyncio.TaskGroup() as lanes:
            for gateway, requests in dealt.items():
                lanes.create_task(self._traffic.send_steadily(gateway, user, pipelines(requests, PIPELINE), lasts_ms))
