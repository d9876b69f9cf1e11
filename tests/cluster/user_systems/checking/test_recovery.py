"""Which results count as an outage without recovery, and when such an outage is lasting."""

import pytest

from cluster.core.types import SECOND
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine
from cluster.user_systems.checking.recovery import RecoveryCheck


def find_outages(**timelines):
    """Each character takes 1 s: an operation succeeds (+), fails (-), or finds another value than it expected (!)."""
    check = RecoveryCheck()
    for name, timeline in timelines.items():
        for at_s, symbol in enumerate(timeline, 1):
            result = {"+": ("ok", ""), "-": ("fail", f"error {at_s}"), "!": ("fail", NOT_SWAPPED)}[symbol]
            for kind, error in (("invoke", ""), result):
                check.feed(HistoryLine(1, kind, name, "k", (), at_s * SECOND, "n1", error), is_under_fault=False)
    return check.find_outages()


@pytest.mark.parametrize(
    ("timeline", "is_outage"),
    [
        pytest.param("+" * 10 + "----", True, id="1 order in 1001"),
        pytest.param("+" * 9 + "----", False, id="1 order in 715"),
        pytest.param("-" * 30, False, id="never succeeded"),
        pytest.param("+" * 10 + "----!", False, id="a mismatch is a recovery"),
    ],
)
def test_outage_needs_final_failures_that_chance_does_not_explain(timeline, is_outage):
    assert bool(find_outages(cas=timeline)) == is_outage


def test_outage_has_its_last_success_and_its_last_error():
    outages = find_outages(read="+" * 30, cas="+" * 12 + "-" * 4, write="+" * 10 + "-" * 9)
    assert list(outages) == ["cas", "write"]
    assert (outages["cas"].last_success_us, outages["write"].last_failure.error) == (12 * SECOND, "error 19")


@pytest.mark.parametrize(("healed_s", "is_lasting"), [(5, False), (14, True)])
def test_outage_under_faults_is_lasting_only_if_it_has_outlasted_one(healed_s, is_lasting):
    check = RecoveryCheck()
    for at_s in range(1, 21):
        check.healed_us = healed_s * SECOND if at_s >= healed_s else 0
        kind = "ok" if at_s <= 10 else "fail"
        check.feed(HistoryLine(1, kind, "write", "k", (), at_s * SECOND, "n1"), is_under_fault=True)
    assert check.find_outages()["write"].is_lasting == is_lasting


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
    check.feed(HistoryLine(1, first, "read", "k", (), SECOND, "n1"), is_under_fault=False)
    for kind in finals:
        check.feed(HistoryLine(1, kind, "read", "k", (), 80 * SECOND, "n1", is_final=True), is_under_fault=False)
    assert summary in check.describe_downtime() if summary else not check.describe_downtime()
