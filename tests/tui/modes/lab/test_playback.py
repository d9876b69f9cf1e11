"""The replay keys: play, pause, step, seek and search."""

from cluster.core.types import SECOND
from cluster.telemetry.events import SupervisorTick
from cluster.telemetry.replay.outline import SearchMatches
from tests.tui.builders import MODES
from tests.tui.fake_session import FakePlayback
from tests.tui.modes.lab.test_controller import Bench
from tests.tui.sample_raft_gossip import ZERO, cut, lab, up
from tui.state import UiState


def replay() -> tuple[Bench, FakePlayback]:
    playback = FakePlayback([lab(5, 5), *up(5)])
    bench = Bench(playback.initial, playback, mode="REPLAY", observer=True, paused=True)
    return bench, playback


def running(bench: Bench) -> int:
    return sum(node.process == "up" for node in bench.store.view.nodes.values())


def test_step_and_seek_move_the_position() -> None:
    bench, _ = replay()
    seen = []
    for key in ("right", "right", "left", "shift+right", "end", "shift+left", "home"):
        bench.press(key)
        seen.append(running(bench))
    assert seen == [1, 2, 1, 2, 5, 4, 0]


def test_n_and_capital_n_go_from_chapter_to_chapter_and_to_the_ends() -> None:
    story = [
        lab(5, 5),
        *up(5),
        *cut(ZERO + 9 * SECOND, 1, ("n1",), ("n2", "n3", "n4", "n5")),
        SupervisorTick(ZERO + 12 * SECOND, 1),
    ]
    playback = FakePlayback(story)
    bench = Bench(playback.initial, playback, mode="REPLAY", observer=True, paused=True)
    bench.press("space")
    seen = []
    for key in ("n", "n", "N", "N"):
        bench.press(key)
        seen.append((playback.place, len(bench.store.view.faults)))
    assert seen == [(8, 1), (9, 1), (8, 1), (1, 0)]
    assert bench.store.ui.paused, "one reads what a chapter says"


def test_enter_seeks_to_selected_line() -> None:
    bench, playback = replay()
    bench.press("end", "enter")
    assert bench.dashboard.opened == ["inspect"]
    bench.dashboard.lit = "events"
    bench.press(*["up"] * 20, "enter")
    assert (playback.playback_time_us, bench.store.ui.follow) == (0, True)
    assert bench.dashboard.opened == ["inspect"]


def test_stepped_event_is_shown_until_next_action() -> None:
    bench, _ = replay()
    bench.press("comma")
    assert bench.store.ui.status.text == "event 1 of 6"
    bench.press("full_stop", "full_stop")
    assert bench.store.ui.status.text == "event 3 of 6"
    bench.press("right")
    assert bench.store.ui.status.text == "event 4 of 6"
    bench.press("end")
    assert bench.store.ui.status.text == ""


def test_play_at_end_restarts() -> None:
    bench, playback = replay()
    bench.press("end", "space")
    assert playback.playing
    assert running(bench) == 0


def test_playback_pauses_at_end() -> None:
    bench, playback = replay()
    bench.press("space")
    bench.lab.playback.pause_at_end()
    assert playback.playing
    playback.place = 6
    bench.lab.playback.pause_at_end()
    assert not playback.playing
    assert bench.store.ui.paused
    assert running(bench) == 5, "the view includes every recorded event"


def test_in_a_recording_rumours_are_picked_with_curly_brackets() -> None:
    ui = UiState(mode="REPLAY", observer=True)
    found = [MODES.for_key(key, ui) for key in ("left_square_bracket", "left_curly_bracket")]
    assert [action.name if action else "" for action in found] == ["slower", "older-rumour"]


def test_space_runs_and_pauses_a_recording() -> None:
    bench, playback = replay()
    bench.press("space")
    assert playback.playing
    assert not bench.store.ui.paused
    bench.press("space")
    assert not playback.playing
    assert bench.store.ui.paused


def test_speed_is_clamped() -> None:
    bench, playback = replay()
    bench.press(*["right_square_bracket"] * 20)
    assert playback.speed == bench.store.ui.speed == 10.0
    bench.press(*["left_square_bracket"] * 20)
    assert playback.speed == 0.1


def test_filter_searches_whole_recording() -> None:
    """Matches after the current position count too. Without a filter, no search runs."""
    bench, _ = replay()
    keys = bench.lab.playback
    assert keys is not None
    assert not keys.poll()
    bench.press("slash", *"n3 up", "enter")
    assert keys.poll()
    assert keys.position.matches == SearchMatches((3_000_000,), 1, is_complete=True)
    assert not keys.poll(), "all is found"
    bench.press("slash", "escape")
    assert keys.poll()
    assert keys.position.matches is None
