"""Warnings are all counted, but logged at most once per second."""

from cluster.core.types import SECOND
from cluster.lab.node.warning_log import WarningLog


def test_flood_is_logged_as_one_line_with_a_count() -> None:
    told: list[str] = []
    now = [0]
    complaints = WarningLog(told.append, lambda: now[0])
    for _ in range(100):
        complaints.add("garbage", "garbage on the port")
    assert told == ["garbage on the port"]
    assert complaints.counts["garbage"] == 100
    now[0] = SECOND
    complaints.add("refused", "wrong secret")
    assert told[1:] == ["wrong secret (and 99 more)"]
    now[0] = 2 * SECOND
    complaints.add("refused", "wrong secret")
    assert told[2:] == ["wrong secret"]


def test_line_length_is_bounded() -> None:
    told: list[str] = []
    WarningLog(told.append, lambda: 0).add("garbage", "x" * 10_000)
    assert len(told[0]) <= 300
