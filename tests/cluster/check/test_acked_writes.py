"""Detection of lost acknowledged writes."""

from __future__ import annotations

from cluster.check.acked_writes import EXAMPLES_MAX, AckedCount, count_acked


def test_no_loss_when_all_writes_are_present() -> None:
    assert count_acked({"a": 3, "b": 0}, {"a": 3, "b": 0}) == AckedCount(2, 0, ())


def test_older_or_absent_value_is_lost() -> None:
    count = count_acked({"a": 3, "b": 7, "c": 1, "d": 0}, {"a": 2, "b": None, "c": 1})
    assert (count.acked, count.lost) == (4, 3)
    assert count.examples == (
        "a: 3 was acknowledged, found 2",
        "b: 7 was acknowledged, found nothing",
        "d: 0 was acknowledged, found nothing",
    )


def test_newer_unacked_value_is_not_a_loss() -> None:
    assert count_acked({"a": 3}, {"a": 4}).lost == 0


def test_unacked_write_is_not_reported_lost() -> None:
    assert count_acked({}, {"a": 9, "b": None}) == AckedCount(0, 0, ())


def test_examples_are_truncated_but_the_count_is_complete() -> None:
    count = count_acked({f"s{number}": 1 for number in range(100)}, {})
    assert (count.lost, len(count.examples)) == (100, EXAMPLES_MAX)
