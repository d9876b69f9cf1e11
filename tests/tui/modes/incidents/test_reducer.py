"""Automatic selection of a setting when runs start and end."""

from msgspec.structs import replace

from tests.tui.builders import ui_state
from tests.tui.golden.recorded_runs import incidents_at
from tui.modes.incidents.reducer import reconcile_selection
from tui.modes.incidents.state import IncidentState


def test_queued_run_selects_a_live_setting() -> None:
    over, card = incidents_at(), incidents_at().incident
    assert card is not None
    cold_first = tuple(
        sorted(card.settings, key=lambda toggle: (toggle.is_live, toggle.broken_value == toggle.fixed_value))
    )
    over = replace(over, incident=replace(card, settings=cold_first, minimal_fix=()))
    ui = reconcile_selection(ui_state(screen="run", slug=card.slug), over)
    assert ui.mode_state(IncidentState).setting == cold_first[0].name
    assert not cold_first[0].is_live
    for now in (replace(over, queued_variants=("broken",)), replace(over, running_variants=("broken",))):
        ui = reconcile_selection(ui, now)
    assert ui.mode_state(IncidentState).setting_key_labels == ("fencing → on", "→ on", "fencing")


def test_finished_run_moves_from_an_unchanged_setting_to_the_fix() -> None:
    over, card = incidents_at(), incidents_at().incident
    assert card is not None
    alike = next(toggle for toggle in card.settings if toggle.broken_value == toggle.fixed_value)
    going = ui_state(screen="run", slug=card.slug, setting=alike.name, is_busy=True)
    assert reconcile_selection(going, over).mode_state(IncidentState).setting == "fencing"
    lock = replace(over, incident=replace(card, minimal_fix=("lock=raft",)))
    assert reconcile_selection(going, lock).mode_state(IncidentState).setting == "lock"
    turned = replace(over.runs["broken"], settings={**over.runs["broken"].settings, alike.name: "another"})
    assert (
        reconcile_selection(going, replace(over, runs={**over.runs, "broken": turned}))
        .mode_state(IncidentState)
        .setting
        == alike.name
    )


def test_partial_fix_selects_the_missing_setting() -> None:
    over, card = incidents_at(sides=("broken",)), incidents_at().incident
    assert card is not None
    both = replace(card, minimal_fix=("lock=raft", "fencing=on"))
    tried = replace(over.runs["broken"], settings={**over.runs["broken"].settings, "lock": "raft"})
    going = ui_state(screen="run", slug=card.slug, setting="lock", is_busy=True)
    assert (
        reconcile_selection(going, replace(over, incident=both, runs={"broken": tried}))
        .mode_state(IncidentState)
        .setting_key_labels[0]
        == "fencing → on"
    )
