"""Changed pane lines are written directly, and Textual renders the frame if a pane is covered."""

import pytest
from textual.strip import Strip

from tests.tui import sample_views as views
from tests.tui.builders import MODES
from tests.tui.running_app import dashboard, painted
from tui.app import FaultlineApp
from tui.terminal.changed_lines import ChangedLines
from tui.widgets.rows import RowPane

pytestmark = pytest.mark.exhaustive

REAL = {name: MODES.load_renderer(name) for name in ("topology", "story", "narrator", "title", "pulse")}


def picture(app: FaultlineApp) -> list[Strip]:
    return app.screen._compositor.render_strips()


async def test_changed_lines_turn_the_previous_frame_into_the_current_one(monkeypatch: pytest.MonkeyPatch) -> None:
    async with dashboard(view=views.healthy(), selectors=REAL) as (app, _, pilot):
        written: list[object] = []
        seen = picture(app)
        monkeypatch.setattr(app, "_display", lambda screen, update: written.append(update))
        await pilot.press("down")
        await painted(pilot)
        assert written
        assert all(isinstance(update, ChangedLines) for update in written)
        assert not app.screen._dirty_widgets, "a picture without news would go before the next one"
        assert [strip.text for strip in seen] != [strip.text for strip in picture(app)]
        for update in written:
            assert isinstance(update, ChangedLines)
            for x, y, text in update.lines:
                before, now = seen[y], picture(app)[y]
                end = next(x + pane.region.width for pane in app.screen.query(RowPane) if pane.region.contains(x, y))
                assert text == now.crop(x, end).render(app.console)
                seen[y] = Strip.join((before.crop(0, x), now.crop(x, end), before.crop(end, before.cell_length)))
        assert [list(strip.simplify()) for strip in seen] == [list(strip.simplify()) for strip in picture(app)]


async def test_widget_over_a_pane_is_not_overwritten(monkeypatch: pytest.MonkeyPatch) -> None:
    async with dashboard(view=views.healthy(), selectors=REAL) as (app, _, pilot):
        app.show_toast("read this")
        await painted(pilot)
        written: list[object] = []
        monkeypatch.setattr(app, "_display", lambda screen, update: written.append(update))
        app.screen.query_one("#keys").refresh()
        app.screen.query_one("#body").refresh()
        await pilot.pause(0)
        await painted(pilot)
        assert "read this" in "\n".join(strip.text for strip in picture(app))
        assert written
        assert not any(isinstance(update, ChangedLines) for update in written)
