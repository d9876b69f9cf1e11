"""`esc` goes up one level from every screen, and `w`, `i` and `h` say what they did and name `W`, `I` and `H`."""

import pytest

from cluster.telemetry.events import CommandDone
from tests.tui import sample_views
from tests.tui.modes.debugger.test_why_key import running_lab
from tests.tui.running_app import dashboard, painted, text_of
from tui.modes.debugger.panes import selection
from tui.terminal.snapshot import render_text

pytestmark = pytest.mark.exhaustive


async def press(pilot, *keys):
    for key in keys:
        await pilot.press(key)
        await painted(pilot)


@pytest.mark.parametrize("key", "23467")
async def test_one_escape_leaves_a_screen_on_which_nothing_is_open(key):
    async with running_lab(size=(80, 24)) as lab:
        lab.play_until(14)
        await press(lab.pilot, key)
        assert "esc Back" in text_of(lab.app, "keys")
        await press(lab.pilot, "escape")
        assert lab.app.store.ui.screen == "live"
        assert "esc" not in text_of(lab.app, "keys")


async def test_escape_closes_one_thing_at_a_time():
    async with dashboard(size=(120, 30)) as (app, _, pilot):
        await press(pilot, "2", "tab", "space", "z")
        steps = []
        for _ in range(4):
            await press(pilot, "escape")
            ui = app.store.ui
            steps.append((ui.zoom, "marked" in text_of(app, "status"), ui.pane, ui.screen))
        assert steps == [
            (False, True, 2, "raft"),
            (False, False, 2, "raft"),
            (False, False, 1, "raft"),
            (False, False, 1, "live"),
        ]


async def test_escape_closes_a_fold_only_if_the_user_opened_it():
    async with running_lab(size=(80, 24)) as lab:
        lab.play_until(14)
        await press(lab.pilot, "4")

        def state():
            return selection.debugger_state(lab.app.store.ui)

        await press(lab.pilot, "home")
        while not selection.selected_row(lab.debug_view, lab.app.store.ui).folded_rows:
            await press(lab.pilot, "down")
        before = state().expanded_folds
        await press(lab.pilot, "enter")
        assert state().expanded_folds != before
        await press(lab.pilot, "escape")
        assert (lab.app.store.ui.screen, state().expanded_folds) == ("timeline", before)

        fold = next(row for row in lab.debug_view.branch.rows if row.folded_rows)
        debugger = lab.app.context.current
        debugger.select_step(fold.folded_rows[-1].step)
        assert fold.step in state().expanded_folds
        await press(lab.pilot, "escape")
        assert lab.app.store.ui.screen == "live"


@pytest.mark.parametrize(
    ("key", "rejection", "feedback"),
    [
        ("w", "", "Clients stopped. Press w to restart them. For Why, press W (shift)."),
        ("i", "", "Isolated n1. Press u to undo. For What if, press I (shift)."),
        ("i", "the lab is frozen", "isolate n1: the lab is frozen. For What if, press I (shift)."),
        ("h", "", "Healed the faults on n1. For Heal all, press H (shift)."),
        ("h", "no fault affects n1", "heal n1: no fault affects n1. For Heal all, press H (shift)."),
    ],
)
async def test_key_without_shift_says_how_to_undo_it_and_names_the_shifted_key(key, rejection, feedback):
    async with dashboard(size=(80, 24), view=sample_views.healthy()) as (app, session, pilot):
        await press(pilot, key)
        (command,) = session.submitted
        session.emit(CommandDone(0, "me", 1, command, not rejection, rejection))
        await painted(pilot)
        status = render_text(app).splitlines()[-2]
        assert status.startswith(" target n1")
        assert status.endswith(feedback)
