"""A client for rate-limiting gateways (`gateway.py`). It sends requests in pipelines.

A pipeline is a batch of one user's requests that is sent in a single RPC call. A request is only an ID string.

Each request is delivered at most once. A pipeline is retried only if it was never sent; one that was sent but got no
response is recorded in the client's operation history with an unknown outcome.
"""

import asyncio
from collections.abc import Iterable

from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, OutcomeUnknown, RequestNotSent, Response, RpcClient

PIPELINE_SIZE = 25  # the default number of requests per pipeline
_RETRY_S = 0.05


class Traffic:
    """One process's connections to the named gateways. It can send on behalf of any number of users."""

    def __init__(self, process: Process, gateways: Iterable[str]) -> None:
        self._process = process
        self._gateways = {name: RpcClient(process.socket_path(name)) for name in gateways}

    async def send(self, gateway: str, user: str, requests: list[str]) -> None:
        """Send one pipeline of request IDs, waiting for the gateway if it is down, and record the outcome."""
        value = {"gateway": gateway, "user": user}
        history = self._process.history
        index = history.invoke("send", {**value, "requests": requests})
        try:
            response = await self._send_until_reached(gateway, user, requests)
        except OutcomeUnknown as error:
            history.info(index, "send", str(error))
            return
        if response.status == OK:
            history.ok(index, "send", {**value, **response.body})
        else:
            history.info(index, "send", "no response from the upstream service")

    async def send_steadily(self, gateway: str, user: str, pipelines: list[list[str]], duration_ms: float) -> None:
        """Send the pipelines one at a time, spread evenly over `duration_ms`.

        A slow response delays all later pipelines. They are not sent faster to catch up, because that would cause a
        burst.
        """
        clock = asyncio.get_running_loop().time
        due_s = clock()
        for part in pipelines:
            await asyncio.sleep(due_s - clock())
            await self.send(gateway, user, part)
            due_s = max(due_s + duration_ms / 1_000 / len(pipelines), clock())

    async def _send_until_reached(self, gateway: str, user: str, requests: list[str]) -> Response:
        """Send a pipeline, retrying for as long as the connection to the gateway fails."""
        while True:
            try:
                # The client reports its own time; the gateway decides whether to trust it.
                at_ms = self._process.wall_us() / 1_000
                return await self._gateways[gateway].call("send", user=user, requests=requests, at_ms=at_ms)
            except RequestNotSent:
                await asyncio.sleep(_RETRY_S)


def split_into_pipelines(requests: list[str], size: int = PIPELINE_SIZE) -> list[list[str]]:
    """Split requests, in order, into pipelines of at most `size`."""
    return [requests[at : at + size] for at in range(0, len(requests), size)]
