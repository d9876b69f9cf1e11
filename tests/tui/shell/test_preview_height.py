"""The space for the command line's preview in the running app."""

import pytest

from tests.tui.builders import ui_state
from tests.tui.fake_session import FakeSession
from tests.tui.running_app import painted, text_of
from tests.tui.sample_raft_gossip import healthy
from tui.app import FaultlineApp

pytestmark = pytest.mark.exhaustive


@pytest.mark.parametrize("typed", ["", "partition "])
async def test_long_preview_is_shown_in_full_at_80_columns(typed: str) -> None:
    app = FaultlineApp(FakeSession(), healthy(), ui_state())
    async with app.run_test(size=(80, 24)) as pilot:
        await painted(pilot)
        body = app.screen.query_one("#body")
        height = body.size.height
        await pilot.press("colon", *typed)
        await painted(pilot)
        words = " ".join(line.text for line in app.store.ui.prompt.preview).split()
        assert len(" ".join(words)) > 2 * 80
        assert f"{text_of(app, 'narrator')} {text_of(app, 'status')}".split()[1:] == words
        await pilot.press("escape")
        await painted(pilot)
        assert body.size.height == height
