"""Which results count as an outage without recovery, and what the warning reports."""

import pytest

from cluster.core.types import SECOND
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine
from cluster.user_systems.checking.recovery import RecoveryCheck


def describe(**timelines):
    """Each character takes 1 s: an operation succeeds (+), fails (-), or finds another value than it expected (!)."""
    check = RecoveryCheck()
    for name, timeline in timelines.items():
        for at_s, symbol in enumerate(timeline, 1):
            result = {"+": ("ok", ""), "-": ("fail", f"error {at_s}"), "!": ("fail", NOT_SWAPPED)}[symbol]
            for kind, error in (("invoke", ""), result):
                check.feed(HistoryLine(1, kind, name, "k", (), at_s * SECOND, "n1", error), is_excused=False)
    return check.describe()


@pytest.mark.parametrize(
    ("timeline", "warns"),
    [
        pytest.param("+" * 10 + "----", True, id="1 order in 1001"),
        pytest.param("+" * 9 + "----", False, id="1 order in 715"),
        pytest.param("-" * 30, False, id="never succeeded"),
        pytest.param("+" * 10 + "----!", False, id="a mismatch is a recovery"),
    ],
)
def test_warning_needs_final_failures_that_chance_does_not_explain(timeline, warns):
    assert bool(describe(cas=timeline)) == warns


def test_warning_names_the_failing_types_their_last_success_and_the_last_error():
    (warning,) = describe(read="+" * 30, cas="+" * 12 + "-" * 4, write="+" * 10 + "-" * 9)
    assert warning.startswith("cas and write operations never recovered: none succeeded after 12.0 s")
    assert warning.endswith("(error 19)")


@pytest.mark.parametrize(
    ("first", "finals", "healed_s", "summary"),
    [
        ("ok", ["fail", "fail"], 20, "never recovered after the faults ended: after 60 s"),
        ("ok", ["fail", "fail"], 0, "stopped working without any fault: after 79 s"),
        pytest.param("ok", ["fail", "fail"], 21, None, id="too soon after the faults"),
        pytest.param("ok", ["ok", "fail"], 20, None, id="one node responds"),
        pytest.param("fail", ["fail", "fail"], 20, None, id="never worked"),
    ],
)
def test_downtime_needs_an_earlier_success_and_a_long_wait(first, finals, healed_s, summary):
    check = RecoveryCheck()
    check.healed_us = healed_s * SECOND
    check.feed(HistoryLine(1, first, "read", "k", (), SECOND, "n1"), is_excused=False)
    for kind in finals:
        check.feed(HistoryLine(1, kind, "read", "k", (), 80 * SECOND, "n1", is_final=True), is_excused=True)
    assert summary in check.describe_downtime() if summary else not check.describe_downtime()
