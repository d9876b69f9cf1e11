"""Lab drill faults are determined by the seed, have distinct descriptions, and map to valid lab commands."""

import pytest

from cluster.commands.grammar import parse
from cluster.core.errors import UsageError
from scenarios.drill.lab.faults import NODES, TEMPLATES, all_faults, pick_fault
from scenarios.drill.lab.plan import plan_lab_drill
from scenarios.drill.lab.spec import build_spec
from scenarios.drill.model.actions import parse_action
from scenarios.drill.model.plan import LEVELS
from scenarios.drill.report.debrief.diagnosis import explain_wrong_diagnosis
from tests.scenarios.drill.lab.seeds import SEED_COUNT


def test_every_fault_kind_is_sampled_often() -> None:
    found = [pick_fault(seed).cause for seed in range(500)]
    assert {kind: found.count(kind) > 60 for kind in TEMPLATES} == dict.fromkeys(TEMPLATES, True)


def test_fault_descriptions_are_distinct() -> None:
    found = list(all_faults())
    assert len({trouble.description for trouble in found}) == len(found)


@pytest.mark.parametrize(
    "trouble", list(all_faults()), ids=lambda trouble: f"{trouble.cause.id}-{'-'.join(trouble.nodes)}"
)
def test_fault_commands_are_valid_lab_commands(trouble: object) -> None:
    command = getattr(trouble, "command", "")
    assert parse(command).verb in ("pause", "crash", "disk", "cut", "slow")
    assert all(node in command for node in getattr(trouble, "nodes", ()))


@pytest.mark.parametrize("seed", SEED_COUNT.values(), ids=SEED_COUNT)
@pytest.mark.parametrize("level", LEVELS)
def test_the_same_seed_makes_the_same_drill_with_one_right_answer(seed: int, level: int) -> None:
    plan = plan_lab_drill(seed, level)
    assert plan_lab_drill(seed, level) == plan
    assert len({*plan.choice_texts}) == len(plan.choice_texts) == LEVELS[level].choice_count
    assert [choice.id for choice in plan.choices].count(plan.root_cause_id) == 1
    assert [batch.affected for batch in plan.batches][:2] == [False, False]
    assert any(batch.affected for batch in plan_lab_drill(seed, level, batches=1).batches)


@pytest.mark.parametrize("seed", SEED_COUNT.values(), ids=SEED_COUNT)
def test_the_debrief_says_why_each_wrong_answer_is_wrong(seed: int) -> None:
    about, plan = build_spec(seed), plan_lab_drill(seed, 3)
    wrong = [choice.id for choice in plan.choices if choice.id != plan.root_cause_id]
    assert all(explain_wrong_diagnosis(about, answer) for answer in wrong)
    assert about.drill.right == plan.root_cause


@pytest.mark.parametrize("seed", SEED_COUNT.values(), ids=SEED_COUNT)
def test_no_hint_gives_away_the_answer(seed: int) -> None:
    about = build_spec(seed)
    assert len({*about.drill.hints}) == 3
    assert about.drill.right not in about.drill.hints


def test_mitigations_are_set_like_incident_settings() -> None:
    about, plan = build_spec(1), plan_lab_drill(1, 2)
    assert [
        parse_action(f"set {line}", about, plan.choices).argument
        for line in ("repair yes", "Replace N3", "transfer=n2")
    ] == [
        "repair=yes",
        "replace=n3",
        "transfer=n2",
    ]
    assert parse_action("restart n3", about, plan.choices).argument == "n3"
    assert {"no", *NODES} == {*about.settings[1].values}


def test_lesson_of_a_lost_majority_says_so() -> None:
    for fault in all_faults():
        assert ("With three" in fault.lesson) == (len(fault.nodes) == 3), fault
    assert "no majority" in build_spec(5472).drill.lesson  # three nodes crash


def test_repair_is_the_first_operation() -> None:
    menus = [plan_lab_drill(seed, 1).ordered_settings(build_spec(seed)) for seed in (*range(10), 5472)]
    assert {menu[0].name for menu in menus} == {"repair"}


def test_regional_drill_has_one_right_answer_and_no_other_cause_is_accepted() -> None:
    faults = {pick_fault(seed, "regions") for seed in range(100)}
    assert {(fault.cause.id, fault.zone) for fault in faults} == {
        (cause, zone) for cause in ("slow_region", "lost_region") for zone in ("us", "eu", "ap")
    }
    choices = {choice.id for choice in plan_lab_drill(0, 3, cause_option="regions").choices}
    assert {"slow_region", "lost_region"} <= choices
    assert not {"partition", "slow_leader"} & choices
    with pytest.raises(UsageError, match="--lab takes only --cause regions"):
        pick_fault(0, "partition")
