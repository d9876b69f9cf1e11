"""The commands that the dashboard suggests begin with the launcher that the user ran."""

import pytest

from tests.tui.fake_session import FakeSession
from tests.tui.running_app import painted
from tests.tui.sample_raft_gossip import healthy
from tests.tui.shell.test_typed_secrets import read_screen
from tui.app import DashboardOptions
from tui.cli import launcher_name
from tui.cli.dashboard import build_app
from tui.state import UiState

pytestmark = pytest.mark.exhaustive


@pytest.fixture
def app(monkeypatch):
    monkeypatch.setenv(launcher_name.LAUNCHER_PATH_VARIABLE, "./faultline")
    monkeypatch.setattr(launcher_name.shutil, "which", lambda name: None)
    return build_app(FakeSession(), healthy(), UiState(), "", DashboardOptions())


@pytest.mark.parametrize(
    ("keys", "command"),
    [
        pytest.param(["q"], "with ./faultline", id="quit dialog"),
        pytest.param(["colon", *"messages"], "./faultline debug", id="prompt"),
        pytest.param(["question_mark", *"messages"], "./faultline debug", id="help"),
    ],
)
async def test_screen_names_the_launcher(app, keys, command):
    async with app.run_test(size=(160, 36)) as pilot:
        await pilot.press(*keys)
        await painted(pilot)
        assert command in read_screen(app)


async def test_toast_names_the_launcher(app):
    async with app.run_test(size=(160, 36)) as pilot:
        app.show_toast("use faultline sim")
        await painted(pilot)
        assert "use ./faultline sim" in read_screen(app)
