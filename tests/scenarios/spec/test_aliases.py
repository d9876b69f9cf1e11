"""A spec means the same with the standard names and with the released ones."""

import re
import tomllib
from pathlib import Path
from typing import get_args

import pytest

import scenarios
from cluster.core.errors import UsageError
from cluster.text.schema import join_key
from scenarios.records.outcome import fault_name
from scenarios.spec.aliases import documented_key, documented_value, internal_key, internal_value
from scenarios.spec.fault_types import FaultType
from scenarios.spec.parser import parse_spec

pytestmark = pytest.mark.exhaustive

ROOT = Path(scenarios.__file__).parent
SPEC = (ROOT / "incidents/aggregation/cms_collateral/incident.toml").read_text(encoding="utf-8")
SPEC = re.sub(r"(?s)\[view\.picture\].*(?=\[demo\])", "", SPEC)  # a picture's keys never had other names
RELEASED_NAMES = {
    "[[process]]": "[[proc]]",
    "[[setting]]": "[[toggle]]",
    "[report]": "[seed]",
    "\nmodule = ": "\napp = ",
    "\nfixed = ": "\ncanonical = ",
    "\nsource = ": "\nof = ",
    "\ntarget_ack_s = ": "\npar_detect_s = ",
    ", fixed = ": ", cured = ",
    'baseline = "fixed"': 'before = "cured"',
}


def with_released_names(text):
    for standard, old in RELEASED_NAMES.items():
        assert standard in text
        text = text.replace(standard, old)
    return text


def find_older_names(value, path=""):
    """Yield the keys and values of a decoded spec that have a newer name."""
    if isinstance(value, dict):
        for written, item in value.items():
            key = internal_key(path, written)
            if written != documented_key(path, key):
                yield written
            yield from find_older_names(item, join_key(path, key))
    elif isinstance(value, list):
        for item in value:
            yield from find_older_names(item, path)
    elif isinstance(value, str):
        newer = documented_value(value)
        if newer != value == internal_value(path, newer):
            yield value


def test_shipped_specs_have_no_older_names():
    assert {"proc", "app", "before", "cured"} <= set(find_older_names(tomllib.loads(with_released_names(SPEC))))
    documents = {file.parent.name: tomllib.loads(file.read_text("utf-8")) for file in ROOT.rglob("incident.toml")}
    assert {"template", "cms_collateral"} <= documents.keys()
    documents["seed.toml"] = tomllib.loads((ROOT / "seed.toml").read_text("utf-8"))["incident"]
    assert [(name, older) for name, document in documents.items() for older in find_older_names(document)] == []


def test_released_key_names_give_the_same_spec():
    assert parse_spec(with_released_names(SPEC), "spec") == parse_spec(SPEC, "spec")


@pytest.mark.parametrize("is_released", [False, True])
@pytest.mark.parametrize(
    ("standard", "released", "value"),
    [
        ("setting[0].fixed", "toggle[0].canonical", '"no such value"'),
        ("setting[0].fixed", "toggle[0].canonical", "5"),
        ("process[0].module", "proc[0].app", "[5]"),
        ("view.column[0].source", "view.column[0].of", '"nowhere"'),
        ("drill.target_ack_s", "drill.par_detect_s", "nan"),
    ],
)
def test_error_names_the_key_and_line_that_the_file_uses(standard, released, value, is_released):
    text, path = (with_released_names(SPEC), released) if is_released else (SPEC, standard)
    key = path.rpartition(".")[2]
    lines = text.split("\n")
    index = next(index for index, line in enumerate(lines) if line.startswith(f"{key} = "))
    lines[index] = f"{key} = {value}"
    with pytest.raises(UsageError, match=rf"^spec:{index + 1}: {re.escape(path)}: "):
        parse_spec("\n".join(lines), "spec")


def test_both_names_in_one_table_are_rejected():
    with pytest.raises(UsageError, match="`fixed`"):
        parse_spec(SPEC.replace("\nfixed = ", '\ncanonical = "x"\nfixed = ', 1), "spec")


def spec_with_fault(verb: str, fields: str = "", trigger: str = "begin") -> str:
    """Return a spec that ends with a link fault and a demo caption."""
    path = ROOT / "incidents/election/stale_lock_holder/incident.toml"
    return f"""{path.read_text(encoding="utf-8")}
[[link]]
src = "w2"
dst = "payd"

[[fault]]
type = "{verb}"
target = "w2 | payd"
at_ms = 100
{fields}

[[demo.caption]]
trigger = "{trigger}"
text = "The link is faulty."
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
