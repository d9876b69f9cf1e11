"""A slow fraud check, which widens the window between acquiring a lock and writing under it.

Runs as the process `fraud`.

This process is the same in the incident's broken and fixed variants.

Process args: `check_ms` (the duration of a check).
"""

import asyncio
from typing import Any

from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, serve


async def main(process: Process) -> None:
    check_s = process.args["check_ms"] / 1_000

    async def check(_args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        await asyncio.sleep(check_s)
        return OK, {"fraud": False}

    await serve(process.socket_path(process.name), {"check": check}, process.tasks)
    await process.serve_forever()
