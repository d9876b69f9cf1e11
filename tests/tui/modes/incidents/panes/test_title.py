"""Row 1 of the incident screens."""

from msgspec.structs import replace

from tests.tui.golden.recorded_runs import incidents_at
from tests.tui.modes.incidents.panes.test_panes import OVER, beside, text_of

NARROW = 107  # leaves 49 cells beside the tabs


def test_differing_seeds_are_shown_per_side() -> None:
    seed = OVER.runs["broken"].description.seed  # type: ignore[union-attr]
    (same,) = text_of("incident_title", OVER, width=200)
    assert same.count(f"seed {seed}") == same.count("seed") == 1
    (other,) = text_of("incident_title", beside("canonical", seed=77), width=200)
    assert f"broken FAIL 10 seed {seed}" in other
    assert "fixed PASS seed 77" in other
    (mixed,) = text_of("incident_title", beside("canonical", earlier=True), width=200)
    assert mixed.count(f" seed {seed}") == 2
    (slow,) = text_of("incident_title", beside("canonical", scale=3.0), width=200)
    assert f"broken FAIL 10 seed {seed} │ fixed PASS seed {seed} time ×3 " in slow


def test_small_terminal_keeps_the_verdicts() -> None:
    assert text_of("incident_title", OVER, width=NARROW)[0].startswith(
        " ╱╱ 02 stale-lock-holder │ FAIL 10 │ PASS │ seed 7 "
    )
    assert text_of("incident_title", incidents_at(1.6), width=NARROW)[0].startswith(
        " ╱╱ 02 stale-lock-holder │ both running 2/12 s "
    )


def test_verdict_order_is_stable_during_shutdown() -> None:
    leaving = replace(OVER, running_variants=("canonical",))
    assert text_of("incident_title", leaving, width=NARROW)[0].startswith(
        " ╱╱ 02 stale-lock-holder │ FAIL 10 │ PASS │ seed 7 "
    )


def test_progress_fits_beside_the_longest_name() -> None:
    view = incidents_at(1.6)
    assert view.incident is not None
    long = replace(
        view,
        incident=replace(view.incident, number=16, slug="idempotency-key-collision"),
        expected_duration_s=dict.fromkeys(view.runs, 3.0),
    )
    assert text_of("incident_title", long, width=NARROW)[0].startswith(
        " ╱╱ 16 idempotency-key-collision │ both 2/~3 s "
    )


def test_progress_of_a_single_run_fits_beside_a_long_name() -> None:
    view = incidents_at(1.6)
    assert view.incident is not None
    card = replace(view.incident, number=10, slug="local-quorum-divergence")
    over = incidents_at().runs["broken"]
    alone = replace(
        view,
        incident=card,
        runs={**view.runs, "broken": over},
        running_variants=("canonical",),
        expected_duration_s={"canonical": 24.0},
    )
    assert text_of("incident_title", alone, width=NARROW)[0].startswith(" 10 local-quorum-divergence │ fixed 2/~24 s ")


def test_manual_badge_is_shown_beside_an_earlier_run() -> None:
    earlier = replace(beside("canonical", seed=77), manual_variants=("broken",))
    assert text_of("incident_title", earlier, width=NARROW)[0].startswith(
        " 02 stale-lock-holder │ broken FAIL 10 │ MANUAL "
    )


def test_manual_run_verdict_comes_first_on_a_small_terminal() -> None:
    view = replace(incidents_at(sides=("broken",)), manual_variants=("broken",))
    assert text_of("incident_title", view, width=NARROW)[0].startswith(" ╱╱ 02 stale-lock-holder │ broken FAIL 10 │ ")
    assert "│ MANUAL │ broken FAIL 10" in text_of("incident_title", view, width=200)[0]


def test_verdict_with_changed_settings_has_a_star() -> None:
    run = OVER.runs["broken"]
    turned = replace(OVER, runs={"broken": replace(run, settings=run.settings | {"fencing": "on"})})
    assert "broken* FAIL 10" in text_of("incident_title", turned, width=120)[0]
    assert "*" not in text_of("incident_title", OVER, width=120)[0]


def test_name_gives_way_only_to_an_active_run_at_80_columns() -> None:
    assert text_of("incident_title", OVER, width=80)[0].startswith(" 02 stale-lock-holder  ")
    assert "both running 2/12 s  " in text_of("incident_title", incidents_at(1.6), width=80)[0]
