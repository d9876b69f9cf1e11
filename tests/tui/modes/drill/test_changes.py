"""The CHANGES pane when its changes do not all fit."""

from __future__ import annotations

import pytest

from scenarios.drill.trainee.observations import Change
from tui.modes.drill.panes import changes
from tui.modes.drill.view import DrillView
from tui.state import UiState

RELEASES = [Change(40, "ops", f"deploy-{name} of pricing, which shows product updates much sooner") for name in "abc"]


@pytest.mark.parametrize("commands", [0, 1, 2, 30])
@pytest.mark.parametrize(("width", "height"), [(48, 4), (50, 6), (78, 11)])
def test_releases_and_the_newest_command_stay_visible(commands, width, height):
    view = DrillView(changes=(*RELEASES, *(Change(50 + i, "trainee", f"command-{i}") for i in range(commands))))
    lines = ["".join(text for text, _ in row) for row in changes.rows(view, UiState(), width, height)]
    for index in (0, 1, 2, 2 + commands):
        (line,) = (y for y, text in enumerate(lines) if view.changes[index].text.split()[0] in text)
        assert changes.item_at(view, UiState(), width, height, line) == index
