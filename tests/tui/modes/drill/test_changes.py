"""The CHANGES pane when its changes do not all fit."""

import pytest
from msgspec.structs import replace

from scenarios.drill.trainee.observations import Change
from tests.tui.drill_views import PAGED, PAGING
from tests.tui.row_text import joined_text
from tui.modes.drill.panes import changes, metrics
from tui.modes.drill.view import DrillView
from tui.state import UiState

RELEASES = [Change(40, "ops", f"deploy-{name} of pricing, which shows product updates much sooner") for name in "abc"]


@pytest.mark.parametrize("commands", [0, 1, 2, 30])
@pytest.mark.parametrize(("width", "height"), [(48, 5), (50, 7), (78, 12)])
def test_releases_and_the_newest_command_stay_visible(commands, width, height):
    view = DrillView(changes=(*RELEASES, *(Change(50 + i, "trainee", f"command-{i}") for i in range(commands))))
    lines = ["".join(text for text, _ in row) for row in changes.rows(view, UiState(), width, height)[1:]]
    for index in (0, 1, 2, 2 + commands):
        (line,) = (y for y, text in enumerate(lines) if view.changes[index].text.split()[0] in text)
        assert changes.item_at(view, UiState(), width, height, line) == index


def test_changes_nearest_to_the_page_stay_visible_with_the_numbers_of_their_marks():
    many = tuple(Change(20 * index, "ops", f"deploy-{index}") for index in range(1, 9))
    view = replace(PAGING, changes=many, now_s=170, pages=(replace(PAGED, at_s=85),))
    assert joined_text(changes.rows(view, UiState(), 80, 4)).endswith(
        "5 more ─ 3 1:00 deploy-3 4 1:20 deploy-4 5 1:40 deploy-5"
    )
    assert "changes 1 2 3 4▲ 5 6 7 8" in joined_text(metrics.rows(view, UiState(), 80, 4)).replace(" ▲", "▲")
