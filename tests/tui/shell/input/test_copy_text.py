"""The full text that is copied for each kind of row."""

import shlex

import pytest
from msgspec.structs import replace

from cluster.commands import parse
from tests.tui.builders import ui_state, with_fields
from tests.tui.golden.recorded_runs import incidents_at
from tests.tui.golden.scenes import view_at
from tests.tui.modes.lab.panes.test_log_lines import chosen
from tui.cli import faultline
from tui.modes.incidents.copy_text import format_focused_pane
from tui.modes.lab.copy_text import format_selected_row
from tui.state import UiState

RUN = ui_state(screen="run", slug="stale-lock-holder", setting="fencing")


def test_copied_event_includes_its_time_and_all_reporting_nodes() -> None:
    view = view_at(4.0)
    ui = chosen(view, -4)
    line = format_selected_row("journal", view, ui)
    assert line == format_selected_row("events", view, ui)
    assert line.startswith("00:0")
    assert "…" not in line


def test_fault_is_copied_as_a_command() -> None:
    text = format_selected_row("faultlist", view_at(4.0), UiState())
    assert parse(text).canonical() == text


def test_filter_without_matches_copies_nothing() -> None:
    assert format_selected_row("events", view_at(4.0), UiState(filter="zzz")) == ""
    assert format_selected_row("journal", view_at(4.0), UiState(filter="zzz")) == ""


@pytest.mark.parametrize("side", ["broken", "canonical"])
def test_run_is_copied_as_a_command_with_its_changed_settings(side: str) -> None:
    view = incidents_at()
    run = view.runs[side]
    assert run.description is not None
    opened = replace(run.description, settings={**run.description.settings, "fencing": "on"})
    words = shlex.split(
        format_focused_pane(
            "course", replace(view, runs={side: replace(run, description=opened)}), with_fields(RUN, variant=side)
        )
    )
    assert words[:4] == ["faultline", "run", "stale-lock-holder", "--variant"]
    assert ("--set=fencing=on" in words) == (side == "broken")
    command = faultline.get_command(None, "run")  # type: ignore[arg-type]
    assert command is not None
    assert command.make_context("run", words[2:]).params["seed"] == opened.seed


def test_incident_screens_copy_a_setting_a_comparison_and_a_spec() -> None:
    view = incidents_at()
    assert format_focused_pane("incident_settings", view, RUN) == "fencing=off"
    assert "charges" in format_focused_pane("differences", view, RUN)
    assert view.incident.title in format_focused_pane("incidents", view, replace(RUN, screen="incidents"))
