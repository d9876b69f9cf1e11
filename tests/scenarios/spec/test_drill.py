"""Defaults and validation of the `[drill]` table."""

import re
import tomllib
from pathlib import Path

import pytest

from cluster.core.errors import UsageError
from tests.scenarios.rewording import card_from, spec_of

SLUG = "stale-lock-holder"
MANUAL = Path(__file__).parents[3] / "docs/reference/incident-spec.md"


def parse_drill(text: str):
    """Parse a shipped spec whose `[drill]` table is replaced by the required keys and those in `text`."""
    required = {"right": "A pause", "served": {"expression": "count history:ok", "fixed": 40}}
    return card_from(spec_of(SLUG) | {"drill": required | tomllib.loads(text)}).drill


def test_other_keys_have_defaults():
    drill = parse_drill("")
    assert (drill.root_cause.text, drill.hints, drill.severity) == ("A pause", (), 2)


def test_any_number_of_hints_and_digits_in_names_are_accepted():
    drill = parse_drill(
        'hints = ["one"]\nalert = [{ name = "Http5xx", expression = "newest p99_ms trace:x", when = "> 1" }]'
    )
    assert (drill.hints, drill.alert_rules[0].name) == (("one",), "Http5xx")


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("target_ack_s = 0", "target_ack_s: expected a positive number"),
        ("cited_evidence = false", "requires at least one [[drill.evidence]]"),
        ('evidence = [{ shows = "x" }]', "evidence[0]: expected exactly one of"),
        ('evidence = [{ source = "trace/w9:x" }]', "evidence[0].source: "),
        ('evidence = [{ source = "trace:x where y" }]', "expected a condition"),
        ('evidence = [{ gap = "w9" }]', "gap: unknown process 'w9' (choose from faulted, fraud, payd, w1"),
        ('evidence = [{ gap = "w1", first = 1 }]', "evidence[0].first: applies only"),
        ('evidence = [{ source = "trace:x", last = -1 }]', "last: expected a positive number"),
        ('evidence = [{ source = "trace:x", per = "order" }]', "per: applies only"),
        ('detail = { question = " " }', "question: must not be empty"),
        ('detail = { question = "?", field = "order" }', "field: applies only"),
        ('detail = { question = "?", source = "trace:x", answer = "link" }', "answer: cannot be combined"),
        ('detail = { question = "?", answer = "link", rule = "x" }', "rule: applies only"),
        ('detail = { question = "?", answer = "release" }', 'set baseline = "fixed"'),
        ('impact = { one = "a", many = "b", rule = "x", oracle_metric = "y" }', "choose one way to count"),
        ('impact = { one = "a", many = "b", expression = "total" }', "impact.expression: invalid metric expression"),
        ('action_item = [{ text = "x", settings = ["fencing=yes"] }]', "fencing=off, fencing=on"),
        ('service = { name = "s", component = [{ name = "a", processes = ["w9"] }] }', "unknown process 'w9'"),
        ('service = { name = "s", component = [{ name = "a", processes = [], calls = ["b"] }] }', "(choose from a)"),
        (
            'service.name = "s"\n'
            'service.component = [{ name = "a", processes = ["w1"] }, { name = "b", processes = ["w1"] }]',
            "'w1' already belongs to the component 'a'",
        ),
    ],
)
def test_invalid_table_is_reported_with_its_key(text, expected):
    with pytest.raises(UsageError, match=re.escape(expected)):
        parse_drill(text)


def test_all_errors_are_reported_at_once():
    with pytest.raises(UsageError) as raised:
        parse_drill('evidence = [{ gap = "w9" }]\ndetail = { question = "" }\naction_item = [{ text = "" }]')
    assert len(str(raised.value).splitlines()) == 3


def test_examples_in_the_manual_form_a_valid_drill():
    examples = re.findall(r"```toml\n(.*?)```", MANUAL.read_text(), re.DOTALL)
    template = tomllib.loads((MANUAL.parents[2] / "scenarios/template/incident.toml").read_text())
    drill = card_from(template | tomllib.loads("\n".join(examples))).drill
    assert all((drill.alert_rules, drill.service, drill.impact, drill.evidence_rules, drill.detail, drill.action_items))
