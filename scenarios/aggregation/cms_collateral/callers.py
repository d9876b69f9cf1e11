"""The callers of a content network's edge: visitors who open a few pages, partners with a contract for many, and abusers.

Law 1: addresses are the same in every run: which of them share cells of a sketch follows from nothing else.

They are of networks that documentation and measurements have for themselves (RFC 5737, RFC 2544): nobody is meant.

Args: `callers` (the workload: `ip`, `kind`, `requests`), `kind` (whose requests this process sends), `part` (the "first" half of each
caller's, the "second", or "all"), `percent` (how many of them it sends), `lasts_ms`.
"""

from __future__ import annotations

import asyncio
from typing import Any

from scenarios.kit.process import Process
from scenarios.kit.traffic import Traffic, pipelines

EDGE = "edge"
LANES = 8
PARTNERS = "203.0.113."
ABUSERS = "198.51.100."


def visitor(number: int) -> str:
    """198.18.0.1 and on, 250 to a network."""
    return f"198.18.{number // 250}.{number % 250 + 1}"


async def main(process: Process) -> None:
    args = process.args
    traffic = Traffic(process, [EDGE])
    own = [caller for caller in args["callers"] if caller["kind"] == args["kind"]]
    waiting = _in_turn([(caller["ip"], _requests(caller, args)) for caller in own])
    await process.go()
    process.trace("callers.begin", kind=args["kind"], callers=len(own))
    clock = asyncio.get_running_loop().time
    began_s = clock()
    each_s = args["lasts_ms"] / 1_000 / max(1, len(waiting))

    async def lane(first: int) -> None:
        for number in range(first, len(waiting), LANES):
            await asyncio.sleep(began_s + number * each_s - clock())
            await traffic.send(EDGE, *waiting[number])

    async with asyncio.TaskGroup() as lanes:
        for first in range(LANES):
            lanes.create_task(lane(first))
    process.trace("callers.done", kind=args["kind"])


def _requests(caller: dict[str, Any], args: dict[str, Any]) -> list[str]:
    requests = [
        f"{caller['ip']}-{number}" for number in range(1, round(caller["requests"] * args["percent"] / 100) + 1)
    ]
    half = len(requests) // 2
    return {"first": requests[:half], "second": requests[half:], "all": requests}[args["part"]]


def _in_turn(wanted: list[tuple[str, list[str]]]) -> list[tuple[str, list[str]]]:
    """A pipeline of each caller, then the next one of each."""
    parts = [(turn, ip, part) for ip, requests in wanted for turn, part in enumerate(pipelines(requests))]
    return [(ip, part) for _, ip, part in sorted(parts, key=lambda one: one[0])]
