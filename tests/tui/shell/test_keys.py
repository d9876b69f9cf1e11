import pytest

from cluster.commands import BY_STORED_NAME, parse
from tests.tui.builders import MODES, SCREENS, keys_in_scope
from tui.shell.action import Action
from tui.state import UiState

ARMED = UiState()
DISARMED = UiState(armed=False)
OBSERVER = UiState(observer=True)
REPLAY = UiState(mode="REPLAY", observer=True)
FILLING = {"T": "n1,n2", "sides": "n1 | rest", "seconds": 3, "workload": "on"}


@pytest.mark.parametrize("action", [a for a in MODES.actions if a.command], ids=lambda a: a.name)
def test_every_action_template_parses(action: Action) -> None:
    parse(action.command.format_map(FILLING))


@pytest.mark.parametrize("ui", [ARMED, OBSERVER], ids=["operator", "observer"])
def test_no_key_is_bound_twice(ui: UiState) -> None:
    keys = [key for action in keys_in_scope(ui) if action.role != "replay" for key in action.keys]
    # `end` jumps to the newest line, or to the end of a recording. No other key is declared twice for one role.
    assert sorted(keys) == sorted(set(keys))


def test_replay_keys_take_precedence_over_lab_keys() -> None:
    assert MODES.for_key("space", REPLAY) is MODES.by_name["play"]
    assert MODES.for_key("space", ARMED) is MODES.by_name["mark"]


@pytest.mark.parametrize(
    ("ui", "name"),
    [
        (UiState(), "disk"),
        (REPLAY, "up"),
        (UiState(screen="incidents"), "up"),
        (UiState(screen="run"), "up"),
        (UiState(screen="timeline"), "up"),
    ],
)
def test_k_moves_up_where_the_disk_key_is_unavailable(ui: UiState, name: str) -> None:
    action = MODES.for_key("k", ui)
    assert action is not None
    assert action.name == name


def test_danger_comes_from_the_verb_under_any_spelling() -> None:
    assert MODES.by_name["crash"].danger == BY_STORED_NAME["crash"].danger == "residue"
    assert MODES.by_name["create-partition"].danger == BY_STORED_NAME["cut"].danger != "none"


def test_disarmed_keyboard_allows_safe_actions() -> None:
    allowed = {a.name for a in MODES.actions if a.role == "operator" and a.is_allowed(DISARMED)}
    assert {"heal", "heal-all", "undo", "restart"} <= allowed
    assert not allowed & {"create-partition", "isolate", "pause", "crash", "degrade", "clock", "disk", "reset"}


def test_disarmed_keys_are_still_listed() -> None:
    assert MODES.by_name["crash"] in MODES.offered_actions(DISARMED)


@pytest.mark.parametrize("ui", [OBSERVER, REPLAY], ids=["observer", "recording"])
def test_observer_has_no_key_that_sends_a_command(ui: UiState) -> None:
    assert [a.name for a in MODES.offered_actions(ui) if a.role == "operator"] == []
    assert MODES.for_key("x", ui) is None


def test_each_screen_has_a_digit_and_other_digits_are_unbound() -> None:
    assert {digit: MODES.for_key(digit, ARMED).name for digit in SCREENS} == SCREENS  # type: ignore[union-attr]
    tab_keys = {key for mode in MODES.modes for action in mode.actions if action.scope == "tabs" for key in action.keys}
    assert {digit for digit in "0123456789" if MODES.for_key(digit, ARMED) is not None} <= tab_keys
