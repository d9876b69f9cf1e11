"""The keys of the Phi screen, the tuning prompt, and the parts of the dashboard that follow a tuning."""

import pytest

from cluster.telemetry import events as e
from cluster.telemetry.fold import fold_all
from tests.tui.modes.lab.test_controller import Bench
from tests.tui.sample_heartbeats import MS, at, conviction, report, tuned, view_of
from tests.tui.sample_raft_gossip import cut, healthy, spread
from tui.modes.lab.panes import narrator
from tui.modes.lab.panes.detector.pair import selected_pair
from tui.modes.lab.panes.gossip.epidemic import expect_delays
from tui.modes.lab.panes.situations.settings import EFFECT_OF_TOLERANCE, EFFECT_OF_TUNING
from tui.modes.lab.reducer import describe_undo
from tui.modes.lab.state import LabState


@pytest.mark.parametrize(
    ("keys", "sent"),
    [
        (("right",), ["tune threshold 12"]),
        (("left",), ["tune threshold 4"]),
        (("up", "right"), ["tune detector normal"]),
        (("up", "left"), []),
        (("down", "right"), ["tune acceptable-pause 500ms"]),
        (("up", "up", "right", "up", "left", "u"), ["tune interval 250ms", "tune fanout 2", "undo"]),
    ],
)
def test_arrows_send_the_neighbouring_value(keys: tuple[str, ...], sent: list[str]) -> None:
    bench = Bench(view_of([]))
    bench.press("s", *keys)
    assert bench.dashboard.sent == sent


def test_prompt_shows_the_value_that_the_lab_reports() -> None:
    bench = Bench(view_of([]))
    bench.press("s", "right")
    assert "[8]" in bench.store.ui.prompt.label
    bench.store.replace_cluster_view(view_of([tuned(100, threshold=9.5)]))
    assert " 8 [9.5] 12 " in bench.store.ui.prompt.label


def test_e_opens_the_command_line_for_the_field() -> None:
    bench = Bench(view_of([]))
    bench.press("s", "down", "e")
    assert (bench.store.ui.prompt.kind, bench.store.ui.prompt.value) == (":", "tune acceptable-pause ")


def test_read_only_client_cannot_open_the_prompt() -> None:
    bench = Bench(view_of([]), observer=True)
    bench.press("s")
    assert bench.store.ui.prompt is None


def test_keys_select_the_pair_and_the_peer_is_the_fault_target() -> None:
    bench = Bench(view_of([]))
    bench.press("7")
    pairs = []
    for key in ("down", "down", "greater_than_sign", "left"):
        bench.press(key)
        pairs.append(selected_pair(bench.store.view, bench.store.ui))
    assert pairs == [("n1", "n2"), ("n2", "n3"), ("n1", "n3"), ("n2", "n3")]
    bench.press("g", "enter", "a")
    assert bench.dashboard.sent == ["pause n3 3s"]
    assert not bench.store.ui.mode_state(LabState).observer_node


def test_undo_names_the_newer_of_tuning_and_fault() -> None:
    tuning = tuned(2000, by="you", threshold=12.0)
    sides = (("n2", "n3"), ("n1",))
    assert describe_undo(view_of([*cut(at(1000), 1, *sides), tuning]), "you").text == "tune threshold 12"
    assert describe_undo(view_of([tuning, *cut(at(3000), 1, *sides)]), "you").text.startswith("partition")
    assert not describe_undo(view_of([tuning]), "another client")


@pytest.mark.parametrize(
    ("values", "effect"),
    [
        ({"threshold": 12.0}, EFFECT_OF_TOLERANCE[0]),
        ({"acceptable_pause_us": 0}, EFFECT_OF_TOLERANCE[1]),
        ({"fanout": 1}, EFFECT_OF_TUNING["fanout"][1]),
        ({"timeout_us": 2000 * MS}, "This setting does not affect the detector in use (akka)."),
    ],
)
def test_narrator_explains_a_tuning_for_a_few_seconds(values: dict[str, object], effect: str) -> None:
    leader = healthy(3, 3).nodes["n3"].state
    view = view_of([report(100, 0), leader])
    now_ms = (view.now_us - at(0)) // MS
    view = fold_all(view, [tuned(now_ms, **values)])
    assert narrator.current_sentence(view)[0].endswith(effect)
    assert effect not in narrator.current_sentence(fold_all(view, [e.SupervisorTick(at(now_ms + 6000), 0)]))[0]


def test_newer_fault_replaces_the_narration_of_a_tuning() -> None:
    tuning = tuned(1000, threshold=12.0)
    assert narrator.overrides_screen_narration(view_of([tuning]))
    assert not narrator.overrides_screen_narration(view_of([tuning, *cut(at(2000), 1, ("n2", "n3"), ("n1",))]))


def test_rumour_keeps_the_settings_with_which_it_started() -> None:
    view = spread(view_of([tuned(100, fanout=1, interval_us=500 * MS)]), {1: [("n1", "n3")]})
    before = expect_delays(view, view.rumours[-1].began_us, "n1")
    view = fold_all(view, [tuned(5000, fanout=5)])
    assert expect_delays(view, view.rumours[-1].began_us, "n1") == before != expect_delays(view, view.now_us, "n1")


def test_following_a_suspicion_does_not_move_the_fault_target() -> None:
    bench = Bench(view_of([]))
    bench.press("7")
    bench.store.apply_events((conviction(1000, "n2", "n3"),))
    assert selected_pair(bench.store.view, bench.store.ui) == ("n2", "n3")
    assert bench.press("g", "enter").sent == ["pause n1 3s"]
