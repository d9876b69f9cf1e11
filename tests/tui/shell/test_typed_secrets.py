"""A secret that the user types stays off the screen, whichever text field receives it."""

import pytest
from textual import events

from tests.tui.fake_session import FakeSession
from tests.tui.running_app import painted
from tests.tui.sample_raft_gossip import healthy
from tui.app import FaultlineApp
from tui.state import UiState

pytestmark = pytest.mark.exhaustive

SECRET = "Zq7madeUp42"
UI = UiState(secrets=(SECRET,))


def read_screen(app):
    return "\n".join(strip.text for strip in app.screen._compositor.render_strips())


@pytest.mark.parametrize(
    ("text", "shown"),
    [("a Zq7madeUp42 b", "a *********** b"), ("a Zq7m", "a ****"), ("a Zq7", "a Zq7"), ("made", "made")],
)
def test_secret_is_hidden_from_its_fourth_character(text, shown):
    assert UI.hide_secrets(text) == shown


@pytest.mark.parametrize(
    ("opening_keys", "closing_keys"),
    [
        pytest.param(["slash"], ["enter"], id="filter"),
        pytest.param(["slash"], ["enter", "6"], id="filter of the faults"),
        pytest.param(["colon"], ["enter"], id="invalid command"),
        pytest.param(["question_mark"], [], id="help"),
        pytest.param(["question_mark", "tab"], [], id="legend"),
        pytest.param(["O"], [], id="menu"),
        pytest.param(["ctrl+p"], [], id="palette"),
    ],
)
async def test_pasted_secret_is_drawn_as_asterisks(opening_keys, closing_keys):
    app = FaultlineApp(FakeSession(), healthy(), UI)
    async with app.run_test(size=(120, 36)) as pilot:
        await pilot.press(*opening_keys)
        await painted(pilot)
        app.post_message(events.Paste(SECRET))
        await painted(pilot)
        await pilot.press(*closing_keys)
        await painted(pilot)
        screen = read_screen(app)
    assert "Zq7" not in screen
    assert "*" * len(SECRET) in screen
