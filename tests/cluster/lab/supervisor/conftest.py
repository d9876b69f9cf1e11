"""Fixtures: live labs that stop after the test, and virtual time for labs with fake processes."""

import asyncio
import time
from collections.abc import AsyncIterator
from math import ceil

import pytest

from tests.cluster.lab.supervisor.labs import Labs


@pytest.fixture
async def labs() -> AsyncIterator[Labs]:
    labs = Labs()
    yield labs
    await labs.close()


@pytest.fixture
async def virtual_time(monkeypatch: pytest.MonkeyPatch) -> None:
    """Stop the monotonic clock, and advance it to the next timer whenever the event loop would wait."""
    loop = asyncio.get_running_loop()
    select = loop._selector.select
    now_us = time.monotonic_ns() // 1_000

    def skip_wait(timeout_s):
        nonlocal now_us
        if timeout_s is None:
            return select(None)
        now_us += ceil(timeout_s * 1e6)
        return select(0)

    monkeypatch.setattr(time, "monotonic_ns", lambda: now_us * 1_000)
    monkeypatch.setattr(loop, "time", lambda: now_us / 1e6)
    monkeypatch.setattr(loop._selector, "select", skip_wait)
