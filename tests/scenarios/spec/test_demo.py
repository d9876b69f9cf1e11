"""Validation of `[demo]` in an incident spec."""

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.spec.parser import parse_spec
from scenarios.spec.questions import build_questions
from tests.scenarios.spec.test_model import TEXT


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ('headline = "One', 'headlin = "One', "demo.headlin: unknown key"),
        ('settings = ["ttl_ms=2000"]', 'settings = ["ttl_ms=7"]', "demo.wrong_fix[0].settings: ttl_ms=7: expected one"),
        ('settings = ["ttl_ms=2000"]', 'settings = ["ttl_ms=1000"]', "demo.wrong_fix[0].settings: the broken variant"),
        (
            'settings = ["ttl_ms=2000"]',
            'settings = ["lock=redlock5", "fencing=on"]',
            "demo.wrong_fix[0].settings: lock=redlock5 with fencing=on: Redlock does not",
        ),
        ('fencing = "pay', 'fence = "pay', "demo.changes: unknown setting 'fence'"),
        ('correct = "all ten"', "", "demo.correct: missing required key"),
        ('column = "charges"', 'colum = "charges"', "demo.counter.colum: unknown key"),
        (
            'column = "charges"',
            'column = "charge"',
            "demo.counter.column: 'charge' is not the title of a column in [view] (did",
        ),
        (
            'column = "charges"',
            'counter = "charge"',
            "demo.counter.counter: 'charge' is not the title of a counter in [view]",
        ),
        ('column = "charges"', 'column = "token"', "demo.counter.column: cannot count failing rows: column 'token'"),
        (
            'column = "charges"',
            'column = "charges"\nshow = "som"',
            "demo.counter.show: expected one of bad, distinct, max, sum, not 'som'",
        ),
        ('column = "charges"', "", "demo.counter: set exactly one of the keys"),
        ('column = "charges"', 'column = "charges"\nmetric = "charges"', "demo.counter: set exactly one of the keys"),
        ('column = "charges"', 'rule = "duplicate"', "demo.counter.rule: 'duplicate' is not named in [verdict]"),
        ('trigger = "fault:pause"', 'trigger = "fault:pause"\nwhen = "lock=etcd"', "demo.caption[1].when: "),
        (
            'trigger = "fault:pause"',
            'trigger = "fault:paus"',
            "demo.caption[1].trigger: unknown trigger 'fault:paus' (did you mean 'fault:pause'?)",
        ),
        (
            'trigger = "counter > 0"',
            'trigger = "counter more"',
            "demo.caption[3].trigger: unknown trigger 'counter more'",
        ),
        (
            'trigger = "ledger/payd:rejected"',
            'trigger = "ledger/paid:rejected"',
            "demo.caption[4].trigger: invalid record source",
        ),
        (
            "{number} customers",
            "{nummer} customers",
            "demo.caption[3].text: unknown placeholder {nummer}; expected {number} or {bad}",
        ),
    ],
)
def test_invalid_field_is_reported_with_its_line(old: str, new: str, said: str) -> None:
    head, demo, rest = TEXT.partition("\n[demo]")
    assert rest.count(old) == 1
    with pytest.raises(UsageError) as error:
        parse_spec(head + demo + rest.replace(old, new), "incident.toml")
    file, line, what = str(error.value).split(":", 2)
    assert what.strip().startswith(said)
    assert (file, int(line) > head.count("\n")) == ("incident.toml", True)


def test_demo_table_is_optional() -> None:
    card = parse_spec(TEXT.partition("\n[demo]")[0], "incident.toml")
    asked = build_questions(card)
    assert (card.demo, asked.headline, asked.outcomes) == (None, "", ())
    assert build_questions(parse_spec(TEXT, "incident.toml")).causes == asked.causes
    wrong_fixes = {fix.text: fix.explanation for fix in asked.fixes if not fix.right}
    assert wrong_fixes["Increase the lock TTL"] == "That limits the damage, but the cause remains."


def test_answers_have_a_stable_shuffled_order() -> None:
    card = parse_spec(TEXT, "incident.toml")
    assert card.demo is not None
    guesses = build_questions(card).outcomes
    assert [answer.text for answer in guesses if answer.right] == [card.demo.correct_answer]
    turned = replace(card, demo=replace(card.demo, wrong_answers=card.demo.wrong_answers[::-1]))
    assert build_questions(turned).outcomes == guesses
