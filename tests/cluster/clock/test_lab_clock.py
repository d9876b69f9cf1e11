"""The lab clock freezes and resumes for every process under the supervisor's control, and is monotonic."""

import asyncio
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.clock.lab_clock import REAL_TIME_SPEED, LabClock, LabClockWriter, create_clock_page
from cluster.clock.monotonic import now_us
from cluster.core.types import MS, SECOND

S = SECOND


def test_without_a_shared_page_it_follows_the_machine_clock() -> None:
    assert [LabClock().now(at_us) for at_us in (0, 7, 12 * S)] == [0, 7, 12 * S]


def test_every_reader_sees_freeze_and_resume(tmp_path: Path) -> None:
    create_clock_page(str(tmp_path / "clock"))
    setter = LabClockWriter(str(tmp_path / "clock"))
    reader = LabClock(str(tmp_path / "clock"))
    assert reader.now(5 * S) == 5 * S
    setter.set_speed(0, 10 * S)
    assert [reader.now(at_us) for at_us in (10 * S, 17 * S)] == [10 * S, 10 * S]
    setter.set_speed(REAL_TIME_SPEED, 24 * S)
    assert [reader.now(at_us) for at_us in (24 * S, 25 * S)] == [10 * S, 11 * S]
    setter.set_speed(REAL_TIME_SPEED // 4, 26 * S)
    assert (reader.now(30 * S), reader.to_machine_duration_us(50 * MS)) == (13 * S, 200 * MS)


def test_past_machine_time_converts_to_lab_time(tmp_path: Path) -> None:
    clock = LabClockWriter()
    for second in range(0, 100, 2):
        clock.set_speed(0, second * S)
        clock.set_speed(REAL_TIME_SPEED, (second + 1) * S)
    assert [clock.past_lab_time(at_us) for at_us in (99 * S, 98 * S + 500 * MS, 97 * S + 500 * MS)] == [
        49 * S,
        49 * S,
        48 * S + 500 * MS,
    ]


@given(
    st.lists(
        st.tuples(
            st.integers(0, 3 * S),
            st.sampled_from([0, REAL_TIME_SPEED // 10, REAL_TIME_SPEED // 2, REAL_TIME_SPEED]),
            st.booleans(),
        ),
        max_size=200,
    )
)
def test_monotonic_for_a_process_paused_between_reading_clock_and_page(
    steps: list[tuple[int, int, bool]],
) -> None:
    clock, true_us, looked_us, last_us = LabClockWriter(), 0, 0, 0
    for passed_us, speed, stopped in steps:
        true_us += passed_us
        if not stopped:
            looked_us = true_us
        clock.set_speed(speed, true_us)
        now = clock.now(looked_us)
        assert now >= last_us
        last_us = now


async def test_wait_continues_during_a_freeze() -> None:
    clock = LabClockWriter()
    clock.set_speed(0, now_us())
    answer: asyncio.Future[str] = asyncio.get_running_loop().create_future()
    waiting = asyncio.create_task(clock.wait_for(answer, 20 * MS))
    assert not (await asyncio.wait((waiting,), timeout=0.15))[0], "no time has passed in the lab"
    answer.set_result("late")
    assert await waiting == "late"


async def test_wait_times_out() -> None:
    with pytest.raises(TimeoutError):
        await LabClock().wait_for(asyncio.get_running_loop().create_future(), 5 * MS)
