"""The measurement of scheduling delays, on a fake machine clock."""

import asyncio
from types import SimpleNamespace

import pytest

from cluster.clock.lab_clock import REAL_TIME_SPEED, LabClock, LabClockWriter
from cluster.core.types import MS, SECOND
from cluster.processes import scheduling_delay


@pytest.mark.parametrize(
    ("cpu_s", "speed", "later_speed", "delay_us"),
    [
        pytest.param(0.0, REAL_TIME_SPEED, None, 750 * MS, id="idle"),
        pytest.param(0.5, REAL_TIME_SPEED, None, 250 * MS, id="working"),
        pytest.param(0.9, REAL_TIME_SPEED, None, 0, id="busy"),
        pytest.param(0.0, 0, None, 0, id="frozen"),
        pytest.param(0.0, REAL_TIME_SPEED // 4, REAL_TIME_SPEED, 0, id="slow motion ends"),
    ],
)
async def test_delay_excludes_own_work_and_time_control(monkeypatch, cpu_s, speed, later_speed, delay_us):
    clock = LabClockWriter()
    clock.set_speed(speed, 0)

    async def oversleep(_):
        if later_speed:
            clock.set_speed(later_speed, MS)

    monkeypatch.setattr(scheduling_delay, "now_us", iter([0, SECOND]).__next__)
    monkeypatch.setattr(scheduling_delay, "time", SimpleNamespace(thread_time=iter([0, cpu_s]).__next__))
    monkeypatch.setattr(scheduling_delay, "asyncio", SimpleNamespace(sleep=oversleep))
    assert await scheduling_delay.sleep_and_measure_delay(0.25, clock) == delay_us


async def test_every_stall_is_emitted_but_few_short_delays(monkeypatch):
    delays_ms = [5, 4, 3, 2, 900, 200, 6, 1, 1]

    async def measure(*_):
        if not delays_ms:
            raise asyncio.CancelledError
        return delays_ms.pop(0) * MS

    monkeypatch.setattr(scheduling_delay, "sleep_and_measure_delay", measure)
    events = []
    with pytest.raises(asyncio.CancelledError):
        await scheduling_delay.report_delays("n1", LabClock(), events.append)
    assert [event.delay_us // MS for event in events] == [5, 4, 2, 900, 200, 6, 1]
