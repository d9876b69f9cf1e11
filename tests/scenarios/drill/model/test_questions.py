"""A trainee can answer a stakeholder in ordinary words."""

import pytest

from cluster.core.errors import UsageError
from scenarios.drill.model.questions import Answer, Topic, parse_answer


def time(seconds, *, clock=True, age=False):
    return Answer(Topic.SINCE, seconds, is_clock_time=clock, is_age=age)


FORMS = {
    time(45): ("0:45", "since 00:45", "~45s", "around 0:45.32, I think", "45 seconds in", "deploy 5.13 at 0:45"),
    time(45, age=True): ("about 45 seconds", "45 secs", "forty-five seconds"),
    time(90, age=True): ("1.5 minutes", "1 min 30", "1 minute and 30 seconds", "a minute and a half"),
    time(120, clock=False, age=True): ("2 minutes ago", "for the last two mins", "2:00 ago", "a couple of minutes ago"),
    Answer(Topic.SINCE, 3, is_batch=True): ("batch 3", "since batch3."),
    Answer(Topic.AFFECTED, 1200): ("1,200", "1 200 orders", "approx. 1.2k", "1100-1300", "1200 in the last 2 minutes"),
    Answer(Topic.AFFECTED, 120): ("a hundred and twenty", "ten dozen", "120+", "no more than 120 so far."),
    Answer(Topic.ONGOING, 1): ("y", "Yes, 40% still fail", "yep"),
    Answer(Topic.ONGOING, 0): ("No.", "no, it stopped at 2:10", "not anymore"),
}


def test_ordinary_forms_are_understood():
    expected = {text: answer for answer, texts in FORMS.items() for text in texts}
    assert {text: parse_answer(text) for text in expected} == expected


def test_text_without_an_answer_is_rejected():
    for text in ("", "no idea", "n1", "order-1003", "45%", "500 ms", "1:75", "9" * 400):
        with pytest.raises(UsageError):
            parse_answer(text)
