"""A drill's plan is determined by the incident spec, the seed and the level."""

import pytest
from msgspec.structs import replace

from scenarios.catalog import load_incident, load_specs
from scenarios.drill.model.actions import DrillAction
from scenarios.drill.model.plan import LEVELS, Plan, plan_incident_drill
from scenarios.drill.model.releases import Decoy
from tests.marks import exhaustive_except
from tests.scenarios.drill.fakes import FakeSession

CARDS = load_specs()
SLUGS = [card.slug for card in CARDS]


def plan(slug: str = "stale-lock-holder", seed: int = 7, level: int = 2, batches: int = 0) -> Plan:
    return plan_incident_drill(load_incident(slug).spec, CARDS, seed, level, batches)


def test_plan_is_determined_by_the_seed() -> None:
    assert plan() == plan()
    assert len({str(plan(seed=seed)) for seed in range(20)}) == 20


@pytest.mark.parametrize("level", LEVELS)
def test_baseline_batches_precede_affected_ones(level: int) -> None:
    for seed in range(20):
        struck = [batch.affected for batch in plan(seed=seed, level=level).batches]
        assert len(struck) == LEVELS[level].max_batches
        assert 2 <= struck.index(True) <= 4
        assert all(struck[struck.index(True) :])


def test_at_least_one_batch_is_affected() -> None:
    assert [batch.affected for batch in plan(batches=1).batches].count(True) == 1


@pytest.mark.parametrize("slug", exhaustive_except(SLUGS, ["stale-lock-holder", "saga-no-compensation"]))
def test_answers_are_distinct_and_one_is_right(slug: str) -> None:
    for level, rules in LEVELS.items():
        found = plan(slug, level=level)
        assert len({*found.choice_texts}) == len(found.choice_texts) == rules.choice_count
        assert found.root_cause in found.choice_texts
    right = plan(slug).root_cause
    positions = {plan(slug, seed=seed).choice_texts.index(right) for seed in range(30)}
    assert len(positions) > 3, "the position of the right answer is predictable"


@pytest.mark.parametrize("slug", ["stale-lock-holder", "saga-no-compensation"])
@pytest.mark.parametrize("level", LEVELS)
def test_releases_before_the_page_change_harmless_settings(slug: str, level: int) -> None:
    card = load_incident(slug).spec
    harmless = [
        f"{toggle.name}={value}" for toggle in card.settings for value in toggle.values if value != toggle.broken
    ]
    for seed in range(20):
        found = plan_incident_drill(card, CARDS, seed, level, harmless=harmless)
        assert plan_incident_drill(card, CARDS, seed, level, harmless=[*reversed(harmless)]) == found
        quiet = sum(not batch.affected for batch in found.batches)
        assert {decoy.change for decoy in found.decoys} <= {*harmless}
        assert (
            len({decoy.change.partition("=")[0] for decoy in found.decoys})
            == len(found.decoys)
            == LEVELS[level].max_decoys
        )
        first = quiet + 1 if card.drill.baseline_variant == "fixed" else 2
        assert all(first <= decoy.batch <= quiet + 1 for decoy in found.decoys)
        assert plan_incident_drill(card, CARDS, seed, level).choice_texts == found.choice_texts


def test_release_applies_from_its_batch_until_the_trainee_overrides_it() -> None:
    card = load_incident("stale-lock-holder").spec
    plan = replace(plan_incident_drill(card, CARDS, 7, 2), decoys=(Decoy(3, "ttl_ms=2000"),))
    shift = FakeSession(card, plan)
    found = []
    for shift.journal.current_batch in plan.batches[1:4]:
        found.append(shift.settings["ttl_ms"])
    assert found == ["1000", "2000", "2000"]
    shift.perform(DrillAction("set", "ttl_ms=500"))
    assert shift.settings["ttl_ms"] == "500"


def test_menu_holds_only_the_incidents_own_diagnoses() -> None:
    for spec in CARDS:
        own = {diagnosis.id for diagnosis in spec.drill.diagnoses}
        assert {choice.id for choice in plan_incident_drill(spec, CARDS, 7, 2).choices} <= own, spec.slug


def test_incident_with_few_diagnoses_borrows_the_root_causes_of_others() -> None:
    spec = load_incident("stale-lock-holder").spec
    sparse = replace(spec, drill=replace(spec.drill, diagnoses=(spec.drill.root_cause,)))
    assert len(set(plan_incident_drill(sparse, CARDS, 7, 2).choice_texts)) == LEVELS[2].choice_count


def test_settings_and_values_are_shuffled_by_seed() -> None:
    spec = load_incident("stale-lock-holder").spec
    menus = [plan(seed=seed).ordered_settings(spec) for seed in range(30)]
    assert {menu[0].name for menu in menus} == {setting.name for setting in menus[0]}
    assert len({setting.values for menu in menus for setting in menu if setting.name == "fencing"}) == 2
    assert plan(seed=0).ordered_settings(spec) == menus[0]


def test_trigger_is_the_release_whose_rollback_helps_and_its_id_varies_by_seed() -> None:
    spec = load_incident("hll-bad-merge").spec
    plans = [plan_incident_drill(spec, CARDS, seed, 2, helpful=["precision=14"]) for seed in range(5)]
    assert all(found.trigger_release_ids == (found.release_id("precision=mixed"),) for found in plans)
    assert len({found.trigger_release_ids for found in plans}) == len(plans)
    assert plan().trigger_release_ids == ()
