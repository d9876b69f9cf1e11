"""The origin server behind the CDN edge. It is the same in the incident's broken and fixed variants.

Runs as the process `origin`.

This process writes one ledger record per batch of pipelined requests, before it responds. The oracle learns from it
which requests were admitted.
"""

from typing import Any

from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, serve


async def main(process: Process) -> None:
    ledger = Ledger.open(process.ledger_path, process.tasks)

    async def handle_requests(args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        await ledger.append("served", user=args["user"], requests=args["requests"])
        return OK, {"served": len(args["requests"])}

    await serve(process.socket_path(process.name), {"serve": handle_requests}, process.tasks)
    await process.serve_forever()
