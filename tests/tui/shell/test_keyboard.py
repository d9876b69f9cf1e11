"""Keys that only change the screen, and those that mean nothing."""

from __future__ import annotations

from tests.tui.builders import SCREENS
from tests.tui.modes.lab.test_controller import Bench


def test_digit_opens_its_lab_screen() -> None:
    bench = Bench(screen="raft")
    for digit in "1236":
        bench.press(digit)
        assert bench.store.ui.screen == SCREENS[digit]


def test_timeline_digit_reports_a_session_without_messages() -> None:
    bench = Bench(screen="raft")
    assert bench.press("4").said == ["no timeline: this session has no messages"]
    assert bench.store.ui.screen == "raft"


def test_a_key_that_means_nothing_says_so_to_its_caller() -> None:
    bench = Bench()
    assert not bench.keyboard.press("f12")
    assert bench.keyboard.press("q")
    assert bench.dashboard.left
