"""Entering and leaving presentation mode (`B`)."""

import pytest

from tests.tui import sample_views as views
from tests.tui.builders import MODES
from tests.tui.running_app import dashboard, painted, text_of
from tui.app import FaultlineApp
from tui.widgets.rows import RowPane

pytestmark = pytest.mark.exhaustive


def shown(app: FaultlineApp) -> str:
    return "\n".join(strip.text for strip in app.screen._compositor.render_strips())


async def test_presentation_mode_shows_one_pane_framed_narration_and_recent_keys() -> None:
    real = {name: MODES.load_renderer(name) for name in ("narrator", "topology")}
    async with dashboard(view=views.healthy(), selectors=real) as (app, session, pilot):
        at_work = shown(app)
        await pilot.press("B")
        await painted(pilot)
        assert [
            pane.pane for pane in app.screen.query(".framed").results(RowPane) if pane.display and pane.region.area
        ] == ["topology"]
        sentence = text_of(app, "narrator").splitlines()
        assert (sentence[0][0], sentence[-1][0], len(sentence)) == ("╭", "╰", 6)
        assert "n3 is the leader in term 8" in sentence[1]
        await pilot.press("down", "i", "H")
        await painted(pilot)
        assert session.submitted == ["isolate n2", "heal"]
        assert text_of(app, "status").split() == [
            "target",
            "n2",
            "keys",
            "↓",
            "Down",
            "i",
            "Isolate",
            "H",
            "Heal",
            "all",
        ]
        await pilot.press("up", "B")
        await painted(pilot)
        assert shown(app).splitlines()[1:-2] == at_work.splitlines()[1:-2]


@pytest.mark.parametrize("size", [(80, 24), (120, 36)])
async def test_toasts_for_an_audience_last_longer_and_omit_directories(size: tuple[int, int]) -> None:
    async with dashboard(size=size) as (app, _, pilot):
        await pilot.press("B")
        app.show_toast("the text is in /home/ada/copied.txt")
        await painted(pilot)
        assert text_of(app, "status").rstrip().endswith(" the text is in copied.txt")
        (toast,) = app._notifications
        assert (toast.message, toast.timeout) == ("the text is in copied.txt", 8.0)
