"""Automatic selection of a setting when runs start and end."""

from __future__ import annotations

from msgspec.structs import replace

from tests.tui.builders import ui_state
from tests.tui.golden.recorded_runs import incidents_at
from tui.modes.incidents.reducer import with_existing_run_choices
from tui.modes.incidents.state import IncidentState


def test_queued_run_selects_a_live_setting() -> None:
    over, card = incidents_at(), incidents_at().card
    assert card is not None
    cold_first = tuple(sorted(card.settings, key=lambda toggle: (toggle.live, toggle.broken == toggle.fixed)))
    over = replace(over, card=replace(card, settings=cold_first, minimal_fix=()))
    ui = with_existing_run_choices(ui_state(screen="run", slug=card.slug), over)
    assert ui.of(IncidentState).toggle == cold_first[0].name
    assert not cold_first[0].live
    for now in (replace(over, queued_sides=("broken",)), replace(over, going=("broken",))):
        ui = with_existing_run_choices(ui, now)
    assert ui.of(IncidentState).turn == ("fencing → on", "→ on", "fencing")


def test_finished_run_moves_from_an_unchanged_setting_to_the_fix() -> None:
    over, card = incidents_at(), incidents_at().card
    assert card is not None
    alike = next(toggle for toggle in card.settings if toggle.broken == toggle.fixed)
    going = ui_state(screen="run", slug=card.slug, toggle=alike.name, going=True)
    assert with_existing_run_choices(going, over).of(IncidentState).toggle == "fencing"
    lock = replace(over, card=replace(card, minimal_fix=("lock=raft",)))
    assert with_existing_run_choices(going, lock).of(IncidentState).toggle == "lock"
    turned = replace(over.runs["broken"], toggles={**over.runs["broken"].toggles, alike.name: "another"})
    assert (
        with_existing_run_choices(going, replace(over, runs={**over.runs, "broken": turned})).of(IncidentState).toggle
        == alike.name
    )


def test_partial_fix_selects_the_missing_setting() -> None:
    over, card = incidents_at(sides=("broken",)), incidents_at().card
    assert card is not None
    both = replace(card, minimal_fix=("lock=raft", "fencing=on"))
    tried = replace(over.runs["broken"], toggles={**over.runs["broken"].toggles, "lock": "raft"})
    going = ui_state(screen="run", slug=card.slug, toggle="lock", going=True)
    assert (
        with_existing_run_choices(going, replace(over, card=both, runs={"broken": tried})).of(IncidentState).turn[0]
        == "fencing → on"
    )
