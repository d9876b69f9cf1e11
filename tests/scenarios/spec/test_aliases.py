"""A spec means the same with the standard names and with the released ones."""

from pathlib import Path
from typing import get_args

import pytest

import scenarios
from cluster.core.errors import UsageError
from scenarios.records.outcome import fault_name
from scenarios.spec.aliases import documented_value
from scenarios.spec.fault_types import FaultType
from scenarios.spec.parser import parse_spec

SPEC = (Path(scenarios.__file__).parent / "aggregation" / "cms_collateral" / "incident.toml").read_text(
    encoding="utf-8"
)
RELEASED_NAMES = {
    "\nfixed = ": "\ncanonical = ",
    "\nfixes = ": "\ncures = ",
    ", fixed = ": ", cured = ",
    'before = "fixed"': 'before = "cured"',
}


def test_released_key_names_give_the_same_spec():
    released = SPEC
    for standard, old in RELEASED_NAMES.items():
        assert standard in released
        released = released.replace(standard, old)
    assert parse_spec(released, "spec") == parse_spec(SPEC, "spec")


@pytest.mark.parametrize(("key", "value"), [("fixed", '"no such value"'), ("fixed", "5"), ("fixes", "[5]")])
def test_error_names_the_key_and_line_that_the_file_uses(key, value):
    lines = SPEC.split("\n")
    index = next(index for index, line in enumerate(lines) if line.startswith(f"{key} = "))
    lines[index] = f"{key} = {value}"
    with pytest.raises(UsageError, match=rf"^spec:{index + 1}: toggle\[\d\]\.{key}\b"):
        parse_spec("\n".join(lines), "spec")


def test_both_names_in_one_table_are_rejected():
    with pytest.raises(UsageError, match="`fixed`"):
        parse_spec(SPEC.replace("\nfixed = ", '\ncanonical = "x"\nfixed = ', 1), "spec")


def spec_with_fault(verb: str, fields: str = "", trigger: str = "begin") -> str:
    """Return a spec that ends with a link fault and a demo caption."""
    path = Path(scenarios.__file__).parent / "election" / "stale_lock_holder" / "incident.toml"
    return f"""{path.read_text(encoding="utf-8")}
[[link]]
src = "w2"
dst = "payd"

[[fault]]
do = "{verb}"
target = "w2 | payd"
at_ms = 100
{fields}

[[demo.say]]
on = "{trigger}"
says = "The link is faulty."
"""


@pytest.mark.parametrize("phase", ["fault", "after"])
@pytest.mark.parametrize(("alias", "stored", "fields"), [("partition", "cut", ""), ("latency", "slow", "delay_ms = 5")])
def test_standard_fault_verbs_give_the_same_spec(alias, stored, fields, phase):
    spec = parse_spec(spec_with_fault(alias, fields, f"{phase}:{alias}"), "spec")
    assert spec.faults[-1].do == stored
    assert spec == parse_spec(spec_with_fault(stored, fields, f"{phase}:{stored}"), "spec")


@pytest.mark.parametrize(
    ("verb", "trigger", "expected"),
    [
        ("partiton", "begin", "latency, loss, partition, pause"),
        ("partiton", "begin", "did you mean 'partition'"),
        ("latency", "begin", "delay_ms: required for 'latency'"),
        ("partition", "fault:partiton", "did you mean 'fault:partition'"),
    ],
)
def test_errors_recommend_the_standard_verbs(verb, trigger, expected):
    with pytest.raises(UsageError, match=expected):
        parse_spec(spec_with_fault(verb, trigger=trigger), "spec")


@pytest.mark.parametrize("table", ["fault = 5", "fault = [5]", "fault = [{ do = [] }]", "demo = 5", "demo.say = [5]"])
def test_malformed_tables_are_reported_by_validation(table):
    with pytest.raises(UsageError):
        parse_spec(table, "spec")


def test_spec_errors_and_reports_use_the_same_verb_names():
    assert [*map(documented_value, get_args(FaultType))] == [*map(fault_name, get_args(FaultType))]


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        ('shows = "x"', ": expected exactly one of the keys `source` and `gap`"),
        ('gap = "faulted"\nviolating = "user"', ".violating: applies only to the records of `source`; add `source`"),
        ('gap = "faulted"\ncited = true', ".cited: applies only to the records of `source`; add `source`"),
    ],
)
def test_evidence_errors_name_the_keys_of_the_manual(keys, expected):
    with pytest.raises(UsageError) as raised:
        parse_spec(f"{SPEC}\n[[drill.evidence]]\n{keys}\n", "spec")
    assert expected in str(raised.value)
