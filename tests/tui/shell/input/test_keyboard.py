"""Dispatch of screen keys and unbound keys."""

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


def test_unbound_key_returns_false() -> None:
    bench = Bench()
    assert not bench.keyboard.press("f12")
    assert bench.keyboard.press("q")
    assert bench.dashboard.left
