"""A client's requests to gateways, in pipelines: many are sent before the first is answered, as HTTP allows.

Law 1: each request is sent once. What certainly did not reach a gateway is sent when there is one; of what was sent and not answered
nobody knows, and the history says so.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

from scenarios.kit.calls import OK, Answer, Caller, Undecided, Unreached
from scenarios.kit.process import Process

PIPELINE = 25
_RETRY_S = 0.05


class Traffic:
    """Of one process, whoever it stands for."""

    def __init__(self, process: Process, gateways: Iterable[str]) -> None:
        self._process = process
        self._gateways = {name: Caller(process.socket_of(name)) for name in gateways}

    async def send(self, gateway: str, user: str, requests: list[str]) -> None:
        """One pipeline, until it is known what became of it, or that nobody will know."""
        value = {"gateway": gateway, "user": user}
        history = self._process.history
        index = history.invoke("send", {**value, "requests": requests})
        try:
            answer = await self._send_until_reached(gateway, user, requests)
        except Undecided as silence:
            history.info(index, "send", str(silence))
            return
        if answer.status == OK:
            history.ok(index, "send", {**value, **answer.body})
        else:
            history.info(index, "send", "no response from the upstream service")

    async def send_steadily(self, gateway: str, user: str, parts: list[list[str]], lasts_ms: float) -> None:
        """One pipeline after the other, evenly over that time. Who had to wait for an answer goes on at the same pace: what he could not
        send meanwhile would be a burst.
        """
        clock = asyncio.get_running_loop().time
        due_s = clock()
        for part in parts:
            await asyncio.sleep(due_s - clock())
            await self.send(gateway, user, part)
            due_s = max(due_s + lasts_ms / 1_000 / len(parts), clock())

    async def _send_until_reached(self, gateway: str, user: str, requests: list[str]) -> Answer:
        while True:
            try:
                at_ms = (
                    self._process.wall_us() / 1_000
                )  # a client says what time it is; whether that is believed is the gateway's business
                return await self._gateways[gateway].call("send", user=user, requests=requests, at_ms=at_ms)
            except Unreached:
                await asyncio.sleep(_RETRY_S)


def pipelines(requests: list[str], size: int = PIPELINE) -> list[list[str]]:
    """So many of them at a time, in their order."""
    return [requests[at : at + size] for at in range(0, len(requests), size)]
