"""Runs every incident in the catalog with real processes, so a new incident is covered automatically.

Under the same faults, the broken variant fails with enough violations and the fixed variant passes. A run without
faults or workload is vacuous, every metamorphic case holds, and verification succeeds only on unmodified files.

CI runs every pair, and the other runs of one short incident. The pair of another one is among the default tests.
"""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from msgspec.structs import replace

from scenarios.catalog import load_incident, load_specs
from scenarios.drill.model.batch_result import SERVED_MIN
from scenarios.drill.model.ground_truth import matches_detail
from scenarios.drill.scoring.truth_resolver import find_ground_truth
from scenarios.drill.trainee.observer import observe_run
from scenarios.metamorphic import MetamorphicCase
from scenarios.records import Records
from scenarios.spec.model import IncidentSpec
from scenarios.spec.questions import Answer, build_questions
from scenarios.verdict.expectations import check_case, compare_pair
from scenarios.verdict.metrics import evaluate_metric, replay_alerts
from scenarios.verdict.verdicts import VERDICT_FILE, compute_verdict, hash_record_files, verify
from scenarios.watch.demo import due_captions, headline_number
from scenarios.watch.description import load_updates
from scenarios.watch.picture.builder import list_run_events
from scenarios.watch.picture.figure import build_figure
from scenarios.watch.reducer import apply_updates
from scenarios.watch.run_view import RunView
from tests.marks import slow_except
from tests.scenarios.real_runs import RealRuns
from tests.scenarios.tampering import rechained, tampered_versions
from tests.scenarios.watch.pictures import check_picture

QUICK = "idempotency-key-collision"
SMOKE = "retry-double-charge"
VARIANTS = ("broken", "canonical")
CARDS = load_specs()

pytestmark = [pytest.mark.processes, pytest.mark.timeout(900)]


def _tier(card: IncidentSpec) -> list[pytest.MarkDecorator]:
    return [] if card.slug == QUICK else [pytest.mark.slow]


each_pair = pytest.mark.parametrize(
    "card", [pytest.param(card, id=card.slug, marks=pytest.mark.smoke if card.slug == SMOKE else ()) for card in CARDS]
)
each_card = pytest.mark.parametrize("card", [pytest.param(card, id=card.slug, marks=_tier(card)) for card in CARDS])


def _cases() -> Iterator[object]:
    for card in CARDS:
        for wanted in load_incident(card.slug).workload_module.METAMORPHIC:
            yield pytest.param(card, wanted, id=f"{card.slug}-{wanted.name.replace(' ', '-')}", marks=_tier(card))


@each_pair
def test_broken_variant_fails_and_fixed_variant_passes(card: IncidentSpec, real_runs: RealRuns) -> None:
    broken, canonical = (real_runs.outcome(card.slug, variant) for variant in VARIANTS)
    assert (broken.verdict, canonical.verdict) == ("FAIL", "PASS"), (broken, canonical)
    assert broken.violations.count >= card.verdict.min_violations
    assert canonical.violations.count <= card.verdict.max_violations
    assert all(broken.coverage.values()), broken
    assert all(canonical.coverage.values()), canonical
    assert broken.warnings == ()
    found = compare_pair(card, broken, canonical)
    assert found.same_faults, "see faults.jsonl of both"
    assert found.as_expected
    workloads = [Records(Path(outcome.run_dir)).generated_input() for outcome in (broken, canonical)]
    assert workloads[0] == workloads[1]
    assert workloads[0]["workload"]


@each_pair
def test_run_lasts_at_least_as_long_as_its_spec_says(card: IncidentSpec, real_runs: RealRuns) -> None:
    """A busy machine can make it last longer."""
    for variant, usual_s in zip(VARIANTS, card.scenario.typical_durations_s, strict=True):
        outcome = real_runs.outcome(card.slug, variant)
        began_ns, ended_ns = Records(Path(outcome.run_dir)).workload_span_ns() or (0, 0)
        assert 0 < 0.7 * usual_s < (ended_ns - began_ns) / 1e9 / outcome.scale, variant


@each_pair
def test_broken_run_pages_and_fixed_run_does_not(card: IncidentSpec, real_runs: RealRuns) -> None:
    """Every alert must fire. Alerts that are relative to the baseline use the fixed run as their baseline here."""
    broken, cured = (Records(Path(real_runs.outcome(card.slug, variant).run_dir)) for variant in VARIANTS)
    assert card.drill.alert_rules
    plain = [replace(alert, compare_to="") for alert in card.drill.alert_rules]
    usual = {watch.alert.name: watch.tested_value(cured.ended_ns()) or 0 for watch in replay_alerts(plain, cured)}
    assert [
        watch.alert.name for watch in replay_alerts(card.drill.alert_rules, broken, usual) if watch.fired is None
    ] == []
    assert [
        watch.fired for watch in replay_alerts(card.drill.alert_rules, cured, usual) if watch.fired is not None
    ] == []


# One client's flood makes up most of these logs, and any line of it is valid evidence.
FLOODED_LOGS = ("rate-limit-bypass", "token-bucket-burst")


@each_pair
def test_broken_run_has_drill_evidence_details_and_impact(card: IncidentSpec, real_runs: RealRuns) -> None:
    outcome = real_runs.outcome(card.slug, "broken")
    truth = find_ground_truth(card, outcome)
    visible_lines = observe_run(Path(outcome.run_dir), card).lines
    evidence_lines = sum(map(len, truth.evidence.values()))
    assert 2 <= evidence_lines < len(visible_lines)
    if card.slug not in FLOODED_LOGS:
        assert evidence_lines < len(visible_lines) / 2
    assert truth.examples
    assert truth.impact
    assert card.drill.detail is not None
    assert bool(truth.details) == (card.drill.detail.answer_kind != "release")
    assert all(matches_detail(detail, truth.details) for detail in truth.details)


@each_card
def test_baseline_run_does_not_page(card: IncidentSpec, real_runs: RealRuns) -> None:
    """Run the same workload with the baseline settings. An alert is correct if an overloaded host caused violations."""
    if card.drill.baseline_variant == "broken":
        quiet = real_runs.outcome(card.slug, "broken", without=("faults",))
        assert quiet.alerts == () or quiet.violations.count


@pytest.mark.slow
@pytest.mark.parametrize("slug", ["token-bucket-burst", "pn-counter-oversell"])
def test_baseline_load_alone_causes_no_violation(slug: str, real_runs: RealRuns) -> None:
    """In these incidents the full workload causes violations without a fault, which would invalidate the baseline."""
    assert real_runs.outcome(slug, "broken", without=("faults",)).violations.count == 0


@pytest.mark.parametrize(
    "card", slow_except(CARDS, [card for card in CARDS if not card.scenario.core_share]), ids=lambda card: card.slug
)
def test_fixed_run_has_the_specified_throughput(card: IncidentSpec, real_runs: RealRuns) -> None:
    """The throughput of an incident that needs a share of a core depends on the machine's speed."""
    assert _served(card, real_runs.outcome(card.slug, "canonical").run_dir) >= SERVED_MIN


@each_card
def test_stopping_the_workload_is_not_a_fix(card: IncidentSpec, real_runs: RealRuns) -> None:
    assert _served(card, real_runs.outcome(card.slug, "broken", without=("workload",)).run_dir) < SERVED_MIN


def _served(card: IncidentSpec, run_dir: str) -> float:
    """Return the run's throughput as a share of what the spec expects from a fixed run."""
    assert card.drill.served is not None, "each card says it"
    return evaluate_metric(card.drill.served.expression, Records(Path(run_dir))) / card.drill.served.fixed_variant_value


@each_pair
def test_demo_distinguishes_the_two_variants(card: IncidentSpec, real_runs: RealRuns) -> None:
    """The headline number and the last caption differ, and the trigger of every caption occurs."""
    runs = [
        apply_updates(RunView(), load_updates(card, Path(real_runs.outcome(card.slug, variant).run_dir)))
        for variant in VARIANTS
    ]
    broken, canonical = (headline_number(run, card.demo.headline_number) for run in runs)
    assert None not in (broken, canonical)
    assert broken != canonical
    come = [due_captions(run, card.demo) for run in runs]
    assert come[0][-1] != come[1][-1]
    assert {*come[0], *come[1]} == {*card.demo.captions}


@each_pair
def test_picture_agrees_with_the_records_and_the_oracle(card: IncidentSpec, real_runs: RealRuns) -> None:
    assert card.view.picture is not None
    for variant in VARIANTS:
        check_picture(card, Path(real_runs.outcome(card.slug, variant).run_dir))


@pytest.mark.exhaustive
@pytest.mark.parametrize("slug", ["bloom-skips-urls", "cms-collateral", "ot-divergence"])
def test_programs_record_every_field_of_their_figure(slug: str, real_runs: RealRuns) -> None:
    for variant in VARIANTS:
        run_dir = Path(real_runs.outcome(slug, variant).run_dir)
        rows = build_figure(apply_updates(RunView(), load_updates(load_incident(slug).spec, run_dir)))
        assert any(row.record.startswith("picture/") for row in rows)
        assert [row for row in rows if "?" in "".join(row.text_parts + row.cells)] == []


@pytest.mark.exhaustive
def test_picture_names_the_promoted_redis_from_a_record_of_its_own(real_runs: RealRuns) -> None:
    slug = "split-brain-scheduler"
    run = apply_updates(
        RunView(), load_updates(load_incident(slug).spec, Path(real_runs.outcome(slug, "broken").run_dir))
    )
    grants = [event.step for event in list_run_events(run) if event.step.record.startswith("picture/")]
    assert "locks-b" in {step.sender for step in grants}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("slug", "useless_setting"),
    [
        ("stale-lock-holder", "check_before_write=on"),
        ("retry-double-charge", "server_idem=on"),
        ("idempotency-key-collision", "key_ttl_ms=50"),
        ("outbox-double-publish", "qos=2"),
        ("double-refund", "idempotency=on"),
    ],
)
def test_picture_holds_for_other_seeds_and_settings(slug: str, useless_setting: str, real_runs: RealRuns) -> None:
    outcomes = [real_runs.outcome(slug, "broken", seed=seed) for seed in (11, 12, 13)]
    outcomes.append(real_runs.outcome(slug, "broken", (useless_setting,)))
    for outcome in outcomes:
        assert outcome.verdict == "FAIL"
        check_picture(load_incident(slug).spec, Path(outcome.run_dir))


@each_pair
def test_verdict_is_reproduced_from_the_files(card: IncidentSpec, real_runs: RealRuns) -> None:
    for variant in VARIANTS:
        outcome = real_runs.outcome(card.slug, variant)
        again = verify(Path(outcome.run_dir))
        assert (again.verdict, again.violations, again.coverage, again.metrics) == (
            outcome.verdict,
            outcome.violations,
            outcome.coverage,
            outcome.metrics,
        )


@each_pair
def test_tampering_with_any_record_is_detected(card: IncidentSpec, real_runs: RealRuns, tmp_path: Path) -> None:
    """Remove, duplicate or move a line in each file."""
    run_dir = _copy(real_runs.outcome(card.slug, "canonical").run_dir, tmp_path)
    unnoticed = []
    for name in hash_record_files(run_dir):
        whole = (run_dir / name).read_bytes()
        for what, changed in tampered_versions(run_dir / name):
            (run_dir / name).write_bytes(changed)
            if verify(run_dir).verdict != "ERROR":
                unnoticed.append(f"{name}: {what}")
        (run_dir / name).write_bytes(whole)
    assert unnoticed == []
    assert verify(run_dir).verdict == "PASS"  # the failures came from the tampering


@each_pair
def test_empty_or_duplicated_ledgers_do_not_pass(card: IncidentSpec, real_runs: RealRuns, tmp_path: Path) -> None:
    """The hash chains are rebuilt and the seal is not checked, so the oracle itself must detect the change.

    An incident without ledgers is tested on its client histories.
    """
    incident = load_incident(card.slug)
    run_dir = _copy(real_runs.outcome(card.slug, "canonical").run_dir, tmp_path)
    (run_dir / VERDICT_FILE).unlink()
    books = {
        file: file.read_bytes()
        for file in sorted((run_dir / "ledger").glob("*.jsonl")) or sorted((run_dir / "history").glob("*.jsonl"))
    }
    assert books
    for file, whole in books.items():
        file.write_bytes(b"")
        assert compute_verdict(incident, run_dir, 0.0).verdict != "PASS", f"{file.name} is empty"
        file.write_bytes(whole)
    assert compute_verdict(incident, run_dir, 0.0).verdict == "PASS"
    for file, whole in books.items():
        twice = [line for line in whole.splitlines(keepends=True) for _ in range(2)]
        file.write_bytes(rechained(twice) if file.parent.name == "ledger" else b"".join(twice))
    assert compute_verdict(incident, run_dir, 0.0).verdict != "PASS", "everything is there twice"


@each_card
@pytest.mark.parametrize(("variant", "without"), [("canonical", "faults"), ("broken", "workload")])
def test_run_without_faults_or_workload_is_vacuous(
    card: IncidentSpec, variant: str, without: str, real_runs: RealRuns
) -> None:
    assert real_runs.outcome(card.slug, variant, without=(without,)).verdict == "VACUOUS"


@pytest.mark.parametrize(("card", "wanted"), list(_cases()))
def test_metamorphic_case_holds(card: IncidentSpec, wanted: MetamorphicCase, real_runs: RealRuns) -> None:
    found = check_case(wanted, real_runs.case(card.slug, wanted))
    assert found.as_expected, found


def _copy(run_dir: str, to: Path) -> Path:
    return Path(shutil.copytree(run_dir, to / "run"))


def _runnable_wrong_fixes() -> Iterator[object]:
    for card in CARDS:
        for fix in build_questions(card).fixes:
            if fix.settings:
                yield pytest.param(card, fix, id=f"{card.slug}-{','.join(fix.settings)}")


@pytest.mark.slow
@pytest.mark.parametrize(("card", "fix"), list(_runnable_wrong_fixes()))
def test_wrong_fix_violates_the_rule_that_it_claims(card: IncidentSpec, fix: Answer, real_runs: RealRuns) -> None:
    outcome = real_runs.outcome(card.slug, "broken", fix.settings)
    assert outcome.verdict == "FAIL", outcome
    assert fix.rule in outcome.violations.by_rule, fix.explanation


@pytest.mark.parametrize(
    ("slug", "settings", "harm"),
    [
        pytest.param(
            "rate-limit-bypass",
            ("limiter=local_fifth", "carol=pinned"),
            "uses one gateway, and gets only 200 of her 1,000",
            marks=pytest.mark.exhaustive,
        ),
        pytest.param(
            "election-storm", ("prevote=on", "kill_leader=on"), "the cluster has no leader", marks=pytest.mark.slow
        ),
    ],
)
def test_figure_shows_the_other_harm_of_a_wrong_fix(slug, settings, harm, real_runs: RealRuns) -> None:
    run_dir = Path(real_runs.outcome(slug, "broken", settings).run_dir)
    rows = build_figure(apply_updates(RunView(), load_updates(load_incident(slug).spec, run_dir)))
    (text,) = ["".join(row.text_parts) for row in rows if row.rule.tone == "harm"]
    assert text.endswith(harm)


WRONG_FIX_LABELS = {
    ("stale-lock-holder", "check_before_write=on"): "check: valid",
    ("stale-lock-holder", "watchdog=on"): "lock expires: not renewed",
    ("split-brain-scheduler", "fencing=on"): "same email, token",
    ("split-brain-scheduler", "detector=phi"): "adaptive detector",
    ("lock-leak-crash", "crash_cleanup=atexit"): "no exit handler ran",
    ("2pc-in-doubt", "lock_wait_ms=500"): "fails sooner",
    ("seed-bootstrap", "on_no_seed=wait"): "wait for the only seed",
    ("one-quorum-stale", "read_repair=on"): "nothing to repair",
    ("outbox-double-publish", "qos=2"): "QoS 2",
    ("bloom-skips-urls", "fpr_monitor=on"): "frees no bits",
    ("cms-collateral", "overflow_monitor=on"): "changes no counter",
    ("ot-divergence", "save=revision_checked"): "rejects an outdated save",
}


def _labelled_wrong_fixes() -> Iterator[object]:
    for (slug, setting), label in WRONG_FIX_LABELS.items():
        tier = pytest.mark.exhaustive if setting == "check_before_write=on" else pytest.mark.slow
        yield pytest.param(slug, setting, label, id=f"{slug}-{setting}", marks=tier)


@pytest.mark.parametrize(("slug", "setting", "label"), list(_labelled_wrong_fixes()))
def test_picture_of_a_wrong_fix_draws_that_fix(slug, setting, label, real_runs: RealRuns) -> None:
    spec = load_incident(slug).spec
    run_dir = Path(real_runs.outcome(slug, "broken", (setting,)).run_dir)
    picture = check_picture(spec, run_dir)
    rows = build_figure(apply_updates(RunView(), load_updates(spec, run_dir)), picture.subject)
    texts = [step.text for step in picture.sequence.steps] + ["".join(row.text_parts) for row in rows]
    assert label in "\n".join(texts)
