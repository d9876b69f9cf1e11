"""Write expectations at exact times. The other forms are covered by the scripts with known outcomes."""

import pytest

from cluster.commands import parse
from cluster.core.types import MS, SECOND
from cluster.scripts.expectation import ExpectationCheck
from cluster.telemetry.fold import fold_all
from cluster.telemetry.queries.roster import build_roster
from cluster.telemetry.view import EMPTY
from tests.cluster.telemetry.sample_events import opened, up

VIEW = fold_all(EMPTY, [opened(), *up()])
BEGAN_US = 10 * SECOND


def check_after_writes(text, writes_ms):
    check = ExpectationCheck(parse(f"expect {text}"), build_roster(VIEW), BEGAN_US)
    for at_ms in writes_ms:
        check.record_write(BEGAN_US + at_ms * MS)
    return check


@pytest.mark.parametrize(
    ("window", "writes_ms", "has_write", "has_gap"),
    [
        ("900ms", [], False, True),
        ("900ms", [-5, 901], False, True),
        ("900ms", [450], True, False),
        ("1s", [], False, True),
        ("3s", [900, 1_800, 2_700], True, False),
        ("3s", [900, 1_900, 2_700], True, True),
        ("3s", [1_000, 1_800, 2_700], True, True),
        ("3s", [900, 1_800], True, True),
    ],
)
def test_writes_and_gaps_decide_all_four_forms(window, writes_ms, has_write, has_gap):
    expected = {
        "writes within": has_write,
        "no writes for": not has_write,
        "no writes within": has_gap,
        "writes for": not has_gap,
    }
    outcomes = {form: check_after_writes(f"{form} {window}", writes_ms).conclude(VIEW).outcome for form in expected}
    assert outcomes == {form: "met" if is_met else "missed" for form, is_met in expected.items()}


def test_gap_is_reported_with_the_time_of_the_last_write():
    check = check_after_writes("writes for 3s", [400, 750])
    assert check.evaluate(VIEW, BEGAN_US + 1_749 * MS) is None
    assert "stopped after 750 ms" in check.evaluate(VIEW, BEGAN_US + 1_750 * MS).detail


@pytest.mark.parametrize(
    ("text", "at_ms", "ends"),
    [("for 2s", 1_900, False), ("for 2s", 1_990, True), ("for 10ms", 5, False), ("within 2s", 1_990, False)],
)
def test_command_at_the_end_of_a_for_window_is_outside_it(text, at_ms, ends):
    assert check_after_writes(f"n1 up {text}", []).ends_before(BEGAN_US + at_ms * MS) is ends
