"""Runs every cause of every drill with real processes, so a new cause is covered automatically.

A cause fails and pages, its fix passes, the batches before it are healthy, and its logs differ from its siblings'.
"""

from pathlib import Path

import pytest
from msgspec.structs import replace

from scenarios.catalog import load_incident, load_specs
from scenarios.drill.engine.incident_driver import spec_sections_omitted_in_baseline
from scenarios.drill.model.batch_result import SERVED_MIN
from scenarios.drill.model.ground_truth import matches_detail
from scenarios.drill.scoring.effects import served_share
from scenarios.drill.scoring.truth_resolver import TruthResolver, find_ground_truth
from scenarios.records import Records
from scenarios.spec.causes import cause_names, list_shared_innocent, parse_assignments, spec_for_cause
from scenarios.verdict.metrics import replay_alerts

pytestmark = [pytest.mark.processes, pytest.mark.timeout(900)]

IN_CI = "idempotency-key-collision"  # the shortest incident


def list_causes(is_in_ci):
    """List every cause. All are slow, except those of the incident `IN_CI` whose name `is_in_ci` accepts."""
    return [
        pytest.param(
            card,
            cause.name,
            id=f"{card.slug}-{cause.name}",
            marks=pytest.mark.exhaustive if card.slug == IN_CI and is_in_ci(cause.name) else pytest.mark.slow,
        )
        for card in load_specs()
        for cause in card.drill.causes
    ]


each_cause = pytest.mark.parametrize(("card", "name"), list_causes(lambda name: True))
# For the tests that need further runs of each cause.
one_cause_in_ci = pytest.mark.parametrize(("card", "name"), list_causes(lambda name: name == "equal_payments_collide"))


def run(real_runs, spec, changes=(), without=()):
    """Run a cause with changes. Reuse the run of a variant or a metamorphic case that has the same settings."""
    settings = spec.variant_settings("broken") | parse_assignments(changes)
    incident = load_incident(spec.slug)
    known = [("broken", {}), ("canonical", {})]
    known += [(case.base, case.overrides) for case in incident.workload_module.METAMORPHIC]
    variant, overrides = next(
        (entry for entry in known if incident.spec.variant_settings(entry[0]) | entry[1] == settings),
        ("broken", settings),
    )
    return real_runs.outcome(spec.slug, variant, tuple(f"{key}={value}" for key, value in overrides.items()), without)


def list_innocent_sets(spec):
    """Return the cause's own innocent releases, and the shared ones unless they are among those."""
    cause = spec.drill.active_cause
    shared = list_shared_innocent(spec, cause)
    return [cause.innocent] if {*shared} <= {*cause.innocent} else [cause.innocent, shared]


def has_no_violations(outcome):
    return outcome.verdict == "PASS" or (outcome.verdict == "VACUOUS" and not outcome.violations.count)


def fired_alerts(spec, outcome, healthy):
    """Return the names of the alerts that fire in a run, with the run `healthy` as the baseline."""
    usual = Records(Path(healthy.run_dir))
    absolute = [replace(alert, compare_to="") for alert in spec.drill.alert_rules]
    baselines = {item.alert.name: item.tested_value(usual.ended_ns()) or 0 for item in replay_alerts(absolute, usual)}
    evaluators = replay_alerts(spec.drill.alert_rules, Records(Path(outcome.run_dir)), baselines)
    return [item.alert.name for item in evaluators if item.fired is not None]


def find_signs(spec, outcome):
    """Return the cause's own evidence rules that select a visible line of a run, which may be a sibling's."""
    resolver = TruthResolver(spec, outcome)
    rules = [rule for rule in spec.drill.active_cause.evidence_rules if rule.source and not rule.only_cited]
    return {rule for rule in rules if resolver.select_evidence(rule)}


@each_cause
def test_cause_fails_with_evidence_impact_and_details(card, name, real_runs):
    spec = spec_for_cause(card, name)
    outcome = run(real_runs, spec)
    assert outcome.verdict == "FAIL"
    truth = find_ground_truth(spec, outcome)
    assert truth.impact
    assert (truth.impact_span_s is None) == (spec.drill.impact.dated_by == "batch")
    assert truth.examples
    assert bool(truth.details) == (spec.drill.detail.answer_kind != "release")
    assert all(matches_detail(detail, truth.details) for detail in truth.details)
    resolver = TruthResolver(spec, outcome)
    assert [rule for rule in spec.drill.active_cause.evidence_rules if not resolver.select_evidence(rule)] == []


@each_cause
def test_fix_passes_and_clears_a_page_that_a_sibling_shares(card, name, real_runs):
    spec = spec_for_cause(card, name)
    fixed = run(real_runs, spec, spec.drill.active_cause.fix)
    assert has_no_violations(fixed), fixed.violations.by_rule
    assert fired_alerts(spec, fixed, fixed) == []
    page = fired_alerts(spec, run(real_runs, spec), fixed)
    assert page
    siblings = (spec_for_cause(card, other) for other in cause_names(card) if other != name)
    assert any(fired_alerts(spec, run(real_runs, sibling), fixed) == page for sibling in siblings)


@each_cause
def test_evidence_differs_from_every_sibling(card, name, real_runs):
    spec = spec_for_cause(card, name)
    outcome = run(real_runs, spec)
    for sibling in (spec_for_cause(card, other) for other in cause_names(card) if other != name):
        sibling_outcome = run(real_runs, sibling)
        only_here = find_signs(spec, outcome) - find_signs(spec, sibling_outcome)
        only_there = find_signs(sibling, sibling_outcome) - find_signs(sibling, outcome)
        assert only_here or only_there, sibling.drill.cause_name


@each_cause
def test_fix_serves_enough_requests_for_a_clean_batch(card, name, real_runs):
    spec = spec_for_cause(card, name)
    assert served_share(spec, run(real_runs, spec, spec.drill.active_cause.fix)) >= SERVED_MIN


@one_cause_in_ci
def test_service_is_healthy_before_the_releases(card, name, real_runs):
    spec = spec_for_cause(card, name)
    cause = spec.drill.active_cause
    for innocent in list_innocent_sets(spec):
        outcome = run(real_runs, spec, (*cause.previous, *innocent), spec_sections_omitted_in_baseline(spec))
        assert has_no_violations(outcome), outcome.violations.by_rule


@one_cause_in_ci
def test_rolling_back_the_innocent_releases_does_not_help(card, name, real_runs):
    spec = spec_for_cause(card, name)
    for innocent in list_innocent_sets(spec):
        assert run(real_runs, spec, innocent).verdict == "FAIL"
