"""End-to-end tests of the dashboard with a fake session: keys, events, layout, errors, themes and the mouse."""

import asyncio
import gc
import inspect
from unittest import mock

import pytest
from textual.geometry import Offset

from cluster.core.errors import FaultlineError
from cluster.telemetry import events as e
from cluster.telemetry.view import ClusterView
from tests.tui.builders import ui_state
from tests.tui.fake_session import FakePlayback, FakeSession
from tests.tui.running_app import dashboard, painted, text_of, toasts, visible
from tests.tui.sample_raft_gossip import ZERO, cut, healthy, lab, up
from tui.app import FaultlineApp
from tui.modes.lab.selection import find_nearest_node
from tui.modes.lab.state import LabState
from tui.state import Row, UiState
from tui.widgets.rows import RowPane
from tui.widgets.themes import THEMES

pytestmark = pytest.mark.exhaustive

# ---- keys -> commands -----------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("keys", "asked"),
    [
        (["i"], ["isolate n1"]),
        (["down", "space", "down", "space", "i"], ["isolate n2,n3"]),
        (["p", "enter"], ["partition n3,n4 | rest"]),
        (["p", "escape"], []),
        (["g", "7"], ["pause n1 7s"]),
        (["d", "l", "enter"], ["loss n1 20%"]),
        (["H"], ["heal"]),
        (["exclamation_mark", "x"], []),
        ([":", *"isolate", "space", *"n4", "enter"], ["isolate n4"]),
    ],
    ids=lambda value: "-".join(value).replace(" ", "_"),
)
async def test_keys_become_commands(keys: list[str], asked: list[str]) -> None:
    async with dashboard() as (_, session, pilot):
        await pilot.press(*keys)
        await painted(pilot)
        assert session.submitted == asked


async def test_screen_updates_on_the_event_rather_than_the_key_press() -> None:
    async with dashboard() as (app, session, pilot):
        await pilot.press("i")
        await painted(pilot)
        assert "faults 0" in text_of(app, "topology")
        session.emit(e.FaultBegan(ZERO, 1, "isolate", "isolate n1", "isolate n1", ("n1",), 0, "me"))
        await painted(pilot)
        assert "faults 1" in text_of(app, "topology")


async def test_command_result_is_shown_with_an_undo_hint() -> None:
    async with dashboard() as (app, session, pilot):
        await pilot.press("x")
        await painted(pilot)
        session.emit(e.CommandDone(ZERO, "me", 1, "crash n1", True, "#1 crash n1", fault=1))
        await painted(pilot)
        assert toasts(app) == ["u to undo"]
        assert "last crash n1" in text_of(app, "status")


async def test_rejected_command_is_shown_as_a_toast() -> None:
    async with dashboard() as (app, session, pilot):
        await pilot.press("r")
        await painted(pilot)
        session.emit(e.CommandDone(ZERO, "me", 1, "restart n1", False, "n1 is running [not down]"))
        await painted(pilot)
        assert "n1 is running [not down]" in toasts(app)


async def test_observer_sends_no_commands() -> None:
    async with dashboard(session=FakeSession(observer=True)) as (app, session, pilot):
        await pilot.press("x", "p", "H")
        await painted(pilot)
        assert session.submitted == []
        assert "Crash" not in text_of(app, "keys")


# ---- sizes ----------------------------------------------------------------------------------------------------------

SMALL_PANES = {"topology", "story"}
MEDIUM_PANES = SMALL_PANES | {"metrics"}
LARGE_PANES = MEDIUM_PANES | {"nodes", "phi"}


@pytest.mark.parametrize(
    ("size", "panes"),
    [
        ((200, 50), LARGE_PANES),
        ((160, 45), LARGE_PANES),
        ((120, 36), MEDIUM_PANES),
        ((100, 30), SMALL_PANES),
        ((80, 24), SMALL_PANES),
        ((60, 18), SMALL_PANES),
        ((59, 18), set()),
        ((80, 17), set()),
    ],
    ids=lambda value: "x".join(map(str, value)) if isinstance(value, tuple) else "",
)
async def test_visible_panes_depend_on_terminal_size(size: tuple[int, int], panes: set[str]) -> None:
    async with dashboard(size=size) as (app, _, _pilot):
        assert visible(app) == panes
        width, height = size
        for pane in app.screen.query(RowPane):
            if pane.display and pane.size.width:
                assert pane.region.right <= width
                assert pane.region.bottom <= height
        if not panes:
            assert f"{width}x{height}" in text_of(app, "card")
            assert "60x18" in text_of(app, "card")


async def test_resize_preserves_ui_state() -> None:
    async with dashboard(ui_state(selected_node="n2"), size=(40, 10)) as (app, _, pilot):
        for size, panes in (
            ((120, 36), MEDIUM_PANES),
            ((80, 24), SMALL_PANES),
            ((40, 10), set()),
            ((200, 50), LARGE_PANES),
        ):
            await pilot.resize_terminal(*size)
            await painted(pilot)
            assert visible(app) == panes
        assert "cursor n2" in text_of(app, "topology")


async def test_tab_and_screen_digit_cycle_panes_in_a_small_terminal() -> None:
    async with dashboard(size=(80, 24)) as (app, _, pilot):
        seen = []
        for key in ("tab", "tab", "shift+tab", "1", "z"):
            await pilot.press(key)
            await painted(pilot)
            seen.append(visible(app))
        tables = {"nodes", "phi", "metrics"}
        assert seen == [tables, {"phi"}, tables, {"phi"}, {"phi"}]
        assert "pane 3 of 6" in text_of(app, "phi")


async def test_zoom_shows_only_the_focused_pane_until_escape() -> None:
    async with dashboard() as (app, _, pilot):
        await pilot.press("tab", "tab", "z")
        await painted(pilot)
        assert visible(app) == {"phi"}
        assert "phi 118x" in text_of(app, "phi")
        await pilot.press("escape")
        await painted(pilot)
        assert visible(app) == {"nodes", "phi", "metrics", "story"}
        await pilot.press("escape")
        await painted(pilot)
        assert visible(app) == MEDIUM_PANES


@pytest.mark.parametrize(
    ("digit", "panes"),
    [
        ("2", {"raft_logs", "leaders"}),
        ("3", {"wave"}),
        ("6", {"faultlist", "journal"}),
    ],
)
@pytest.mark.parametrize("size", [(120, 36), (100, 30)], ids=["120x36", "100x30"])
async def test_digit_opens_its_screen(digit: str, panes: set[str], size: tuple[int, int]) -> None:
    async with dashboard(size=size) as (app, _, pilot):
        await pilot.press(digit)
        await painted(pilot)
        if size == (100, 30):
            panes = panes - {"journal"}  # it is behind tab
        assert visible(app) == panes
        assert all(app.screen.query_one(f"#{pane}", RowPane).content_height >= 3 for pane in panes)
        await pilot.press("1")
        await painted(pilot)
        assert visible(app) == (MEDIUM_PANES if size == (120, 36) else SMALL_PANES)


# ---- errors ---------------------------------------------------------------------------------------------------------


async def test_failing_pane_shows_an_error_and_warns_once() -> None:
    def broken(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
        raise KeyError("n9")

    async with dashboard(selectors={"story": broken}) as (app, session, pilot):
        session.emit(e.SupervisorTick(ZERO, 0))
        await painted(pilot)
        assert "story cannot be drawn: KeyError" in text_of(app, "story")
        assert "topology " in text_of(app, "topology")
        assert len(app.errors) == 1
        assert "KeyError" in app.errors[0]


async def test_dashboard_stays_usable_after_losing_the_lab() -> None:
    async with dashboard() as (app, session, pilot):
        session.end(FaultlineError("the supervisor is gone"))
        await painted(pilot)
        assert "the supervisor is gone" in toasts(app)
        assert app.errors == ["the supervisor is gone"]
        await pilot.press("down")
        await painted(pilot)
        assert "cursor n2" in text_of(app, "topology")


async def test_lab_shutdown_shows_its_reason() -> None:
    async with dashboard() as (app, session, pilot):
        session.emit(e.LabClosed(ZERO, True, "the last operator left"))
        session.end()
        await painted(pilot)
        assert "lab stopped: the last operator left" in toasts(app)
        assert app.errors == []


# ---- recordings, themes, mouse --------------------------------------------------------------------------------------


async def test_replay_has_a_timeline_and_playback_keys() -> None:
    playback = FakePlayback([lab(5, 5), *up(5), *cut(ZERO, 1, ("n1",), ("n2", "n3", "n4", "n5"))])
    ui = UiState(mode="REPLAY", paused=True)
    async with dashboard(ui, session=playback, view=playback.initial) as (app, _, pilot):
        assert "0:00.0 / 0:07.0" in text_of(app, "timeline")
        await pilot.press("end")
        await painted(pilot)
        assert "0:07.0 / 0:07.0" in text_of(app, "timeline")
        assert "faults 1" in text_of(app, "topology")
        await pilot.press("home", "space")
        await painted(pilot)
        assert playback.playing
        assert "faults 0" in text_of(app, "topology")
        assert "Crash" not in text_of(app, "keys")


async def test_terminal_cursor_follows_the_selected_row_and_the_command_line() -> None:
    rows: list[Row] = [((" node", ""),), (("▸", "cursor"), (" n1", ""))]
    async with dashboard(UiState(pane=2), selectors={"nodes": lambda *_: rows}) as (app, _, pilot):
        assert app.cursor_position == app.screen.query_one("#nodes").region.offset + Offset(1, 2)
        await pilot.press("colon", "x", "y")
        await painted(pilot)
        assert app.cursor_position == app.screen.query_one("#narrator").region.offset + Offset(len(" :xy"), 0)


@pytest.mark.parametrize("theme", [*(theme.name for theme in THEMES), "textual-light"])
async def test_theme_changes_pane_styles_but_not_text(theme: str) -> None:
    async with dashboard() as (app, _, pilot):
        app.theme = "dracula" if theme != "dracula" else "nord"
        await painted(pilot)
        before = app.screen.query_one("#topology", RowPane).render_line(1)
        app.theme = theme
        await painted(pilot)
        after = app.screen.query_one("#topology", RowPane).render_line(1)
        assert after.text == before.text
        assert after != before


async def test_theme_picker_previews_and_escape_reverts() -> None:
    async with dashboard() as (app, _, pilot):
        former = app.theme
        await pilot.press("T", "down")
        await painted(pilot)
        tried = app.theme
        assert tried != former
        assert app.current_theme.name == tried
        await pilot.press("escape")
        await painted(pilot)
        assert app.theme == former
        await pilot.press("T", "down", "enter")
        await painted(pilot)
        assert (app.theme, len(app.screen_stack)) == (tried, 2)


def test_unknown_theme_is_rejected() -> None:
    with pytest.raises(FaultlineError, match="unknown theme 'mauve'"):
        FaultlineApp(FakeSession(), healthy(), UiState(), theme="mauve")


def test_no_color_variable_disables_colour(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("NO_COLOR", "1")
    assert not FaultlineApp(FakeSession(), healthy(), UiState()).store.ui.colour


async def test_click_selects_pane_and_node() -> None:
    nodes: list[Row] = [((" n1  ●F", ""),), ((" n4  ★L", ""),)]
    async with dashboard(UiState(pane=2), selectors={"phi": lambda *_: nodes}) as (app, _, pilot):
        await pilot.click("#phi", offset=(4, 2))
        await painted(pilot)
        assert (app.store.ui.pane, app.store.ui.mode_state(LabState).selected_node) == (3, "n4")


async def test_click_on_a_footer_key_runs_its_action() -> None:
    async with dashboard() as (app, session, pilot):
        column = text_of(app, "keys").index("x Crash")
        await pilot.click("#keys", offset=(column + 1, 0))
        await painted(pilot)
        assert session.submitted == ["crash n1"]


@pytest.mark.parametrize(
    ("text", "column", "node"),
    [("n1 → n12 → n3", 0, "n1"), ("n1 → n12 → n3", 6, "n12"), ("n99 n3", 0, "n3"), ("term 3", 2, ""), ("", 0, "")],
)
def test_click_resolves_to_the_nearest_known_node(text: str, column: int, node: str) -> None:
    assert find_nearest_node(text, column, {"n1", "n3", "n12"}) == node


async def test_quitting_before_workers_start_leaves_no_unawaited_coroutine(recwarn: pytest.WarningsRecorder) -> None:
    work = asyncio.sleep(0)
    async with dashboard() as (app, _, _):
        app.exit()
        with mock.patch.object(app, "_current_screen_name", return_value=""):  # as when a debrief is about to open
            app.paint()
        app.submit("heal")
        app.run_in_background(work, "search")
    gc.collect()
    assert [str(warning.message) for warning in recwarn if "never awaited" in str(warning.message)] == []
    assert inspect.getcoroutinestate(work) == inspect.CORO_CLOSED
