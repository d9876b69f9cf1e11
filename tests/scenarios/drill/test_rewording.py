"""Rewording an incident spec or a saved drill changes no answer and no score.

`released_answers.jsonl` holds the answers that release 39103c26 offered, in order. Never regenerate or reword it.
"""

import json
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

from scenarios.catalog import load_incident
from scenarios.drill.launch.factory import load_drill_spec, plan_drill
from scenarios.drill.model.actions import InvalidAction, parse_action, parse_drill_script
from scenarios.drill.model.choices import Choice
from scenarios.drill.model.plan import LAB
from scenarios.drill.report.debrief.diagnosis import explain_wrong_diagnosis
from scenarios.drill.saved import saved_drill
from scenarios.drill.scoring.rules.diagnosis import is_root_cause_correct
from scenarios.drill.scoring.scorer import score_drill
from tests.scenarios.rewording import card_from, reword, reworded_card, scramble, spec_of

pytestmark = pytest.mark.exhaustive

SLUG = "stale-lock-holder"
SAVED = sorted((Path(__file__).parents[2] / "released").glob("*/drill-1[!0-9]*"))  # only format 1
RELEASED = [json.loads(line) for line in Path(__file__).with_name("released_answers.jsonl").read_text().splitlines()]
DRILL_PROSE = {"answers", "right", "text", "diagnosis", "effect", "says", "alerts.name"}


def read_reworded(document, folder, change):
    document = reword(document, DRILL_PROSE, change)
    for done in document["log"]["deeds"]:
        if done["deed"]["verb"] in ("diagnose", "hint", "note"):
            done["deed"]["what"] = change(done["deed"]["what"])
    path = folder / "drill.json"
    path.write_text(json.dumps(document))
    return saved_drill.read(path)


def without_answer(score):
    return replace(score, diagnosis="", diagnosis_id="", pins=())


@pytest.mark.parametrize("released", RELEASED, ids=lambda released: f"{released['slug']}-{released['seed']}")
def test_seed_keeps_the_letter_of_its_root_cause(released):
    drill = plan_drill(load_drill_spec(released["slug"], released["seed"]), released["seed"], released["level"])
    assert drill.choices[released["right"]].id == drill.root_cause_id


def test_script_selects_a_reworded_diagnosis_by_its_former_text():
    card = reworded_card(SLUG)
    menu = plan_drill(card, 7, 1).choices
    reworded = [diagnosis for diagnosis in card.drill.diagnoses if diagnosis.formerly]
    assert reworded
    for diagnosis in reworded:
        assert (
            parse_action(f"diagnose {diagnosis.formerly[0]}", card, menu, scripted=True).root_cause_id == diagnosis.id
        )


def test_every_wrong_answer_of_a_stored_lab_drill_is_explained():
    drills = [released for released in RELEASED if released["slug"] == LAB]
    assert drills
    for released in drills:
        spec = load_drill_spec(LAB, released["seed"])
        explanations = [explain_wrong_diagnosis(spec, answer) for answer in released["answers"]]
        assert explanations[released["right"]] == spec.drill.key_evidence
        assert explanations.count("") == 1  # the false alarm


def test_current_text_is_preferred_to_a_former_wording():
    card = load_incident(SLUG).spec
    choices = (Choice("pause", "process pause", ("a slow holder",)), Choice("disk", "slow disk", ("a full disk",)))
    assert parse_drill_script("diagnose slow", "script", card, choices)[0].root_cause_id == "disk"
    assert parse_action("diagnose slow", card, choices).root_cause_id == "disk"
    assert parse_drill_script("diagnose holder", "script", card, choices)[0].root_cause_id == "pause"
    assert parse_action("diagnose holder", card, choices).root_cause_id == "pause"


def test_ambiguous_words_at_the_console_are_not_resolved_by_a_former_wording():
    choices = (Choice("link", "slow link", ("slow",)), Choice("disk", "slow disk"))
    with pytest.raises(InvalidAction):
        parse_action("diagnose slow", load_incident(SLUG).spec, choices)


@pytest.mark.parametrize("path", SAVED, ids=lambda path: f"{path.parent.name}/{path.name}")
def test_released_drill_keeps_its_correct_diagnosis_after_rewording(path, tmp_path):
    saved = saved_drill.read(path)
    reworded = read_reworded(json.loads(path.read_text()), tmp_path, scramble)
    assert is_root_cause_correct(reworded.log)
    assert without_answer(reworded.score) == without_answer(saved.score)


@pytest.mark.parametrize(("answer", "points"), [("expired_lock", 12.5), ("client_retry", 0), ("false_alarm", 0)])
def test_diagnosis_is_scored_by_id_even_if_all_answers_read_alike(answer, points, tmp_path):
    card = load_incident(SLUG).spec
    drill = plan_drill(card, 7, 3)
    saved = saved_drill.read(SAVED[0])
    deed = parse_action(f"diagnose {answer}", card, drill.choices, scripted=True)
    log = replace(
        saved.log,
        plan=drill,
        actions=tuple(replace(one, action=deed) if one.action.verb == "diagnose" else one for one in saved.log.actions),
    )
    reworded = read_reworded(json.loads(msgspec.json.encode(replace(saved, log=log))), tmp_path, lambda text: "same")
    score = score_drill(reworded.log)
    assert (score.parts["diagnosis"], score.diagnosis_id) == (points, answer)
    assert without_answer(score) == without_answer(score_drill(log))


@pytest.mark.parametrize("stored", ["client_retry", "the client retried after a time-out"])
def test_wrong_answer_is_still_explained_after_rewording(stored):
    reason = next(one.why_not for one in load_incident(SLUG).spec.drill.diagnoses if one.id == "client_retry")
    assert explain_wrong_diagnosis(reworded_card(SLUG), stored) == scramble(reason) != ""


@pytest.mark.parametrize(
    ("slug", "released_name"), [("hll-bad-merge", "FewerUsersCounted"), ("bloom-skips-urls", "FewerPagesFetched")]
)
def test_resumed_drill_finds_the_baseline_of_a_renamed_alert(slug, released_name):
    (before,) = load_incident(slug).spec.drill.alert_rules
    (renamed,) = reworded_card(slug).drill.alert_rules
    assert renamed.name != released_name
    assert renamed.baseline({released_name: 5.0}) == 5.0
    assert renamed.baseline({before.expression: 6.0}) == 6.0
    assert renamed.baseline({"Other": 7.0}) is None


def test_spec_with_right_and_wrong_keys_is_playable():
    spec = spec_of(SLUG)
    del spec["drill"]["diagnosis"], spec["drill"]["cause"], spec["drill"]["all_causes"]
    spec["drill"] |= {
        "right": "a paused holder",
        "wrong": ["a retry (one worker)", "a failover: no change of role", "bad luck"],
    }
    card = card_from(spec)
    drill = plan_drill(card, 7, 1)
    assert parse_action("diagnose paused", card, drill.choices).root_cause_id == drill.root_cause_id
    wrong = [
        parse_action(f"diagnose {words}", card, drill.choices).root_cause_id for words in ("retry", "failover", "luck")
    ]
    assert [explain_wrong_diagnosis(card, answer) for answer in wrong] == ["one worker", "no change of role", ""]
