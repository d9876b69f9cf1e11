from __future__ import annotations

import pytest

from cluster.commands import BY_NAME, parse
from tests.tui.builders import MODES, SCREENS, keys_in_scope
from tui.modes.lab.keys import MENUS
from tui.shell.action import Action
from tui.state import UiState

ARMED = UiState()
DISARMED = UiState(armed=False)
OBSERVER = UiState(observer=True)
REPLAY = UiState(mode="REPLAY", observer=True)
FILLING = {"T": "n1,n2", "sides": "n1 | rest", "seconds": 3, "workload": "on"}


@pytest.mark.parametrize("action", [a for a in MODES.actions if a.text], ids=lambda a: a.name)
def test_every_template_is_a_line_of_the_grammar(action: Action) -> None:
    parse(action.text.format_map(FILLING))


@pytest.mark.parametrize("choice", [c for menu in MENUS.values() for c in menu], ids=lambda c: c.text)
def test_every_choice_of_a_menu_is_a_line_of_the_grammar(choice: object) -> None:
    parse(choice.text.format_map(FILLING))  # type: ignore[attr-defined]


@pytest.mark.parametrize("ui", [ARMED, OBSERVER], ids=["operator", "observer"])
def test_no_key_means_two_things(ui: UiState) -> None:
    keys = [key for action in keys_in_scope(ui) if action.who != "replay" for key in action.keys]
    # `end` is the newest line, and in a recording its end; no other key is declared twice for one seat.
    assert sorted(keys) == sorted(set(keys))


def test_a_recordings_keys_come_before_those_of_a_lab() -> None:
    assert MODES.for_key("space", REPLAY) is MODES.by_name["play"]
    assert MODES.for_key("space", ARMED) is MODES.by_name["mark"]


@pytest.mark.parametrize(
    ("ui", "name"),
    [
        (UiState(), "disk"),
        (REPLAY, "up"),
        (UiState(screen="incidents"), "up"),
        (UiState(screen="run"), "up"),
        (UiState(screen="time"), "up"),
    ],
)
def test_k_goes_up_wherever_there_are_no_disks_to_break(ui: UiState, name: str) -> None:
    action = MODES.for_key("k", ui)
    assert action is not None
    assert action.name == name


def test_danger_comes_from_the_verb_under_any_spelling() -> None:
    assert MODES.by_name["crash"].danger == BY_NAME["crash"].danger == "residue"
    assert MODES.by_name["cut"].danger == BY_NAME["cut"].danger != "none"


def test_a_disarmed_keyboard_keeps_what_cannot_harm() -> None:
    allowed = {a.name for a in MODES.actions if a.who == "operator" and a.allowed(DISARMED)}
    assert {"heal", "heal-all", "undo", "restart"} <= allowed
    assert not allowed & {"cut", "isolate", "pause", "crash", "degrade", "clock", "disk", "reset"}


def test_disarmed_keys_are_still_there_to_be_shown_grey() -> None:
    assert MODES.by_name["crash"] in MODES.offered(DISARMED)


@pytest.mark.parametrize("ui", [OBSERVER, REPLAY], ids=["observer", "recording"])
def test_who_only_looks_has_no_key_that_asks(ui: UiState) -> None:
    assert [a.name for a in MODES.offered(ui) if a.who == "operator"] == []
    assert MODES.for_key("x", ui) is None


def test_the_screens_that_exist_have_a_digit_each_and_no_other_digit_does_anything() -> None:
    assert {digit: MODES.for_key(digit, ARMED).name for digit in SCREENS} == SCREENS  # type: ignore[union-attr]
    assert [MODES.for_key(digit, ARMED) for digit in "0789"] == [None] * 4
