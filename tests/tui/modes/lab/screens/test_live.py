"""The live screen shows the gossip summary only where it takes no room from the node table."""

from __future__ import annotations

import pytest

from cluster.telemetry.view import ClusterView
from tests.tui import sample_views as views
from tests.tui.running_app import dashboard
from tui.modes.lab.screens.live import LiveScreen
from tui.widgets.rows import RowPane

FOUR_SIDES = views.build(views.ClusterSpec(leader=None, sides=(("n1", "n2"), ("n3",), ("n4",), ("n5",))))


@pytest.mark.exhaustive(keep=2)
@pytest.mark.parametrize(
    ("view", "size", "shown"),
    [
        (views.healthy(), (120, 36), True),
        (FOUR_SIDES, (120, 36), True),
        (views.healthy(12), (200, 50), True),
        (views.healthy(12), (120, 36), False),
        (views.fifty(), (200, 50), False),
        (views.healthy(), (100, 30), False),
        (views.healthy(), (80, 24), False),
    ],
    ids=["five nodes", "four sides", "twelve nodes, wide", "twelve nodes", "fifty nodes", "small", "single pane"],
)
async def test_gossip_summary_is_shown_if_it_fits(view: ClusterView, size: tuple[int, int], shown: bool) -> None:
    async with dashboard(view=view, size=size) as (app, _, _pilot):
        screen = app.screen
        assert isinstance(screen, LiveScreen)
        nodes, summary = screen.query_one("#nodes", RowPane), screen.query_one("#spread", RowPane)
        assert summary.display is shown
        assert ("spread" in [pane.name for pane in screen.shown_panes()]) is shown
        if shown:
            assert nodes.content_height >= 1 + len(view.nodes) + len(view.sides)
            assert summary.region.y == nodes.region.bottom
        else:
            assert nodes.region.height == screen.query_one("#above").region.height
