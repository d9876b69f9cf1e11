"""The menu's keys, the ways into it, and ctrl+c under every kind of dialog."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from tests.tui.builders import MODES
from tests.tui.fake_session import FakeSession
from tests.tui.running_app import painted, text_of
from tests.tui.sample_raft_gossip import healthy
from tui.app import DashboardOptions, FaultlineApp
from tui.modes.debugger.state import DebuggerState, RunSource
from tui.modes.lab.controller import LabController
from tui.shell.controller import QuitNotice
from tui.shell.menu import MenuEntry, MenuScreen, filter_entries
from tui.shell.quitting import QuitScreen
from tui.state import UiState
from tui.terminal.screen_capture import capture_screen

ENTRIES = (
    MenuEntry("Explore", "live", "Five Raft nodes", "untimed", "faultline live"),
    MenuEntry(
        "Drills", "etcd", "Repair it", "~20 min", "faultline drill etcd", check=lambda: "apt install etcd-server"
    ),
    MenuEntry("Talks", "raft", "One log", "~9 min", "faultline talk raft"),
    MenuEntry("Recent", "[b]\x1b[2J.flt", "Recording", "untimed", "faultline replay /raft/a.flt"),
)


@pytest.fixture(autouse=True)
def _running_lab(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(LabController, "quit_notice", lambda self: QuitNotice("The lab will stop."))


@asynccontextmanager
async def after_keys(keys: str) -> AsyncIterator[FaultlineApp]:
    options = DashboardOptions(load_menu=lambda: ENTRIES)
    app = FaultlineApp(FakeSession(), healthy(), UiState(), dashboard_options=options)
    async with app.run_test(size=(80, 24)) as pilot:
        for key in keys.split():
            await pilot.press(key)
            await painted(pilot)
            while any(worker.name == "menu" and not worker.is_finished for worker in app.workers):
                await pilot.pause()
            await painted(pilot)
        yield app


@pytest.mark.parametrize(
    ("query", "names"),
    [
        ("RAFT", ["raft", "live"]),
        ("log talk", ["raft"]),
        ("/drills", ["etcd"]),
        ("faultline", []),
        ("(", []),
        ("dirll", ["etcd"]),
    ],
)
def test_filter_needs_every_word_and_prefers_names(query: str, names: list[str]) -> None:
    assert [entry.name for entry in filter_entries(ENTRIES, query)] == names


@pytest.mark.exhaustive
@pytest.mark.parametrize("keys", ["O t a l k", "? t a l k enter", ": t a l k enter"])
async def test_key_help_and_command_line_lead_to_the_entry(keys: str) -> None:
    async with after_keys(keys) as app:
        assert "$ faultline talk raft" in text_of(app, "overlay")
        assert "etcd" not in text_of(app, "overlay")


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("answer", "code", "chosen"),
    [("y", 0, "faultline live"), ("enter", None, ""), ("ctrl+c", 0, ""), ("escape escape q q", 0, "")],
)
async def test_entry_ends_a_lab_only_if_confirmed(answer: str, code: int | None, chosen: str) -> None:
    async with after_keys(f"O enter {answer}") as app:
        assert (app.return_code, app.chosen_entry) == (code, chosen)


@pytest.mark.exhaustive
async def test_unavailable_entry_says_what_to_install_and_does_not_start() -> None:
    async with after_keys("? d r i l l enter enter") as app:
        assert isinstance(app.screen, MenuScreen)
        assert "apt install etcd-server" in text_of(app, "overlay")


@pytest.mark.exhaustive
async def test_file_names_stay_text_and_are_hidden_from_browsers() -> None:
    async with after_keys("O") as app:
        assert "[b]" in text_of(app, "overlay")
        assert "\x1b" not in text_of(app, "overlay")
        capture = capture_screen(app)
        assert capture is not None
        assert ".flt" not in "".join(segment.text for line in capture.lines for segment in line)


@pytest.mark.exhaustive
@pytest.mark.parametrize("key", ["O", "?", "enter", "T", "R", "ctrl+p"])
async def test_ctrl_c_asks_to_quit_under_every_dialog(key: str) -> None:
    async with after_keys(f"{key} ctrl+c") as app:
        assert app.screen_stack[-2].is_modal
        assert isinstance(app.screen, QuitScreen)


@pytest.mark.exhaustive
async def test_lowercase_o_names_the_menu_key(monkeypatch: pytest.MonkeyPatch) -> None:
    toasts = []
    monkeypatch.setattr(FaultlineApp, "show_toast", lambda self, text: toasts.append(text))
    async with after_keys("o"):
        assert toasts == ["nodes sorted by id; for the menu, press shift+o"]


@pytest.mark.exhaustive
async def test_lowercase_o_opens_the_menu_where_it_is_unbound() -> None:
    async with after_keys("5 o") as app:
        assert isinstance(app.screen, MenuScreen)


def test_drill_has_no_menu() -> None:
    assert MODES.for_key("O", UiState(screen="console")) is None


def test_capital_w_asks_why_in_the_debugger() -> None:
    ui = UiState(screen="timeline", has_lab=False).with_mode_state(DebuggerState(source=RunSource.SIMULATION))
    assert MODES.for_key("W", ui) is MODES.by_name["why-selected"]
