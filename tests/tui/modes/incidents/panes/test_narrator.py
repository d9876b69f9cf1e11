"""The narrator of the incident screens."""

import pytest
from msgspec.structs import replace

from scenarios.catalog import CatalogEntry, list_entries
from scenarios.records.outcome import ViolationSummary
from scenarios.spec.fault_types import FAULT_TYPES
from scenarios.watch.messages import NO_FAULT
from scenarios.watch.run_view import ObservedFault
from tests.tui.builders import with_fields
from tests.tui.golden.recorded_runs import incidents_at
from tests.tui.modes.incidents.panes.test_panes import UIS, VIEWS
from tests.tui.row_text import lines
from tui.modes.incidents.loading import build_incident_details
from tui.modes.incidents.panes.narrator import current_sentence, rows


@pytest.mark.parametrize(
    ("name", "said"),
    [
        ("not run", "No runs yet. Press enter to run both variants, b for broken or c for fixed."),
        ("starting", "The run is starting."),
        ("going", "Broken run: w1 is paused for 1.3 s of 2.5 s"),
        ("over", "Under the same faults, the broken run had 10 violations and the fixed run passed."),
        ("vacuous", "The run is inconclusive."),
        ("error", "without a verdict: payd ended with 1"),
        ("lost", "The broken run ended without a verdict: the runner is gone."),
        ("not built", "stale-lock-holder is not implemented yet"),
    ],
)
def test_narration_matches_the_run_state(name: str, said: str) -> None:
    assert said in current_sentence(VIEWS[name], UIS["run"])[0]


def test_active_fault_is_narrated_unless_very_short() -> None:
    view = incidents_at(1.6)
    run = view.runs["broken"]
    late = replace(run.faults[0], duration_ms=700.0)
    assert (
        "w1 is paused for 1.3 s: behind"
        in current_sentence(replace(view, runs={"broken": replace(run, faults=(late,))}), UIS["run"])[0]
    )
    restarted = tuple(ObservedFault(0, "kill", "w2", "time", 20.0, run.now_ns) for _ in range(3))
    assert (
        "is down" not in current_sentence(replace(view, runs={"broken": replace(run, faults=restarted)}), UIS["run"])[0]
    )


def test_fault_reason_is_shortened_by_whole_clauses() -> None:
    view = incidents_at(1.6)
    run = view.runs["broken"]
    assert run.description is not None
    long = (
        "behind the votes and before the decision: when it has been passed for 25 transfers, "
        "the next four wait there for a fifth"
    )
    opened = replace(
        run.description,
        planned_faults=(replace(run.description.planned_faults[0], reason=long), *run.description.planned_faults[1:]),
    )
    told = " ".join(
        " ".join(
            lines(rows(replace(view, runs={"broken": replace(run, description=opened)}), UIS["run"], 80, 2))
        ).split()
    )
    assert told.endswith("behind the votes and before the decision.")


def test_first_of_simultaneous_faults_is_narrated() -> None:
    """On slow links with slight loss, the latency is the main fault."""
    view = incidents_at(1.6)
    run = view.runs["broken"]
    slow, loss = (
        ObservedFault(step, do, "w1 | w2 | payd", "time", 9_000.0, run.now_ns + step)
        for step, do in ((0, "slow"), (2, "loss"))
    )
    assert (
        "all links have added latency"
        in current_sentence(replace(view, runs={"broken": replace(run, faults=(slow, loss))}), UIS["run"])[0]
    )
    later = replace(loss, started_ns=run.now_ns + 500_000_000)
    assert (
        "all links drop"
        in current_sentence(replace(view, runs={"broken": replace(run, faults=(slow, later))}), UIS["run"])[0]
    )


def test_manual_run_announces_its_prompt() -> None:
    view = replace(incidents_at(0.05, ("broken",)), manual_variants=("broken",))
    view = replace(view, runs={"broken": replace(view.runs["broken"], window_opens_ns=(), faults=())})
    assert "will freeze before the incident's fault" in current_sentence(view, UIS["run"])[0]


def test_repeated_manual_action_is_reported_once() -> None:
    view = incidents_at(sides=("broken",))
    outcome = view.runs["broken"].outcome
    assert outcome is not None
    touched = replace(outcome, manual_action_log=("type alice", "type alice", "pause w1", "type alice"))
    view = replace(view, runs={"broken": replace(view.runs["broken"], outcome=touched)})
    assert current_sentence(view, UIS["run"])[0].endswith(
        "manual actions: type alice ×3 and pause w1. Press v to run both variants with the original faults."
    )


def test_manual_run_is_not_offered_without_faults() -> None:
    view = VIEWS["not run"]
    assert view.incident is not None
    assert "inject the faults manually" in current_sentence(view, UIS["run"])[0]
    assert current_sentence(replace(view, incident=replace(view.incident, fault_kinds=())), UIS["run"])[0].endswith(
        "b for broken or c for fixed."
    )


@pytest.mark.preflight
@pytest.mark.parametrize(
    "found", [found for found in list_entries() if found.spec is not None], ids=lambda found: found.row.slug
)
def test_every_spec_fault_can_be_injected_manually(found: CatalogEntry) -> None:
    assert set(build_incident_details(found).fault_kinds) <= FAULT_TYPES.keys()


def test_broken_run_lists_symptoms_to_watch_between_faults() -> None:
    """The hint is omitted in the fixed run and with changed settings, where the symptoms may differ."""
    calm = incidents_at(0.05)
    calm = replace(calm, runs={side: replace(run, window_opens_ns=(), faults=()) for side, run in calm.runs.items()})
    assert calm.incident is not None
    assert current_sentence(calm, UIS["run"])[0] == f"Watch: {'; '.join(calm.incident.symptoms)}."
    assert calm.incident.symptoms
    assert "Watch" not in current_sentence(calm, with_fields(UIS["run"], variant="canonical"))[0]
    broken = calm.runs["broken"]
    spared = replace(calm, runs={"broken": replace(broken, answers=("nothing",))})
    assert current_sentence(spared, UIS["run"])[0].startswith("You skipped the fault in the broken run.")
    other = replace(calm, runs={"broken": replace(broken, settings={**broken.settings, "ttl_ms": "500"})})
    assert "Watch" not in current_sentence(other, UIS["run"])[0]


def test_no_runs_hint_waits_until_stored_runs_are_read() -> None:
    view = VIEWS["not run"]
    assert current_sentence(replace(view, stored_runs_loaded=False), UIS["run"])[0] == "Looking for earlier runs."
    assert (
        current_sentence(replace(view, queued_variants=("broken", "canonical")), UIS["run"])[0]
        == "The run is starting."
    )


def test_first_run_hint_shows_the_expected_duration() -> None:
    """The estimate accounts for parallel or sequential runs."""
    view = replace(VIEWS["not run"], expected_duration_s={"broken": 3.0, "canonical": 9.5})
    assert view.incident is not None
    assert "both variants (about 11 s)," in current_sentence(view, UIS["run"])[0]
    alone = replace(view, incident=replace(view.incident, runs_sequentially=True))
    assert "both variants (about 16 s)," in current_sentence(alone, UIS["run"])[0]


def test_long_narration_drops_whole_statements() -> None:
    calm = incidents_at(0.05)
    assert calm.incident is not None
    card = replace(
        calm.incident,
        symptoms=("two who say that they lead", "with a quorum one, and one that led", "term and leader " * 9),
    )
    view = replace(
        calm, incident=card, runs={side: replace(run, window_opens_ns=(), faults=()) for side, run in calm.runs.items()}
    )
    said = " ".join(" ".join(lines(rows(view, UIS["run"], 80, 2))).split())
    assert said == "Watch: two who say that they lead; with a quorum one, and one that led."


def test_run_with_a_verdict_is_not_narrated_as_running() -> None:
    assert (
        "the fixed run passed"
        in current_sentence(replace(incidents_at(), running_variants=("broken", "canonical")), UIS["run"])[0]
    )


def test_inconclusive_fixed_run_is_reported_beside_a_failed_broken_run() -> None:
    over = incidents_at()
    run = over.runs["canonical"]
    assert run.outcome is not None
    nothing = replace(run, outcome=replace(run.outcome, verdict="VACUOUS", coverage={"w1 was paused": False}))
    said = current_sentence(replace(over, runs={**over.runs, "canonical": nothing}), UIS["run"])[0]
    assert said == "Fixed run: the run is inconclusive. Conditions not met: w1 was paused. Press v to retry."


def test_failed_fixed_run_is_reported_beside_a_failed_broken_run() -> None:
    over = incidents_at()
    run = over.runs["canonical"]
    assert run.outcome is not None
    late = replace(
        run, outcome=replace(run.outcome, verdict="FAIL", violations=ViolationSummary(38, {"not_served": 38}, ()))
    )
    view = replace(over, runs={**over.runs, "canonical": late})
    assert current_sentence(view, UIS["run"])[0].startswith("The fixed run also had 38 violations, which is unexpected")
    assert " ".join(lines(rows(view, UIS["run"], 80, 2))).split()[-4:] == ["v", "to", "rerun", "both."]


def test_stopped_run_takes_priority_over_an_earlier_run() -> None:
    over = incidents_at()
    ended = replace(over.runs["broken"], outcome=None, lost_reason="stopped before completion")
    view = replace(over, runs={**over.runs, "broken": ended})
    assert current_sentence(view, UIS["run"])[0] == "The broken run ended without a verdict: stopped before completion."
    assert current_sentence(view, with_fields(UIS["run"], variant="canonical"))[0].startswith("The fixed run passed")


def test_manual_run_names_changed_settings_first() -> None:
    view = incidents_at(sides=("broken",))
    run = view.runs["broken"]
    assert run.outcome is not None
    now = run.outcome.settings | {"fencing": "on"}
    turned = ObservedFault(-1, "set", "fencing=on", "hand", None, run.workload_start_ns, run.workload_start_ns)
    for begun_with, faults in (
        (now, run.faults),
        (run.outcome.settings, (turned, *run.faults)),
    ):  # set before the run, and while it was frozen
        outcome = replace(run.outcome, manual_action_log=("pause w1",), settings=begun_with)
        answered = replace(run, outcome=outcome, answers=("as it happened",), faults=faults, settings=now)
        said = current_sentence(replace(view, runs={"broken": answered}), UIS["run"])[0]
        assert said.startswith("With fencing=on: FAIL with 10 violations. You paused w1 for 2.5 s")
        assert said.endswith("Press v to run both variants with these faults and default settings.")
        assert view.incident is not None
        half = replace(
            view, incident=replace(view.incident, minimal_fix=("fencing=on", "lock=raft")), runs={"broken": answered}
        )
        assert current_sentence(half, UIS["run"])[0].startswith(
            "With fencing=on: FAIL with 10 violations. The fix also needs lock=raft. You paused w1"
        )


def test_manual_setting_change_is_not_offered_for_repeat() -> None:
    view = incidents_at(sides=("broken",))
    run = view.runs["broken"]
    assert run.outcome is not None
    typed = ObservedFault(-1, "type", "alice", "hand", None, run.workload_start_ns, run.workload_start_ns)
    now = run.outcome.settings | {"fencing": "on"}
    touched = replace(
        run,
        outcome=replace(run.outcome, manual_action_log=("set fencing=on", "type alice")),
        faults=(typed,),
        settings=now,
    )
    for answers, again in (
        (("as it happened",), "Press v to run both variants with these faults and default settings."),
        ((NO_FAULT,), "Press v to run both variants with the original faults."),
    ):
        said = current_sentence(replace(view, runs={"broken": replace(touched, answers=answers)}), UIS["run"])[0]
        assert said == f"FAIL with 10 violations after manual actions: set fencing=on and type alice. {again}"


def test_pair_without_faults_does_not_mention_faults() -> None:
    over = incidents_at()
    calm = replace(over, runs={side: replace(run, faults=()) for side, run in over.runs.items()})
    assert current_sentence(calm, UIS["run"])[0].startswith("With the same workload, the broken run had 10 violations")


def test_skipped_fault_result_is_explained() -> None:
    view = VIEWS["vacuous"]
    run = view.runs["broken"]
    assert run.outcome is not None
    harmless = replace(run.outcome, violations=ViolationSummary(0, {}, ()))
    calm = replace(view, runs={"broken": replace(run, answers=("nothing",), outcome=harmless)})
    assert current_sentence(calm, UIS["run"])[0].startswith("You skipped the fault, and the run had no violations")


def test_violations_despite_a_skipped_fault_are_reported() -> None:
    view = incidents_at(sides=("broken",))
    run = view.runs["broken"]
    assert run.outcome is not None
    calm = replace(run, answers=("nothing",), outcome=replace(run.outcome, verdict="VACUOUS"))
    said = current_sentence(replace(view, runs={"broken": calm}), UIS["run"])[0]
    assert said.startswith("You skipped the fault, and the run still had 10 violations: duplicate charge.")
    assert "For a verdict, press v" in said, "else VACUOUS beside ten violations reads as a contradiction"


def test_inconclusive_reason_fits_a_small_terminal() -> None:
    view = VIEWS["vacuous"]
    run = view.runs["broken"]
    assert run.outcome is not None
    missed = dict.fromkeys((f"each of the fifty nodes was restarted {i} times" for i in range(5)), False)
    many = replace(view, runs={"broken": replace(run, outcome=replace(run.outcome, coverage=missed))})
    assert "not met: each of the fifty" in " ".join(lines(rows(many, UIS["run"], 80, 2)))
    late = replace(view, runs={"broken": replace(run, ended_ns=run.workload_start_ns + 12_000_000_000)})
    assert current_sentence(late, UIS["run"])[0].startswith("Inconclusive: the run timed out")
    filled = replace(
        run,
        ended_ns=run.workload_start_ns + 12_000_000_000,
        description=replace(run.description, uses_full_duration=True),
    )
    assert "busy" not in current_sentence(replace(view, runs={"broken": filled}), UIS["run"])[0]


def test_timeout_after_a_manual_kill_is_not_blamed_on_load() -> None:
    view = VIEWS["vacuous"]
    run = view.runs["broken"]
    assert run.outcome is not None
    harmless = replace(run.outcome, manual_action_log=("kill w1",), violations=ViolationSummary(0, {}, ()))
    killed = ObservedFault(-1, "kill", "w1", "hand", None, run.workload_start_ns + 1)
    left = replace(
        run, ended_ns=run.workload_start_ns + 12_000_000_000, faults=(killed,), answers=("crash w1",), outcome=harmless
    )
    assert not left.timed_out, "or the next run would be slower"
    said = current_sentence(replace(view, runs={"broken": left}), UIS["run"])[0]
    assert said.startswith("You killed w1")
    assert said.endswith(". Result: the workload never finished, so the run is inconclusive. Press m to retry.")


def test_manual_kill_shows_the_restart_key() -> None:
    view = incidents_at(1.6)
    run = view.runs["broken"]
    killed = ObservedFault(-1, "kill", "w1", "hand", None, run.now_ns - 1_000_000_000)
    assert current_sentence(replace(view, runs={"broken": replace(run, faults=(killed,))}), UIS["run"])[0].endswith(
        " Press r to restart it."
    )
    back = replace(killed, duration_ms=2_000.0)
    assert (
        "Press r" not in current_sentence(replace(view, runs={"broken": replace(run, faults=(back,))}), UIS["run"])[0]
    )


def test_equal_results_are_reported_once() -> None:
    view = incidents_at()
    runs = {}
    for side, run in view.runs.items():
        assert run.outcome is not None
        harmless = replace(
            run.outcome, verdict="VACUOUS", manual_action_log=("kill w1",), violations=ViolationSummary(0, {}, ())
        )
        runs[side] = replace(run, outcome=harmless)
    assert current_sentence(replace(view, runs=runs), UIS["run"])[0].startswith(
        "Applied to both runs: kill w1. Result: both had no violations."
    )


def test_changed_setting_shows_the_run_key() -> None:
    turned = replace(incidents_at(), overrides={"broken": {"fencing": "on"}})
    said = "The next broken run uses fencing=on as its only change: press b to run it, or v for both."
    does = f"fencing: {turned.settings[0].help}."
    assert current_sentence(turned, UIS["run"])[0] == f"{said} {does}"
    assert "the fixed run passed" in current_sentence(turned, with_fields(UIS["run"], variant="canonical"))[0]
    back = replace(turned, overrides={"broken": {"fencing": "off"}})
    assert "the fixed run passed" in current_sentence(back, UIS["run"])[0]
    run = back.runs["broken"]
    ran = replace(back, runs={**back.runs, "broken": replace(run, settings={**run.settings, "fencing": "on"})})
    assert (
        current_sentence(ran, UIS["run"])[0]
        == "The next broken run uses the default settings again: press b to run it, or v for both."
    )


def test_run_keys_fit_80_columns_with_many_changed_settings() -> None:
    turned = {"fencing": "on", "lock": "raft", "ttl_ms": "3000", "check_before_write": "on"}
    view = replace(incidents_at(), overrides={"broken": turned})
    shown = " ".join(" ".join(lines(rows(view, UIS["run"], 80, 2))).split())
    assert all(f"{name}={value}" in shown for name, value in turned.items())
    assert shown.endswith("press b to run it, or v for both.")


def test_harmless_manual_fault_is_reported() -> None:
    view = VIEWS["vacuous"]
    run = view.runs["broken"]
    assert run.outcome is not None
    killed = ObservedFault(-1, "kill", "w1", "hand", None, run.window_opens_ns[0])
    none = replace(run.outcome.violations, count=0)
    run = replace(
        run,
        faults=(killed,),
        answers=("crash w1",),
        outcome=replace(run.outcome, manual_action_log=("kill w1",), violations=none),
    )
    told = current_sentence(replace(view, runs={"broken": run}), UIS["run"])[0]
    assert told == "You killed w1, inside the window. Result: the run had no violations. Press m to retry."


@pytest.mark.parametrize(
    ("verdict", "violations", "came_to"),
    [
        ("PASS", 0, "the run passed (before: 10 violations)."),
        ("FAIL", 10, "the run still had 10 violations: duplicate charge. The fixed variant also sets lock=raft."),
        ("FAIL", 1, "the run had 1 violation instead of 10: duplicate charge."),
    ],
)
def test_single_changed_setting_shows_its_effect(verdict: str, violations: int, came_to: str) -> None:
    view = incidents_at(sides=("broken",))
    run = view.runs["broken"]
    assert run.outcome is not None
    outcome = replace(
        run.outcome,
        settings={**run.outcome.settings, "fencing": "on"},
        verdict=verdict,
        violations=replace(run.outcome.violations, count=violations),
    )
    said = current_sentence(replace(view, runs={"broken": replace(run, outcome=outcome)}), UIS["run"])[0]
    assert said.startswith("With only fencing=on, the run ")
    assert came_to in said
    shown = " ".join(
        " ".join(lines(rows(replace(view, runs={"broken": replace(run, outcome=outcome)}), UIS["run"], 80, 2))).split()
    )
    assert "S and ↓ to select a setting" in shown, "also on a small terminal"


@pytest.mark.parametrize(
    ("cure", "said"),
    [
        (("fencing=on", "lock=raft"), "The fix also needs lock=raft. Press t to change lock, then b to rerun."),
        (("lock=raft",), "The fix is lock=raft. Press t to change lock, then b to rerun."),
    ],
)
def test_partial_fix_lists_the_missing_settings(cure: tuple[str, ...], said: str) -> None:
    view = incidents_at(sides=("broken",))
    run, card = view.runs["broken"], view.incident
    assert run.outcome is not None
    assert card is not None
    run = replace(run, outcome=replace(run.outcome, settings={**run.outcome.settings, "fencing": "on"}))
    assert (
        said
        in current_sentence(
            replace(view, incident=replace(card, minimal_fix=cure), runs={"broken": run}),
            with_fields(UIS["run"], setting="lock"),
        )[0]
    )


def test_fix_takes_priority_over_rule_names() -> None:
    view = incidents_at(sides=("broken",))
    run, card = view.runs["broken"], view.incident
    assert run.outcome is not None
    assert card is not None
    turned = {**run.outcome.settings, "fencing": "on", "watchdog": "on", "check_before_write": "on"}
    view = replace(
        view,
        incident=replace(card, minimal_fix=("lock=raft", "ttl_ms=10000", "renews=often")),
        runs={"broken": replace(run, outcome=replace(run.outcome, settings=turned))},
    )
    shown = " ".join(" ".join(lines(rows(view, UIS["run"], 80, 2))).split())
    assert "The fix is lock=raft, ttl_ms=10000 and renews=often." in shown
    assert "duplicate charge" not in shown


@pytest.mark.parametrize(
    ("cure", "warned"), [(("fencing=on", "lock=raft"), True), (("fencing=on",), False), (("lock=raft",), False)]
)
def test_pass_with_a_partial_fix_lists_the_missing_settings(cure: tuple[str, ...], warned: bool) -> None:
    view = incidents_at(sides=("broken",))
    run, card = view.runs["broken"], view.incident
    assert run.outcome is not None
    assert card is not None
    passed = replace(run.outcome, settings={**run.outcome.settings, "fencing": "on"}, verdict="PASS")
    view = replace(view, incident=replace(card, minimal_fix=cure), runs={"broken": replace(run, outcome=passed)})
    assert ("A reliable fix also needs lock=raft." in current_sentence(view, UIS["run"])[0]) == warned
