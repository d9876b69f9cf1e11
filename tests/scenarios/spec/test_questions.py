"""The audience question of every incident's demo."""

import pytest

from scenarios.catalog import load_incident, load_specs
from scenarios.spec.model import IncidentSpec
from scenarios.spec.questions import Answer, build_questions


@pytest.mark.parametrize("card", load_specs(), ids=lambda card: card.scenario.slug)
def test_each_question_has_one_right_answer_among_several(card: IncidentSpec) -> None:
    asked = build_questions(card)
    for answers in (asked.causes, asked.fixes):
        assert [one.right for one in answers].count(True) == 1
        assert len(answers) >= 3
        assert len({one.text for one in answers}) == len(answers)


def test_no_answer_explains_why_it_is_wrong() -> None:
    card = load_incident("stale-lock-holder").spec
    wrong = next(diagnosis for diagnosis in card.drill.diagnoses if diagnosis.why_not)
    assert wrong.why_not not in wrong.text
    assert Answer(wrong.text, right=False, explanation=wrong.why_not) in build_questions(card).causes


def test_position_of_the_right_answer_varies() -> None:
    places = [[one.right for one in build_questions(card).causes].index(True) for card in load_specs()]
    assert len({*places}) == 4
