"""The incident catalog and details panes."""

import re

import pytest
from msgspec.structs import replace

from scenarios.catalog import list_entries, scan_specs
from scenarios.watch.run_view import PendingFault
from tests.tui.builders import ui_state
from tests.tui.golden.recorded_runs import incidents_at
from tests.tui.modes.incidents.panes.test_panes import LISTED, NO_RUN, OVER, UIS, VIEWS, text_of
from tui.modes.incidents.loading import build_incident_details
from tui.modes.incidents.panes.catalog import rows
from tui.modes.incidents.panes.narrator import current_sentence
from tui.modes.incidents.panes.run_status import describe_run_state
from tui.modes.incidents.view import IncidentView


def test_catalog_shows_availability_and_latest_verdicts() -> None:
    *others, last = OVER.catalog
    view = replace(OVER, catalog=(*others, replace(last, implemented=False)))
    text = "\n".join(text_of("incidents", view, UIS["list"]))
    assert "▸02 Stale lock holder writes after TTL expiry" in text
    assert re.search("FAIL +PASS", text)
    assert "01 Split-brain / dual leader" in text
    assert re.search(f"{last.title} +not implemented", text)


@pytest.mark.parametrize("width", [60, 80, 120])
def test_error_is_shown_beside_the_previous_verdict(width: int) -> None:
    lines = text_of("incidents", VIEWS["hard list"], UIS["list"], width)
    (line,) = [line for line in lines if "02 Stale lock" in line]
    assert re.search("VACUOUS, ERROR +PASS, ERROR", line)
    assert current_sentence(VIEWS["hard list"], UIS["list"]) == (
        f"{LISTED[1].title}: the latest broken run ended without a verdict. {NO_RUN}",
        "warn",
    )


def test_invalid_spec_shows_its_error() -> None:
    ui = ui_state(screen="incidents", slug=LISTED[0].slug)
    (line,) = [line for line in text_of("incidents", VIEWS["hard list"], ui) if LISTED[0].title in line]
    assert line.rstrip().endswith("invalid spec")
    assert LISTED[0].spec_error in current_sentence(VIEWS["hard list"], ui)[0]
    wrong = replace(
        OVER, incident=replace(OVER.incident, implemented=False, settings=(), spec_error=LISTED[0].spec_error), runs={}
    )  # type: ignore[type-var]
    assert LISTED[0].spec_error in " ".join(" ".join(text_of("incident_details", wrong)).split())
    assert LISTED[0].spec_error in current_sentence(wrong, UIS["run"])[0]


def test_running_incident_is_marked_when_not_selected() -> None:
    running = replace(OVER, running_variants=("broken",), queued_variants=("canonical",))
    background_view = ui_state(screen="incidents", slug="lock-leak-crash")
    other = replace(OVER, incident=None, runs={}, background_view=running)
    lines = ["".join(text for text, _ in row).rstrip() for row in rows(other, background_view, 70, 40)]
    assert [line for line in lines if "▶" in line] == [
        "▶02 Stale lock holder writes after TTL expiry         running queued"
    ]
    asking = replace(
        running, runs={"broken": replace(running.runs["broken"], pending_faults=(PendingFault("pause", "w1"),))}
    )
    assert any(
        "needs input" in text
        for row in rows(replace(other, background_view=asking), background_view, 70, 40)
        for text, _ in row
    )
    assert ": a run is in progress." not in current_sentence(other, background_view)[0]
    assert ": a run is in progress." in current_sentence(running, UIS["list"])[0]


def test_run_shows_its_expected_duration() -> None:
    going = incidents_at(1.6)
    assert describe_run_state(going, "broken")[0] == "running 2 of at most 12 s"
    assert (
        describe_run_state(replace(going, expected_duration_s={"broken": 3.4}), "broken")[0] == "running 2 of about 3 s"
    )
    assert (
        describe_run_state(replace(going, expected_duration_s={"broken": 1.0}), "broken")[0]
        == "running 2 of at most 12 s"
    )


def test_details_of_every_incident_wrap_without_truncation() -> None:
    for found in list_entries(scan_specs()):
        lines = text_of(
            "incident_details", IncidentView(incident=build_incident_details(found)), UIS["list"], 56, 1_000
        )
        assert not [line for line in lines if line.endswith("…")], found.row.slug
