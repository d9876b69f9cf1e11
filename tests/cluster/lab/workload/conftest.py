"""Fixtures: a fake node and a client connected to it."""

from collections.abc import AsyncIterator

import pytest

from cluster.lab.workload.connection import Connection
from tests.cluster.lab.workload.fake_node import SECRET, FakeNode


@pytest.fixture
async def shop() -> AsyncIterator[FakeNode]:
    shop = FakeNode()
    await shop.open()
    yield shop
    shop.close()


@pytest.fixture
async def client(shop: FakeNode) -> AsyncIterator[Connection]:
    client = Connection("c1", shop.port, SECRET)
    yield client
    client.close()
