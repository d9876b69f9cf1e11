"""A drill varies its cause, and shows nothing but the logs that would identify it."""

from collections import Counter
from itertools import combinations
from types import SimpleNamespace
from unittest import mock

import pytest

from cluster.core.errors import UsageError
from scenarios.catalog import load_incident, load_specs
from scenarios.drill.launch.factory import create_session, load_drill_spec
from scenarios.drill.launch.invitation import Invitation, list_invitations, publish_invitation
from scenarios.drill.launch.selection import find_seed, pick_cause
from scenarios.drill.model.actions import parse_action
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.plan import plan_incident_drill
from scenarios.drill.model.releases import planned_settings
from scenarios.spec.causes import cause_names, parse_assignments, spec_for_cause
from tests.scenarios.drill.evaluation.strategies import list_releases
from tests.scenarios.drill.test_shipped_drills import TEXT_CHARS_MAX
from tui.cli.drill.choice import choose_incident
from tui.cli.drill.join import find_invited_cause

pytestmark = pytest.mark.exhaustive

SPECS = load_specs()
VARIED = [spec for spec in SPECS if spec.drill.causes]
REFUND = load_incident("double-refund").spec
each_spec = pytest.mark.parametrize("spec", VARIED, ids=lambda spec: spec.slug)


def derive_all(spec):
    return [spec_for_cause(spec, name) for name in cause_names(spec)]


def plan(spec, seed, level=2):
    return plan_incident_drill(spec, (), seed, level)


def choose(slug="", seed=None, cause="", *, effective_seed=1, any_incident=False, lab=False):
    return choose_incident(slug, "", seed, seed or effective_seed, any_incident=any_incident, lab=lab, cause=cause)


def test_catalog_has_sixty_causes_and_fifteen_services_with_three():
    assert sum(len(cause_names(spec)) for spec in SPECS) >= 60
    assert sum(len(cause_names(spec)) >= 3 for spec in SPECS) >= 15


@each_spec
@pytest.mark.parametrize("level", [1, 2, 3])
def test_siblings_look_the_same_before_the_page(spec, level):
    def visible(derived, seed):
        planned = plan(derived, seed, level)
        settings = [(setting.name, setting.values) for setting in planned.ordered_settings(derived)]
        drill = derived.drill
        return planned.choices, planned.batches, settings, drill.service, drill.alert_rules, drill.detail.question

    first, *others = derive_all(spec)
    for seed in range(3):
        assert {choice.id for choice in plan(first, seed, level).choices} >= {*cause_names(spec)}
        assert all(visible(other, seed) == visible(first, seed) for other in others)


@each_spec
def test_causes_have_distinct_texts_that_fit_the_dialog(spec):
    drills = [derived.drill for derived in derive_all(spec)]
    assert len({drill.key_evidence for drill in drills}) == len(drills)
    texts = [diagnosis.text for diagnosis in drills[0].diagnoses]
    assert len(set(texts)) == len(texts) >= 7
    assert max(map(len, texts)) <= TEXT_CHARS_MAX


@each_spec
def test_releases_lead_from_the_previous_values_to_the_cause(spec):
    for derived in derive_all(spec):
        cause = derived.drill.active_cause
        planned = plan(derived, 1, 3)
        first, *_, last = (
            planned_settings(derived, planned.decoys, batch.number, is_affected=batch.affected)
            for batch in planned.batches
        )
        assert last == derived.variant_settings("broken")
        old = {f"{name}={value}" for name, value in first.items() if value != last[name]}
        assert {*cause.previous} <= old <= {*cause.previous, *spec.drill.all_causes.innocent}
        assert len(old) == len(cause.previous) + len(planned.decoys)
        assert planned.trigger_release_ids == tuple(map(planned.release_id, parse_assignments(cause.previous)))


def test_most_releases_at_the_start_of_an_incident_are_innocent():
    guilty = innocent = 0
    for derived in (derived for spec in VARIED for derived in derive_all(spec)):
        for seed in range(5):
            planned = plan(derived, seed)
            onset = next(batch.number for batch in planned.batches if batch.affected)
            guilty += len(planned.trigger_release_ids) - len(planned.unlisted_settings)
            innocent += sum(decoy.batch == onset for decoy in planned.decoys)
    assert innocent > 2 * guilty > 0


@each_spec
def test_siblings_have_the_same_innocent_releases(spec):
    for pair in combinations(derive_all(spec), 2):
        causes = [derived.drill.active_cause for derived in pair]
        involved = {*parse_assignments(change for cause in causes for change in (*cause.fix, *cause.previous))}
        if spec.slug == "ot-divergence":
            involved.add("save")  # its earlier value needs the server topology
        for seed in range(5):
            first, second = (plan(derived, seed).decoys for derived in pair)
            assert parse_assignments(decoy.change for decoy in {*first} ^ {*second}).keys() <= involved


def test_siblings_release_a_setting_whenever_its_guilty_release_is_listed():
    def seeds_that_release_the_key(spec):
        return [seed for seed in range(20) for name, _, _ in list_releases(spec, plan(spec, seed)) if name == "key"]

    guilty = seeds_that_release_the_key(spec_for_cause(REFUND, "key_per_attempt"))
    assert 0 < len(guilty) < 20
    assert all(seeds_that_release_the_key(sibling) == guilty for sibling in derive_all(REFUND))


def test_trigger_is_listed_if_the_detail_question_asks_for_it():
    spec = load_drill_spec("bloom-skips-urls", 0, "filter_cannot_grow")
    assert not any(plan(spec, seed).unlisted_settings for seed in range(10))


def test_reworded_cause_is_selected_by_its_former_text():
    spec = load_drill_spec("stale-lock-holder", 0, "expired_lock")
    planned = plan(spec, 26353, 3)
    assert "recheck" not in planned.root_cause
    action = parse_action("diagnose no renewal or recheck", spec, planned.choices, scripted=True)
    assert action.root_cause_id == "expired_lock"


def test_seed_picks_each_cause_about_equally_often():
    counts = Counter(pick_cause(REFUND, seed) for seed in range(400))
    assert counts.keys() == {*cause_names(REFUND)}
    assert min(counts.values()) > 75


def test_practice_avoids_the_latest_cause_of_the_incident():
    def drilled(slug, cause):
        return SimpleNamespace(log=SimpleNamespace(plan=SimpleNamespace(slug=slug, root_cause_id=cause)))

    past = [drilled(REFUND.slug, "key_per_attempt"), drilled(REFUND.slug, "refund_retried"), drilled("other", "x")]
    assert {pick_cause(REFUND, seed, past) for seed in range(50)} == {*cause_names(REFUND)} - {"refund_retried"}


def test_slug_or_seed_alone_keeps_the_spec_as_written():
    seed = find_seed(REFUND.slug, SPECS, 1)
    assert choose(REFUND.slug) == choose(seed=seed) == choose(seed=seed, any_incident=True) == REFUND
    assert choose(seed=seed, cause="random") == load_drill_spec(REFUND.slug, seed, "random") != REFUND


@pytest.mark.parametrize("any_incident", [False, True])
def test_drill_without_slug_or_seed_varies_the_cause(any_incident, monkeypatch):
    monkeypatch.setattr("tui.cli.drill.choice.drills_home", lambda: None)
    chosen = [choose(effective_seed=seed, any_incident=any_incident) for seed in range(1, 13)]
    assert all(spec.drill.cause_name for spec in chosen if spec.drill.causes)
    assert any(spec.drill.root_cause.id != load_incident(spec.slug).spec.drill.root_cause.id for spec in chosen)


def test_only_a_first_drill_is_limited_to_small_incidents(monkeypatch):
    def is_small(spec):
        return len(spec.processes) == 2 and not spec.backends

    history = []
    monkeypatch.setattr("tui.cli.drill.choice.load_specs", lambda: SPECS)
    monkeypatch.setattr("tui.cli.drill.choice.load_all", lambda home: (history, []))
    seed = find_seed("gossip-storm", SPECS, 1)
    assert all(is_small(choose(effective_seed=seed + offset)) for offset in range(8))
    assert choose(seed=seed).slug == choose(effective_seed=seed, any_incident=True).slug == "gossip-storm"
    history.append(mock.Mock(is_own_practice=True))  # on real servers
    assert is_small(choose(effective_seed=seed))
    history[0].log.servers = None
    assert choose(effective_seed=seed).slug == "gossip-storm"


def test_cause_option_is_rejected_where_it_cannot_apply():
    with pytest.raises(UsageError, match="requires the SLUG"):
        choose(cause="key_per_attempt")
    with pytest.raises(UsageError, match="--lab takes only --cause regions"):
        choose(cause="random", lab=True)


def test_invitation_carries_the_cause():
    invitation = Invitation(find_seed(REFUND.slug, SPECS, 987_000), 2, 0, cause_number=2)
    with publish_invitation(invitation):
        assert invitation in list_invitations()
    assert find_invited_cause(invitation) == "key_per_attempt"


def test_setting_value_is_hidden_until_it_changes(tmp_path):
    spec = spec_for_cause(REFUND, "results_in_memory")
    session = create_session(spec, plan(spec, 1), (), tmp_path, 1.0, {}, lambda text: None)
    assert set(session.visible_settings.values()) == {""}
    before_release = session.settings | {"retry": "off"}
    session._journal.batches.append(BatchResult(1, False, 0.0, 1.0, "PASS", 0, before_release, ""))
    assert {name: value for name, value in session.visible_settings.items() if value} == {"retry": "on"}

    original = create_session(REFUND, plan(REFUND, 1), (), tmp_path, 1.0, {}, lambda text: None)
    assert original.visible_settings == original.settings
