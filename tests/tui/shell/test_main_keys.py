"""The first page of the help: on every screen, it fits 80x24 and names only keys that work."""

from collections.abc import Iterator
from itertools import product
from typing import Any, get_args

import pytest
from msgspec.structs import replace
from textual import events

from tests.tui.builders import MODES, ui_state
from tests.tui.golden.scenes import SCENES, render_scene
from tests.tui.row_text import lines
from tests.tui.running_app import dashboard, painted, text_of
from tui.modes.debugger.state import DebuggerState, Picture, RunSource
from tui.modes.demo.state import DemoState
from tui.modes.drill.state import Dialog, DrillState
from tui.modes.incidents.state import IncidentState
from tui.modes.lab.state import LabState
from tui.modes.own import mode as own
from tui.modes.own.request_debugger.mode import RequestDebuggerMode
from tui.modes.own.request_debugger.state import RequestsState
from tui.modes.picture.state import PictureState
from tui.modes.picture.view import PictureView
from tui.modes.reenactment.mode import UnavailableReenactmentMode
from tui.modes.registry import load_modes, load_user_node_modes
from tui.modes.talk.controller import Presentation
from tui.modes.talk.mode import TalkMode
from tui.modes.talk.view import TalkView
from tui.shell.help.help_entries import main_entries
from tui.shell.help.help_layout import first_page_rows
from tui.shell.mode import Mode
from tui.shell.mode_set import ModeSet
from tui.shell.screen import ModeScreen
from tui.state import ModeState, UiState
from tui.terminal.key_names import key_name
from tui.widgets.rows import RowPane

pytestmark = pytest.mark.exhaustive

# The room for text in the help at 80x24.
WIDTH = 72
HEIGHT = 20
OWN_KEYS = dict.fromkeys(("→", "tab", "a-z"), "One line")
KEYS_BY_LABEL = {
    "↑": ["up"],
    "↓": ["down"],
    "←": ["left"],
    "→": ["right"],
    "←→": ["left", "right"],
    "⇧←": ["shift+left"],
    "⇧→": ["shift+right"],
    "esc": ["escape"],
    "a-d": list("abcd"),
    "1-3": list("123"),
}
SERVER_MODES = (own.ServersMode, own.ReplicatedApplicationMode, own.ApplicationMode, own.MembersMode)
MODE_SETS = {
    "built-in": MODES,
    "nodes": load_user_node_modes(),
    "program": load_user_node_modes(own.ProgramDebuggerMode()),
    "requests": load_user_node_modes(RequestDebuggerMode()),
    **{kind.__name__: ModeSet((kind(), UnavailableReenactmentMode())) for kind in SERVER_MODES},
    "talk": load_modes(TalkMode(Presentation(replace(TalkView().talk, simulated=False), None, None))),
    "simulated-talk": load_modes(TalkMode(Presentation(replace(TalkView().talk, simulated=True), None, None))),
}
SCREENS = [(name, screen) for name, modes in MODE_SETS.items() for mode in modes.modes for screen in mode.screens]
LAB_SCREENS = ("live", "raft", "gossip", "faults", "detector")
REPLAY = UiState(mode="REPLAY", observer=True)
USERS = (UiState(), UiState(armed=False), UiState(observer=True), REPLAY, UiState(has_lab=False), UiState(ascii=True))


def list_mode_states(screen: str) -> Iterator[ModeState]:
    """Yield the states that change which keys work on `screen`."""
    if screen == "timeline":
        for source, is_tab in product(RunSource, (False, True)):
            yield DebuggerState(source=source, is_timeline_tab=is_tab)
        for source, picture in product(RunSource, (None, *Picture)):
            yield DebuggerState(source=source, has_pictures=True, picture=picture)
        yield RequestsState(shows_packets=True)
    elif screen in ("incidents", "run"):
        yield IncidentState(has_no_runs=True)
        yield IncidentState(is_busy=True)
        yield IncidentState(is_busy=True, prompt_target="w1")
    elif screen == "console":
        yield from (DrillState(dialog=dialog) for dialog in get_args(Dialog))
    elif screen in LAB_SCREENS:
        yield LabState(has_had_fault=True)
        yield LabState(has_had_fault=True, has_zones=True)
    elif screen == "picture":
        yield PictureState(playback="playing")
    elif screen == "talk":
        yield TalkView(scene=object(), picture=PictureView(frame=object())).to_state()


def list_situations(screen: str) -> Iterator[UiState]:
    for user in USERS:
        ui = replace(user, screen=screen)
        yield ui
        yield from (ui.with_mode_state(state) for state in list_mode_states(screen))


def parse_keys(label: str) -> list[str]:
    """Return Textual's names for the keys that a user reads in `label`."""
    names = []
    for word in label.split():
        names += KEYS_BY_LABEL.get(word) or [key_name(word) if len(word) == 1 else word]
    return names


def main_actions(ui: UiState) -> list[str]:
    return [entry.action for entry in main_entries(MODES, ui)]


@pytest.mark.parametrize(("mode_set", "screen"), SCREENS)
def test_first_page_fits_and_names_only_keys_that_work(mode_set: str, screen: str) -> None:
    modes = MODE_SETS[mode_set]
    for ui in list_situations(screen):
        entries = main_entries(modes, ui)
        page = lines(first_page_rows(entries, 0, OWN_KEYS, ui, WIDTH)[0])
        assert len(page) <= HEIGHT, page
        assert entries[-1].action in ("quit", "quit-demo")
        named = [key for entry in entries for key in parse_keys(entry.keys)]
        assert len(named) == len(set(named)), page
        for entry, line in zip(entries, page[1:], strict=False):
            assert ui.ascii or line.endswith(entry.text), "each key has one line"
            bound = [modes.for_key(key, ui) for key in parse_keys(entry.keys)]
            assert all(action and action.is_allowed(ui) for action in bound), line
            assert modes.by_name[entry.action] in bound, line


@pytest.mark.parametrize("screen", LAB_SCREENS)
@pytest.mark.parametrize("has_zones", [False, True])
def test_what_if_follows_why(screen: str, has_zones: bool) -> None:
    listed = main_actions(UiState(screen=screen).with_mode_state(LabState(has_had_fault=True, has_zones=has_zones)))
    assert listed[listed.index("why-suspected") + 1] == "reenact"


def test_every_declared_main_key_is_shown_somewhere() -> None:
    """A misspelled or renamed action would otherwise vanish from the page."""
    declared = set()
    shown = set()
    for mode_set, screen in SCREENS:
        modes = MODE_SETS[mode_set]
        mode: Mode[Any] = modes.screen_owner(screen)
        for ui in list_situations(screen):
            declared |= {(key.action, key.text) for key in mode.help(ui).main_keys}
            shown |= {(entry.action, entry.text) for entry in main_entries(modes, ui)}
    assert declared - shown == set()


@pytest.mark.parametrize(
    "ui", [REPLAY, UiState(observer=True), UiState(armed=False)], ids=["replay", "observer", "disarmed"]
)
def test_first_page_has_no_faults_where_they_are_rejected(ui: UiState) -> None:
    listed = main_actions(ui)
    assert {"create-partition", "pause", "crash"}.isdisjoint(listed)
    assert {"down", "why-suspected", "detector"} <= set(listed)
    assert ("play" in listed) == (ui is REPLAY)
    assert ("arm" in listed) == (not ui.armed)


@pytest.mark.parametrize(
    "name",
    [
        *("live-cut", "raft-cut", "gossip-cut", "faults", "detector-pause", "replay", "picture-election", "time"),
        *("incidents", "run-pause", "demo-question", "console-paging", "debrief", "servers", "live-own"),
    ],
)
async def test_question_mark_shows_the_whole_first_page_at_80x24(name: str) -> None:
    scene = next(scene for scene in SCENES if scene.name == name)
    screenshot = await render_scene(scene._replace(keys=(*scene.keys, "question_mark")), (80, 24))
    assert all(text in screenshot.text for text in ("MAIN KEYS", "Quit.", "keys of this screen", "Legend: what"))
    assert " more  " not in screenshot.text


@pytest.mark.parametrize("keys", [["right"], ["pagedown"], ["down"] * 13], ids=["right", "pagedown", "down"])
async def test_all_keys_follow_the_first_page_and_left_returns(keys: list[str]) -> None:
    async with dashboard(size=(80, 24)) as (app, session, pilot):
        await pilot.press("question_mark", *keys)
        await painted(pilot)
        pane = app.screen.query_one(RowPane)
        assert (pane.content_width - 2, pane.content_height) == (WIDTH, HEIGHT)
        assert "INJECT FAULTS" in text_of(app, "overlay").splitlines()[1]
        await pilot.press("left")
        await painted(pilot)
        assert "MAIN KEYS" in text_of(app, "overlay").splitlines()[1]
        await pilot.press("down", "down", "down", "enter")
        await painted(pilot)
        assert session.submitted == ["crash n1"]


async def test_wheel_scrolls_from_the_first_page_to_all_keys() -> None:
    async with dashboard(size=(80, 24)) as (app, _, pilot):
        await pilot.press("question_mark")
        await painted(pilot)
        pane = app.screen.query_one(RowPane)
        pane.post_message(events.MouseScrollDown(pane, 5, 5, 0, 0, 0, False, False, False))
        await painted(pilot)
        assert "INJECT FAULTS" in text_of(app, "overlay").splitlines()[1]


async def test_slash_shows_all_keys_in_a_demo_where_a_clicker_closes_the_help() -> None:
    ui = ui_state(DemoState(("stale-lock-holder",)), screen="demo", has_lab=False)
    async with dashboard(ui, size=(80, 24)) as (app, _, pilot):
        await pilot.press("question_mark", "right")
        await painted(pilot)
        assert isinstance(app.screen, ModeScreen)
        await pilot.press("question_mark", "slash")
        await painted(pilot)
        assert "Freeze the run, including its clocks" in text_of(app, "overlay")
