"""A spec means the same with the standard key names and with the released ones."""

from pathlib import Path

import pytest

import scenarios
from cluster.core.errors import UsageError
from scenarios.card.model import read_card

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
    assert read_card(released, "spec") == read_card(SPEC, "spec")


@pytest.mark.parametrize(("key", "value"), [("fixed", '"no such value"'), ("fixed", "5"), ("fixes", "[5]")])
def test_error_names_the_key_and_line_that_the_file_uses(key, value):
    lines = SPEC.split("\n")
    index = next(index for index, line in enumerate(lines) if line.startswith(f"{key} = "))
    lines[index] = f"{key} = {value}"
    with pytest.raises(UsageError, match=rf"^spec:{index + 1}: toggle\[\d\]\.{key}\b"):
        read_card("\n".join(lines), "spec")


def test_both_names_in_one_table_are_rejected():
    with pytest.raises(UsageError, match="`fixed`"):
        read_card(SPEC.replace("\nfixed = ", '\ncanonical = "x"\nfixed = ', 1), "spec")
