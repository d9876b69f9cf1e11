"""Validation of `[[drill.alert]]` in an incident spec."""

import pytest

from cluster.core.errors import UsageError
from scenarios.spec.parser import parse_spec
from tests.scenarios.spec.test_model import TEXT


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ('name = "DuplicateCharges"', 'name = "paid twice"', "name: expected one word"),
        (
            'expression = "surplus',
            'expression = "surplice',
            "expression: invalid metric expression 'surplice ledger/payd:charged by order' (functions: count, ",
        ),
        (" by order", "", "expression: invalid metric expression 'surplus ledger/payd:charged'"),
        (
            "ledger/payd:charged by",
            "ledger/paid:charged by",
            "expression: invalid record source",
        ),
        (
            "payd:charged by",
            "payd:charged where cents by",
            "expression: expected a condition such as 'left > 0', not 'cents'",
        ),
        ('when = "> 0"', 'when = "often"', "when: expected a comparison with a number such as '> 1', not 'often'"),
        (
            'when = "> 0"',
            'when = "> 0"\nagainst = "yesterday"',
            "against: invalid value 'yesterday'",
        ),
        ('when = "> 0"', 'when = "> 0"\nfor_s = -1', "for_s: expected 0 or more"),
        ('{value}"', '{number}"', "message: unknown placeholder {number}"),
    ],
)
def test_invalid_field_is_reported_with_its_line(old: str, new: str, said: str) -> None:
    head, mark, rest = TEXT.partition("[[drill.alert]]")
    assert old in rest
    with pytest.raises(UsageError) as error:
        parse_spec(head + mark + rest.replace(old, new, 1), "incident.toml")
    file, line, what = str(error.value).split(":", 2)
    assert what.strip().startswith(f"drill.alert[0].{said}")
    assert (file, int(line) > head.count("\n")) == ("incident.toml", True)


def test_duplicate_alert_names_are_rejected() -> None:
    head, mark, rest = TEXT.partition("[[drill.alert]]")
    one = mark + rest.partition("\n\n")[0] + "\n\n"
    with pytest.raises(
        UsageError, match=r"drill\.alert\[1\]\.name: the name 'DuplicateCharges' is already used by drill\.alert\[0\]"
    ):
        parse_spec(head + one + mark + rest, "incident.toml")
