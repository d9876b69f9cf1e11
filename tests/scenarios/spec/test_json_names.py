"""A spec's JSON form keeps its own names, which `incident.toml` rejects."""

import re
from pathlib import Path

import msgspec
import pytest

import scenarios
from cluster.core.errors import UsageError
from scenarios.catalog import load_specs
from scenarios.spec.json_names import from_json_names, spec_to_json
from scenarios.spec.model import IncidentSpec
from scenarios.spec.parser import parse_spec

ROOT = Path(scenarios.__file__).parent
SPEC = (ROOT / "incidents/aggregation/cms_collateral/incident.toml").read_text(encoding="utf-8")


def test_every_builtin_spec_survives_its_json_form():
    for spec in load_specs():
        document = msgspec.json.decode(msgspec.json.encode(spec_to_json(spec)))
        assert {"proc", "toggle", "seed"} <= document.keys()
        assert msgspec.convert(from_json_names(document), IncidentSpec) == spec


@pytest.mark.parametrize(
    ("current", "old", "expected"),
    [
        ("[report]", "[seed]", "seed: this key was renamed; write `report`"),
        ("module = ", "app = ", "process[0].app: this key was renamed; write `module`"),
        ("fixed = ", 'canonical = "x"\nfixed = ', "setting[0].canonical: this key was renamed; write `fixed`"),
        ("target_ack_s = ", "par_detect_s = ", "drill.par_detect_s: this key was renamed; write `target_ack_s`"),
        ("target_ack_s = ", "target_detect_s = ", "drill.target_detect_s: this key was renamed; write `target_ack_s`"),
        ('baseline = "fixed"', 'baseline = "cured"', 'drill.baseline: the value "cured" was renamed; write "fixed"'),
    ],
)
def test_old_name_is_rejected_with_its_line_and_the_current_name(current, old, expected):
    before, _, after = SPEC.partition(f"\n{current}")
    with pytest.raises(UsageError) as raised:
        parse_spec(f"{before}\n{old}{after}", "spec")
    assert str(raised.value) == f"spec:{before.count('\n') + 2}: {expected}"


def test_old_keys_within_an_old_table_are_reported_in_the_same_run():
    with pytest.raises(UsageError) as raised:
        parse_spec('[[proc]]\napp = "shop"\nargs = { app = "x" }\n[backend.kv]\nuse = "locks"', "spec")
    assert str(raised.value).splitlines() == [
        "spec:1: proc: this key was renamed; write `process`",
        "spec:2: proc[0].app: this key was renamed; write `module`",
        "spec:5: backend.kv.use: this key was renamed; write `description`",
    ]


@pytest.mark.parametrize(
    ("path", "value"),
    [
        ("setting[0].fixed", '"no such value"'),
        ("setting[0].fixed", "5"),
        ("process[0].module", "[5]"),
        ("view.column[0].source", '"nowhere"'),
        ("drill.target_ack_s", "nan"),
    ],
)
def test_error_names_the_key_and_its_line(path, value):
    key = path.rpartition(".")[2]
    lines = re.sub(r"(?s)\[view\.picture\].*(?=\[demo\])", "", SPEC).split("\n")
    index = next(index for index, line in enumerate(lines) if line.startswith(f"{key} = "))
    lines[index] = f"{key} = {value}"
    with pytest.raises(UsageError, match=rf"^spec:{index + 1}: {re.escape(path)}: "):
        parse_spec("\n".join(lines), "spec")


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
@pytest.mark.parametrize(("name", "stored", "fields"), [("partition", "cut", ""), ("latency", "slow", "delay_ms = 5")])
def test_fault_types_keep_their_names_in_records_and_json(name, stored, fields, phase):
    spec = parse_spec(spec_with_fault(name, fields, f"{phase}:{name}"), "spec")
    document = spec_to_json(spec)
    assert spec.faults[-1].do == document["fault"][-1]["do"] == stored
    assert document["demo"]["say"][-1]["on"] == f"{phase}:{stored}"


@pytest.mark.parametrize(
    ("verb", "trigger", "expected"),
    [
        ("partiton", "begin", "latency, loss, partition, pause"),
        ("partiton", "begin", "did you mean 'partition'"),
        ("cut", "begin", 'type: the value "cut" was renamed; write "partition"'),
        ("partition", "after:cut", 'trigger: the value "after:cut" was renamed; write "after:partition"'),
        ("latency", "begin", "delay_ms: required for 'latency'"),
        ("partition", "fault:partiton", "did you mean 'fault:partition'"),
    ],
)
def test_errors_recommend_the_standard_verbs(verb, trigger, expected):
    with pytest.raises(UsageError, match=expected):
        parse_spec(spec_with_fault(verb, trigger=trigger), "spec")


@pytest.mark.parametrize(
    "table", ["fault = 5", "fault = [5]", "fault = [{ type = [] }]", "demo = 5", "demo.caption = [5]"]
)
def test_malformed_tables_are_reported_by_validation(table):
    with pytest.raises(UsageError):
        parse_spec(table, "spec")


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
