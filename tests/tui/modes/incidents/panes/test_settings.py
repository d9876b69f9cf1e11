"""Sizing of the settings pane."""

import pytest

from scenarios.catalog import CatalogEntry, list_entries
from tests.tui.builders import ui_state
from tests.tui.row_text import lines
from tui.modes.incidents.loading import build_incident_details
from tui.modes.incidents.panes.settings import preferred_width, rows
from tui.modes.incidents.view import IncidentView
from tui.state import UiState


@pytest.mark.parametrize(
    "found", [found for found in list_entries() if found.spec is not None], ids=lambda found: found.row.slug
)
def test_values_and_next_run_label_are_not_truncated(found: CatalogEntry) -> None:
    untouched = IncidentView(incident=build_incident_details(found))
    other = next(toggle for toggle in untouched.settings if toggle.broken_value != toggle.fixed_value)
    turned = IncidentView(incident=untouched.incident, overrides={"broken": {other.name: other.fixed_value}})
    for view in (untouched, turned):
        narrow, wide = (lines(rows(view, UiState(screen="run"), width, 4)) for width in (preferred_width(view), 200))
        assert [line.rstrip() for line in narrow] == [line.rstrip() for line in wide]
    assert "→ next run" in wide[0]


@pytest.mark.parametrize(
    "found", [found for found in list_entries() if found.spec is not None], ids=lambda found: found.row.slug
)
def test_description_is_complete_on_a_small_terminal(found: CatalogEntry) -> None:
    view = IncidentView(incident=build_incident_details(found))
    for toggle in view.settings:
        told = lines(rows(view, ui_state(screen="run", setting=toggle.name), 78, 6))
        assert " ".join(toggle.help.split()) in " ".join(" ".join(told).split())
        assert any(line.startswith(f"▸ {toggle.name} ") for line in told)
