"""Which results count as an outage without recovery, and what the warning reports."""

import pytest

from cluster.core.types import SECOND
from cluster.external.lab.recovery import RecoveryCheck
from cluster.telemetry.history_line import NOT_SWAPPED, HistoryLine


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
