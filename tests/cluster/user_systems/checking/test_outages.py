"""The outages that a report lists."""

import pytest

from cluster.telemetry.events import FaultBegan
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine
from cluster.user_systems.checking.outages import OutageFinder

PERIOD = "succeeded from 2.0 to 6.0 s; active faults: #2 disk n1 hang"


@pytest.mark.parametrize(
    ("failing", "ticks", "expected"),
    [
        (["write"], range(80), [f"no write {PERIOD}"]),
        (["write", "read"], range(80), [f"no operation {PERIOD}"]),
        ([], range(80), []),
        (["write"], [*range(25), *range(70, 80)], []),  # the workload is stopped
    ],
)
def test_outage_names_only_the_faults_that_overlap_it(failing, ticks, expected):
    finder = OutageFinder()
    for number, at_us in enumerate((0, 1_900_000, 7_000_000), 1):
        finder.faults[number] = FaultBegan(at_us, number, "disk", "disk n1 hang", "", ("n1",), 0, "")
        finder.healed_us[number] = at_us + 1_000_000
    for tick in ticks:
        for f in ("write", "read"):
            for kind in ("invoke", "fail" if f in failing and 20 <= tick < 60 else "ok"):
                finder.feed(HistoryLine(1, kind, f, "0", (), tick * 100_000, "n1"), f)
    assert [each.describe() for each in finder.finish()] == expected


def find_outages(*turns):
    """Feed one write per 500 ms. A turn is its node and "+" for ok, "-" for an error or "!" for a refused cas."""
    results = {"+": ("ok", ""), "-": ("fail", "read-only"), "!": ("fail", NOT_SWAPPED)}
    finder = OutageFinder()
    for tick, (node, symbol) in enumerate(turns):
        f = "cas" if symbol == "!" else "write"
        for kind, error in (("invoke", ""), results[symbol]):
            finder.feed(HistoryLine(1, kind, f, "0", (), tick * 500_000, node, error), "write")
    return [(each.began_us / 1e6, each.ended_us / 1e6) for each in finder.finish()]


@pytest.mark.parametrize(
    ("results", "expected"),
    [
        pytest.param("+----!----!----", [(0.5, 7)], id="read-only for good"),
        pytest.param("+-!-!-!-+", [(0.5, 4)], id="read-only for a while"),
        pytest.param("+!!!!!!!!!!+", [], id="every cas loses a race"),
        pytest.param("+-!!!!!!!!!+", [], id="one error before the refusals"),
        pytest.param("+!!!!!!!!!-+", [], id="one error after the refusals"),
        pytest.param("+-!!-+", [], id="refusals are not attempts"),
        pytest.param("+-----!!!!!!", [(0.5, 3)], id="no write fails after the first refusal"),
        pytest.param("-+!!!!!!!!!-+", [], id="the node has recovered"),
    ],
)
def test_refused_cas_neither_splits_nor_makes_an_outage(results, expected):
    assert find_outages(*(("n1", symbol) for symbol in results)) == expected


def test_leader_that_refuses_a_cas_is_not_blamed_for_its_followers_errors():
    assert find_outages(("n1", "+"), *[("n2", "-"), ("n1", "!")] * 8) == []
