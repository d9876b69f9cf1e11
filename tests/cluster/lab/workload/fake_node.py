"""A real client port without a replica behind it. The test supplies the replies."""

import asyncio

from cluster.core.kv.ops import Reply
from cluster.lab.node.client_port import ClientPort
from cluster.lab.node.inbox import Inbox
from cluster.lab.node.listener import ConnectionRegistry, Identity, InboundConnection
from cluster.lab.node.warning_log import WarningLog

SECRET = b"a secret of this run"


class FakeNode:
    """One node's port."""

    def __init__(self) -> None:
        self.arrived = asyncio.Event()
        self.inbox = Inbox(self.arrived.set)
        self.clients = ClientPort(self.inbox)
        self.complaints = WarningLog(lambda text: None, lambda: 0)
        self.door = ConnectionRegistry(
            Identity("n1", 1, {"n1": 0}, SECRET), {"client": self.clients.open}, self.complaints
        )
        self.server: asyncio.Server | None = None
        self.port = 0

    async def open(self) -> None:
        loop = asyncio.get_running_loop()
        self.server = await loop.create_server(lambda: InboundConnection(self.door), "127.0.0.1", 0)
        self.port = self.server.sockets[0].getsockname()[1]

    async def requests(self, number: int) -> list[tuple[int, object]]:
        """Return the next `number` requests as (token, operation)."""
        taken: list[tuple[int, object]] = []
        async with asyncio.timeout(10):
            while len(taken) < number:
                for batch in self.inbox.take():
                    taken += [(each.token, each.operation) for each in batch.requests]  # type: ignore[union-attr]
                if len(taken) < number:
                    self.arrived.clear()
                    await self.arrived.wait()
        return taken

    def answer(self, token: int, reply: Reply, more: bool = False) -> None:
        self.clients.reply(token, reply, more)
        self.clients.flush()

    def close(self) -> None:
        assert self.server is not None
        self.server.close()
        self.door.close()
