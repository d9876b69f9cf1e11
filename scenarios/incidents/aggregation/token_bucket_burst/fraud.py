"""A fraud service that checks payments one at a time at a fixed rate, and drops them when its queue is full.

Runs as the process `fraud`.

This process is the same in the incident's broken and fixed variants. Requests come from a rate-limiting gateway, which
admits enough of them to overflow the queue only in the broken variant.

Invariants:
- Before responding to a request, the service records in its ledger whether the request was queued or dropped.
- The queue drains by elapsed time, so it keeps draining while the process is idle or delayed.

Process args: `check_ms` (time per check), `queue` (maximum queue length), `look_ms` (interval between queue length
trace events).
"""

import asyncio
from collections import deque
from typing import Any

from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, serve


async def main(process: Process) -> None:
    args = process.args
    ledger = Ledger.open(process.ledger_path, process.tasks)
    clock = asyncio.get_running_loop().time
    queue = FraudCheckQueue(int(args["queue"]), args["check_ms"] / 1_000, clock())

    async def check(call: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        now_s = clock()
        user = call["user"]
        gateway = call["gateway"]
        kinds = ["queued" if queue.enqueue(request, now_s) else "dropped" for request in call["requests"]]
        outcomes = zip(kinds, call["requests"], strict=True)
        await asyncio.gather(
            *(ledger.append(kind, user=user, gateway=gateway, request=request) for kind, request in outcomes)
        )
        return OK, {"served": kinds.count("queued"), "dropped": kinds.count("dropped")}

    async def trace_queue_length() -> None:
        while True:
            process.trace("fraud.queue", waiting=queue.length(clock()))
            await asyncio.sleep(args["look_ms"] / 1_000)

    process.tasks.create_task(trace_queue_length())
    await serve(process.socket_path(process.name), {"serve": check}, process.tasks)
    await process.serve_forever()


class FraudCheckQueue:
    """A bounded queue of payments that are checked one at a time. All times are seconds on the same clock."""

    def __init__(self, capacity: int, check_duration_s: float, now_s: float) -> None:
        self._capacity = capacity
        self._check_duration_s = check_duration_s
        self._queue: deque[str] = deque()
        self._next_completion_s = now_s  # when the current or most recent check completes

    def enqueue(self, request: str, now_s: float) -> bool:
        """Enqueue a request. Return False if the queue is full."""
        if self.length(now_s) >= self._capacity:
            return False
        if not self._queue:
            self._next_completion_s = max(self._next_completion_s, now_s) + self._check_duration_s
        self._queue.append(request)
        return True

    def length(self, now_s: float) -> int:
        """Return the number of unfinished checks, including the one in progress."""
        while self._queue and self._next_completion_s <= now_s:
            self._queue.popleft()
            if self._queue:
                self._next_completion_s += self._check_duration_s
        return len(self._queue)
