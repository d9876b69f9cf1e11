from itertools import pairwise

import pytest

from tests.tui.virtual_time import VirtualTime
from tui.shell.painting.frame_clock import (
    FPS,
    FPS_AFTER_INPUT,
    FPS_COUNTERS_ONLY,
    FPS_UNFOCUSED,
    KEY_RESULT_WINDOW_S,
    FrameClock,
)


@pytest.fixture
def time() -> VirtualTime:
    return VirtualTime()


def clock(time: VirtualTime, painted: list[float]) -> FrameClock:
    return FrameClock(lambda: painted.append(time.now_s), time)


def test_a_lone_change_is_painted_at_once(time: VirtualTime) -> None:
    painted: list[float] = []
    clock(time, painted).request()
    time.run_s(0.001)
    assert painted == [100.0]


def test_many_changes_share_a_frame(time: VirtualTime) -> None:
    painted: list[float] = []
    frames = clock(time, painted)
    for _ in range(1000):
        frames.request()
        time.run_s(0.001)
    assert FPS - 1 <= len(painted) <= FPS + 1
    gaps = [b - a for a, b in pairwise(painted)]
    assert min(gaps) >= 1 / FPS - 1e-9


def test_counter_updates_are_throttled_without_delaying_events(time: VirtualTime) -> None:
    painted: list[float] = []
    frames = clock(time, painted)
    for _ in range(1000):
        frames.request(counters_only=True)
        time.run_s(0.001)
    assert FPS_COUNTERS_ONLY - 1 <= len(painted) <= FPS_COUNTERS_ONLY + 1
    time.run_s(1)
    frames.request()
    frames.request(counters_only=True)
    time.run_s(0.001)
    before = len(painted)
    frames.request(counters_only=True)
    frames.request()
    frames.request(counters_only=True)
    time.run_s(1 / FPS)
    assert len(painted) == before + 1


def test_no_change_no_frame(time: VirtualTime) -> None:
    painted: list[float] = []
    clock(time, painted)
    time.run_s(60)
    assert painted == []


def test_the_last_change_is_never_lost(time: VirtualTime) -> None:
    painted: list[float] = []
    frames = clock(time, painted)
    frames.request()
    time.run_s(0.01)
    frames.request()  # within the period: must wait, and must come
    time.run_s(1)
    assert len(painted) == 2


def test_frame_rate_drops_while_unfocused(time: VirtualTime) -> None:
    painted: list[float] = []
    frames = clock(time, painted)
    frames.focus(False)
    for _ in range(1000):
        frames.request()
        time.run_s(0.001)
    assert FPS_UNFOCUSED - 1 <= len(painted) <= FPS_UNFOCUSED + 1


def test_key_press_is_painted_before_the_next_telemetry_frame(time: VirtualTime) -> None:
    painted: list[float] = []
    frames = clock(time, painted)
    frames.request()
    time.run_s(0.001)
    frames.request()
    frames.request(from_input=True)
    time.run_s(1 / FPS_AFTER_INPUT + 0.001)
    assert len(painted) == 2
    assert painted[1] - painted[0] <= 1 / FPS_AFTER_INPUT + 0.002
    time.run_s(1)
    assert len(painted) == 2, "the slot that was waited for is not painted a second time"


def test_result_of_a_key_press_is_painted_early(time: VirtualTime) -> None:
    painted: list[float] = []
    frames = clock(time, painted)
    frames.request(from_input=True)
    time.run_s(0.001)
    frames.request()
    frames.request_for_response()
    time.run_s(1 / FPS_AFTER_INPUT + 0.001)
    assert len(painted) == 2
    assert painted[1] - painted[0] <= 1 / FPS_AFTER_INPUT + 0.002


def test_event_without_a_key_press_uses_the_normal_rate(time: VirtualTime) -> None:
    painted: list[float] = []
    frames = clock(time, painted)
    frames.request(from_input=True)
    time.run_s(KEY_RESULT_WINDOW_S + 0.001)
    for _ in range(1000):
        frames.request_for_response()
        time.run_s(0.001)
    assert FPS - 1 <= len(painted) - 1 <= FPS + 1


def test_urgent_event_is_painted_at_the_input_rate(time: VirtualTime) -> None:
    painted: list[float] = []
    frames = clock(time, painted)
    frames.request()
    time.run_s(0.001)
    frames.request_for_response()
    frames.request_for_response(urgent=True)
    time.run_s(1)
    assert len(painted) == 2
    assert painted[1] - painted[0] <= 1 / FPS_AFTER_INPUT + 0.002


def test_a_stopped_clock_paints_no_more(time: VirtualTime) -> None:
    painted: list[float] = []
    frames = clock(time, painted)
    frames.request()
    frames.stop()
    time.run_s(1)
    assert painted == []


def test_key_repeats_share_frames_and_the_last_is_painted_promptly(time: VirtualTime) -> None:
    painted: list[float] = []
    frames = clock(time, painted)
    for _ in range(30):
        frames.request(from_input=True)
        time.run_s(1 / 30)
    released_s = time.now_s - 1 / 30
    time.run_s(1)
    assert len(painted) <= FPS + 2
    assert painted[0] == 100.0
    assert painted[-1] - released_s <= 1 / FPS
