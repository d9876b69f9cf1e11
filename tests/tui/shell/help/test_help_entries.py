"""Help entries: which keys each screen lists, and how the search ranks them."""

from itertools import groupby

import pytest

from tests.tui.builders import MODES, ui_state
from tests.tui.modes.lab.test_controller import Bench
from tui.modes.debugger.state import DebuggerState, RunSource
from tui.shell.help.help_entries import help_entries
from tui.shell.help.help_layout import KEY_WIDTH, LABEL_WIDTH
from tui.state import UiState

REPLAY = UiState(mode="REPLAY", observer=True)


def actions(ui: UiState, query: str = "") -> list[str]:
    return [entry.action for entry in help_entries(MODES, ui, query)]


def test_lab_lists_every_key_once() -> None:
    assert sorted(actions(UiState())) == sorted(action.name for action in MODES.offered_actions(UiState()))


@pytest.mark.parametrize("query", ["", "node", "the"])
def test_entries_of_a_topic_are_adjacent(query: str) -> None:
    topics = [topic for topic, _ in groupby(entry.topic for entry in help_entries(MODES, UiState(), query))]
    assert len(topics) == len(set(topics)) > 1


@pytest.mark.parametrize(
    ("ui", "first_group", "absent"),
    [
        (REPLAY, "recording", "crash"),
        (UiState(screen="incidents"), "incidents", "crash"),
        (UiState(screen="run"), "incidents", "create-partition"),
        (UiState(screen="demo"), "stage", "create-partition"),
        (UiState(screen="console"), "drill", "create-partition"),
        (UiState(observer=True), "screens", "crash"),
        (ui_state(DebuggerState(source=RunSource.LIVE), screen="timeline"), "debugger", "compare-branches"),
        (ui_state(DebuggerState(source=RunSource.RECORDING), screen="timeline"), "debugger", "freeze-or-resume"),
        (
            ui_state(DebuggerState(source=RunSource.LIVE, is_timeline_tab=True), screen="timeline"),
            "debugger",
            "drop-message",
        ),
    ],
)
def test_keys_of_the_current_screen_come_first(ui: UiState, first_group: str, absent: str) -> None:
    assert help_entries(MODES, ui)[0].topic == MODES.topics[first_group]
    assert absent not in actions(ui)


@pytest.mark.parametrize(
    ("query", "action"),
    [
        ("partition", "create-partition"),
        ("LATENCY", "degrade"),
        ("gc", "pause"),
        ("kill", "crash"),
        ("packet loss", "degrade"),
        ("sigstop", "pause"),
        ("why commit", "raft"),
        ("real", "incidents"),
        ("copy", "copy-row"),
        ("heal all", "heal-all"),
        ("clock", "clock"),
        ("wipe", ":wipe"),
        ("replace", ":replace"),
        ("learner", ":add"),
        ("disk", "disk"),
        ("timeline", "timeline"),
        ("H", "heal-all"),
        ("h", "heal"),
    ],
)
def test_search_puts_the_best_match_first(query: str, action: str) -> None:
    assert actions(UiState(), query)[0] == action


def test_search_finds_only_what_is_available() -> None:
    assert actions(UiState(), "teapot") == []
    assert ":wipe" not in actions(REPLAY, "wipe")


def test_disarmed_keyboard_marks_fault_keys_as_not_allowed() -> None:
    allowed = {entry.action: entry.allowed for entry in help_entries(MODES, UiState(armed=False))}
    assert (allowed["crash"], allowed["undo"], allowed["raft"]) == (False, True, True)


def test_destructive_actions_carry_a_warning() -> None:
    texts = {entry.action: entry.text for entry in help_entries(MODES, UiState())}
    assert texts["reset"].endswith("This can lose data.")
    assert texts["crash"].endswith("In-memory state is lost.")


@pytest.mark.preflight
def test_every_action_has_a_topic_a_description_and_a_label_that_fits() -> None:
    for action in MODES.actions:
        assert action.group in MODES.topics, action.name
        assert action.help, action.name
        assert 0 < len(action.label) < LABEL_WIDTH, action.name
        assert len(action.key_label) < KEY_WIDTH, action.name


def test_selected_entry_runs_its_action_or_opens_the_command_line() -> None:
    bench = Bench()
    for action in ("crash", ":wipe", "", None):
        bench.keyboard.run_help_entry(action)
    assert bench.dashboard.sent == ["crash n1"]
    assert bench.prompt == "wipe "
