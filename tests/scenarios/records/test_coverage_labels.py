"""A verdict stores the released key of each condition, and shows its current label."""

import ast
import re
import tomllib
from pathlib import Path

import pytest

import scenarios
from scenarios.records.coverage_labels import keys_to_labels, labels_to_keys, load_labels

pytestmark = pytest.mark.exhaustive

ORACLES = {
    tomllib.loads(spec.read_text())["scenario"]["slug"]: spec.with_name("oracle.py")
    for spec in Path(scenarios.__file__).parent.glob("incidents/*/*/incident.toml")
}


def string_patterns(source):
    """Yield a pattern for every string in the source. A formatted value matches one word."""
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Constant) and isinstance(node.value, str):
            yield re.escape(node.value)
        elif isinstance(node, ast.JoinedStr):
            yield "".join(re.escape(part.value) if isinstance(part, ast.Constant) else r"\S+" for part in node.values)


@pytest.mark.preflight
@pytest.mark.parametrize("slug", load_labels())
def test_every_label_is_still_used_by_its_oracle(slug):
    patterns = list(string_patterns(ORACLES[slug].read_text()))
    labels = list(load_labels()[slug].values())
    assert len(set(labels)) == len(labels)
    assert [label for label in labels if not any(re.fullmatch(pattern, label) for pattern in patterns)] == []


def test_released_key_is_stored_and_unlisted_condition_keeps_its_label():
    key = "both workers were done with every order"
    conditions = {load_labels()["stale-lock-holder"][key]: True, "a new condition": False}
    assert labels_to_keys("stale-lock-holder", conditions) == {key: True, "a new condition": False}
    assert keys_to_labels("stale-lock-holder", labels_to_keys("stale-lock-holder", conditions)) == conditions
