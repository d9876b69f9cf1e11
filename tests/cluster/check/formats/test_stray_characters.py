"""A stray character never hides a violation: the history parses as before, or is rejected."""

import pytest

from cluster.check.formats import read
from cluster.check.formats.entry import Malformed
from cluster.check.history_checker import LINEARIZABLE, NOT_LINEARIZABLE, check_history
from cluster.check.operations import build_operations

pytestmark = pytest.mark.exhaustive

# The history writes 1, then 22, and then a named client reads 1.
RECORDS = [("0", "write", "1"), ("1", "write", "22"), ("w1", "read", "1")]
KINDS = ("invoke", "ok")
MAPS = "".join(
    f'{{:type :{kind}, :f :{f}, :value {value}, :process "{p}"}}\n' for p, f, value in RECORDS for kind in KINDS
)
OBJECTS = "".join(
    f'{{"type":"{kind}","f":"{f}","value":{value},"process":"{p}"}}\n' for p, f, value in RECORDS for kind in KINDS
)
COLUMNS = "".join(f"{p}\t:{kind}\t:{f}\t{value}\n" for p, f, value in RECORDS for kind in KINDS)
LOG = "".join(f"10:00 INFO [worker] jepsen.util: {line}\n" for line in COLUMNS.splitlines())
# Excludes ";", "#" and "/": they comment out a line on purpose, and such lines are counted.
UNDECODABLE_BYTE = (
    "\u00a0",
    "\u200b",
    "\ufeff",
    "\u2028",
    "\t",
    "  ",
    "\x0b",
    "\0",
    ",",
    '"',
    "'",
    "|",
    ":",
    "\u2212",
    "{",
    "]",
)


def verdict(text: str) -> str:
    try:
        return check_history(build_operations(read(text))).verdict
    except Malformed:
        return "refused"


@pytest.mark.parametrize("text", [MAPS, OBJECTS, COLUMNS, LOG], ids=["edn", "jsonl", "columns", "log"])
@pytest.mark.parametrize("stride", [5, pytest.param(1, marks=pytest.mark.slow)])
def test_no_stray_character_hides_a_violation(text: str, stride: int) -> None:
    assert verdict(text) == NOT_LINEARIZABLE
    hidden = [
        (at, stray)
        for at in range(0, len(text) + 1, stride)
        for stray in UNDECODABLE_BYTE
        if verdict(text[:at] + stray + text[at:]) == LINEARIZABLE
    ]
    assert hidden == []
