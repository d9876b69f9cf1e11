"""Sends the traffic of the cms-collateral incident, in which a CDN's rate limiter wrongly rejects ordinary visitors.

The limiter counts requests in a Count-Min sketch, a small table in which different clients can share a counter. A
visitor who sends 20 requests can therefore be rejected because another client sent 300.

Four processes run this module, and send the same traffic whether or not the limiter is fixed:
- `visitors` sends the first half of each visitor's few requests.
- `partners` sends the requests of clients that have a higher quota.
- `abusers` sends the requests of clients that exceed the limit.
- `again` sends the second half of each visitor's requests, after the partners have finished.

Process args:
    callers: The workload, which is a list of clients. Each client has an `ip`, a `kind` and a number of `requests`.
    kind: The kind of client that this process simulates: "visitor", "partner" or "abuser".
    part: Which of each client's requests to send: the "first" half, the "second" half, or "all".
    percent: The percentage of the workload to send.
    lasts_ms: The time over which the requests are spread.
"""

import asyncio
from typing import Any

from scenarios.kit.process import Process
from scenarios.kit.traffic import Traffic, split_into_pipelines

EDGE_PROCESS = "edge"
CONCURRENT_SENDERS = 8
# IP addresses are the same in every run, because they determine which clients share a counter. They come from ranges
# reserved for documentation and benchmarking (RFC 5737, RFC 2544).
PARTNER_IP_PREFIX = "203.0.113."
ABUSER_IP_PREFIX = "198.51.100."


def visitor_ip(number: int) -> str:
    """Return a visitor's IP address, counting up from 198.18.0.1 with 250 addresses per /24."""
    return f"198.18.{number // 250}.{number % 250 + 1}"


async def main(process: Process) -> None:
    args = process.args
    traffic = Traffic(process, [EDGE_PROCESS])
    callers = [caller for caller in args["callers"] if caller["kind"] == args["kind"]]
    pipelines = _interleave_pipelines([(caller["ip"], _request_ids(caller, args)) for caller in callers])
    await process.wait_for_start()
    process.trace("callers.begin", kind=args["kind"], callers=len(callers))
    clock = asyncio.get_running_loop().time
    start_s = clock()
    interval_s = args["lasts_ms"] / 1_000 / max(1, len(pipelines))

    async def run_sender(first: int) -> None:
        """Send every `CONCURRENT_SENDERS`-th pipeline on schedule, starting at index `first`."""
        for number in range(first, len(pipelines), CONCURRENT_SENDERS):
            await asyncio.sleep(start_s + number * interval_s - clock())
            await traffic.send(EDGE_PROCESS, *pipelines[number])

    async with asyncio.TaskGroup() as senders:
        for first in range(CONCURRENT_SENDERS):
            senders.create_task(run_sender(first))
    process.trace("callers.done", kind=args["kind"])


def _request_ids(client: dict[str, Any], process_args: dict[str, Any]) -> list[str]:
    """Return the IDs of the requests to send for one client, as selected by the `percent` and `part` args."""
    requests = [
        f"{client['ip']}-{number}" for number in range(1, round(client["requests"] * process_args["percent"] / 100) + 1)
    ]
    half = len(requests) // 2
    return {"first": requests[:half], "second": requests[half:], "all": requests}[process_args["part"]]


def _interleave_pipelines(requests_by_ip: list[tuple[str, list[str]]]) -> list[tuple[str, list[str]]]:
    """Split each client's requests into pipelines, and order them round-robin.

    The result has every client's first pipeline, then every client's second, and so on.
    """
    pipelines = [
        (position, ip, pipeline)
        for ip, requests in requests_by_ip
        for position, pipeline in enumerate(split_into_pipelines(requests))
    ]
    return [(ip, pipeline) for _, ip, pipeline in sorted(pipelines, key=lambda item: item[0])]
