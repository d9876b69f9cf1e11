"""The pages of the Live screen, and the selection of cards."""

import pytest

from tests.tui import sample_views as views
from tests.tui.running_app import dashboard, painted, text_of, visible
from tui.modes.lab.panes.live import topology
from tui.modes.lab.state import LabState
from tui.widgets.rows import RowPane


@pytest.mark.exhaustive
@pytest.mark.parametrize("size", [(80, 24), (100, 40), (120, 30), (200, 50)])
async def test_tables_and_all_events_are_one_key_away(size):
    async with dashboard(view=views.healthy(), size=size) as (app, _, pilot):
        home = visible(app)
        assert home >= {"topology", "story"}
        for key, panes in (("tab", {"nodes", "phi", "metrics"}), ("escape", home), ("e", {"events"}), ("e", home)):
            await pilot.press(key)
            await painted(pilot)
            assert visible(app) >= panes
            areas = [app.screen.query_one(f"#{pane}").region.area for pane in visible(app)]
            assert sum(areas) == app.screen.query_one("#body").region.area


async def test_mouse_and_arrows_follow_the_order_of_the_cards():
    view = views.build(views.ClusterSpec(sides=(("n1", "n5"), ("n2", "n3", "n4"))))
    async with dashboard(view=view, size=(80, 24), selectors={"topology": topology.rows}) as (app, _, pilot):
        y, line = next(each for each in enumerate(text_of(app, "topology").splitlines()) if "n5 term" in each[1])
        await pilot.click("#topology", offset=(line.index("n5"), y + 1))
        await painted(pilot)
        assert app.store.ui.mode_state(LabState).selected_node == "n5"
        await pilot.press("down", "right", "left")
        await painted(pilot)
        assert "▶ n2 term" in text_of(app, "topology")


@pytest.mark.exhaustive
async def test_opening_the_phi_screen_keeps_the_fault_target():
    view = views.build(views.ClusterSpec(paused=("n2",)))
    async with dashboard(view=view) as (app, _, pilot):
        await pilot.press("down", "down", "7")
        await painted(pilot)
        assert "target n3" in text_of(app, "status")
        for key in (">", ">", "<", "a"):  # these choose the pair that is explained
            await pilot.press(key)
            await painted(pilot)
            assert "target n3" in text_of(app, "status")


async def test_frame_during_composition_does_not_hide_the_later_panes(monkeypatch):
    on_mount = RowPane._on_mount
    seen = []

    def look_while_mounting(pane, event):
        seen.append(len(pane.screen.panes))
        return on_mount(pane, event)

    monkeypatch.setattr(RowPane, "_on_mount", look_while_mounting, raising=False)
    async with dashboard(size=(80, 24)) as (app, _, _):
        assert app.screen.panes == tuple(app.screen.query(RowPane))
        assert min(seen) < len(app.screen.panes)
