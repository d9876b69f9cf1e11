"""Changing an incident's settings, live or for the next run."""

from msgspec.structs import replace

from tests.tui.golden.recorded_runs import incidents_at
from tests.tui.modes.incidents.test_controller import Bench
from tui.modes.incidents.reducer import SelectionChanged
from tui.modes.incidents.state import IncidentState
from tui.modes.incidents.view import IncidentView


def test_live_setting_applies_immediately_and_others_to_the_next_run() -> None:
    assert Bench().press("t").incident_runs.asked == [("broken", "set fencing on")]
    over = Bench(incidents_at()).press("right", "t")
    assert over.incident_runs.asked == [("choose", "canonical", "fencing", "off")]
    assert over.ui.status.text == "the next fixed run will use fencing=off"
    assert over.ui.status.short == "fencing=off"
    assert over.press("c").ui.status.text == ""  # the displayed run
    judged = Bench()
    view = judged.store.mode_view(IncidentView)
    judged.incident_keys.publish(
        replace(view, runs={side: replace(run, phase="ending") for side, run in view.runs.items()})
    )
    assert judged.press("t").incident_runs.asked == [("choose", "broken", "fencing", "on")]
    cold = Bench(setting="ttl_ms")
    assert (cold.ui.mode_state(IncidentState).setting, cold.ui.mode_state(IncidentState).setting_key_labels[0]) == (
        "fencing",
        "fencing → on",
    )  # starting a run selects a live setting
    cold.store.dispatch(SelectionChanged("setting", "ttl_ms"))
    assert (cold.ui.mode_state(IncidentState).setting_key_labels, cold.press("t").incident_runs.asked) == ((), [])
    assert cold.said == ["ttl_ms cannot change during a run: change it after the run ends"]


def test_cycling_skips_incompatible_values() -> None:
    card = incidents_at().incident
    assert card is not None
    toggles = tuple(replace(toggle, values=("off", "maybe", "on"), fixed_value="maybe") for toggle in card.settings)
    over = Bench(replace(incidents_at(), incident=replace(card, settings=toggles))).press("t")
    assert over.incident_runs.asked == [("choose", "broken", "fencing", "on")]
    assert over.said == ["no such value"]
    assert over.ui.status.text == "the next broken run will use fencing=on"


def test_fixed_value_follows_a_tried_value() -> None:
    view = incidents_at()
    card, broken = view.incident, view.runs["broken"]
    assert card is not None
    toggles = tuple(
        replace(toggle, values=("off", "maybe", "on")) for toggle in card.settings if toggle.name == "fencing"
    )
    ran = replace(broken, settings={**broken.settings, "fencing": "maybe"})
    view = replace(view, incident=replace(card, settings=toggles), runs={**view.runs, "broken": ran})
    for now, then in (("maybe", "on"), ("on", "off"), ("off", "maybe")):
        assert (
            Bench(replace(view, overrides={"broken": {"fencing": now}}), setting="fencing")
            .ui.mode_state(IncidentState)
            .setting_key_labels[0]
            == f"fencing → {then}"
        )
    tried = Bench(replace(view, overrides={"broken": {"fencing": "maybe"}}), setting="fencing")
    assert tried.press("t").incident_runs.asked == [("choose", "broken", "fencing", "on")]


def test_footer_reflects_whether_a_setting_can_change() -> None:
    going, card = incidents_at(1.6), incidents_at().incident
    assert card is not None
    cold = replace(card, settings=tuple(replace(toggle, is_live=False) for toggle in card.settings))
    assert not Bench(going).ui.mode_state(IncidentState).settings_locked
    assert Bench(replace(going, incident=cold)).ui.mode_state(IncidentState).settings_locked
    assert not Bench(replace(incidents_at(), incident=cold)).ui.mode_state(IncidentState).settings_locked
    assert (
        Bench(replace(incidents_at(), incident=replace(card, settings=()))).ui.mode_state(IncidentState).settings_locked
    )
