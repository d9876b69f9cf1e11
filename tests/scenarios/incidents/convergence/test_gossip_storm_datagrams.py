"""The Unix datagram sockets of the gossip-storm incident."""

import asyncio
import tempfile
from contextlib import closing
from pathlib import Path

from cluster.core.gossip.messages import Digest, Syn
from scenarios.incidents.convergence.gossip_storm.datagrams import GossipSocket


async def test_message_near_the_datagram_limit_arrives():
    message = Syn(tuple(Digest(f"n{number}", 1, 1, 1) for number in range(1_500)))  # about 15 KB
    received = asyncio.Queue()
    with (
        tempfile.TemporaryDirectory(prefix="fl-", dir="/tmp") as folder,
        closing(GossipSocket(Path(folder), "a", print)) as sender,
        closing(GossipSocket(Path(folder), "b", lambda *datagram: received.put_nowait(datagram))),
    ):
        sender.send([("b", message)])
        assert sender.lost_count == 0
        async with asyncio.timeout(30):
            assert await received.get() == ("a", message)
