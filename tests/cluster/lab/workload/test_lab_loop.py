"""A client's event loop runs on lab time."""

import asyncio
import selectors
from collections.abc import Coroutine

import pytest

from cluster.clock.lab_clock import REAL_TIME_SPEED, LabClockWriter
from cluster.clock.monotonic import now_us
from cluster.core.types import MS, SECOND
from cluster.lab.workload import lab_loop


def lived_us(clock: LabClockWriter, life: Coroutine[object, object, None]) -> int:
    """Return the elapsed time on the machine's clock."""
    began_us = now_us()
    with asyncio.Runner(loop_factory=lambda: lab_loop.LabLoop(clock)) as runner:
        runner.run(life)
    return now_us() - began_us


async def nobody_answers() -> None:
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(asyncio.get_running_loop().create_future(), 0.05)


def test_timeout_lasts_four_times_as_long_at_quarter_speed(monkeypatch: pytest.MonkeyPatch) -> None:
    waits_s = []
    select = selectors.DefaultSelector.select

    def record_wait(selector, timeout):
        waits_s.append(timeout)
        return select(selector, timeout)

    monkeypatch.setattr(selectors.DefaultSelector, "select", record_wait)
    clock = LabClockWriter()
    clock.set_speed(REAL_TIME_SPEED // 4, now_us())
    assert lived_us(clock, nobody_answers()) >= 200 * MS
    assert max(waits_s) <= 0.2


def test_timeout_does_not_expire_during_a_freeze(monkeypatch: pytest.MonkeyPatch) -> None:
    clock, stood_us = LabClockWriter(), 0
    monkeypatch.setattr(lab_loop, "now_us", lambda: now_us() + stood_us)

    def stand() -> None:
        """Simulate a freeze as a stopped process sees it: the machine's clock jumps."""
        nonlocal stood_us
        clock.set_speed(0, lab_loop.now_us())
        stood_us += 14 * SECOND
        clock.set_speed(REAL_TIME_SPEED, lab_loop.now_us())

    async def life() -> None:
        loop = asyncio.get_running_loop()
        answer: asyncio.Future[str] = loop.create_future()
        loop.call_soon(stand)
        loop.call_later(0.01, answer.set_result, "in time")
        assert await asyncio.wait_for(answer, 10) == "in time"

    assert lived_us(clock, life()) < 10 * SECOND
