"""The application's pool loses no connection when a waiting request is cancelled."""

import asyncio

import pytest

from scenarios.drill.servers.orders.pool import Pool
from tests.scenarios.drill.servers.virtual_time import pass_virtual_time, run_in_virtual_time


@pytest.mark.parametrize("order", ["release cancel", "cancel release", "cancel wait release"])
def test_connection_passes_a_cancelled_request_and_reaches_the_next(order):
    async def run():
        pool = Pool(1)
        assert await pool.acquire(10)
        cancelled, following = (asyncio.create_task(pool.acquire(10)) for _ in range(2))
        await pass_virtual_time(1)
        assert pool.queued == 2
        for step in order.split():
            if step == "release":
                pool.release()
            elif step == "cancel":
                cancelled.cancel()
            else:
                await asyncio.wait([cancelled])
        assert await following
        assert cancelled.cancelled()
        pool.release()
        assert (pool.in_use, pool.queued) == (0, 0)

    run_in_virtual_time(run())
