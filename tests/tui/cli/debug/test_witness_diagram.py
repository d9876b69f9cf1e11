"""The witness diagram fits its width without silently truncating values."""

import re

import pytest

from cluster.check.formats import read
from cluster.check.history_checker import check_history
from cluster.check.operations import build_operations
from cluster.check.register.witness import Witness, build_witness
from cluster.check.reporting.witness_diagram import VALUE_CHARS_MAX, draw_witness


def stale(old: str, new: str, process: str = "7") -> Witness:
    """`old` is read after `new` was written over it."""
    steps = [("write", old), ("write", new), ("read", old)]
    records = [
        f'{{"type":"{kind}","process":"{process}{n}","f":"{f}",'
        f'"value":{"null" if (f, kind) == ("read", "invoke") else value}}}'
        for n, (f, value) in enumerate(steps)
        for kind in ("invoke", "ok")
    ]
    operations = build_operations(read("\n".join(records)))
    (finding,) = check_history(operations).findings
    return build_witness(finding, operations.by_key[""])


@pytest.mark.parametrize("width", [60, 80, 120, 200])
@pytest.mark.parametrize("digits", [1, 6, 20, 40, 90, 300])
def test_values_are_not_truncated(width: int, digits: int) -> None:
    old, new = "8" * digits, "9" * digits
    lines = draw_witness(stale(old, new), width)
    assert max(map(len, lines)) <= width
    whole = "".join("".join(lines).split())
    assert {len(run) for run in re.findall("8+|9+", whole.replace("line", " "))} <= {digits, 1}
    assert f"write{new}" in whole
    assert f"read{old}" in whole


def test_labels_appear_in_the_lanes_when_they_fit() -> None:
    narrow, wide = (draw_witness(stale("800004", "800005" * 6), width) for width in (60, 120))
    assert "├ b read 800004 ┤" in narrow[1]
    assert "├a" in narrow[0]
    assert f"├ a write {'800005' * 6} ┤" in wide[0]


def test_very_long_value_is_elided_with_a_note() -> None:
    text = " ".join(draw_witness(stale("1" * 900, "2"), 80))
    assert f"({900 - VALUE_CHARS_MAX:,} characters omitted" in re.sub(r"\s+", " ", text)


def test_long_names_leave_room_for_the_lanes() -> None:
    lines = draw_witness(stale("1", "2", process="0f8fad5b-d9cb-469f-a165-70867728950e-"), 80)
    assert max(map(len, lines)) <= 80
    assert "├ b read 1 ┤" in lines[1]
