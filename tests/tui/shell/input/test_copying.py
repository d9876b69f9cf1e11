"""Copying to the clipboard and to a file, and the toast that reports it."""

import os
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster.telemetry import events as e
from tests.tui.running_app import dashboard, painted, toasts
from tests.tui.sample_raft_gossip import ZERO
from tui.app import FaultlineApp
from tui.shell.config import OSC52, load_config
from tui.state import Row, UiState
from tui.terminal.clipboard import CLIPBOARD_BYTES_MAX, Clipboard

pytestmark = pytest.mark.exhaustive

NODES_PANE = 2
STORY_PANE = 5
EVENTS: list[Row] = [
    ((" 00:01 n1 LEADER term 1", ""),),
    ((" 00:02 n2 VOTE for n1 ‖ ★", ""),),
    ((" 00:03 n3 READY", ""),),
]


def at_home(app: FaultlineApp, home: Path) -> None:
    app._system_clipboard._state_dir = home


async def test_an_event_is_copied_whole_to_the_clipboard_and_into_a_file(tmp_path: Path) -> None:
    async with dashboard(UiState(pane=STORY_PANE)) as (app, session, pilot):
        at_home(app, tmp_path)
        long = "isolate n1,n2,n3 " * 12
        session.emit(e.FaultBegan(ZERO, 1, "isolate", long, long, ("n1",), 0, "you"))
        await painted(pilot)
        await pilot.press("y")
        await painted(pilot)
        assert long.strip() in app.clipboard
        assert (tmp_path / "copied.txt").read_text() == f"{app.clipboard}\n"
        assert toasts(app)[-1].startswith("sent 1 line to the terminal's clipboard (unconfirmed); saved to ")


@pytest.mark.parametrize("key", ["e", "up"], ids=["listed", "scrolled"])
async def test_visible_events_are_copied_in_full(key: str) -> None:
    async with dashboard(UiState(pane=STORY_PANE)) as (app, session, pilot):
        long = "isolate n1,n2,n3 " * 12
        session.emit(e.FaultBegan(ZERO, 1, "isolate", long, long, ("n1",), 0, "you"))
        session.emit(e.FaultBegan(ZERO, 2, "isolate", "isolate n4", "isolate n4", ("n4",), 0, "you"))
        await painted(pilot)
        await pilot.press(key)
        await painted(pilot)
        await pilot.press("Y")
        assert long.strip() in app.clipboard.splitlines()[-2]
        assert "isolate n4" in app.clipboard.splitlines()[-1]


async def test_a_fault_is_copied_as_the_command_that_repeats_it() -> None:
    async with dashboard(UiState(screen="faults")) as (app, session, pilot):
        await pilot.press("y")
        assert app.clipboard == ""
        assert toasts(app)[-1] == "nothing to copy"
        session.emit(e.FaultBegan(ZERO, 1, "isolate", "isolate n2", "isolate leader", ("n2",), 0, "you"))
        await painted(pilot)
        await pilot.press("y")
        assert app.clipboard == "isolate n2"


async def test_screen_copy_includes_borders_and_pane_copy_does_not() -> None:
    async with dashboard(UiState(pane=NODES_PANE), selectors={"nodes": lambda *_: EVENTS}) as (app, _, pilot):
        await pilot.press("Y")
        assert app.clipboard.splitlines() == ["".join(text for text, _ in row) for row in EVENTS]
        await pilot.press(":", *"copy", "space", *"screen", "enter")
        await painted(pilot)
        lines = app.clipboard.splitlines()
        assert len(lines) > 30
        assert any(line.startswith("│ 00:02 n2 VOTE for n1 ‖ ★") and line.endswith("│") for line in lines)


async def test_pane_copy_omits_the_title_of_a_pane_without_a_border() -> None:
    ui = UiState(pane=NODES_PANE)
    async with dashboard(ui, size=(200, 50), selectors={"nodes": lambda *_: EVENTS}) as (app, _, pilot):
        await pilot.press("Y")
        assert app.clipboard.splitlines() == ["".join(text for text, _ in row) for row in EVENTS]


async def test_ctrl_c_copies_the_selection_and_then_quits() -> None:
    async with dashboard(selectors={"story": lambda *_: EVENTS}) as (app, _, pilot):
        await pilot.mouse_down("#story", offset=(7, 1))
        await pilot.hover("#story", offset=(14, 2))
        await pilot.mouse_up("#story", offset=(14, 2))
        await painted(pilot)
        assert toasts(app)[-1] == "2 lines selected: press ctrl+c to copy"
        await pilot.press("ctrl+c")
        await painted(pilot)
        assert app.clipboard == "n1 LEADER term 1\n00:02 n2 VOTE"
        assert len(app.screen_stack) == 2, "nobody is asked whether to leave"
        await pilot.press("ctrl+c")
        await painted(pilot)
        assert len(app.screen_stack) == 3


async def test_other_keys_clear_the_selection() -> None:
    async with dashboard(selectors={"story": lambda *_: EVENTS}) as (app, _, pilot):
        await pilot.mouse_down("#story", offset=(7, 1))
        await pilot.hover("#story", offset=(14, 2))
        await pilot.mouse_up("#story", offset=(14, 2))
        await pilot.press("tab", "ctrl+c")
        await painted(pilot)
        assert app.clipboard == ""


@pytest.mark.parametrize(
    ("home", "told"),
    [(lambda path: path, "; saved to "), (lambda path: None, "too large for the terminal's clipboard")],
    ids=["a folder", "none"],
)
async def test_text_too_large_for_the_clipboard_is_saved_to_a_file(
    tmp_path: Path, home: Callable[[Path], Path | None], told: str
) -> None:
    async with dashboard() as (app, _, pilot):
        clipboard = Clipboard(app, home(tmp_path))
        clipboard.copy("a line\n" * CLIPBOARD_BYTES_MAX)
        await painted(pilot)
        assert app.clipboard == ""
        assert told in toasts(app)[-1]


async def test_default_clipboard_is_pbcopy_only_on_macos(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    pbcopy = tmp_path / "pbcopy"
    pbcopy.write_text('#!/bin/sh\ncat > "$0.text"\nprintf %s "$LC_ALL" > "$0.locale"\n')
    pbcopy.chmod(0o700)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    command = load_config({}, {}, None, None).of("clipboard")
    async with dashboard() as (app, _, pilot):
        Clipboard(app, tmp_path, None if command == OSC52 else command).copy("φ ★")
        while not toasts(app):
            await pilot.pause()
        if sys.platform == "darwin" and "SSH_CONNECTION" not in os.environ:
            assert (tmp_path / "pbcopy.text").read_text() == "φ ★"
            assert (tmp_path / "pbcopy.locale").read_text().endswith("UTF-8")
            assert toasts(app)[-1].startswith("copied ")
        else:
            assert app.clipboard == "φ ★"
            assert not (tmp_path / "pbcopy.text").exists()
            assert not toasts(app)[-1].startswith("copied ")


async def test_control_characters_are_escaped_in_copied_text(tmp_path: Path) -> None:
    async with dashboard() as (app, _, _pilot):
        Clipboard(app, tmp_path).copy("a\x1b[201~\tb\nc")
        assert app.clipboard == "a\\u001b[201~\tb\nc"
        assert (tmp_path / "copied.txt").read_text() == f"{app.clipboard}\n"


async def test_an_overlay_is_copied_whole() -> None:
    long: list[Row] = [((f"line {number}", "text"),) for number in range(100)]
    async with dashboard(selectors={"inspector": lambda view, ui, width, height: long[:height]}) as (app, _, pilot):
        await pilot.press("enter", "y")  # often before its first frame
        while not app.clipboard:
            await pilot.pause()
        assert app.clipboard.splitlines() == [f"line {number}" for number in range(100)]
