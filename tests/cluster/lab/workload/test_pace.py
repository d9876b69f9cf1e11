"""Operations are scheduled at a steady rate, on a fake clock."""

import asyncio
from itertools import pairwise

import pytest

from cluster.lab.workload.client import CATCH_UP_OPERATIONS, Pacer


def _waits(pace: Pacer, *times_s: float) -> list[float | None]:
    return [None if (wait := pace._reserve_next_start(now)) is None else round(wait, 6) for now in times_s]


def test_operations_are_spaced_by_the_rate() -> None:
    pace = Pacer(10.0)
    pace._reserve_next_start(100.0)  # in step from here on
    due = [100.0 + (pace._reserve_next_start(100.0) or 0.0) for _ in range(5)]
    assert [round(after - before, 6) for before, after in pairwise(due)] == [0.1] * 4


def test_slow_operation_does_not_lower_the_rate() -> None:
    pace = Pacer(10.0)
    pace._due = 100.0
    assert _waits(pace, 100.05) == [0.05]
    assert _waits(pace, 100.25) == [-0.05]  # one operation is late and starts immediately
    assert _waits(pace, 100.25) == [0.05]


def test_catch_up_after_a_stall_is_bounded() -> None:
    pace = Pacer(10.0)
    pace._due = 100.0
    waits = [wait for wait in _waits(pace, *[160.0] * 10) if wait is not None]
    assert sum(wait <= 0 for wait in waits) == CATCH_UP_OPERATIONS + 1
    assert waits[CATCH_UP_OPERATIONS + 1 :] == [round(0.1 * n, 6) for n in range(1, 10 - CATCH_UP_OPERATIONS)]


def test_clients_take_turns_again_after_a_common_stall() -> None:
    paces = [Pacer(10.0, phase=number / 4) for number in range(4)]
    next_waits = [_waits(pace, *[160.01] * (CATCH_UP_OPERATIONS + 2))[-1] for pace in paces]
    assert next_waits == [0.09, 0.015, 0.04, 0.065]


def test_nothing_is_due_at_rate_zero() -> None:
    assert _waits(Pacer(0.0), 100.0, 200.0) == [None, None]


async def test_waiter_at_rate_zero_wakes_on_a_new_rate() -> None:
    pace = Pacer(0.0)
    waiting = asyncio.create_task(pace.wait())
    await asyncio.sleep(0)
    assert not waiting.done()
    pace.set(1_000_000.0)
    async with asyncio.timeout(10):
        await waiting


async def test_rate_change_shortens_or_suspends_a_wait() -> None:
    pace = Pacer(0.000_1)
    pace._due = asyncio.get_running_loop().time()
    waiting = asyncio.create_task(pace.wait())  # in ten thousand seconds
    await asyncio.sleep(0)
    pace.set(0.0)
    await asyncio.sleep(0)
    assert not waiting.done()
    pace.set(1_000_000.0)
    async with asyncio.timeout(10):
        await waiting


@pytest.mark.parametrize("rate", [5.0, 0.0])
def test_setting_the_same_rate_changes_nothing(rate: float) -> None:
    pace = Pacer(rate)
    pace._due = 7.0
    pace.set(rate)
    assert pace._due == 7.0
