"""The pulse line in narrow terminals."""

import pytest

from tests.tui import sample_views as views
from tests.tui.row_text import lines
from tui.modes.lab.panes.summary_bar import rows
from tui.state import UiState


@pytest.mark.parametrize(("width", "ending"), [(120, "φ 1.0 n3→n1"), (80, "φ 1.0")])
def test_narrow_pulse_keeps_phi_and_drops_node_names(width: int, ending: str) -> None:
    (row,) = lines(rows(views.isolated_leader(), UiState(), width, 1))
    assert row.rstrip().endswith(ending)
