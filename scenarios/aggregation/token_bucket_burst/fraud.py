"""A fraud service that checks one payment after the other, at a rate of its own: what finds its queue full is dropped.

Law 1: an arrival is in the ledger before anybody hears of it, one line for each request, whatever became of it.
Law 2: the queue is worked off by the clock, also while nobody asks; a process that was held up has not lost the time.

Args: `check_ms`, `queue` (how many wait at most), `look_ms` (how often it tells of its queue).
"""

from __future__ import annotations

import asyncio
from collections import deque
from typing import Any

from scenarios.kit.calls import OK, serve
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process


async def main(process: Process) -> None:
    args = process.args
    ledger = Ledger.open(process.ledger_path, process.tasks)
    clock = asyncio.get_running_loop().time
    checks = Checks(int(args["queue"]), args["check_ms"] / 1_000, clock())

    async def check(asked: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        now_s = clock()
        user = asked["user"]
        gateway = asked["gateway"]
        kinds = ["queued" if checks.take(request, now_s) else "dropped" for request in asked["requests"]]
        lines = zip(kinds, asked["requests"], strict=True)
        await asyncio.gather(
            *(ledger.append(kind, user=user, gateway=gateway, request=request) for kind, request in lines)
        )
        return OK, {"served": kinds.count("queued"), "dropped": kinds.count("dropped")}

    async def tell() -> None:
        while True:
            process.trace("fraud.queue", waiting=checks.waiting(clock()))
            await asyncio.sleep(args["look_ms"] / 1_000)

    process.tasks.create_task(tell())
    await serve(process.socket_of(process.name), {"serve": check}, process.tasks)
    await process.for_ever()


class Checks:
    """The queue, and who works it off. Seconds are those of any one clock."""

    def __init__(self, room: int, check_s: float, now_s: float) -> None:
        self._room = room
        self._check_s = check_s
        self._queue: deque[str] = deque()
        self._done_s = now_s  # when the check that is being made, or the last one, is done

    def take(self, request: str, now_s: float) -> bool:
        """False when there is no room for it."""
        if self.waiting(now_s) >= self._room:
            return False
        if not self._queue:
            self._done_s = max(self._done_s, now_s) + self._check_s
        self._queue.append(request)
        return True

    def waiting(self, now_s: float) -> int:
        """How many are not done yet, the one that is being checked among them."""
        while self._queue and self._done_s <= now_s:
            self._queue.popleft()
            if self._queue:
                self._done_s += self._check_s
        return len(self._queue)
