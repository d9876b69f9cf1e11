"""Contrast of Textual's own toasts, dialogs and lists, in the most demanding themes."""

import pytest
from textual.color import Color

from tests.marks import slow_except
from tests.tui.builders import MODES, ui_state
from tests.tui.running_app import dashboard, painted
from tui.app import FaultlineApp
from tui.widgets.contrast import contrast_ratio

pytestmark = pytest.mark.exhaustive


def contrasts(app: FaultlineApp) -> dict[str, float]:
    """Return the contrast ratio of every piece of text on the screen."""
    found = {}
    for strip in app.screen._compositor.render_strips():
        for text, style, _ in strip:
            if (
                any(map(str.isalnum, text))
                and style is not None
                and style.color is not None
                and style.bgcolor is not None
            ):
                assert not style.bgcolor.is_default, f"{text.strip()} uses the terminal's default background"
                found[text.strip()] = contrast_ratio(
                    *(Color.parse(colour.get_truecolor().hex) for colour in (style.color, style.bgcolor))
                )
    return found


@pytest.mark.parametrize(
    "theme",
    slow_except(
        [
            "faultline",
            "paper",
            "textual-light",
            "solarized-dark",
            "atom-one-dark",
            "atom-one-light",
            "gruvbox",
            "ansi-light",
            "ansi-dark",
        ],
        ["ansi-light"],
    ),
)
async def test_toasts_and_dialogs_have_enough_contrast(theme: str) -> None:
    async with dashboard(ui_state(marked_nodes=("n1", "n2", "n3"))) as (app, _, pilot):
        app.theme = theme
        app.show_toast("a bad word", bad=True)
        app.show_toast("a word")
        await painted(pilot)
        below = contrasts(app)
        assert min(below["a word"], below["a bad word"]) >= 4.5
        app.clear_notifications()
        await painted(pilot)
        below = contrasts(app)
        for key, expected in (("q", "q  Quit"), ("x", "y  Confirm"), ("T", theme)):
            await pilot.press(key)
            await painted(pilot)
            # The screen behind the dialog is dimmed, and the dialog can cover the start of one of its lines.
            over = {
                text: found
                for text, found in contrasts(app).items()
                if text == expected or not any(line.endswith(text) for line in below)
            }
            assert expected in over
            assert {text: found for text, found in over.items() if found < 4.5} == {}
            app.show_toast("over a dialog", bad=True)
            await painted(pilot)
            assert contrasts(app)["over a dialog"] >= 4.5
            app.clear_notifications()
            await pilot.press("escape")
            await painted(pilot)


@pytest.mark.parametrize(
    "theme", slow_except(["faultline", "paper", "textual-light", "solarized-dark", "gruvbox"], ["faultline", "paper"])
)
async def test_command_palette_has_enough_contrast(theme: str) -> None:
    async with dashboard() as (app, _, pilot):
        app.theme = theme
        await painted(pilot)
        below = contrasts(app)
        await pilot.press("ctrl+p", *"crash")
        while not any(MODES.by_name["crash"].help in text for text in contrasts(app)):
            await pilot.pause()
        over = {text: found for text, found in contrasts(app).items() if text not in below}
        assert {text: found for text, found in over.items() if found < 4.5} == {}
