"""Parsing drill scripts, and the errors for invalid lines."""

import pytest

from cluster.core.errors import UsageError
from scenarios.catalog import load_incident
from scenarios.drill.model.actions import DrillAction, parse_action, parse_drill_script
from scenarios.drill.model.choices import Choice

CARD = load_incident("stale-lock-holder").spec
ANSWERS = (
    Choice("paused", "a holder paused for too long"),
    Choice("retry", "the client retried"),
    Choice("twice", "a message came twice"),
)


@pytest.mark.parametrize(
    ("line", "deed"),
    [
        ("at 6 take", DrillAction("take", at_s=6)),
        ("AT 1m30s Take  # at last", DrillAction("take", at_s=90)),
        ("batch 9 over", DrillAction("over", batch=9)),
        ("over", DrillAction("over")),
        ("at 6 ack", DrillAction("take", at_s=6)),
        ("Acknowledge", DrillAction("take")),
        ("batch 9 resolve", DrillAction("over", batch=9)),
        ("at 30 mitigate fencing on", DrillAction("set", "fencing=on", 30)),
        ("at 40 status", DrillAction("status", at_s=40)),
        ("at 20 pin history/w1", DrillAction("pin", "history/w1", 20)),
        ("at 20 pin history/w1.jsonl", DrillAction("pin", "history/w1", 20)),
        ('at 25 diagnose "a  holder PAUSED"', DrillAction("diagnose", ANSWERS[0].text, 25, root_cause_id="paused")),
        ("diagnose B", DrillAction("diagnose", ANSWERS[1].text, root_cause_id="retry")),
        ("diagnose retry", DrillAction("diagnose", ANSWERS[1].text, root_cause_id="retry")),
        ("at 30 set fencing on", DrillAction("set", "fencing=on", 30)),
        ("at 30.5 set Fencing = ON", DrillAction("set", "fencing=on", 30.5)),
    ],
)
def test_valid_line_is_parsed(line: str, deed: DrillAction) -> None:
    assert parse_drill_script(f"\ufeff\n{line}\r\n\n", "script", CARD, ANSWERS) == (deed,)


@pytest.mark.parametrize(
    ("line", "why"),
    [
        ("at 6 resovle", "unknown action 'resovle' (did you mean 'resolve'?); expected one of ack, "),
        ("at soon take", "invalid time 'soon': expected a delay after the page"),
        ("batch x over", "expected a batch number, not 'x'"),
        ("ack it", "unexpected argument 'it'"),
        ("pin w1", "expected a log file such as history/w1 and a phrase"),
        ("diagnose a", "diagnose: 'a' matches 3 root causes"),
        ("diagnose the disk", "diagnose: 'the disk' matches no root cause"),
        ("set fence on", "unknown setting 'fence' (did you mean 'fencing'?); choose from check_before_write, fencing"),
        ("mitigate", "expected a setting and a value; choose from check_before_write, fencing"),
        ("diagnose F", "diagnose: unknown option F (choose from A to C)"),
        ("set fencing maybe", "fencing=maybe: "),
        ("restart payed", "unknown process 'payed' (did you mean 'payd'?); choose from "),
        ("restart", "expected a process; choose from "),
    ],
)
def test_invalid_line_is_rejected(line: str, why: str) -> None:
    answers = (
        tuple(Choice(answer.id, f"{answer.text} and again") for answer in ANSWERS) if line == "diagnose a" else ANSWERS
    )
    if line == "diagnose a":
        line = "diagnose and again"
        why = why.replace("'a'", "'and again'")
    with pytest.raises(UsageError) as refused:
        parse_action(line, CARD, answers)
    assert str(refused.value).startswith(why)


def test_all_invalid_lines_are_reported_together() -> None:
    with pytest.raises(UsageError) as refused:
        parse_drill_script(
            "at 6 take\nat x take\n\nbatch 0 over\nat 7 fly\nat 8 set fencin on\nnote", "cure.txt", CARD, ANSWERS
        )
    places = ["cure.txt:2:4", "cure.txt:4:7", "cure.txt:5:6", "cure.txt:6:10", "cure.txt:7:5"]
    assert [line.split(": ")[0] for line in str(refused.value).splitlines()] == places


@pytest.mark.parametrize("scripted", [True, False])
def test_only_a_script_gets_a_suggestion_for_a_misspelled_root_cause_id(scripted: bool) -> None:
    choices = (Choice("leak_on_error", "Connections are not released"), *ANSWERS)
    with pytest.raises(UsageError) as error:
        parse_action("diagnose leak-on-error", CARD, choices, scripted=scripted)
    assert ("leak_on_error" in str(error.value)) is scripted
