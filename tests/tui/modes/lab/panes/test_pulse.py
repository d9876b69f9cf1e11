"""The strip says what matters most, however little room there is."""

import pytest

from tests.tui import sample_views as views
from tests.tui.reading import lines
from tui.modes.lab.panes.pulse import rows
from tui.state import UiState


@pytest.mark.parametrize(("width", "ending"), [(120, "φ 1.0 n3→n1"), (80, "φ 1.0")])
def test_suspicion_stays_on_the_strip_and_leaves_out_whose_it_is_where_that_does_not_fit(
    width: int, ending: str
) -> None:
    (row,) = lines(rows(views.isolated_leader(), UiState(), width, 1))
    assert row.rstrip().endswith(ending)
