"""The service behind the gateways. It serves every request that reaches it, with or without the fix.

Runs as the process `downstream`.

This process writes one ledger record per request, before it responds. The oracle learns from it which requests were
admitted.
"""

import asyncio
from typing import Any

from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, serve


async def main(process: Process) -> None:
    ledger = Ledger.open(process.ledger_path, process.tasks)

    async def handle_requests(args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        user = args["user"]
        gateway = args["gateway"]
        requests = args["requests"]
        await asyncio.gather(
            *(ledger.append("served", user=user, gateway=gateway, request=request) for request in requests)
        )
        return OK, {"served": len(requests)}

    await serve(process.socket_path(process.name), {"serve": handle_requests}, process.tasks)
    await process.serve_forever()
