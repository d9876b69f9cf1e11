"""A minimal NTP-style time server and its client.

Runs as the process `timed`. The incident's fixed variant uses the server to correct clock skew.

The client assumes that the server read its clock halfway between the request and the response.
"""

import asyncio
from typing import Any

from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, RpcClient, serve

POLL_INTERVAL_S = 0.25


async def main(process: Process) -> None:
    async def now(_args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        return OK, {"wall_us": process.wall_us()}

    await serve(process.socket_path(process.name), {"now": now}, process.tasks)
    await process.serve_forever()


async def measure_offset_us(process: Process, server: RpcClient) -> int:
    """Estimate how far the process's clock is ahead of the server's, in microseconds."""
    sent_us = process.wall_us()
    response = await server.call_until_answered("now")
    return (sent_us + process.wall_us()) // 2 - int(response.body["wall_us"])


async def poll_clock_offset(process: Process, server_name: str, on_offset: Any) -> None:
    """Poll the server forever and pass each measured offset to the `on_offset` callback."""
    caller = RpcClient(process.socket_path(server_name))
    while True:
        on_offset(await measure_offset_us(process, caller))
        await asyncio.sleep(POLL_INTERVAL_S)
