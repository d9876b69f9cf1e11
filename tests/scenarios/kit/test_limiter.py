"""Tests of the in-memory limiters: a fixed-window example, and both against their definitions."""

import hypothesis
import hypothesis.strategies as st
import pytest

from scenarios.kit import limiter
from scenarios.kit.limiter import FixedWindows, Limit, Limiter, SlidingWindows

LIMIT = Limit(3, 100.0)
# Milliseconds between one request and the next.
PAUSES = st.lists(st.integers(0, 60), max_size=60)


async def passed(counting: Limiter, times: list[float], user: str = "ann") -> list[float]:
    return [at for at in times if await counting.admit(user, at)]


async def test_fixed_window_allows_twice_the_limit_at_a_boundary() -> None:
    times = [0.0, 98, 99, 99, 100, 101, 102, 103]
    assert await passed(FixedWindows(LIMIT), times) == [0.0, 98, 99, 100, 101, 102]
    assert await passed(SlidingWindows(LIMIT), times) == [0.0, 98, 99, 100]


@pytest.mark.parametrize("kind", [FixedWindows, SlidingWindows])
async def test_users_are_counted_separately(kind: type[FixedWindows | SlidingWindows]) -> None:
    counting = kind(LIMIT)
    assert len(await passed(counting, [1.0] * 9)) == 3
    assert len(await passed(counting, [1.0] * 9, "bob")) == 3


@hypothesis.given(PAUSES)
async def test_sliding_window_enforces_the_limit_exactly(
    pauses: list[int],
) -> None:
    times = [float(sum(pauses[:count])) for count in range(1, len(pauses) + 1)]
    counting, before = SlidingWindows(LIMIT), list[float]()
    for at in times:
        room = sum(one > at - LIMIT.period_ms for one in before) < LIMIT.requests
        assert await counting.admit("ann", at) is room
        before += [at] if room else []


@hypothesis.given(PAUSES)
async def test_fixed_window_allows_the_first_requests_of_each_window(pauses: list[int]) -> None:
    times = [float(sum(pauses[:count])) for count in range(1, len(pauses) + 1)]
    let_through, opened = await passed(FixedWindows(LIMIT), times), -LIMIT.period_ms
    windows = list[list[float]]()
    for at in times:
        if at >= opened + LIMIT.period_ms:
            opened = at
            windows.append([])
        windows[-1].append(at)
    assert let_through == [at for window in windows for at in window[: LIMIT.requests]]


@pytest.mark.parametrize("kind", [FixedWindows, SlidingWindows])
async def test_only_expired_users_are_evicted(
    kind: type[FixedWindows | SlidingWindows], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limiter, "USERS_MAX", 2)
    counting = kind(LIMIT)
    await passed(counting, [0.0] * 3, "ann")
    await passed(counting, [90.0] * 3, "bob")
    await passed(counting, [110.0], "eve")
    assert await passed(counting, [120.0] * 2, "bob") == []
    assert len(await passed(counting, [120.0] * 4, "ann")) == 3
