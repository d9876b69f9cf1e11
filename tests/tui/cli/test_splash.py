"""The rows that are drawn while the dashboard loads."""

import os
import re
import sys
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.telemetry.events import ProcessChanged
from tests.tui.sample_raft_gossip import healthy
from tui.cli.splash import ENTER_ALT_SCREEN, LEAVE_ALT_SCREEN, Splash
from tui.modes.lab.panes import summary_bar, title
from tui.state import UiState
from tui.tools.bench.screen import Screen


@pytest.fixture
def terminal(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    """Capture the output to an 80×24 terminal. Each read returns what is new since the last."""
    monkeypatch.setattr(os, "get_terminal_size", lambda _: os.terminal_size((80, 24)))
    with (
        (tmp_path / "terminal").open("w", encoding="utf-8") as file,
        (tmp_path / "terminal").open(encoding="utf-8") as written,
    ):
        monkeypatch.setattr(sys, "__stdout__", file)
        yield written.read


def shown(text: str) -> list[str]:
    screen = Screen(80, 24)
    screen.feed(text)
    return [row.rstrip() for row in screen.rows if row.strip()]


def drawn(ui: UiState) -> list[str]:
    return [
        "".join(text for text, _ in select.rows(healthy(), ui, 80, 1)[0]).rstrip() for select in (title, summary_bar)
    ]


@pytest.mark.parametrize("ui", [UiState(), UiState(ascii=True)])
def test_rows_match_the_top_of_the_dashboard(terminal, ui: UiState) -> None:
    with Splash(healthy(), ui):
        written = terminal()
    assert written.startswith(ENTER_ALT_SCREEN)
    assert shown(written) == drawn(ui)


def test_rows_are_redrawn_only_when_events_change_them(terminal) -> None:
    with Splash(healthy(), UiState()) as rows:
        terminal()
        rows.feed((ProcessChanged(healthy().now_us, "n3", "down", 0, 1, "crash"),))
        assert "no leader" in shown(terminal())[1]
        rows.feed((ProcessChanged(healthy().now_us, "n3", "down", 0, 1, "crash"),))
        assert terminal() == ""


def test_terminal_is_restored_without_a_handover(terminal) -> None:
    with pytest.raises(KeyboardInterrupt), Splash(healthy(), UiState()) as rows:
        raise KeyboardInterrupt
    assert terminal().endswith(LEAVE_ALT_SCREEN)
    rows.feed((ProcessChanged(healthy().now_us, "n5", "down", 0, 1, "the lab ends"),))
    assert terminal() == ""


def test_handover_resends_the_rows_and_does_not_restore_the_terminal(terminal) -> None:
    """Many terminals are cleared when they are taken."""
    with Splash(healthy(), UiState()) as rows:
        terminal()
        sent: list[str] = []
        rows.hand_over(sent.append)
        rows.hand_over(sent.append)  # as after Ctrl-Z, when the dashboard has already been drawn
        assert [shown(text) for text in sent] == [drawn(UiState())]
    assert terminal() == ""


def test_leader_has_its_color(terminal, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("NO_COLOR", raising=False)
    with Splash(healthy(), UiState()):
        assert re.search(r"\x1b\[33[;1]*m +★ n3", terminal())


def test_no_color_uses_only_text_attributes(terminal, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("NO_COLOR", "1")
    with Splash(healthy(), UiState()):
        codes = {code for found in re.findall(r"\x1b\[([0-9;]*)m", terminal()) for code in found.split(";")}
    assert codes == {"", "1", "2", "7"}


def test_control_characters_are_masked(terminal):
    view = healthy()
    with Splash(replace(view, lab=replace(view.lab, injected_bugs=("\x1b]0;T\x07",))), UiState()):
        assert "?]0;T?" in terminal()
