"""Keys that only change the screen, and those that mean nothing."""

from __future__ import annotations

from tests.tui.modes.lab.test_controller import Bench
from tui.state import SCREENS


def test_each_digit_opens_its_screen() -> None:
    bench = Bench(screen="raft")
    seen = {}
    for digit in SCREENS:
        bench.press(digit)
        seen[digit] = bench.store.ui.screen
    assert seen == {
        **SCREENS,
        "4": "gossip",
        "5": "gossip",
    }  # the app opens the timeline, and this bench has no incidents
    assert bench.dashboard.opened == ["timeline"]
    assert bench.dashboard.said == ["incidents are not available in this session"]


def test_a_key_that_means_nothing_says_so_to_its_caller() -> None:
    bench = Bench()
    assert not bench.keyboard.press("f12")
    assert bench.keyboard.press("q")
    assert bench.dashboard.left
