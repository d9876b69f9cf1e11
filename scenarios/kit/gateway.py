"""An API gateway that rate-limits requests and forwards the admitted ones to an upstream service.

An incident's own process module creates the limiters and then awaits `run`. The process argument `service` names the
upstream service's process, which must implement the RPC method `serve(user, gateway, requests)`.

A pipeline is a batch of one user's requests that arrives in a single RPC call.

Invariants:
- Only the limiter decides admission, and the service never sees a rejected request.
- The requests of a pipeline are checked in order and forwarded together.
- At most `PIPELINES_PER_USER_MAX` pipelines per user are checked concurrently. Otherwise a slow limiter would finish
  many pipelines at about the same time, and they would reach the service as one burst. Users never wait for each other.
"""

import asyncio
from collections.abc import Callable
from typing import Any
from weakref import WeakValueDictionary

from scenarios.kit.limiter import Limiter
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, OutcomeUnknown, RequestNotSent, RpcClient, serve

PIPELINES_PER_USER_MAX = 4  # how many of one user's pipelines the limiter checks at the same time
BAD_GATEWAY = 502  # the service did not respond, so the outcome of the forwarded requests is unknown


Clock = Callable[[dict[str, Any]], float]  # a call's arguments -> the time in milliseconds that the limiter uses


async def run(process: Process, limiter: Callable[[], Limiter], clock: Clock | None = None) -> None:
    """Serve the gateway's RPC method `send` until the run ends.

    Args:
        limiter: Returns the current limiter. It is called per pipeline, because a setting may change it at run time.
        clock: Maps a call's arguments to the time in milliseconds for the limiter. Defaults to this process's wall
            clock.
    """
    service = RpcClient(process.socket_path(process.args["service"]))
    gateway = Gateway(process.name, limiter, clock or (lambda _args: process.wall_us() / 1_000), service)
    await serve(process.socket_path(process.name), {"send": gateway.send}, process.tasks)
    await process.serve_forever()


class Gateway:
    """The request handler of a gateway process."""

    def __init__(self, name: str, limiter: Callable[[], Limiter], clock: Clock, service: RpcClient) -> None:
        self._name = name
        self._limiter = limiter
        self._clock = clock
        self._service = service
        # One semaphore per user, kept only while a pipeline holds or awaits it.
        self._user_slots = WeakValueDictionary[str, asyncio.Semaphore]()

    async def send(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Handle a pipeline: `args` has `user` and `requests`, a list of request IDs.

        Return `(status, body)`. The body has the service's response fields, and the number of rejected requests in
        `refused`. The status is `BAD_GATEWAY` if the service did not respond, and `OK` otherwise.
        """
        user = args["user"]
        slots = self._user_slots.setdefault(user, asyncio.Semaphore(PIPELINES_PER_USER_MAX))
        async with slots:
            limiter = self._limiter()
            admitted = [request for request in args["requests"] if await limiter.admit(user, self._clock(args))]
        rejected = {"refused": len(args["requests"]) - len(admitted)}
        if not admitted:
            return OK, rejected
        try:
            response = await self._service.call("serve", user=user, gateway=self._name, requests=admitted)
        except RequestNotSent, OutcomeUnknown:
            return BAD_GATEWAY, rejected
        return OK, {**rejected, **response.body}
