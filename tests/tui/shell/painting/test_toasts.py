"""Toasts take the status row, and cover nothing else."""

import pytest

from cluster.telemetry.events import CommandDone
from tests.tui.running_app import dashboard, painted, toasts
from tui.terminal.snapshot import render_text

pytestmark = pytest.mark.exhaustive


async def test_short_toast_changes_only_the_end_of_the_status_row():
    async with dashboard(size=(80, 24)) as (app, _, pilot):
        *above, _, keys = render_text(app).splitlines()
        app.show_toast("an older toast")
        app.show_toast("[b]u[/b] to undo")
        await painted(pilot)
        *new_above, status, new_keys = render_text(app).splitlines()
        assert (new_above, new_keys) == (above, keys)
        assert status.split() == ["target", "n1", "[b]u[/b]", "to", "undo"]


async def test_long_toasts_get_their_own_rows_below_a_prompt():
    async with dashboard(size=(80, 24)) as (app, _, pilot):
        await pilot.press("colon", "i")
        await painted(pilot)
        before = render_text(app)
        app.show_toast("wrong " * 20, bad=True)
        app.show_toast("second")
        await painted(pilot)
        lines = render_text(app).splitlines()
        assert lines[-7:-4] == before.splitlines()[-4:-1]
        assert " ".join(lines[-4:-1]).split() == [*["wrong"] * 20, "second"]
        app.clear_notifications()
        await painted(pilot)
        assert render_text(app) == before


async def test_toast_over_the_help_is_in_the_last_row():
    async with dashboard(size=(80, 24)) as (app, _, pilot):
        await pilot.press("question_mark")
        app.show_toast("copied 3 lines")
        await painted(pilot)
        assert "copied 3 lines" in render_text(app).splitlines()[-1]


async def test_long_toast_leaves_the_target_visible():
    async with dashboard(size=(80, 24)) as (app, _, pilot):
        app.show_toast("word " * 15)
        await painted(pilot)
        status, toast, _ = render_text(app).splitlines()[-3:]
        assert (status.split(), toast.split()) == (["target", "n1"], ["word"] * 15)


async def test_undo_hint_is_not_shown_over_the_help():
    async with dashboard(size=(80, 24)) as (app, session, pilot):
        await pilot.press("x", "x")
        session.emit(CommandDone(0, "me", 1, "crash n1", True, "", fault=1))
        await painted(pilot)
        assert "u to undo" in render_text(app)
        await pilot.press("question_mark")
        await painted(pilot)
        assert toasts(app) == []
        session.emit(CommandDone(0, "me", 2, "crash n1", True, "", fault=2))
        await painted(pilot)
        assert toasts(app) == []


@pytest.mark.parametrize("key", ["question_mark", "O"])
async def test_toast_leaves_the_keys_of_an_overlay_visible(key):
    async with dashboard(size=(80, 24)) as (app, _, pilot):
        await pilot.press(key)
        await painted(pilot)
        border = next(line for line in render_text(app).splitlines() if "╯" in line)
        app.show_toast("word " * 20)
        await painted(pilot)
        new_border = next(line for line in render_text(app).splitlines() if "╯" in line)
        assert new_border.partition("esc")[2] == border.partition("esc")[2] != ""
        assert render_text(app).split().count("word") == 20


async def test_toast_expires(monkeypatch):
    monkeypatch.setattr("tui.app.TOAST_S", 0.01)
    async with dashboard(size=(80, 24)) as (app, _, pilot):
        app.show_toast("copied")
        app.paint()
        assert "copied" in render_text(app)
        while "copied" in render_text(app):
            await painted(pilot)
